// The requests of `varve shards`. All can be repeated, so they outlast elections, restarts and the removal of the shard
// that the flags name.
import { endpointText } from '../../base/net/addresses.ts'
import type { ShardMap } from '../../base/topology/shards/map.ts'
import type { ShardOperation } from '../../base/topology/shards/operation.ts'
import {
  type Joined,
  type JoinRequest,
  notSharded,
  type ShardChange,
  type ShardsStatus
} from '../../base/topology/shards/status.ts'
import { withTarget } from '../../tooling/connection/address.ts'
import { Leader } from '../../tooling/connection/leader.ts'
import { textIn } from '../../tooling/connection/replies.ts'
import { isConnectionLost, isTemporary, retry, temporaryExit } from '../../tooling/connection/retry.ts'
import { copyUsersAndFunctions } from '../../tooling/connection/shard-settings.ts'
import { connectToFirst, targetOfMember } from '../../tooling/connection/shards.ts'
import { isReplyError, type Target, Wire } from '../../tooling/connection/wire.ts'
import { capital, codeOf, connectionExit, exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { say } from '../../tooling/terminal/output.ts'

export const pollMs = 200
/** Shorter waits are normal, and are not reported. */
const quietMs = 1_000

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

/** Turns a temporary error reply into a message after which `persist` repeats the request. */
function rethrow(error: unknown): never {
  if (!isReplyError(error)) throw error
  const message = capital(error.message)
  if (isTemporary(error, { isIdempotent: true })) throw temporaryExit(message)
  throw error.word === 'ERR' ? exit(exitCodes.failed, message) : error
}

/** Repeats an attempt that is refused or loses its connection, and says why. */
export function persist<Result>(timeoutMs: number, attempt: () => Promise<Result>): Promise<Result> {
  const onWait = (reason: string): void => say(`Waiting: ${reason}`)
  return retry({ timeoutMs, pauseMs: pollMs, isIdempotent: true, quietMs, onWait }, attempt)
}

/** The leader of a group that can become a shard. */
export async function groupAt(target: Target): Promise<Leader> {
  // A stand-alone server answers this request with the way to make it a cluster.
  await withTarget(target, (wire) => request(wire, 'PROGRESS'))
  return Leader.at(target)
}

/** The port for replication closes the connection of a client without a reason, as does a server that requires TLS. */
export async function expectClientPort(target: Target): Promise<void> {
  try {
    await using wire = await Wire.connect(target)
    await wire.call('PING')
  } catch (error) {
    if (isReplyError(error)) return
    const advice = 'Name the server.port of a member, not its replication.port or http.port.'
    if (['ERR_CLOSED', 'ECONNRESET', 'EPIPE', 'ERR_PROTOCOL'].includes(codeOf(error))) {
      const otherwise = 'If the port is right, give the group the same settings for certificates as the other shards.'
      throw exit(exitCodes.connection, `${endpointText(target)} does not answer clients. ${advice} ${otherwise}`)
    }
    const { exitCode, message } = connectionExit(error, target)
    throw exit(exitCode, target.tls === undefined || codeOf(error) === 'ERR_AUTH' ? message : `${message} ${advice}`)
  }
}

export const joinCluster = (group: Leader, joinRequest: JoinRequest, waitMs: number): Promise<Joined> =>
  persist(waitMs, () => group.use((wire) => request(wire, 'ENTER', joinRequest) as Promise<Joined>))

export const copySettings = (source: Leader, group: Leader, waitMs: number): Promise<void> =>
  persist(waitMs, () => source.use((from) => group.use((to) => copyUsersAndFunctions(from, to).catch(rethrow))))

/** A member's answer to VARVE.SHARDS MAP. */
interface Membership {
  readonly ownId: string
  readonly map: ShardMap
}

export class ShardedCluster {
  /** The server of the flags belongs to a removed shard, so the requests go to another one. */
  readonly isRemoved: boolean
  /** The member that has answered last, and its map. */
  target: Target
  map: ShardMap
  readonly #waitMs: number

  private constructor(target: Target, { map, ownId }: Membership, waitMs: number) {
    this.isRemoved = map.removedIds.includes(ownId)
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
    return found && new ShardedCluster(target, found, waitMs)
  }

  static async at(target: Target, waitMs: number): Promise<ShardedCluster> {
    const cluster = await ShardedCluster.find(target, waitMs)
    if (cluster === undefined) throw exit(exitCodes.failed, notSharded)
    return cluster
  }

  status(word: 'STATUS' | 'PROGRESS' = 'STATUS'): Promise<ShardsStatus> {
    return this.#ask(word) as Promise<ShardsStatus>
  }

  change(change: ShardChange): Promise<ShardOperation | undefined> {
    return this.#ask('CHANGE', change)
  }

  #ask<Result>(word: string, argument?: object): Promise<Result | undefined> {
    return persist(this.#waitMs, () => this.#atAnyMember((wire) => request<Result>(wire, word, argument)))
  }

  /** Runs idempotent work at the first member of any shard that answers. */
  async #atAnyMember<T>(work: (wire: Wire) => Promise<T>): Promise<T> {
    const members = this.map.shards.flatMap((shard) => shard.members)
    const greet = async (wire: Wire): Promise<ShardMap> => {
      const found = await request<Membership>(wire, 'MAP')
      if (found?.map.id === this.map.id && !found.map.removedIds.includes(found.ownId)) return found.map
      throw exit(
        exitCodes.connection,
        'The server was removed from the sharded cluster. Name a member of another shard.'
      )
    }
    const left = [this.target, ...members.map((member) => targetOfMember(member, this.target))]
    let failure: unknown
    for (; left.length > 0; left.shift()) {
      try {
        const { target, wire, answer } = await connectToFirst(left, greet)
        this.target = target
        this.map = answer
        return await work(wire)
          .catch((error: unknown) => Promise.reject(connectionExit(error, target)))
          .finally(() => wire.close())
      } catch (error) {
        if (!isConnectionLost(error)) throw error
        failure ??= error
      }
    }
    throw failure
  }
}
