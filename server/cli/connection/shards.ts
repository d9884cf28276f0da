// Connections to all shards of a cluster, with the login and the TLS options of the first one.
import { fieldsOf } from '../../../lib/internal/base.ts'
import { endpointText } from '../../base/net/addresses.ts'
import { lacksCommand } from '../../base/protocol/not-executed.ts'
import type { OwnedRange, Shard, ShardMap, ShardMember } from '../../base/topology/shards/map.ts'
import { parseMap, parseRanges } from '../../base/topology/shards/map-parser.ts'
import { leaderFirst } from '../../base/topology/shards/route-table.ts'
import { connectionExit, type Exit, exit, exitCodes } from '../terminal/exit.ts'
import { type ClientFlags, targetOf, withTarget } from './address.ts'
import { textIn } from './replies.ts'
import { isReplyError, type Target, Wire } from './wire.ts'

export interface ShardWire {
  readonly shard: Shard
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

/** Connects to the last known leader, or else to any member. */
export async function connectTo(shard: Shard, server: Target): Promise<ShardWire> {
  let fault: Exit | undefined
  for (const member of leaderFirst(shard)) {
    const target = targetOfMember(member, server)
    let wire: Wire | undefined
    try {
      wire = await Wire.connect(target)
      if ((await mapAt(wire))?.ownId === shard.id) return { shard, target, wire }
      // This names a missing login.
      await wire.call('VARVE.SHARDS', 'MAP')
      throw exit(exitCodes.connection, `The server at ${endpointText(target)} is not one of its members.`)
    } catch (error) {
      await wire?.close()
      fault ??= connectionExit(error, target)
    }
  }
  const cause =
    fault?.message ??
    'It has not told its addresses yet, or other servers answer there: start it, and check that it reaches etcd.'
  throw exit(fault?.exitCode ?? exitCodes.connection, `The shard "${shard.name}" cannot be used. ${cause}`)
}

/** The shards are in the order of their names. */
export async function withShards<T>(
  server: Target,
  map: ShardMap,
  use: (shards: readonly ShardWire[]) => Promise<T>
): Promise<T> {
  const attempts = map.shards.toSorted((a, b) => (a.name < b.name ? -1 : 1)).map((shard) => connectTo(shard, server))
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
