// Where the requests have their first key. A test compares it with the server's table of commands.
import { keyBytesMax } from '../../../lib/internal/base.ts'
import type { RequestArgument } from '../../base/protocol/resp-requests.ts'
import { slotOf } from '../../base/topology/slots.ts'

type Arguments = readonly RequestArgument[]

const bytesOf = (argument: RequestArgument = ''): Uint8Array =>
  typeof argument === 'object' ? argument : Buffer.from(String(argument))

export const wordOf = (argument: RequestArgument = ''): string =>
  String(typeof argument === 'object' ? Buffer.from(argument.subarray(0, 32)) : argument).toUpperCase()

const afterCount = (at: number) => (args: Arguments) => (wordOf(args[at]) === '0' ? undefined : args[at + 1])

const afterWord = (word: string, from: number) => (args: Arguments) =>
  args.find((_, at) => at > from && wordOf(args[at - 1]) === word)

const keylessLengths: Readonly<Record<string, number>> = { SYNC: 1, EPOCH: 2, DELRANGE: 3 }

/** The ranges that an APPLY deletes before it names a key, and that key. */
export function startOfApply(args: Arguments): { ranges: Arguments[]; key: RequestArgument | undefined } {
  const ranges: Arguments[] = []
  for (let at = 1; ;) {
    const word = wordOf(args[at])
    const length = keylessLengths[word]
    if (length === undefined) return { ranges, key: args[at + 1] }
    if (word === 'DELRANGE') ranges.push(args.slice(at + 1, at + length))
    at += length
  }
}

const exceptions: Readonly<Record<string, (args: Arguments) => RequestArgument | undefined>> = {
  'ACL BGSAVE CLIENT CLUSTER COMMAND CONFIG DEBUG ECHO FAILOVER FUNCTION INFO LATENCY MODULE PING PUBLISH PUBSUB': () =>
    undefined,
  'SCRIPT SENTINEL SHUTDOWN SLOWLOG VARVE.CLUSTER VARVE.IMPORT VARVE.SESSION VARVE.SHARDS WAIT WAITAOF': () =>
    undefined,
  'VARVE.COUNT VARVE.EXPLAIN VARVE.INDEX VARVE.QUERY': () => undefined,
  'BITOP MEMORY OBJECT PFDEBUG XGROUP XINFO': (args) => args[2],
  'LMPOP MSETEX SINTERCARD ZDIFF ZINTER ZINTERCARD ZMPOP ZUNION': afterCount(1),
  'BLMPOP BZMPOP EVAL EVAL_RO EVALSHA EVALSHA_RO FCALL FCALL_RO': afterCount(2),
  XREAD: afterWord('STREAMS', 1),
  XREADGROUP: afterWord('STREAMS', 4),
  MIGRATE: (args) => afterWord('KEYS', 6)(args) ?? args[3],
  APPLY: (args) => startOfApply(args).key
}

const finders = new Map(
  Object.entries(exceptions).flatMap(([names, find]) => names.split(' ').map((name) => [name, find] as const))
)

export function firstKeyOf(args: Arguments): RequestArgument | undefined {
  const find = finders.get(wordOf(args[0]))
  return find === undefined ? args[1] : find(args)
}

export const noSlot = -1

export const slotOfKey = (key: RequestArgument | undefined): number =>
  key === undefined ? noSlot : slotOf(bytesOf(key))

/** Such texts have the order of their bytes, and are compared faster. */
const latin1 = (argument?: RequestArgument): string => Buffer.from(bytesOf(argument)).toString('latin1')

const mayBeKey = (argument: RequestArgument, at: number): boolean =>
  at > 0 && (typeof argument === 'number' || argument.length <= keyBytesMax)

const argumentTexts = new WeakMap<Arguments, readonly string[]>()

/**
 * Selects the requests with any argument in one of the ranges. A value that is taken for a key only makes its request
 * wait.
 */
export function touching(ranges: readonly Arguments[]): (request: { readonly args: Arguments }) => boolean {
  const bounds = ranges.map(([from, to]) => ({ from: latin1(from), to: latin1(to) }))
  const isInside = (key: string): boolean => bounds.some(({ from, to }) => from <= key && (to === '' || key < to))
  return ({ args }) => {
    let texts = argumentTexts.get(args)
    if (texts === undefined) {
      texts = args.filter(mayBeKey).map(latin1)
      argumentTexts.set(args, texts)
    }
    return texts.some(isInside)
  }
}
