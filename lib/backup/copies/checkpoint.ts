// Makes a checkpoint: an independent database in another directory. Its tables are hard links, which take hardly any
// time or space, or copies where links are not possible. Writes continue meanwhile.
//
// The checkpoint contains everything that was visible at the call. It may also contain later writes, if they were
// flushed together with earlier ones.

import { timers } from '../../base/timers.ts'
import { accessOf } from '../../disk/access.ts'
import { refuseBuildOutput } from '../../disk/build-output.ts'
import { checkPath } from '../../disk/directory.ts'
import { bytesOf, filesOf, type TableFile, type Version } from '../../engine/tree/version.ts'
import { Cancellation, type CopyOptions, checkOptions } from './cancellation.ts'
import { idText } from './catalogue.ts'
import { type CopySource, placeOfTable } from './source.ts'
import { copyTable, linkFile } from './tables.ts'
import { checkTakeover, type TakeoverOption } from './takeover.ts'
import { Target } from './target.ts'
import { type TableSink, transferTables } from './transfer.ts'

/** Options of `checkpoint`. */
export interface CheckpointOptions extends CopyOptions, TakeoverOption {}

/** The result of `checkpoint`. */
export interface Checkpoint {
  /** The number of table files, and their total size. */
  readonly tables: number
  readonly bytes: number
  /** Milliseconds for flushing the memtable. */
  readonly flushMs: number
  /** Milliseconds for everything else: links, manifest, syncs. */
  readonly linkMs: number
  /** The checkpoint contains all writes up to this sequence. */
  readonly sequence: number
}

/** @internal */
export async function checkpoint(
  source: CopySource,
  directory: string,
  options: CheckpointOptions = {}
): Promise<Checkpoint> {
  checkPath('checkpoint', directory)
  checkOptions('checkpoint', options, ['takeOverArchive'])
  checkTakeover(options)
  const path = source.outside.absolute(directory)
  refuseBuildOutput(path)
  const cancellation = new Cancellation('The checkpoint', source.closing, options.signal)
  cancellation.check()
  const startMs = timers.monotonicMs()
  const sink = new CheckpointSink(source, path, cancellation)
  try {
    const version = await transferTables(source, sink, options, cancellation)
    cancellation.check()
    await sink.target?.finish(version, source.random(16), options)
    const tables = filesOf(version.levels)
    const flushMs = Math.round(sink.begunMs - startMs)
    const linkMs = Math.round(timers.monotonicMs() - sink.begunMs)
    return { tables: tables.length, bytes: bytesOf(tables), flushMs, linkMs, sequence: version.flushed.sequence }
  } catch (error) {
    await sink.target?.discard()
    throw cancellation.reason(error)
  }
}

class CheckpointSink implements TableSink {
  readonly tablesAtOnce = 1
  /** These two are set when the first version is pinned. */
  target: Target | undefined
  begunMs = 0
  readonly #source: CopySource
  readonly #path: string
  readonly #cancellation: Cancellation
  /** The files that were begun, by the identities of their tables. */
  readonly #files = new Map<string, { readonly path: string; isComplete: boolean }>()

  constructor(source: CopySource, path: string, cancellation: Cancellation) {
    this.#source = source
    this.#path = path
    this.#cancellation = cancellation
  }

  async prepare({ levels }: Version): Promise<readonly TableFile[]> {
    const tables = filesOf(levels)
    if (this.target === undefined) {
      this.begunMs = timers.monotonicMs()
      this.target = await Target.make(this.#source.outside, this.#path, 'checkpoint', this.#source.disk.key)
      await this.target.limitAccess(accessOf(this.#source.directory))
      return tables
    }
    const { disk } = this.target
    const needed = new Set(tables.map(keyOf))
    for (const [key, { path, isComplete }] of this.#files) {
      if (isComplete && needed.has(key)) continue
      if ((await disk.statIfThere(path)) !== undefined) await disk.unlink(path)
      this.#files.delete(key)
    }
    return tables.filter((table) => !this.#files.has(keyOf(table)))
  }

  async add(table: TableFile): Promise<void> {
    const source = this.#source
    const target = this.target as Target
    const file = { path: target.pathOf(table), isComplete: false }
    this.#files.set(keyOf(table), file)
    const { disk, path } = placeOfTable(source, table)
    const isLinked = await linkFile(disk, path, target.disk, file.path)
    if (!isLinked) await copyTable(source, table, target.disk, file.path, this.#cancellation)
    file.isComplete = true
  }
}

// A member that installs a snapshot may get the same table under another number.
const keyOf = ({ number, id }: TableFile): string => `${number} ${idText(id)}`
