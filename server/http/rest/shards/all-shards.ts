// The commands without keys that have to reach all shards, because a client over HTTP cannot ask each of them.
import { createHash } from 'node:crypto'
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import type { ShardMap } from '../../../base/topology/shards/map.ts'
import type { ServerView } from '../../../core/commands/base/caller.ts'
import { cursorOf } from '../../../core/commands/base/scan-options.ts'
import type { Words } from '../request.ts'
import { isError } from '../runner.ts'

export interface AllShards {
  readonly map: ShardMap
  askShard(id: string, words: Words): Promise<ReplyValue>
  random(): number
  readonly cursors: ServerView['cursors']
  readonly user: string
  monotonicMs(): number
}

type Spread = (words: Words, shards: AllShards) => Promise<ReplyValue>

const ownersIn = ({ ranges }: ShardMap): string[] => [...new Set(ranges.map(({ shardId }) => shardId))]

/** A hash of the slots and their epochs. It changes when a slot moves. */
const stampOf = ({ ranges }: ShardMap): string => {
  const text = ranges.map(({ first, epoch }) => [first, epoch]).join()
  return createHash('sha256').update(text).digest().toString('base64', 0, 9)
}

/** Sends a command to each shard in turn, and merges the replies. It fails if slots have moved meanwhile. */
const merged =
  <Reply extends ReplyValue>(merge: (replies: Reply[], shards: AllShards) => ReplyValue | undefined): Spread =>
  async (words, shards) => {
    const { map } = shards
    const replies: Reply[] = []
    for (const { id } of map.shards) {
      const reply = await shards.askShard(id, words)
      if (isError(reply)) return reply
      replies.push(reply as Reply)
    }
    if (stampOf(map) === stampOf(shards.map)) return merge(replies, shards) ?? null
    return new ReplyError('TRYAGAIN slots have moved while the command ran on one shard after the other')
  }

/** In place of a key, this member's table holds the index of a shard and the cursor of that shard, as in `2 4711`. */
const scan: Spread = async (words, shards) => {
  const { map, cursors, user } = shards
  const owners = ownersIn(map)
  const stamp = stampOf(map)
  // The requests of a user count as one connection.
  const owner = { id: user, user }
  const given = cursorOf(words[1] as Buffer)
  if (given === undefined) return new ReplyError('ERR invalid cursor')
  const before = given === '0' ? undefined : given
  const place = before === undefined ? undefined : cursors.find(owner, before, stamp)
  if (before !== undefined && place === undefined) {
    const refusal = cursors.refusalOf(before, shards.monotonicMs())
    if (refusal !== undefined) return new ReplyError(`ERR ${refusal}`)
  }
  const [at = '0', from = '0'] = place?.toString().split(' ') ?? []
  const index = Number(at)
  const id = owners[index]
  if (id === undefined) return new ReplyError('CLUSTERDOWN no shard owns slots')
  const reply = await shards.askShard(id, words.with(1, Buffer.from(from)))
  if (!Array.isArray(reply)) return reply
  const own = String(reply[0])
  const nextIndex = own === '0' ? index + 1 : index
  const next = nextIndex < owners.length ? Buffer.from(`${nextIndex} ${own}`) : undefined
  return [cursors.add(owner, next, before, stamp), reply[1]]
}

const same = merged(([first]) => first)

export const forAllShards: ReadonlyMap<string, Spread> = new Map(
  Object.entries({
    SCAN: scan,
    KEYS: merged<Buffer[]>((lists) => ([] as Buffer[]).concat(...lists)),
    DBSIZE: merged<number>((counts) => counts.reduce((sum, count) => sum + count, 0)),
    RANDOMKEY: merged((replies, shards) => {
      const keys = replies.filter((key) => key !== null)
      return keys[Math.floor(shards.random() * keys.length)]
    }),
    FLUSHDB: same,
    FLUSHALL: same,
    'SCRIPT EXISTS': merged<number[]>((lists) => lists[0]?.map((_, i) => Number(lists.every((list) => list[i] === 1)))),
    'SCRIPT LOAD': same,
    'SCRIPT FLUSH': same,
    'FUNCTION LOAD': same,
    'FUNCTION DELETE': same,
    'FUNCTION FLUSH': same
  })
)
