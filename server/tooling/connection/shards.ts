// Connections to all shards of a cluster, with the login and the TLS options of the first one.
import { fieldsOf, hedged, onAbort } from '../../../lib/internal/base.ts'
import { endpointText } from '../../base/net/addresses.ts'
import { lacksCommand } from '../../base/protocol/not-executed.ts'
import {
  type OwnedRange,
  type Shard,
  type ShardMap,
  type ShardMember,
  shardOf
} from '../../base/topology/shards/map.ts'
import { parseMap, parseRanges } from '../../base/topology/shards/map-parser.ts'
import { leaderFirst, RouteTable } from '../../base/topology/shards/route-table.ts'
import { realClock } from '../../client/clock.ts'
import { connectionExit, type Exit, exit, exitCodes } from '../terminal/exit.ts'
import { type ClientFlags, targetOf, withTarget } from './address.ts'
import { textIn } from './replies.ts'
import { isTemporary, retry, temporaryExit } from './retry.ts'
import { isReplyError, type Target, Wire } from './wire.ts'

export interface ShardWire {
  readonly shard: Shard
  /** The map that this member has told. */
  readonly map: ShardMap
  readonly target: Target
  readonly wire: Wire
}

interface ToldMap {
  readonly ownId: string
  /** By the shard's own log. The map can give it more, if its members were started from old disks. */
  readonly owned: readonly OwnedRange[]
  readonly map: ShardMap
}

/** Takes the reply to VARVE.SHARDS MAP. */
export function parseToldMap(text: string): ToldMap {
  const { ownId, owned, map } = fieldsOf(JSON.parse(text))
  return { ownId: String(ownId), owned: parseRanges(owned), map: parseMap(map) }
}

/** Undefined if the server is no shard. */
export async function mapAt(wire: Wire): Promise<ToldMap | undefined> {
  const reply = await wire.call('VARVE.SHARDS', 'MAP').catch((error: unknown) => {
    // After NOAUTH the next request fails too. Other errors must not make one shard pass for the whole.
    if (isReplyError(error) && (error.word === 'NOAUTH' || lacksCommand(error.word, error.message))) return null
    throw error
  })
  const text = textIn(reply)
  return text === undefined ? undefined : parseToldMap(text)
}

export const removedNote = 'The shard of this server was removed. Its members only redirect, and can be stopped.'

/** A Unix socket needs no TLS, but the password must not go without it to a member that has it. */
export const targetOfMember = (
  { host, port, tls }: Pick<ShardMember, 'host' | 'port' | 'tls'>,
  server: Target
): Target => ({
  ...server,
  host,
  port,
  socket: undefined,
  tls: server.tls ?? (tls && server.socket !== undefined ? {} : undefined)
})

interface Greeted<Answer> {
  readonly target: Target
  readonly wire: Wire
  readonly answer: Answer
}

/**
 * Connects to the first target and calls `greet`. While that target is silent, the others are tried too, and one of them
 * is taken if its answer makes it a substitute. Rejects with the Exit of the first target.
 */
export function connectToFirst<Answer>(
  [first, ...others]: readonly Target[],
  greet: (wire: Wire, target: Target) => Promise<Answer>,
  isSubstitute: (answer: Answer, target: Target) => boolean = () => true
): Promise<Greeted<Answer>> {
  const open = async (target: Target, signal: AbortSignal): Promise<Greeted<Answer>> => {
    // The signal is also aborted for the attempt that wins, whose wire has to stay open.
    const own = new AbortController()
    const stopListening = onAbort(signal, () => own.abort())
    let wire: Wire | undefined
    try {
      wire = await Wire.connect(target, own.signal)
      return { target, wire, answer: await greet(wire, target) }
    } catch (error) {
      await wire?.close()
      throw connectionExit(error, target)
    } finally {
      stopListening()
    }
  }
  const discard = ({ wire }: Greeted<Answer>): undefined => void wire.close()
  return hedged(realClock, {
    first: (signal) => open(first as Target, signal),
    others: others.map((target) => async (signal) => {
      const other = await open(target, signal)
      return isSubstitute(other.answer, target) ? other : discard(other)
    }),
    discard
  })
}

/** Connects to the last known leader, or else to any member. Only a new leader is a substitute for a silent member. */
export async function connectTo(shard: Shard, server: Target): Promise<ShardWire> {
  const greet = async (wire: Wire, target: Target): Promise<ShardMap> => {
    const told = await mapAt(wire)
    if (told?.ownId === shard.id) return told.map
    // This names a missing login.
    await wire.call('VARVE.SHARDS', 'MAP')
    throw exit(exitCodes.connection, `The server at ${endpointText(target)} is not one of its members.`)
  }
  const leads = (map: ShardMap, { host, port }: Target): boolean => {
    const { members, leaderId } = shardOf(map, shard.id) ?? shard
    return members.some((one) => one.id === leaderId && one.host === host && one.port === port)
  }
  let fault: Exit | undefined
  for (const left = leaderFirst(shard).map((member) => targetOfMember(member, server)); left.length > 0; left.shift()) {
    try {
      const { target, wire, answer } = await connectToFirst(left, greet, leads)
      return { shard, map: answer, target, wire }
    } catch (error) {
      fault ??= error as Exit
    }
  }
  const cause =
    fault?.message ??
    'It has not told its addresses yet, or other servers answer there: start it, and check that it reaches etcd.'
  throw unusable(shard, exit(fault?.exitCode ?? exitCodes.connection, cause))
}

export const unusable = ({ name }: Shard, { exitCode, message }: Exit): Exit =>
  exit(exitCode, `The shard "${name}" cannot be used. ${message}`)

/** Does the work at the leader of a shard, and repeats it while a member refuses it because it does not lead. */
export function atLeaderOf<T>(shard: Shard, server: Target, work: (member: ShardWire) => Promise<T>): Promise<T> {
  let latest = shard
  return retry({ timeoutMs: 15_000, pauseMs: 50 }, async () => {
    const member = await connectTo(latest, server)
    await using wire = member.wire
    latest = shardOf(member.map, shard.id) ?? latest
    // Without it, a former leader closes the connection instead of answering.
    wire.call('CLIENT', 'CAPA', 'redirect').catch(() => undefined)
    return await work(member).catch((error: unknown) => {
      const fault = connectionExit(error, member.target)
      throw isTemporary(error) ? temporaryExit(fault.message) : fault
    })
  })
}

export const shardsByName = ({ shards }: ShardMap): Shard[] => shards.toSorted((a, b) => (a.name < b.name ? -1 : 1))

/** Does the work in each shard, also in those that only the others know. A shard that fails does not stop the others. */
export async function inEachShard<T>(
  server: Target,
  first: ShardMap,
  work: (wire: Wire) => Promise<T>
): Promise<[Shard, PromiseSettledResult<T>][]> {
  const routes = new RouteTable(first)
  const outcomes = new Map<string, PromiseSettledResult<T>>()
  const visit = async (shard: Shard): Promise<void> => {
    const done = atLeaderOf(shard, server, ({ map, wire }) => {
      routes.learn(map)
      return work(wire)
    })
    outcomes.set(shard.id, (await Promise.allSettled([done]))[0])
  }
  for (let left = first.shards; left.length > 0; left = routes.map.shards.filter(({ id }) => !outcomes.has(id)))
    await Promise.all(left.map(visit))
  return shardsByName(routes.map).map((shard) => [shard, outcomes.get(shard.id) as PromiseSettledResult<T>])
}

/** The shards are in the order of their names. */
export async function withShards<T>(
  server: Target,
  map: ShardMap,
  use: (shards: readonly ShardWire[]) => Promise<T>
): Promise<T> {
  const attempts = shardsByName(map).map((shard) => connectTo(shard, server))
  const shards = (await Promise.allSettled(attempts)).flatMap((one) => (one.status === 'fulfilled' ? one.value : []))
  try {
    return await use(await Promise.all(attempts))
  } catch (error) {
    const lost = shards.find(({ wire }) => !wire.isOpen)
    if (lost !== undefined) throw connectionExit(error, lost.target)
    throw isReplyError(error) ? exit(exitCodes.failed, `A shard answered: ${error.message}`) : error
  } finally {
    await Promise.all(shards.map(({ wire }) => wire.close()))
  }
}

/** Calls `sharded` if the server belongs to a sharded cluster, and else `unsharded`. */
export async function withServerOrShards<T>(
  flags: ClientFlags,
  unsharded: (wire: Wire) => Promise<T>,
  sharded: (shards: readonly ShardWire[], map: ShardMap) => Promise<T>
): Promise<T> {
  const target = await targetOf(flags)
  return withTarget(target, async (wire) => {
    const map = (await mapAt(wire))?.map
    return map === undefined ? unsharded(wire) : withShards(target, map, (shards) => sharded(shards, map))
  })
}
