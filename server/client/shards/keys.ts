// Where the requests have their first key. A test compares it with the server's table of commands.
import { keyBytesMax } from '../../../lib/base/keys.ts'
import type { RequestArgument } from '../../protocol/resp-requests.ts'
import { slotOf } from '../../topology/slots.ts'

type Parts = readonly RequestArgument[]

const bytesOf = (part: RequestArgument = ''): Uint8Array =>
  typeof part === 'object' ? part : Buffer.from(String(part))

export const wordOf = (part: RequestArgument = ''): string =>
  String(typeof part === 'object' ? Buffer.from(part.subarray(0, 32)) : part).toUpperCase()

const afterCount = (at: number) => (parts: Parts) => (wordOf(parts[at]) === '0' ? undefined : parts[at + 1])

const afterWord = (word: string, from: number) => (parts: Parts) =>
  parts.find((_, at) => at > from && wordOf(parts[at - 1]) === word)

const keylessLengths: Readonly<Record<string, number>> = { SYNC: 1, EPOCH: 2, DELRANGE: 3 }

/** The ranges that an APPLY deletes before it names a key, and that key. */
export function startOfApply(parts: Parts): { ranges: Parts[]; key: RequestArgument | undefined } {
  const ranges: Parts[] = []
  for (let at = 1; ; ) {
    const word = wordOf(parts[at])
    const length = keylessLengths[word]
    if (length === undefined) return { ranges, key: parts[at + 1] }
    if (word === 'DELRANGE') ranges.push(parts.slice(at + 1, at + length))
    at += length
  }
}

const exceptions: Readonly<Record<string, (parts: Parts) => RequestArgument | undefined>> = {
  'ACL BGSAVE CLIENT CLUSTER COMMAND CONFIG DEBUG ECHO FAILOVER FUNCTION INFO LATENCY MODULE PING PUBLISH PUBSUB': () =>
    undefined,
  'SCRIPT SENTINEL SHUTDOWN SLOWLOG VARVE.CLUSTER VARVE.SESSION VARVE.SHARDS WAIT WAITAOF': () => undefined,
  'BITOP MEMORY OBJECT PFDEBUG XGROUP XINFO': (parts) => parts[2],
  'LMPOP SINTERCARD ZDIFF ZINTER ZINTERCARD ZMPOP ZUNION': afterCount(1),
  'BLMPOP BZMPOP EVAL EVAL_RO EVALSHA EVALSHA_RO FCALL FCALL_RO': afterCount(2),
  XREAD: afterWord('STREAMS', 1),
  XREADGROUP: afterWord('STREAMS', 4),
  MIGRATE: (parts) => afterWord('KEYS', 6)(parts) ?? parts[3],
  APPLY: (parts) => startOfApply(parts).key
}

const finders = new Map(
  Object.entries(exceptions).flatMap(([names, find]) => names.split(' ').map((name) => [name, find] as const))
)

export function firstKeyOf(parts: Parts): RequestArgument | undefined {
  const find = finders.get(wordOf(parts[0]))
  return find === undefined ? parts[1] : find(parts)
}

export const noSlot = -1

export const slotOfKey = (key: RequestArgument | undefined): number =>
  key === undefined ? noSlot : slotOf(bytesOf(key))

/** Such texts have the order of their bytes, and are compared faster. */
const textOf = (part?: RequestArgument): string => Buffer.from(bytesOf(part)).toString('latin1')

const mayBeKey = (part: RequestArgument, at: number): boolean =>
  at > 0 && (typeof part === 'number' || part.length <= keyBytesMax)

const argumentTexts = new WeakMap<Parts, readonly string[]>()

/** Selects the requests with any argument in one of the ranges. A value that is taken for a key only makes its request wait. */
export function touching(ranges: readonly Parts[]): (request: { readonly parts: Parts }) => boolean {
  const bounds = ranges.map(([from, to]) => ({ from: textOf(from), to: textOf(to) }))
  const isInside = (key: string): boolean => bounds.some(({ from, to }) => from <= key && (to === '' || key < to))
  return ({ parts }) => {
    let texts = argumentTexts.get(parts)
    if (texts === undefined) {
      texts = parts.filter(mayBeKey).map(textOf)
      argumentTexts.set(parts, texts)
    }
    return texts.some(isInside)
  }
}
