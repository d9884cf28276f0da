// Checks an RDB file before an import writes anything: its structure, its checksum, and whether varve can hold its keys.
import { setImmediate } from 'node:timers/promises'
import { keyBytesMax } from '../../../../lib/internal/base.ts'
import { valueBytesForMemory } from '../../../base/protocol/long-arguments.ts'
import { ValueCheck } from '../../../base/rdb/check-value.ts'
import { RdbFault } from '../../../base/rdb/fault.ts'
import { RdbInput } from '../../../base/rdb/input.ts'
import { checksumBytes, type KeyRecord, type RdbRecord, RdbRecords, slotsField } from '../../../base/rdb/read-file.ts'
import { skipValue } from '../../../base/rdb/skip-value.ts'
import { scriptLimitsOf } from '../../../core/lua/limits.ts'
import { databaseIndexes } from '../../../core/store/store.ts'
import { setV8Flag } from '../../../tooling/local/v8-flags.ts'
import { type Exit, exit, exitCodes } from '../../../tooling/terminal/exit.ts'
import { plural } from '../../../tooling/terminal/output.ts'
import { Progress } from '../../../tooling/terminal/progress.ts'
import { shown } from '../entry.ts'
import type { Report } from '../report.ts'
import type { OpenFile } from './open-file.ts'
import { isSearchModule, searchIndexesNote } from './search-indexes.ts'

export interface RdbOptions {
  /** For messages. The default is the name of the file. */
  readonly name?: string | undefined
  readonly report: Report
  /** Keys that expire by this time are not read. */
  readonly nowMs: number
  readonly prefix?: string | undefined
  /** With either of these, the keys go there, and have to come from one database. */
  readonly db?: number | undefined
  readonly space?: string | undefined
  /** The keys of the other databases are left out. */
  readonly sourceDb?: number | undefined
  readonly skipUnsupported?: boolean | undefined
  /** Whether bytes may follow the checksum, as in an append-only file. */
  readonly mayGoOn?: boolean | undefined
  /** The keys and libraries for which it returns false are passed over. */
  readonly takes?: (record: RdbRecord) => boolean
  /** Is called by the check, also for keys that have expired or are refused. */
  readonly onCheckedKey?: ((record: KeyRecord) => void) | undefined
  /** Is called while the entries are read, for each key that varve cannot hold. */
  readonly onRefusedKey?: (record: KeyRecord, reason: string, offset: number) => void
  /** Whether the file was downloaded by an import, which checks by itself that it has all slots. */
  readonly isOfServer?: boolean | undefined
  /** Whether the file was put together from parts with checksums of their own, and needs none. */
  readonly wasChecksummed?: boolean | undefined
}

export interface RdbSummary {
  /** The offset after the checksum. */
  readonly end: number
  /** The types of the keys that are skipped. Noting their offsets would take unbounded memory. */
  readonly refusedTypes: Pick<ReadonlySet<number>, 'has'>
}

/** The records of a file that concern an import. */
export class RdbWalk {
  readonly input: RdbInput
  readonly hasOneTarget: boolean
  onRead: () => void = () => {}
  readonly #name: string
  readonly #options: RdbOptions
  readonly #check: ValueCheck
  readonly #keyBytesMax: number
  #records: RdbRecords | undefined
  /** The key whose value is being read. */
  #key: Buffer | undefined

  constructor(file: OpenFile, name: string, options: RdbOptions) {
    this.input = new RdbInput(file, { stringBytesMax: valueBytesForMemory() })
    this.hasOneTarget = options.db !== undefined || options.space !== undefined
    this.#name = name
    this.#options = options
    this.#check = new ValueCheck(this.input, () => this.onRead())
    this.#keyBytesMax = keyBytesMax - Buffer.byteLength(options.prefix ?? '')
  }

  /** Where the latest record begins. */
  get offset(): number {
    return this.#records?.offset ?? 0
  }

  get hasChecksum(): boolean {
    return (this.#records?.version ?? 0) >= 5
  }

  /** @see RdbRecords.next */
  next(): RdbRecord | undefined {
    const { sourceDb, takes } = this.#options
    this.#records ??= new RdbRecords(this.input)
    for (;;) {
      this.#key = undefined
      const record = this.#records.next()
      if (record?.kind === 'library' && takes?.(record) === false) {
        this.input.string()
        continue
      }
      if (record?.kind !== 'key') return record
      this.#key = record.key
      if ((sourceDb ?? record.database) === record.database && takes?.(record) !== false) return record
      skipValue(this.input, record.type)
    }
  }

  hasExpired({ expiresAt }: KeyRecord): boolean {
    return expiresAt !== undefined && expiresAt <= this.#options.nowMs
  }

  /** Reads the value, and returns a clause that says why varve cannot hold the key, if so. */
  refusalOf(record: KeyRecord): string | undefined {
    const { key, type, database } = record
    const start = this.input.offset
    let refusal: string | undefined
    if (key.length > this.#keyBytesMax) refusal = `a key has at most ${keyBytesMax} bytes`
    else if (!this.hasOneTarget && database >= databaseIndexes.length)
      refusal = `varve has no database ${database}; import that one with --source-db ${database} --db <number>`
    else if (!this.hasExpired(record)) {
      try {
        this.#check.check(type)
        return undefined
      } catch (error) {
        if (!(error instanceof RdbFault) || error.kind === 'malformed' || error.kind === 'truncated') throw error
        refusal = error.message
      }
    }
    this.input.seek(start)
    skipValue(this.input, type)
    return refusal
  }

  /** Turns a fault into a message with its offset. */
  explained(error: unknown): unknown {
    if (!(error instanceof RdbFault)) return error
    const name = this.#name
    const { offset, rest } = this.input
    const where = this.#key === undefined ? '' : `, in the key ${shown(this.#key)} at offset ${this.offset}`
    if (error.kind === 'unsupported') return failed(`${name} cannot be imported: ${error.message}.`)
    if (error.kind === 'truncated') {
      const record = where || `, in the record at offset ${this.offset}`
      return failed(`${name} is truncated or damaged: it ends at offset ${offset + rest}${record}. ${advice}`)
    }
    return failed(`${name} is damaged at offset ${offset}${where}: ${error.message}. ${advice}`)
  }
}

const advice = 'Copy the file again, or let Redis write a new one with BGSAVE.'

const failed = (message: string): Exit => exit(exitCodes.failed, message)

/** Ends the program if the file cannot be imported as the options ask. Given `shared` findings, the caller concludes them. */
export async function checkRdb(
  file: OpenFile,
  name: string,
  options: RdbOptions,
  shared?: Findings
): Promise<RdbSummary> {
  const walk = new RdbWalk(file, name, options)
  const progress = new Progress('check')
  const findings = shared ?? new Findings(options)
  const { input } = walk
  if (file.length > smallBytesMax) {
    walk.onRead = () => progress.update({ done: input.offset, total: file.length })
    file.sumAhead(endBeforeMark(file) - checksumBytes)
    // The young generation would grow to 96 MiB, although few objects survive.
    setV8Flag('--semi-space-growth-factor=1')
  }
  try {
    for (let pauseAt = 0, record = walk.next(); record !== undefined; record = walk.next()) {
      if (record.kind === 'key') {
        options.onCheckedKey?.(record)
        findings.addKey(record, walk.refusalOf(record))
      } else if (record.kind === 'moduleData') findings.addModuleData(record.module)
      else if (record.kind === 'library') findings.addLibrary(input.string().length)
      else if (record.name === slotsField && !options.isOfServer) findings.addSlots(name, record.value)
      if (input.offset < pauseAt) continue
      pauseAt = input.offset + 2 ** 20
      walk.onRead()
      await setImmediate()
    }
    const end = input.offset
    const stated = input.take(walk.hasChecksum ? checksumBytes : 0)
    if (!stated.some(Boolean)) {
      if (!options.wasChecksummed) options.report.assume(`${name} has no checksum, so a changed byte may go unnoticed.`)
    } else if (!stated.equals(await file.checksumOf(end)))
      throw failed(`${name} is damaged: the checksum at offset ${end} does not match the bytes before it. ${advice}`)
    if (input.rest > 0 && input.offset !== endBeforeMark(file) && options.mayGoOn !== true)
      throw failed(`${name} has ${plural(input.rest, 'byte')} after its end at offset ${input.offset}. ${advice}`)
  } catch (error) {
    if (error instanceof RdbFault && error.kind === 'unknownType' && (await isIntact(file))) {
      const remedy = 'Import from the server that wrote it, with --method scan.'
      throw failed(`${name} is intact, but cannot be imported: at offset ${walk.offset}, ${error.message}. ${remedy}`)
    }
    throw walk.explained(error)
  } finally {
    progress.end()
  }
  if (shared === undefined) findings.conclude(name, walk.hasOneTarget)
  return { end: input.offset, refusedTypes: findings.refusedTypes }
}

/** A snapshot of unknown length is sent with a mark at its end, which `redis-cli --rdb -` leaves in its output. */
function endBeforeMark(file: OpenFile): number {
  const start = Math.max(0, file.length - 40)
  return /^[\da-f]{40}$/.test(file.bytesAt(start, 40).toString('latin1')) ? start : file.length
}

async function isIntact(file: OpenFile): Promise<boolean> {
  const end = endBeforeMark(file) - checksumBytes
  return end > 0 && file.bytesAt(end, checksumBytes).equals(await file.checksumOf(end))
}

/** The check of a smaller file needs neither progress nor a second thread. */
const smallBytesMax = 2 ** 25
/** Further reasons and databases are not named. */
const namedMax = 20

export class Findings {
  readonly refusedTypes = new Set<number>()
  readonly #options: RdbOptions
  readonly #refused = new Map<string, { count: number; readonly key: string }>()
  readonly #databases = new Set<number>()
  #libraries = 0
  #libraryBytes = 0

  constructor(options: RdbOptions) {
    this.#options = options
  }

  /** `place` follows the key in messages. */
  addKey(
    { key, type, database }: Pick<KeyRecord, 'key' | 'type' | 'database'>,
    refusal: string | undefined,
    place = ''
  ): void {
    if (this.#databases.size < namedMax) this.#databases.add(database)
    if (refusal === undefined) return
    this.refusedTypes.add(type)
    const reason = this.#refused.size < namedMax || this.#refused.has(refusal) ? refusal : 'there are further reasons'
    const known = this.#refused.get(reason) ?? { count: 0, key: shown(key) + place }
    known.count++
    this.#refused.set(reason, known)
  }

  /** Modules write such records also if they have no keys. */
  addModuleData(module: string | undefined): void {
    const what = module === undefined ? 'What modules have attached to keys' : 'What modules store beside the keys'
    this.#options.report.assume(isSearchModule(module) ? searchIndexesNote : `${what} is not imported.`)
  }

  addSlots(name: string, slots: Buffer): void {
    const text = slots.toString('latin1', 0, 200).replace(/[^\d -]/g, '?')
    this.#options.report.assume(
      `${name} is from one shard, with the slots ${text}. Import the files of the others too.`
    )
  }

  addLibrary(bytes: number): void {
    this.#libraries++
    this.#libraryBytes += bytes
  }

  conclude(name: string, hasOneTarget: boolean, remedy?: string): void {
    const { report, skipUnsupported, sourceDb } = this.#options
    if (hasOneTarget && this.#databases.size > 1) {
      const message = `${name} has keys in the databases ${[...this.#databases].join(', ')}.`
      throw exit(
        exitCodes.usage,
        `${message} Choose one with --source-db, or leave out --db and --space to import all.`
      )
    }
    if (sourceDb !== undefined && this.#databases.size === 0)
      report.assume(`${name} has no keys in database ${sourceDb}.`)
    if (!hasOneTarget && [...this.#databases].some(Boolean))
      report.assume(`The keys keep the numbers of their databases: ${[...this.#databases].join(', ')}.`)
    const librariesBytesMax = scriptLimitsOf().libraries.bytesMax
    if (this.#libraryBytes > librariesBytesMax)
      throw failed(
        `${name} has ${this.#libraryBytes} bytes of functions, and varve holds at most ${librariesBytesMax}.`
      )
    if (this.#libraries > 0) report.assume(`Libraries of functions: ${this.#libraries}.`)
    if (this.#refused.size === 0) return
    if (skipUnsupported === true) {
      for (const [reason, { count, key }] of this.#refused) report.skip(`keys (${reason})`, key, count)
      return
    }
    const lines = [...this.#refused].map(
      ([reason, { count, key }]) => `  ${key}${count > 1 ? ` and ${count - 1} more` : ''}: ${reason}\n`
    )
    const end = `Nothing was written. ${remedy ? `${remedy} ` : ''}To import all other keys, add --skip-unsupported.`
    throw failed(`${name} has keys that varve cannot hold:\n${lines.join('')}${end}`)
  }
}
