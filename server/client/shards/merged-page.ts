// Answers one PAGE from the pages of all shards. Each of those names the slots that its snapshot has. They count only
// if every slot is in exactly one of them, so a move neither hides nor doubles a key. Nothing is kept from one page to
// the next.
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { parseSlots, sizeOf, unionOf } from '../../base/topology/shards/slot-set.ts'
import { slotCount } from '../../base/topology/slots.ts'
import { listOf } from '../answers.ts'

type Arguments = readonly RequestArgument[]

const firstOption = 3

function limitIn(args: Arguments, word: string, max: number): number {
  const at = args.indexOf(word, firstOption)
  return at < 0 ? max : Math.min(max, Number(args[at + 1]))
}

const countIn = (args: Arguments): number => limitIn(args, 'COUNT', 1_000)

/** The request for each of this many shards. */
export function shareOf(args: Arguments, shardCount: number): Arguments {
  const share = (all: number, min: number): number => Math.max(Math.ceil(all / shardCount), Math.min(all, min))
  const bytes = share(limitIn(args, 'BYTES', 2 ** 20), 2 ** 14)
  // Only the keys tell how far the pages of all shards reach.
  const words = args.filter((word, at) => at < firstOption || word !== 'TALLY')
  return [...words, 'COUNT', share(countIn(args), 32), 'BYTES', bytes, 'WITHSLOTS']
}

/** Returns undefined if the shards have to be asked again. */
export function mergedPage(args: Arguments, replies: readonly ReplyValue[]): ReplyValue[] | undefined {
  const pages = replies.map(listOf)
  const slots = pages.flatMap((page) => parseSlots(String(page.at(-1))))
  if (sizeOf(slots) !== slotCount || sizeOf(unionOf(slots)) !== slotCount) return undefined
  const has = (word: string): boolean => args.includes(word, firstOption)
  const width = has('KEYS') ? 1 : has('TIMES') ? 3 : 2
  const sign = has('REV') ? -1 : 1
  const entries: { key: Buffer; items: ReplyValue[]; endsPage: boolean }[] = []
  for (const page of pages) {
    for (let at = 1, end = page.length - 1; at < end; at += width) {
      const items = page.slice(at, at + width)
      const key = (Array.isArray(items[0]) ? items[0][0] : items[0]) as Buffer
      entries.push({ key, items, endsPage: page[0] === 1 && at + width >= end })
    }
  }
  entries.sort((a, b) => sign * a.key.compare(b.key))
  // A shard that has more may have the very next key.
  const last = entries.findIndex(({ endsPage }) => endsPage)
  const count = Math.min(last < 0 ? entries.length : last + 1, countIn(args))
  return [Number(last >= 0 || count < entries.length), ...entries.slice(0, count).flatMap(({ items }) => items)]
}
