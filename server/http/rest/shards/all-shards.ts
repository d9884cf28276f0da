// The commands without keys that have to reach all shards, because a client over HTTP cannot ask each of them.
import { createHash } from 'node:crypto'
import { ReplyError, type ReplyValue } from '../../../base/protocol/resp-replies.ts'
import type { ShardMap } from '../../../base/topology/shards/map.ts'
import type { Words } from '../request.ts'
import { isError } from '../runner.ts'

export interface AllShards {
  readonly map: ShardMap
  askShard(id: string, words: Words): Promise<ReplyValue>
  random(): number
  /** Whether a cursor of an earlier map has been refused for long enough that its scan begins again. */
  admitOutdated(cursor: string): boolean
}

type Spread = (words: Words, shards: AllShards) => Promise<ReplyValue>

const ownersIn = ({ ranges }: ShardMap): string[] => [...new Set(ranges.map(({ shardId }) => shardId))]

/** A hash of the slots and their epochs, as six digits. It changes when a slot moves. */
const stampOf = ({ ranges }: ShardMap): string => {
  const text = ranges.map(({ first, epoch }) => [first, epoch]).join()
  return String(100_000 + (createHash('sha256').update(text).digest().readUInt32LE() % 900_000))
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

/** A cursor consists of the stamp of the map, the index of a shard in five digits, and the cursor of that shard. */
const scan: Spread = async (words, shards) => {
  const owners = ownersIn(shards.map)
  const stamp = stampOf(shards.map)
  const cursorOf = (index: number, own: string): string => `${stamp}${String(index).padStart(5, '0')}${own}`
  const given = (words[1] as Buffer).toString('latin1', 0, 64)
  const begins = given === '0' || (!given.startsWith(stamp) && /^\d+$/.test(given) && shards.admitOutdated(given))
  const cursor = begins ? cursorOf(0, '0') : given
  const index = Number(cursor.slice(6, 11))
  const id = owners[index]
  if (id === undefined || !cursor.startsWith(stamp)) return new ReplyError('ERR unknown cursor, start again from 0')
  const reply = await shards.askShard(id, words.with(1, Buffer.from(cursor.slice(11))))
  if (!Array.isArray(reply)) return reply
  const own = String(reply[0])
  return [own !== '0' ? cursorOf(index, own) : index + 1 < owners.length ? cursorOf(index + 1, '0') : '0', reply[1]]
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
