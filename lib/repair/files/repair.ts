// Repair: saves everything that can be read from the files of a damaged database, and reports what was lost.
//
//   examine all files → write new tables → keep the originals in lost/<n> → switch to a new manifest
//
// Intact tables stay. The intact blocks of a damaged table are written to a new table on the same level, and the intact
// records of a damaged log to a new table on level 0. If no readable manifest contains the levels of the tables, all
// tables are merged into one sorted run. Losses are reported as key ranges, or as ranges of sequences if only those are
// known. Outside the reported ranges no entry is missing or outdated. Saved values are correct, because every block and
// record has a checksum.
//
// The existing files do not change before the originals are durable in lost/, so an interrupted repair can be repeated.
// The switch removes CURRENT before the log. If it is interrupted after that, `open` refuses the directory and another
// repair completes it.

import native from '#native'
import { type Cancellation, type CopyOptions, Progress } from '../../backup/copies/cancellation.ts'
import { withDatabase } from '../../backup/copies/environment.ts'
import { baseFormat, laterFormat } from '../../base/data-format.ts'
import { VarveError } from '../../base/errors.ts'
import { incompleteRestore, lockDirectory, noDatabase } from '../../disk/directory.ts'
import {
  clusterFileName,
  currentName,
  identityName,
  join,
  keyName,
  keyNames,
  parseName,
  restoringName,
  walName
} from '../../disk/files.ts'
import type { Disk } from '../../disk/fs.ts'
import { checkIdentity } from '../../disk/identity.ts'
import { applyKey, checkKeyCopy } from '../../disk/key-files.ts'
import { newLineage } from '../../engine/tree/lineage.ts'
import { emptyVersion, type Levels, type Version, withoutMembership } from '../../engine/tree/version.ts'
import type { Environment } from '../../options/options.ts'
import { type KeyOption, keyOf } from '../../options/values.ts'
import { type ExaminedLog, examineLog, type SavedLog, saveLog } from './log.ts'
import type { DamagedFile } from './lost.ts'
import { damageOf, type FoundState, findState, twice } from './state.ts'
import { switchTo } from './switch.ts'
import { type Examined, examineTable, mergeTables, type RepairContext } from './tables.ts'
import { dropLostReferences, holdsValues, withUncountedGarbage } from './values.ts'

export interface FileRepairOptions extends CopyOptions, KeyOption {
  readonly isDryRun: boolean
  readonly cancellation: Cancellation
}

/** @see Repair */
export interface RepairedFiles {
  readonly ok: boolean
  readonly files: readonly DamagedFile[]
  readonly isLossy: boolean
  readonly keptIn?: string
  /** The absolute path of the directory. */
  readonly path: string
}

/** For the indexes of value files, in which each reference is looked up. */
const cacheBytes = 32 * 2 ** 20

export function repairFiles(
  directory: string,
  options: FileRepairOptions,
  environmentOf: () => Environment
): Promise<RepairedFiles> {
  const { isDryRun, cancellation } = options
  return withDatabase(
    directory,
    options,
    async (disk, path, environment) => {
      await checkIsDatabase(disk, path)
      const lock = await lockDirectory(disk, path, !isDryRun)
      const engine = native.createEngine(disk.executor, disk.fs, cacheBytes)
      try {
        // The key may have changed before the lock was taken.
        if (disk.key !== undefined) await applyKey(disk, path, keyOf(options))
        const names = await disk.list(path)
        let number = 0
        const context: RepairContext = {
          disk,
          engine,
          directory: path,
          random: environment.random,
          nextNumber: () => number++,
          made: [],
          isDryRun,
          signal: cancellation.signal
        }
        const state = await findState(disk, path, names)
        checkIsNoMember(path, names, state)
        number = state.nextNumber
        return await new RepairRun(context, names, state, cancellation).run(options)
      } catch (error) {
        throw cancellation.reason(error)
      } finally {
        native.release(engine)
        native.release(lock)
      }
    },
    environmentOf
  )
}

// A repair may drop entries that the member has acknowledged. The member would answer reads without them.
function checkIsNoMember(directory: string, names: readonly string[], { version }: FoundState): void {
  const isMember = version === undefined ? names.includes(clusterFileName) : version.member !== undefined
  if (!isMember) return
  throw new VarveError(
    'VARVE_MEMBER',
    `${directory} belongs to a member of a cluster, which must not lose entries, so it is not repaired. ` +
      'Start the member with varve serve: it replaces damaged tables by those of the other members.',
    { file: directory }
  )
}

async function checkIsDatabase(disk: Disk, directory: string): Promise<void> {
  const names = await disk.list(directory)
  if (names.includes(restoringName) && !names.includes(currentName)) throw incompleteRestore(directory)
  if (names.some((name) => ['table', 'wal', 'manifest', 'current'].includes(parseName(name).kind))) return
  throw noDatabase(directory)
}

class RepairRun {
  readonly #context: RepairContext
  readonly #names: readonly string[]
  #state: FoundState
  readonly #cancellation: Cancellation
  #isSwitching = false

  constructor(context: RepairContext, names: readonly string[], state: FoundState, cancellation: Cancellation) {
    this.#context = context
    this.#names = names
    this.#state = state
    this.#cancellation = cancellation
  }

  async run(options: CopyOptions): Promise<RepairedFiles> {
    try {
      return await this.#run(options)
    } catch (error) {
      const { disk, directory, made } = this.#context
      // After the switch has begun, the new files are needed.
      if (!this.#isSwitching) for (const name of made) await disk.unlink(join(directory, name)).catch(() => undefined)
      throw error
    }
  }

  async #run(options: CopyOptions): Promise<RepairedFiles> {
    const identity = await this.#examineIdentity()
    let found = await this.#examineLog()
    if (found !== undefined && 'error' in found && this.#state.guess !== undefined) {
      // The log does not continue from the end of the tables that the manifest names, and there are tables that it does
      // not name. So the manifest is outdated.
      this.#state = this.#state.guess
      found = undefined
    }
    const { damaged } = this.#state
    const examined = await this.#examineTables(options)
    const isLossy = examined.some((one) => (one.damaged?.lost.length ?? 0) > 0)
    const log = await this.#saveLog(examined, isLossy, found)
    if (!this.#state.hasEdits && log.saved?.upTo.sequence === 0) this.#refuseUnprovenKey()
    const tables = examined.flatMap((one) => one.damaged ?? [])
    const files = [...damaged, ...identity, ...(await this.#examineKeyCopies()), ...tables, ...log.damaged]
    const report = {
      ok: files.length === 0,
      files,
      isLossy: files.some(({ lost }) => lost.length > 0),
      path: this.#context.directory
    }
    this.#cancellation.check()
    if (report.ok || this.#context.isDryRun) return report
    const next = await this.#versionOf(examined, log.saved)
    this.#cancellation.check()
    const kept = new Set(next.levels.flat().map(({ number }) => number))
    const replaced = examined.filter(({ number }) => !kept.has(number))
    const keptIn = await switchTo(this.#context, {
      version: next,
      names: this.#names,
      replaced: replaced.map((one) => one.number),
      replacesLog: log.saved !== undefined,
      replacesIdentity: identity.length > 0,
      onBegin: () => {
        this.#cancellation.check()
        this.#isSwitching = true
      }
    })
    return { ...report, keptIn }
  }

  async #examineIdentity(): Promise<DamagedFile[]> {
    if (!this.#names.includes(identityName)) return []
    const { disk, directory } = this.#context
    try {
      await twice(() => checkIdentity(disk, directory))
      return []
    } catch (error) {
      return [{ name: identityName, error: damageOf(error).message, lost: [] }]
    }
  }

  async #examineKeyCopies(): Promise<DamagedFile[]> {
    const { disk, directory } = this.#context
    const damaged: DamagedFile[] = []
    for (const name of disk.key === undefined ? [] : keyNames) {
      await twice(() => checkKeyCopy(disk, directory, name)).catch((error: unknown) =>
        damaged.push({ name, error: damageOf(error).message, lost: [] })
      )
    }
    return damaged
  }

  // If nothing at all can be read, the files of an encrypted database may be intact under another data key.
  #refuseUnprovenKey(): void {
    const { disk, directory } = this.#context
    if (disk.key === undefined) return
    const file = join(directory, keyName)
    const text = `The data key in ${file} fits no file with data, so nothing was changed. Copy KEY from a checkpoint or a restored backup that was made since the last rewrite, and repair again.`
    throw new VarveError('VARVE_CORRUPTION', text, { file, offset: 0 })
  }

  async #examineTables(options: CopyOptions): Promise<readonly Examined[]> {
    const { tables } = this.#state
    const { disk, directory } = this.#context
    const there = new Map<number, number>()
    for (const name of this.#names) {
      const { kind, number } = parseName(name)
      if (kind === 'table') there.set(number, (await disk.stat(join(directory, name))).size)
    }
    const progress = new Progress(
      tables.reduce((sum, { number }) => sum + (there.get(number) ?? 0), 0),
      options
    )
    const examined: Examined[] = []
    for (const one of tables) {
      this.#cancellation.check()
      examined.push(await examineTable(this.#context, one, there.has(one.number)))
      progress.add(there.get(one.number) ?? 0)
    }
    return dropLostReferences(this.#context, examined)
  }

  get #walNumbers(): readonly number[] {
    return this.#names
      .map(parseName)
      .filter(({ kind }) => kind === 'wal')
      .map(({ number }) => number)
      .sort((a, b) => a - b)
  }

  async #examineLog(): Promise<ExaminedLog | undefined> {
    const { version } = this.#state
    return version === undefined ? undefined : examineLog(this.#context, this.#walNumbers, version)
  }

  // Saves the readable records of the log as a table, unless the log can stay as it is.
  async #saveLog(
    examined: readonly Examined[],
    isLossy: boolean,
    found: ExaminedLog | undefined
  ): Promise<{ saved: SavedLog | undefined; damaged: readonly DamagedFile[] }> {
    const { version, isTorn } = this.#state
    const walNumbers = this.#walNumbers
    const lastIndex = found !== undefined && 'lastIndex' in found && !isTorn ? found.lastIndex : undefined
    if (lastIndex !== undefined && !isLossy) return { saved: undefined, damaged: [] }
    // A value file does not prove that its flush has ended: only the log may have its keys.
    const tables = examined.filter((one) => !holdsValues(one))
    const sequence = tables.reduce((last, one) => Math.max(last, one.sequenceLast), this.#state.flushedSequence)
    const error =
      found !== undefined && 'error' in found
        ? found.error.message
        : 'A part of the log cannot be read, or its end is unknown.'
    const saved = await saveLog(this.#context, {
      walNumbers,
      flushed: version?.flushed ?? { index: 0, term: 0, timeMs: 0, sequence },
      syncedIndex: version?.syncedIndex ?? 0,
      isEndKnown: version !== undefined && !isTorn,
      lastIndex,
      isFromStart: isLossy,
      error
    })
    const isDamaged = found !== undefined && 'error' in found && saved.damaged.length === 0
    const name = walNumbers.length === 0 ? 'wal' : walName(walNumbers.at(-1) ?? 0)
    return { saved, damaged: isDamaged ? [{ name, error, lost: [] }] : saved.damaged }
  }

  async #versionOf(examined: readonly Examined[], saved: SavedLog | undefined): Promise<Version> {
    const { version, options } = this.#state
    const files = examined.flatMap((one) => one.table ?? [])
    const levels = version === undefined ? await mergeTables(this.#context, files) : replacedIn(version, examined)
    const flushed = saved?.upTo ?? withoutMembership((version ?? emptyVersion).flushed)
    const syncedIndex = saved === undefined ? (version?.syncedIndex ?? 0) : flushed.index
    // The records of the log are newer than all tables.
    const newest = saved?.table === undefined ? [] : [saved.table]
    // A log that stays proves that nothing is lost, so its sequences remain valid.
    const hasEnded = saved !== undefined || version?.lineage?.ended !== undefined
    return {
      options,
      dataFormat: laterFormat(this.#state.dataFormat, baseFormat),
      lineage: { ...newLineage(this.#context.random), ...(hasEnded && { ended: 'repaired' }) },
      levels: levels.map((tables, level) => (level === 0 ? [...newest, ...tables] : tables.map(withUncountedGarbage))),
      // A new write must not get the sequence of a value without a reference, because it would refer to that value.
      flushed: {
        ...flushed,
        sequence: files.reduce((last, file) => Math.max(last, file.sequenceLast), flushed.sequence)
      },
      syncedIndex
    }
  }
}

// Replaces each damaged table by the table with its saved entries, on the same level.
function replacedIn(version: Version, examined: readonly Examined[]): Levels {
  const now = new Map(examined.map((one) => [one.number, one.table]))
  return version.levels.map((tables) => tables.flatMap(({ number }) => now.get(number) ?? []))
}
