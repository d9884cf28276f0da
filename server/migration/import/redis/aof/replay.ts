// Replay: executes the commands of append-only files on the scratch server, as Redis does when it loads them. The keys
// of a command that varve cannot execute are marked (marks.ts).
import { createHash } from 'node:crypto'
import { type Arguments, type CommandRequest, keysOf, wordOf } from '../../../../base/protocol/description.ts'
import { stringType } from '../../../../base/rdb/read-value.ts'
import type { AdmittedRequest } from '../../../../core/commands/base/command.ts'
import { smallNumberOf } from '../../../../core/commands/base/number.ts'
import { leftEmpty } from '../../../../core/commands/import/replay.ts'
import { databaseIndexes, keyBytesMax } from '../../../../core/store/store.ts'
import { printable } from '../../../../tooling/connection/range.ts'
import { type Exit, exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { shown } from '../../entry.ts'
import type { RdbOptions } from '../rdb-check.ts'
import { isIndexCommand, searchIndexesNote } from '../search-indexes.ts'
import type { LoggedCommand } from './log.ts'
import { encodeMark, type Mark, markCommand, usesOf } from './marks.ts'
import { planOf, type Step, UsedKeys } from './plan.ts'
import { failsInRedisToo, type Scratch, scratchFault } from './scratch.ts'
import { mayDiffer, type SourceVersion, unsureCommands } from './source-version.ts'
import { ownPrefix } from './translate.ts'

export const rewriteAdvice = 'BGREWRITEAOF in Redis, or an import from redis://…, may avoid this.'

/** A later version may have added to the files, so not even their base tells which one has run JSON.DEL. */
const emptiedDocuments =
  'documents that JSON.DEL has emptied, as RedisJSON 2 does (Redis 8 deletes them, so after it run BGREWRITEAOF and import again)'

const lastSlot = databaseIndexes.length - 1

/**
 * The number in the scratch server for a database of Redis, and the other way round. If --source-db names one that varve
 * lacks, it changes places with the last one.
 */
export function slotOf(database: number, { sourceDb = 0 }: RdbOptions): number {
  if (sourceDb <= lastSlot) return database
  return database === sourceDb ? lastSlot : database === lastSlot ? sourceDb : database
}

/** The positions of the arguments that name a database. */
function databasesIn({ name, args }: CommandRequest): number[] {
  if (name === 'COPY') return args.flatMap((word, at) => (at > 1 && wordOf(word) === 'DB' ? [at + 1] : []))
  return name === 'MOVE' ? [1] : name === 'SWAPDB' ? [0, 1] : []
}

/** A key over the limit is replaced by one with this beginning, its hash and its own beginning. */
const standInPrefix = Buffer.concat([ownPrefix, Buffer.from('long ')])
const shownBytes = 100

export class Replay {
  /** The keys that were written as strings. The scratch database cannot tell them from documents of RedisJSON. */
  readonly plainKeys: UsedKeys
  readonly #scratch: Scratch
  readonly #options: RdbOptions
  readonly #version: SourceVersion
  /** By the keys that stand in for long ones. */
  readonly #longKeys = new Map<string, Mark>()
  #file = ''
  #database = 0
  /** The requests for `#database` that have not run yet, and the command of each. */
  #requests: AdmittedRequest[] = []
  #origins: LoggedCommand[] = []

  constructor(scratch: Scratch, options: RdbOptions, version: SourceVersion, plainKeys = new UsedKeys()) {
    this.plainKeys = plainKeys
    this.#version = version
    this.#scratch = scratch
    this.#options = options
  }

  get hasLongKeys(): boolean {
    return this.#longKeys.size > 0
  }

  /** The beginning of the long key for which this one stands in; undefined if it is a key of the files. */
  longKeyOf(key: Buffer): { readonly key: Buffer; readonly mark: Mark } | undefined {
    const mark = this.#longKeys.size === 0 ? undefined : this.#longKeys.get(key.toString('latin1'))
    return mark && { key: key.subarray(-shownBytes), mark }
  }

  /** Each file begins in database 0. */
  beginFile(name: string): void {
    this.#file = name
    this.#database = slotOf(0, this.#options)
  }

  async run(commands: readonly LoggedCommand[]): Promise<void> {
    for (const command of commands) {
      if (command.name === 'SELECT') {
        await this.#flush()
        this.#database = this.#databaseIn(command, 0)
      } else if (this.#database <= lastSlot || /^(FLUSHALL|FUNCTION|SCRIPT|SWAPDB)$/.test(command.name))
        this.#add(command)
      else await this.#leaveOut(command)
    }
    await this.#flush()
  }

  #add(logged: LoggedCommand): void {
    const plan = planOf(this.#withSlots(logged), this.#version)
    if ('reason' in plan) {
      if (plan.key === undefined) throw this.#refusal(logged, plan.reason)
      this.#push(this.#marking([plan.key], this.#markOf(logged, plan.reason)), logged)
      return
    }
    if (plan.length === 0 && isIndexCommand(logged.name)) this.#options.report.assume(searchIndexesNote)
    if (mayDiffer(logged, this.#version)) this.#options.report.note(unsureCommands, this.#placeOf(logged))
    for (const step of plan) {
      for (const key of this.#stringsOf(step)) this.plainKeys.add(key)
      this.#push(this.#scratch.admit({ name: step.name, args: this.#withShortKeys(step, logged) }), logged)
    }
  }

  /** The keys at which a step may store a string that is no document. */
  #stringsOf({ name, command, args }: Step): readonly Uint8Array[] {
    if (command.group === 'string') return keysOf(command, args)
    if (name === 'RESTORE') return args[2]?.[0] === stringType ? args.slice(0, 1) : []
    return /^(RENAME(NX)?|COPY)$/.test(name) && this.plainKeys.has(args[0] as Buffer) ? args.slice(1, 2) : []
  }

  #push(request: AdmittedRequest, logged: LoggedCommand): void {
    this.#requests.push(request)
    this.#origins.push(logged)
  }

  #withSlots(logged: LoggedCommand): CommandRequest {
    const places = databasesIn(logged)
    if (places.length === 0) return logged
    const slotAt = (at: number): Buffer => Buffer.from(String(this.#databaseIn(logged, at)))
    return { name: logged.name, args: logged.args.map((word, at) => (places.includes(at) ? slotAt(at) : word)) }
  }

  /** For a command in a database that varve lacks. Only MOVE and COPY bring something from there to another one. */
  async #leaveOut(logged: LoggedCommand): Promise<void> {
    const { report, sourceDb, skipUnsupported } = this.#options
    const own = this.#database
    const [at] = databasesIn(logged)
    const reason = `varve has no database ${slotOf(own, this.#options)}`
    if (sourceDb === undefined && skipUnsupported !== true) {
      const advice = `Import that one with --source-db ${own} --db <number>, or the others with --skip-unsupported.`
      throw this.#refusal(logged, reason, advice)
    }
    if (sourceDb === undefined) report.skip(`commands for databases above ${lastSlot}`, this.#placeOf(logged))
    const key = logged.args[logged.name === 'COPY' ? 1 : 0]
    if (at === undefined || key === undefined || this.#databaseIn(logged, at) > lastSlot) return
    await this.#flush()
    this.#database = this.#databaseIn(logged, at)
    this.#push(this.#marking([key], this.#markOf(logged, reason)), logged)
    await this.#flush()
    this.#database = own
  }

  async #flush(): Promise<void> {
    const requests = this.#requests
    const origins = this.#origins
    const database = this.#database <= lastSlot ? this.#database : 0
    this.#requests = []
    this.#origins = []
    for (let at = 0; at < requests.length;) {
      const replies = await this.#scratch.execute(database, requests.slice(at))
      const first = at
      at += replies.length
      for (const [i, reply] of replies.entries()) {
        if (reply === leftEmpty) this.#options.report.note(emptiedDocuments, shown(requests[first + i]?.args[0] ?? ''))
        if (reply.kind !== 'error') continue
        const request = requests[first + i] as AdmittedRequest
        const logged = origins[first + i] as LoggedCommand
        if (reply.code === 'MISCONF' || request.name === markCommand.name) throw scratchFault(reply.message)
        const reason = reply.message.replace(/\.$/, '')
        if (failsInRedisToo(reply)) this.#options.report.skip('commands that fail in Redis too', this.#placeOf(logged))
        else if (request.name === 'FUNCTION') this.#skipLibrary(logged, reason)
        else {
          requests.splice(at, 0, this.#refused(request, logged, reason))
          origins.splice(at, 0, logged)
        }
      }
    }
  }

  #skipLibrary(logged: LoggedCommand, reason: string): void {
    const { report, skipUnsupported } = this.#options
    if (skipUnsupported !== true) throw this.#refusal(logged, reason, 'To import the rest, add --skip-unsupported.')
    report.skip('libraries of functions that varve refuses', `${this.#placeOf(logged)}: ${reason}`)
  }

  /** Returns the request that marks the keys which another one writes. */
  #refused({ command, args }: AdmittedRequest, logged: LoggedCommand, reason: string): AdmittedRequest {
    const { written } = usesOf(command, args)
    if (written.length === 0) throw this.#refusal(logged, reason)
    return this.#marking(written, this.#markOf(logged, reason))
  }

  #marking(keys: readonly Buffer[], mark: Mark): AdmittedRequest {
    this.#scratch.hasMarks = true
    const args = [encodeMark(mark), ...keys.map((key) => (key.length > keyBytesMax ? this.#standIn(key, mark) : key))]
    return this.#scratch.admit({ name: markCommand.name, args })
  }

  #withShortKeys({ command, args }: Step, logged: LoggedCommand): Arguments {
    if (args.every(({ length }) => length <= keyBytesMax)) return args
    const long = new Set(keysOf(command, args).filter(({ length }) => length > keyBytesMax))
    const mark = this.#markOf(logged, `a key has at most ${keyBytesMax} bytes`)
    return args.map((word) => (long.has(word) ? this.#standIn(word, mark) : word))
  }

  #standIn(key: Buffer, mark: Mark): Buffer {
    const standIn = Buffer.concat([
      standInPrefix,
      createHash('sha256').update(key).digest(),
      key.subarray(0, shownBytes)
    ])
    this.#longKeys.set(standIn.toString('latin1'), mark)
    return standIn
  }

  #databaseIn(logged: LoggedCommand, at: number): number {
    const database = smallNumberOf(logged.args[at] ?? Buffer.of()) ?? -1
    if (database < 0) throw this.#refusal(logged, 'it names no database')
    return slotOf(database, this.#options)
  }

  #markOf({ name, offset }: LoggedCommand, reason: string): Mark {
    return {
      file: this.#file,
      offset,
      reason: `${printable(Buffer.from(name))} cannot be replayed: ${reason}`,
      isOfCommand: true
    }
  }

  #placeOf({ name, offset }: LoggedCommand): string {
    return `${shown(name)} in ${this.#file} at offset ${offset}`
  }

  #refusal(logged: LoggedCommand, reason: string, advice = rewriteAdvice): Exit {
    const mark = this.#markOf(logged, reason)
    return exit(exitCodes.failed, `${mark.file}, offset ${mark.offset}: ${mark.reason}. Nothing was written. ${advice}`)
  }
}
