// The target of a following import: a connection and a writer for each shard. A server or a cluster without shards
// counts as one shard.

import { endpointText } from '../../../../base/net/addresses.ts'
import { type CommandRequest, keysOf, wordOf } from '../../../../base/protocol/description.ts'
import { lacksCommand } from '../../../../base/protocol/not-executed.ts'
import type { ReplyValue } from '../../../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../../../base/protocol/resp-requests.ts'
import type { Shard } from '../../../../base/topology/shards/map.ts'
import { leaderFirst } from '../../../../base/topology/shards/route-table.ts'
import { parseSlots, sizeOf } from '../../../../base/topology/shards/slot-set.ts'
import type { ShardsStatus } from '../../../../base/topology/shards/status.ts'
import { slotCount, slotOf } from '../../../../base/topology/slots.ts'
import { commands } from '../../../../core/commands/table.ts'
import { type ImportPhase, type ImportRecord, importErrors, phaseOf } from '../../../../core/store/import-record.ts'
import { databaseIndexes } from '../../../../core/store/store.ts'
import { itemsIn, textIn } from '../../../../tooling/connection/replies.ts'
import { isTemporary } from '../../../../tooling/connection/retry.ts'
import { mapAt, targetOfMember } from '../../../../tooling/connection/shards.ts'
import { isReplyError, type Target, type Wire } from '../../../../tooling/connection/wire.ts'
import { connectionExit, exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { commandsBySlot } from '../../read-redis.ts'
import { loadOf } from '../../targets/target.ts'
import { withoutControls } from '../live/connection.ts'
import { type FollowAttempt, isTransient, Restart, reconnectMs, TakenOver } from './attempt.ts'
import type { Display } from './display.ts'
import { beforeAnyHistory, type Position } from './history.ts'
import { notApplied, refusalOf } from './requests.ts'

export interface TargetContext {
  readonly attempt: FollowAttempt
  readonly display: Display
  readonly connect: (target: Target) => Promise<Wire>
}

/** The import record of each shard. */
export type Records = readonly (ImportRecord | undefined)[]

export const recordsOf = (connections: readonly TargetConnection[]): Promise<Records> =>
  Promise.all(connections.map((connection) => connection.record()))

/** Returns a connection for each shard of the target. It learns the shards from the first server that answers. */
export async function connectionsAt(servers: readonly Target[], context: TargetContext): Promise<TargetConnection[]> {
  let fault: unknown
  for (const server of servers) {
    try {
      await using wire = await context.connect(server)
      const shards = (await mapAt(wire))?.map.shards
      if (shards === undefined) return [new TargetConnection([server, ...(await membersAt(wire, server))], context)]
      const targetsOf = (shard: Shard): Target[] => leaderFirst(shard).map((member) => targetOfMember(member, server))
      return shards.map((shard) => new TargetConnection(targetsOf(shard), context))
    } catch (error) {
      fault ??= connectionExit(error, server)
    }
  }
  throw fault
}

/** The members of the cluster that the server belongs to. The list is empty for a single server. */
async function membersAt(wire: Wire, server: Target): Promise<Target[]> {
  const nodes = await wire.call('CLUSTER', 'NODES').catch((error) => (isReplyError(error) ? '' : Promise.reject(error)))
  const members = [...String(nodes).matchAll(/^\w+ (\S+):(\d+)@/gm)]
  // A Unix socket does not tell whether the members have TLS, without which the password must not go to them.
  if (members.length < 2 || server.socket !== undefined) return []
  return members.map(([, host = '', port]) => ({ ...server, host, port: Number(port) }))
}

/** A connection to a server, a cluster or one shard of the target, which outlasts restarts and elections. */
export class TargetConnection {
  readonly members: readonly Target[]
  readonly #context: TargetContext
  #failures = 0
  #wire: Promise<Wire> | undefined

  constructor(members: readonly Target[], context: TargetContext) {
    if (members.length === 0) throw exit(exitCodes.connection, 'A shard of the target has not told its addresses yet.')
    this.members = members
    this.#context = context
    context.attempt.onEnd(() => this.#disconnect())
  }

  /** Repeats the work, at one member after the other, until it succeeds or is refused. */
  async use<Result>(work: (wire: Wire) => Promise<Result>): Promise<Result> {
    const { attempt, connect, display } = this.#context
    for (let tries = 1; ; tries++) {
      attempt.check()
      const member = this.members[this.#failures % this.members.length] as Target
      this.#wire ??= connect(member)
      const wire = this.#wire
      try {
        return await work(await wire)
      } catch (error) {
        attempt.check()
        const fault = explained(error, member)
        if (!isTransient(fault) && !isTemporary(error, { isIdempotent: true })) throw fault
        if (wire === this.#wire) this.#disconnect()
        if (tries % this.members.length !== 0) continue
        display.notice('waiting', `${fault.message} Trying again.`)
        await attempt.sleep(reconnectMs)
      }
    }
  }

  /** Sends a request until a member answers it. REQUIRES: the request is idempotent. */
  call(...words: readonly RequestArgument[]): Promise<ReplyValue> {
    return this.use((wire) => wire.request(words))
  }

  /** Sends reads to a database. The reply is null for a key of the wrong type or with a value that is too large. */
  read(database: number, requests: readonly (readonly RequestArgument[])[]): Promise<ReplyValue[]> {
    const orNull = (error: unknown) =>
      isReplyError(error) && ['WRONGTYPE', 'TOO_LARGE'].includes(error.word) ? null : Promise.reject(error)
    return this.use(async (wire) => {
      const replies = [['SELECT', database], ...requests].map((words) => wire.request(words).catch(orNull))
      return (await Promise.all(replies)).slice(1)
    })
  }

  async record(): Promise<ImportRecord | undefined> {
    const text = textIn(await this.call('VARVE.IMPORT', 'STATE'))
    const record = text === undefined ? undefined : (JSON.parse(text) as ImportRecord)
    if (record !== undefined) this.notePhase(phaseOf(record))
    return record
  }

  isMovingSlots(): Promise<boolean> {
    return this.use(async (wire) => {
      if ((await mapAt(wire)) === undefined) return false
      return (JSON.parse(String(await wire.call('VARVE.SHARDS', 'STATUS'))) as ShardsStatus).operation !== undefined
    })
  }

  notePhase(phase: ImportPhase): void {
    this.#context.display.phase = phase
  }

  async filledDatabases(): Promise<number[]> {
    const keys = await Promise.all(databaseIndexes.map((database) => this.read(database, [['RANDOMKEY']])))
    return databaseIndexes.filter((_, at) => keys[at]?.[0] !== null)
  }

  async isEmpty(): Promise<boolean> {
    return (await this.filledDatabases()).length + itemsIn(await this.call('FUNCTION', 'LIST')).length === 0
  }

  #disconnect(): void {
    this.#wire?.then((wire) => wire.close()).catch(() => undefined)
    this.#wire = undefined
    this.#failures++
  }
}

/** Converts an error of the target to the error that ends or restarts the import. */
function explained(error: unknown, member: Target): Error {
  if (!isReplyError(error)) return connectionExit(error, member)
  if (error.word === importErrors.notOwner) return new TakenOver()
  if (error.word === importErrors.outdated) return new Restart(error.message, { needsCopy: false })
  const reason = withoutControls(error.message).replace(/\.$/, '')
  if (error.word === importErrors.notApplied || reason.startsWith('Protocol error')) return notApplied(reason)
  if (error.word === 'DUPLICATE') return notApplied(`a write: ${reason}`)
  if (!lacksCommand(error.word, reason) || !reason.includes("'VARVE.IMPORT'")) return connectionExit(error, member)
  return exit(
    exitCodes.failed,
    `The target ${endpointText(member)} is no varve. Give --host and --port of a varve server.`
  )
}

/** The progress of the import in one shard. It is stored as JSON in `ImportRecord.state`. */
interface State {
  readonly phase: ImportPhase
  /**
   * The `ImportRecord.stamp` of the shard at the time of the copy. Another stamp means that slots have moved, and the
   * positions do not hold for keys that came from another shard.
   */
  readonly stamp: string
  /**
   * The position in the stream of each master, by `Master.name`. While a copy replaces an earlier one, these are the
   * positions of its snapshots.
   */
  readonly positions: Record<string, Position>
}

export const stateOf = (record: ImportRecord | undefined): State | undefined =>
  record?.state ? (JSON.parse(record.state) as State) : undefined

interface Batch {
  readonly words: readonly RequestArgument[]
  readonly bytes: number
  readonly state: State
}

/** The size at which a batch is complete. The server executes such a batch in one turn, without its write lock. */
const batchMax = { words: 1_000, bytes: 2 ** 18 } as const
const unsentMax = { batches: 32, bytes: 4 * 2 ** 20 } as const
/** The interval at which an idle writer sends an empty batch, to learn whether another process has replaced it. */
export const heartbeatMs = 500

/**
 * Sends commands to one shard of the target in numbered batches, each with the state after it. A batch is kept until
 * it is acknowledged, and the server skips one that it has, so each command is executed once.
 */
export class Writer {
  readonly connection: TargetConnection
  readonly record: ImportRecord
  /** The state after all commands that were added. */
  state: State
  /** The state that the shard has acknowledged. */
  stored: State
  readonly #attempt: FollowAttempt
  readonly #batches: Batch[] = []
  #queuedBytes = 0
  #number: number
  #words: RequestArgument[] = []
  #bytes = 0
  #database = 0
  #isChanged = false
  #isSending = false

  /** `record` is the reply to CLAIM. */
  constructor(connection: TargetConnection, record: ImportRecord, attempt: FollowAttempt) {
    this.connection = connection
    this.record = record
    this.#attempt = attempt
    this.#number = record.batch
    this.stored = stateOf(record) ?? { phase: 'copying', stamp: record.stamp, positions: beforeAnyHistory }
    this.state = structuredClone(this.stored)
    attempt.spawn(async () => {
      for (; this.state.phase !== 'ending'; await attempt.sleep(heartbeatMs)) if (this.isIdle) this.commit()
    })
  }

  get hasRoom(): boolean {
    return this.#batches.length < unsentMax.batches && this.#queuedBytes < unsentMax.bytes
  }

  get isIdle(): boolean {
    return !this.#isSending
  }

  /** Adds a command to the open batch. REQUIRES: `commit` follows without an await in between. */
  add(database: number, { name, args }: CommandRequest): void {
    if (database !== this.#database) this.#words.push(2, 'SELECT', database)
    this.#database = database
    this.#words.push(1 + args.length, name)
    for (const word of args) {
      this.#words.push(word)
      this.#bytes += word.length
    }
  }

  /** Ends a transaction. The commands added since the last call are stored atomically with `state`. */
  commit(): void {
    this.#isChanged = true
    if (this.#words.length >= batchMax.words || this.#bytes >= batchMax.bytes) this.#seal()
    if (this.#isSending) return
    this.#isSending = true
    this.#attempt.spawn(() => this.#send())
  }

  /** Gives all keys and fields their real expiry times. */
  async release(): Promise<void> {
    for (const database of databaseIndexes) {
      for (let place: readonly unknown[] = ['', '']; place.length > 0;) {
        const words = ['VARVE.IMPORT', 'RELEASE', this.record.owner, database, ...(place as Buffer[])]
        place = itemsIn((await this.connection.call(...words)) ?? [])
      }
    }
  }

  #seal(): void {
    const state = { ...this.state, positions: { ...this.state.positions } }
    const text = JSON.stringify(state)
    const head: RequestArgument[] = ['VARVE.IMPORT', 'APPLY', this.record.owner, ++this.#number, text]
    this.#batches.push({ words: head.concat(this.#words), bytes: this.#bytes, state })
    this.#queuedBytes += this.#bytes
    this.#words = []
    this.#bytes = this.#database = 0
    this.#isChanged = false
  }

  async #send(): Promise<void> {
    while (this.#isChanged || this.#batches.length > 0) {
      await this.connection.use(async (wire) => {
        if (this.#isChanged && this.hasRoom) this.#seal()
        const replies = this.#batches.map(({ words }) => wire.request(words))
        // Only the first error counts, because it causes those after it.
        void Promise.allSettled(replies)
        for (const reply of replies) {
          await reply
          const { bytes, state } = this.#batches.shift() as Batch
          this.#queuedBytes -= bytes
          this.stored = state
          this.connection.notePhase(this.stored.phase)
        }
      })
    }
    this.#isSending = false
  }
}

export interface Routed {
  readonly writer: Writer
  readonly database: number
  readonly request: CommandRequest
}

export const forAllKeys: ReadonlySet<string> = new Set(['FLUSHALL', 'FLUSHDB', 'SWAPDB'])

/** The writers of all shards. It routes a command by the slots that each shard had when it was claimed. */
export class Writers {
  readonly all: readonly Writer[]
  readonly #bySlot = new Array<Writer | undefined>(slotCount)
  readonly #attempt: FollowAttempt

  constructor(all: readonly Writer[], attempt: FollowAttempt) {
    this.all = all
    this.#attempt = attempt
    let claimed = 0
    for (const writer of all) {
      const slots = parseSlots(writer.record.slots)
      for (const [first, last] of slots) this.#bySlot.fill(writer, first, last + 1)
      claimed += sizeOf(slots)
    }
    if (claimed !== slotCount || this.#bySlot.includes(undefined))
      throw new Restart('slots of the target are moving', { needsCopy: false })
  }

  get hasRoom(): boolean {
    return this.all.every(({ hasRoom }) => hasRoom)
  }

  ownerOf(key: Uint8Array): Writer {
    return this.#bySlot[this.all.length === 1 ? 0 : slotOf(key)] as Writer
  }

  route(database: number, request: CommandRequest): Routed[] {
    const { name } = request
    if (this.all.length === 1 || forAllKeys.has(name)) return this.all.map((writer) => ({ writer, database, request }))
    const owner = this.#ownerOfAll(request)
    if (owner !== undefined) return [{ writer: owner, database, request }]
    return [...commandsBySlot({ line: 0, words: [Buffer.from(name), ...request.args] }).values()].map((words) => {
      const part = { name, args: words.slice(1) }
      const writer = this.#ownerOfAll(part)
      if (writer === undefined) throw refusalOf(request, 'its keys are on different shards; give them one hash tag')
      return { writer, database, request: part }
    })
  }

  /** Begins a phase, and resolves when all shards have stored it and all earlier commands. */
  async enter(phase: State['phase'], positions: Readonly<Record<string, Position>> = {}): Promise<void> {
    for (const writer of this.all) {
      writer.state = { phase, stamp: writer.record.stamp, positions: { ...positions } }
      writer.commit()
    }
    await this.#attempt.until(() => this.all.every(({ isIdle }) => isIdle))
  }

  /**
   * Sends a FUNCTION command to all shards. It cannot be a part of a batch, so it is sent before its offset is stored,
   * in an idempotent form.
   */
  async changeFunctions(request: CommandRequest): Promise<void> {
    const { args } = request
    const [word, last] = [args[0], args.at(-1)].map((one) => one && wordOf(one))
    let words: (string | Buffer)[] = ['FUNCTION', ...args]
    if (word === 'LOAD') words = loadOf(args.at(-1) as Buffer)
    else if (word === 'RESTORE' && last !== 'FLUSH') words = [...words.slice(0, 3), 'REPLACE']
    const explain = (error: unknown): void => {
      if (!isReplyError(error) || error.word !== 'ERR') throw error
      if (error.message !== 'Library not found') throw refusalOf(request, error.message)
    }
    for (const { connection } of this.all) await connection.use((wire) => wire.request(words).catch(explain))
  }

  /**
   * Returns the writer for all keys of the request, or undefined if they are on several shards. An unknown command is
   * routed by its first argument, so that the server gives the reason for its refusal.
   */
  #ownerOfAll({ name, args }: CommandRequest): Writer | undefined {
    const found = commands.get(name)
    const command = (args[0] && found?.subcommands?.get(wordOf(args[0]))) ?? found
    const keys = command === undefined ? args.slice(0, 1) : keysOf(command, args)
    const [first = this.all[0], ...others] = keys.map((key) => this.ownerOf(key))
    return others.every((other) => other === first) ? first : undefined
  }
}
