// ShardRouter: sends the commands of one request to the shards that own their keys, because clients over HTTP follow
// no MOVED. It uses this member's map, and waits for a newer one after a refusal.
//
// 1. The commands of a slot run in their order. A command without keys runs after all earlier ones, and before all later.
// 2. A command is sent again only if it has not run, or if it only reads.
import { setMaxListeners } from 'node:events'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { SliceCounter } from '../../../../lib/internal/base.ts'
import { acceptsCount, argumentsAt, keysOf } from '../../../base/protocol/description.ts'
import { isLastingRefusal, wasNotExecuted, wasScriptNotExecuted } from '../../../base/protocol/not-executed.ts'
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import type { ShardMap } from '../../../base/topology/shards/map.ts'
import { RouteTable } from '../../../base/topology/shards/route-table.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import type { ServerView } from '../../../core/commands/base/caller.ts'
import { keyBytesMax } from '../../../core/store/store.ts'
import { commandOf, onlyReads } from '../commands.ts'
import { unitsOfItem } from '../limits.ts'
import type { Words } from '../request.ts'
import { type Ask, isError, type Runner, runnerOn } from '../runner.ts'
import { type AllShards, forAllShards } from './all-shards.ts'
import type { Borrower, MemberPool } from './member-pool.ts'

interface Routed {
  readonly words: Words
  /** The name of the command. It is empty for an unknown or malformed command, which this member answers itself. */
  readonly name: string
  readonly slot: number | undefined
  readonly isRead: boolean
  readonly isScript: boolean
  reply: ReplyValue
  isRefused: boolean
}

/** The request's connection to this member. */
interface Here {
  readonly ask: Ask
  readonly takesWrites: boolean
}

const retryMs = 50
/** How long a request repeats refused commands. The time covers an election and a handover of slots. */
const retriesMs = 10_000

/** Whether the reply says that the command has not run, and that another attempt may succeed. */
function isRefusal(reply: ReplyValue, isScript = false): boolean {
  if (!isError(reply) || isLastingRefusal(reply.code, reply.message)) return false
  return isScript ? wasScriptNotExecuted(reply.code, reply.message) : wasNotExecuted(reply.code)
}

const notRun = new ReplyError('TRYAGAIN the command has not run, because its slot or leader has moved. Send it again.')

const displaced = new ReplyError('CLUSTERDOWN other servers answer at all addresses of a shard')

/** Replaces MOVED, which a client over HTTP cannot follow. */
const withoutRedirection = (reply: ReplyValue, isRefused: boolean): ReplyValue =>
  isRefused && isError(reply) && reply.code === 'MOVED' ? notRun : reply

export class ShardRouter implements Runner, AllShards {
  readonly #server: ServerView
  readonly #here: Here
  readonly #pool: MemberPool
  readonly #borrower: Borrower
  #knownRoutes: RouteTable
  /** The time at which the retries of this request end. The first refusal sets it. */
  #deadlineMs: number | undefined

  constructor(server: ServerView, map: ShardMap, here: Here, pool: MemberPool, borrower: Borrower) {
    this.#server = server
    this.#knownRoutes = new RouteTable(map)
    this.#here = here
    this.#pool = pool
    this.#borrower = borrower
    // The connection to each shard listens to the signal, so there may be more listeners than Node.js expects.
    setMaxListeners(0, borrower.signal)
  }

  get map(): ShardMap {
    return this.#routes.map
  }

  get #routes(): RouteTable {
    const map = this.#server.cluster?.shards?.map
    if (map !== undefined && map !== this.#knownRoutes.map) this.#knownRoutes = new RouteTable(map)
    return this.#knownRoutes
  }

  random(): number {
    return this.#server.random()
  }

  async pipeline(commands: readonly Words[]): Promise<ReplyValue[]> {
    const all = await this.#route(commands)
    const keyed: Routed[] = []
    for (const command of all) {
      const { words, name, slot } = command
      if (slot !== undefined) keyed.push(command)
      else {
        await this.#runKeyed(keyed.splice(0))
        command.reply = await (forAllShards.get(name)?.(words, this) ?? askOne(this.#here.ask, words))
        command.isRefused = isRefusal(command.reply, command.isScript)
        await nextTurn()
      }
    }
    await this.#runKeyed(keyed)
    return all.map(({ reply, isRefused }) => withoutRedirection(reply, isRefused))
  }

  async transaction(commands: readonly Words[]): Promise<ReplyValue> {
    const all = await this.#route(commands)
    const unfit = all.find(({ name }) => forAllShards.has(name) || name.startsWith('CLIENT '))
    if (unfit !== undefined) return new ReplyError(`ERR with shards, send ${unfit.name} outside of a transaction`)
    const [slot, other] = new Set(all.flatMap((command) => command.slot ?? []))
    if (other !== undefined) return new ReplyError("CROSSSLOT Keys in request don't hash to the same slot")
    return this.#retrying(() => this.#on(this.#ownerOf(slot), (ask) => runnerOn(ask).transaction(commands)))
  }

  askShard(id: string, words: Words): Promise<ReplyValue> {
    return this.#retrying(() => this.#on(id, (ask) => askOne(ask, words)))
  }

  get cursors(): ServerView['cursors'] {
    return this.#server.cursors
  }

  get user(): string {
    return this.#borrower.credentials?.user ?? 'default'
  }

  monotonicMs(): number {
    return this.#server.monotonicMs()
  }

  async #route(commands: readonly Words[]): Promise<Routed[]> {
    const slices = new SliceCounter()
    const all: Routed[] = []
    for (const words of commands) {
      const args = words.slice(1)
      const found = commandOf(this.#server, words)
      const command = found && acceptsCount(found, args) && found.fault?.(args) === undefined ? found : undefined
      const key = command && (keysOf(command, args)[0] ?? argumentsAt(command.shardChannels, args)[0])
      const slot = key === undefined || key.length > keyBytesMax ? undefined : slotOf(key)
      const isRead = onlyReads(command)
      const isScript = command?.flags.includes('script') === true
      all.push({ words, name: command?.name ?? '', slot, isRead, isScript, reply: null, isRefused: false })
      if (slices.endsWith(unitsOfItem(key?.length ?? 0))) await nextTurn()
    }
    return all
  }

  async #runKeyed(commands: readonly Routed[]): Promise<void> {
    let pending = commands
    do {
      const byShard = new Map<string | undefined, Routed[]>()
      for (const command of pending) {
        const id = this.#ownerOf(command.slot)
        if (!byShard.has(id)) byShard.set(id, [])
        byShard.get(id)?.push(command)
      }
      // All shards must finish before an error is thrown. A late reply would take memory that is never released.
      const outcomes = await Promise.allSettled([...byShard].map(([id, part]) => this.#runOn(id, part)))
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
      pending = repeatable(pending)
    } while (pending.length > 0 && (await this.#mayRetry()))
  }

  async #runOn(id: string | undefined, part: readonly Routed[]): Promise<void> {
    const replies = await this.#on(id, (ask) => ask(part.map(({ words }) => words)))
    for (const [i, command] of part.entries()) {
      // A single error comes from the pool, which has then sent none of the commands.
      command.reply = isError(replies) ? replies : (replies[i] as ReplyValue)
      command.isRefused = isRefusal(command.reply, command.isScript && !isError(replies))
    }
  }

  #ownerOf(slot: number | undefined): string | undefined {
    return slot === undefined ? undefined : this.#routes.ownerOf(slot)
  }

  /**
   * Runs the work on a connection to the leader of the shard, or to this member if there is no shard or address. A
   * follower takes the commands of its own shard only if it forwards writes. Otherwise it would refuse the writes and
   * run later reads ahead of them.
   */
  #on<Result>(id: string | undefined, work: (ask: Ask) => Promise<Result>): Promise<Result | ReplyError> {
    const { cluster } = this.#server
    const members = this.#routes.membersOf(id)
    const leader = members.find((member) => !cluster?.shards?.isDisplaced(member.id))
    if (leader === undefined && members.length > 0) return Promise.resolve(displaced)
    const isHere = id === cluster?.shards?.ownId && (this.#here.takesWrites || leader?.id === cluster?.view.ownId)
    return leader === undefined || isHere ? work(this.#here.ask) : this.#pool.use(leader, this.#borrower, work)
  }

  /** Repeats a refused attempt. REQUIRES: an error of a script is at most an item of the reply, as with EXEC. */
  async #retrying(attempt: () => Promise<ReplyValue>): Promise<ReplyValue> {
    for (;;) {
      const reply = await attempt()
      if (!isRefusal(reply)) return reply
      if (!(await this.#mayRetry())) return withoutRedirection(reply, true)
    }
  }

  /** Pauses before each retry but the first. Returns false if the time is over or the request has ended. */
  async #mayRetry(): Promise<boolean> {
    const nowMs = this.#server.monotonicMs()
    if (this.#deadlineMs === undefined) this.#deadlineMs = nowMs + retriesMs
    else if (nowMs < this.#deadlineMs) await sleep(retryMs)
    return nowMs < this.#deadlineMs && !this.#borrower.signal.aborted
  }
}

const askOne = async (ask: Ask, words: Words): Promise<ReplyValue> => (await ask([words]))[0] as ReplyValue

/**
 * Selects the commands to send again. A refused command is repeated unless a later write of its slot has run, because
 * the writes would then change their order. The reads of its slot after it are repeated too, so that they see it.
 */
function repeatable(commands: readonly Routed[]): Routed[] {
  const firsts = new Map<number | undefined, number>()
  for (const [i, { slot, isRefused, isRead }] of commands.entries()) {
    if (isRefused) firsts.set(slot, firsts.get(slot) ?? i)
    else if (!isRead) firsts.delete(slot)
  }
  return commands.filter(({ slot }, i) => i >= (firsts.get(slot) ?? commands.length))
}
