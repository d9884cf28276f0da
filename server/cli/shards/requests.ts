// The requests of `varve shards`. All can be repeated, so they outlast elections, restarts and the removal of the shard
// that the flags name.
import { setTimeout as sleep } from 'node:timers/promises'
import type { ShardMap } from '../../topology/shards/map.ts'
import type { ShardOperation } from '../../topology/shards/operation.ts'
import {
  isRefusal,
  type Joined,
  type JoinRequest,
  notSharded,
  refusal,
  type ShardChange,
  type ShardsStatus
} from '../../topology/shards/status.ts'
import { Leader } from '../cluster/leader.ts'
import { withTarget } from '../connection/address.ts'
import { textIn } from '../connection/replies.ts'
import { copyUsersAndFunctions } from '../connection/shard-settings.ts'
import { targetOfMember } from '../connection/shards.ts'
import { isReplyError, type Target, type Wire } from '../connection/wire.ts'
import { capital, exit, exitCodes, isExit } from '../terminal/exit.ts'
import { say } from '../terminal/output.ts'

export const pollMs = 200
/** Shorter waits are normal, and are not reported. */
const quietMs = 1_000
const temporaryErrors = ['TRYAGAIN', 'BUSY', 'CLUSTERDOWN', 'MOVED', 'NOT_LEADER', 'NO_LEADER', 'TIMEOUT']

interface Membership {
  readonly ownId: string
  readonly map: ShardMap
}

export async function request<Result>(
  wire: Wire,
  word: string,
  argument?: object | number
): Promise<Result | undefined> {
  try {
    const text = textIn(await wire.call('VARVE.SHARDS', word, ...(argument ? [JSON.stringify(argument)] : [])))
    return text === undefined ? undefined : JSON.parse(text)
  } catch (error) {
    return rethrow(error)
  }
}

/** Turns a temporary error reply into a refusal, which `persist` repeats. */
function rethrow(error: unknown): never {
  if (!isReplyError(error)) throw error
  const message = capital(error.message)
  if (temporaryErrors.includes(error.word)) throw refusal(message, true)
  if (message.startsWith('Unknown command'))
    throw exit(exitCodes.failed, 'The server is too old for shards. Upgrade it.')
  throw error.word === 'ERR' ? exit(exitCodes.failed, message) : error
}

const isLost = (error: unknown): error is Error => isExit(error) && error.exitCode === exitCodes.connection

/** Repeats an attempt that is refused or loses its connection, and says why. */
export async function persist<Result>(waitMs: number, attempt: () => Promise<Result>): Promise<Result> {
  const startMs = performance.now()
  for (let said = ''; ; await sleep(pollMs)) {
    try {
      return await attempt()
    } catch (error) {
      if (!isRefusal(error) && !isLost(error)) throw error
      const waitedMs = performance.now() - startMs
      if (waitedMs >= waitMs) throw isExit(error) ? error : exit(exitCodes.failed, error.message)
      if (waitedMs < quietMs || error.message === said) continue
      said = error.message
      say(`Waiting: ${said}`)
    }
  }
}

/** The leader of a group that can become a shard. */
export async function groupAt(target: Target): Promise<Leader> {
  // A stand-alone server answers this request with the way to make it a cluster.
  await withTarget(target, (wire) => request(wire, 'PROGRESS'))
  return Leader.at(target)
}

export const joinCluster = (group: Leader, joinRequest: JoinRequest, waitMs: number): Promise<Joined> =>
  persist(waitMs, () => group.use((wire) => request(wire, 'ENTER', joinRequest) as Promise<Joined>))

export const copySettings = (source: Leader, group: Leader, waitMs: number): Promise<void> =>
  persist(waitMs, () => source.use((from) => group.use((to) => copyUsersAndFunctions(from, to).catch(rethrow))))

export class ShardedCluster {
  /** The member that has answered last. */
  target: Target
  map: ShardMap
  readonly #waitMs: number

  private constructor(target: Target, map: ShardMap, waitMs: number) {
    this.target = target
    this.map = map
    this.#waitMs = waitMs
  }

  /** Undefined if the server belongs to none. */
  static async find(target: Target, waitMs: number): Promise<ShardedCluster | undefined> {
    // A stand-alone server has no map either, but refuses the second request with advice.
    const found = await withTarget(
      target,
      async (wire) => (await request<Membership>(wire, 'MAP')) ?? request<Membership>(wire, 'PROGRESS')
    )
    return found && new ShardedCluster(target, found.map, waitMs)
  }

  static async at(target: Target, waitMs: number): Promise<ShardedCluster> {
    const cluster = await ShardedCluster.find(target, waitMs)
    if (cluster === undefined) throw exit(exitCodes.failed, notSharded)
    return cluster
  }

  status(word: 'STATUS' | 'PROGRESS' = 'STATUS'): Promise<ShardsStatus> {
    return persist(this.#waitMs, () => this.#ask(word) as Promise<ShardsStatus>)
  }

  change(change: ShardChange): Promise<ShardOperation | undefined> {
    return persist(this.#waitMs, () => this.#ask<ShardOperation>('CHANGE', change))
  }

  async #ask<Result>(word: string, argument?: object): Promise<Result | undefined> {
    const members = this.map.shards.flatMap((shard) => shard.members)
    const others = members.map((member) => targetOfMember(member, this.target))
    let failure: unknown
    for (const target of [this.target, ...others]) {
      try {
        return await withTarget(target, async (wire) => {
          const found = await request<Membership>(wire, 'MAP')
          if (found?.map.id !== this.map.id || found.map.removedIds.includes(found.ownId))
            throw exit(exitCodes.connection, 'The server has left the sharded cluster. Name a member of another shard.')
          this.target = target
          this.map = found.map
          return request<Result>(wire, word, argument)
        })
      } catch (error) {
        if (!isLost(error)) throw error
        failure ??= error
      }
    }
    throw failure
  }
}
