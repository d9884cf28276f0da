// Checks the maps that come from the network, from etcd or from disk. Unknown fields are left out.
import { fieldsOf } from '../../../../lib/internal/base.ts'
import { slotCount } from '../slots.ts'
import type { OwnedRange, Shard, ShardMap, ShardMember } from './map.ts'

function invalid(field: string): never {
  throw new Error(`The map of the shards has an invalid field "${field}".`)
}

/** Ids and hosts appear in error replies and in the lines of CLUSTER NODES, so they cannot contain white space. */
const word = (value: unknown, field: string): string =>
  typeof value === 'string' && /^\S{1,300}$/.test(value) ? value : invalid(field)

const line = (value: unknown, field: string): string =>
  typeof value === 'string' && /^.{1,255}$/.test(value) ? value : invalid(field)

const count = (value: unknown, field: string, end = Number.MAX_SAFE_INTEGER): number =>
  typeof value === 'number' && Number.isInteger(value) && value >= 0 && value < end ? value : invalid(field)

const flag = (value: unknown, field: string): boolean => (typeof value === 'boolean' ? value : invalid(field))

const list = <T>(value: unknown, field: string, parse: (item: unknown, field: string) => T): T[] =>
  Array.isArray(value) && value.length <= slotCount ? value.map((item) => parse(item, field)) : invalid(field)

export function parseMember(value: unknown): ShardMember {
  const { id, name, host, port, clusterPort, tls, peer, isOnline } = fieldsOf(value)
  return {
    id: word(id, 'id'),
    name: line(name, 'name'),
    host: word(host, 'host'),
    port: count(port, 'port', 2 ** 16),
    clusterPort: clusterPort === undefined ? undefined : count(clusterPort, 'clusterPort', 2 ** 16),
    tls: flag(tls, 'tls'),
    peer: list(peer, 'peer', word),
    isOnline: flag(isOnline, 'isOnline')
  }
}

export function parseShard(value: unknown): Shard {
  const { id, name, members, leaderId, stamp } = fieldsOf(value)
  const [generation, term, serial] = list(stamp, 'stamp', count)
  return {
    id: word(id, 'id'),
    name: line(name, 'name'),
    members: list(members, 'members', parseMember),
    leaderId: leaderId === undefined ? undefined : word(leaderId, 'leaderId'),
    stamp: [count(generation, 'stamp'), count(term, 'stamp'), count(serial, 'stamp')]
  }
}

export function parseRanges(value: unknown): OwnedRange[] {
  let next = 0
  return list(value, 'ranges', (item) => {
    const { first, last, shardId, epoch } = fieldsOf(item)
    const range = {
      first: count(first, 'first', slotCount),
      last: count(last, 'last', slotCount),
      shardId: word(shardId, 'shardId'),
      epoch: count(epoch, 'epoch')
    }
    if (range.first < next || range.last < range.first) invalid('ranges')
    next = range.last + 1
    return range
  })
}

/** Takes the result of `JSON.parse`. Throws an error that names the first invalid field. */
export function parseMap(value: unknown): ShardMap {
  const { id, shards, removedIds, ranges } = fieldsOf(value)
  return {
    id: word(id, 'id'),
    shards: list(shards, 'shards', parseShard),
    removedIds: list(removedIds, 'removedIds', word),
    ranges: parseRanges(ranges)
  }
}
