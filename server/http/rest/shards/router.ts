// ShardRouter: sends the commands of one request to the shards that own their keys, because clients over HTTP follow
// no MOVED. It goes by this member's map, and waits for a newer one after a refusal.
//
// 1. The commands of a slot run in their order. A command without keys runs after all earlier ones, and before all later.
// 2. A command is sent again only if it has not run, or if it only reads.
import { setMaxListeners } from 'node:events'
import { setImmediate as nextTurn, setTimeout as sleep } from 'node:timers/promises'
import { SliceCounter } from '../../../../lib/internal/base.ts'
import { acceptsCount, argumentsAt, type Flag, keysOf, wordOf } from '../../../base/protocol/description.ts'
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import { rangeOf, type ShardMap, shardOf } from '../../../base/topology/shards/map.ts'
import { slotOf } from '../../../base/topology/slots.ts'
import type { ServerView } from '../../../core/commands/base/caller.ts'
import { keyBytesMax } from '../../../core/store/store.ts'
import { unitsOfItem } from '../limits.ts'
import type { Words } from '../request.ts'
import { type Ask, isError, type Runner, runnerOn } from '../runner.ts'
import { type AllShards, forAllShards } from './all-shards.ts'
import type { Borrower, MemberPool } from './member-pool.ts'

interface Routed {
  readonly words: Words
  /** Empty if the command is unknown or malformed. This member then answers it. */
  readonly name: string
  readonly slot: number | undefined
  /** It has no effect and does not wait. A script that only reads can still publish. */
  readonly isRead: boolean
  reply: ReplyValue
}

/** The request's connection to this member. */
interface Here {
  readonly ask: Ask
  readonly takesWrites: boolean
}

const retryMs = 50
/** Covers an election and the handover of slots. */
const retriesMs = 10_000

/** An error with one of these codes may also be the result of a script that has run, so the text counts too. */
const isRefused = (reply: ReplyValue): boolean =>
  isError(reply) &&
  ((reply.code === 'MOVED' && /^\d+ \S+:\d+$/.test(reply.message)) ||
    (reply.code === 'CLUSTERDOWN' && /\bleader\b|^Hash slot not served$/.test(reply.message)) ||
    (reply.code === 'TRYAGAIN' && /^(Slots are being handed over|the shard at) /.test(reply.message)))

const notRun = new ReplyError('TRYAGAIN the command has not run, because its slot or leader has moved. Send it again.')

const withoutRedirection = (reply: ReplyValue): ReplyValue =>
  isError(reply) && reply.code === 'MOVED' && isRefused(reply) ? notRun : reply

const unrepeatableFlags: readonly Flag[] = ['write', 'may_write', 'script', 'pubsub', 'blocking']

export class ShardRouter implements Runner, AllShards {
  readonly #server: ServerView
  readonly #firstMap: ShardMap
  readonly #here: Here
  readonly #pool: MemberPool
  readonly #borrower: Borrower
  /** Set by the first refusal. */
  #deadlineMs: number | undefined

  constructor(server: ServerView, map: ShardMap, here: Here, pool: MemberPool, borrower: Borrower) {
    this.#server = server
    this.#firstMap = map
    this.#here = here
    this.#pool = pool
    this.#borrower = borrower
    // Each shard adds a listener.
    setMaxListeners(0, borrower.signal)
  }

  get map(): ShardMap {
    return this.#server.cluster?.shards?.map ?? this.#firstMap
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
        await nextTurn()
      }
    }
    await this.#runKeyed(keyed)
    return all.map(({ reply }) => withoutRedirection(reply))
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

  async #route(commands: readonly Words[]): Promise<Routed[]> {
    const slices = new SliceCounter()
    const all: Routed[] = []
    for (const words of commands) {
      const args = words.slice(1)
      const named = this.#server.commands.get(wordOf(words[0] as Buffer))
      const found = named?.subcommands && args[0] ? named.subcommands.get(wordOf(args[0])) : named
      const command = found && acceptsCount(found, args) && found.fault?.(args) === undefined ? found : undefined
      const key = command && (keysOf(command, args)[0] ?? argumentsAt(command.shardChannels, args)[0])
      const slot = key === undefined || key.length > keyBytesMax ? undefined : slotOf(key)
      const flags = command?.flags ?? []
      const isRead = flags.includes('read') && !flags.some((flag) => unrepeatableFlags.includes(flag))
      all.push({ words, name: command?.name ?? '', slot, isRead, reply: null })
      if (slices.endsWith(unitsOfItem(key?.length ?? 0))) await nextTurn()
    }
    return all
  }

  async #runKeyed(commands: readonly Routed[]): Promise<void> {
    let pending = commands
    do {
      const groups = new Map<string | undefined, Routed[]>()
      for (const command of pending) {
        const id = this.#ownerOf(command.slot)
        if (!groups.has(id)) groups.set(id, [])
        groups.get(id)?.push(command)
      }
      // No group may take memory after the request has released its share.
      const outcomes = await Promise.allSettled([...groups].map(([id, group]) => this.#runGroup(id, group)))
      for (const outcome of outcomes) if (outcome.status === 'rejected') throw outcome.reason
      pending = repeatable(pending)
    } while (pending.length > 0 && (await this.#mayRetry()))
  }

  async #runGroup(id: string | undefined, group: readonly Routed[]): Promise<void> {
    const replies = await this.#on(id, (ask) => ask(group.map(({ words }) => words)))
    for (const [i, command] of group.entries()) command.reply = isError(replies) ? replies : (replies[i] as ReplyValue)
  }

  #ownerOf(slot: number | undefined): string | undefined {
    return slot === undefined ? undefined : rangeOf(this.map.ranges, slot)?.shardId
  }

  /** A follower serves its own shard only if it forwards writes. It would otherwise run the reads ahead of them. */
  #on<Result>(id: string | undefined, work: (ask: Ask) => Promise<Result>): Promise<Result | ReplyError> {
    const { cluster } = this.#server
    const shard = shardOf(this.map, id)
    const leader = shard?.members.find((member) => member.id === shard.leaderId) ?? shard?.members[0]
    const isHere = id === cluster?.shards?.ownId && (this.#here.takesWrites || leader?.id === cluster?.view.ownId)
    return leader === undefined || isHere ? work(this.#here.ask) : this.#pool.use(leader, this.#borrower, work)
  }

  async #retrying(attempt: () => Promise<ReplyValue>): Promise<ReplyValue> {
    for (;;) {
      const reply = await attempt()
      if (!isRefused(reply) || !(await this.#mayRetry())) return withoutRedirection(reply)
    }
  }

  async #mayRetry(): Promise<boolean> {
    const nowMs = this.#server.monotonicMs()
    if (this.#deadlineMs === undefined) this.#deadlineMs = nowMs + retriesMs
    else if (nowMs < this.#deadlineMs) await sleep(retryMs)
    return nowMs < this.#deadlineMs && !this.#borrower.signal.aborted
  }
}

const askOne = async (ask: Ask, words: Words): Promise<ReplyValue> => (await ask([words]))[0] as ReplyValue

/** The refused commands after which only reads of their slot have run, and those reads. */
function repeatable(commands: readonly Routed[]): Routed[] {
  const firsts = new Map<number | undefined, number>()
  for (const [i, { slot, reply, isRead }] of commands.entries()) {
    if (isRefused(reply)) firsts.set(slot, firsts.get(slot) ?? i)
    else if (!isRead) firsts.delete(slot)
  }
  return commands.filter(({ slot }, i) => i >= (firsts.get(slot) ?? commands.length))
}
