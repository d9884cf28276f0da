// What WATCH counts as a change, for a single server, a cluster and the comparison with Redis.
import type { Ask } from './ask.ts'
import { requestOf } from './raw-client.ts'

/** `before` runs before `WATCH w`, and `between` after it, on another connection. */
export interface WatchCase {
  readonly before?: string
  readonly between: string
  readonly isChange: boolean
  /** The case has commands that Redis lacks. */
  readonly isOwn?: true
}

const script = "EVAL redis.call('set',KEYS[1],1);redis.call('del',KEYS[1]) 1 w"
const removals = ['DEL w', 'UNLINK w', 'GETDEL w', 'RENAME w v', 'MOVE w 1', 'FLUSHDB', 'FLUSHALL', 'SWAPDB 0 1']
const creations = ['SET w 1 EX 900', 'INCR w', 'APPEND w x', 'MSET v 1 w 1', 'SETNX w 1', 'SET v 1; RENAME v w']

export const watchCases: readonly WatchCase[] = [
  ...removals.map((removal) => ({ between: `SET w 1; ${removal}`, isChange: true })),
  ...creations.map((creation) => ({ between: `${creation}; DEL w`, isChange: true })),
  { between: 'SET w 1; EXPIRE w -1', isChange: true },
  { between: 'SET w 1; DELRANGE w x', isChange: true, isOwn: true },
  { between: 'APPLY PUT w 1 DEL w', isChange: true, isOwn: true },
  { between: 'MULTI; SET w 1; DEL w; EXEC', isChange: true },
  { between: 'MULTI; SET w 1; FLUSHALL; EXEC', isChange: true },
  { between: script, isChange: true },
  { between: 'SELECT 1; SET w 1; MOVE w 0; SELECT 0; DEL w', isChange: true },
  { between: 'SELECT 1; SET w 1; SWAPDB 0 1; SWAPDB 0 1', isChange: true },
  { before: 'SELECT 1; SET w 1', between: 'SWAPDB 0 1; SELECT 0; DEL w', isChange: true },
  { before: 'SELECT 1; SET w 1', between: 'MULTI; SWAPDB 0 1; SWAPDB 0 1; EXEC', isChange: true },
  { before: 'SET w 1', between: 'SWAPDB 0 1; SWAPDB 0 1', isChange: true },
  { before: 'SET w 1', between: 'DEL w; SET w 1', isChange: true },
  { before: 'SET w 1', between: 'RENAME w v; RENAME v w', isChange: true },
  { before: 'SET w 1', between: 'MOVE w 1; SELECT 1; MOVE w 0', isChange: true },
  { before: 'SET w 1; DEL w', between: 'GET w', isChange: false },
  { between: 'SET v 1; SET ww 1; DEL v ww w; GETDEL w; SET w 1 XX; EXPIRE w 5', isChange: false },
  { between: 'SET v 1; FLUSHDB; FLUSHALL', isChange: false },
  { between: 'DELRANGE a z; APPLY DEL w', isChange: false, isOwn: true },
  { between: 'SELECT 1; SET w 1; DEL w', isChange: false },
  { between: 'MULTI; SET w 1; DISCARD', isChange: false },
  { before: 'SET v 1', between: 'SWAPDB 0 1', isChange: false },
  { before: 'SET w 1', between: 'SWAPDB 1 2; SWAPDB 0 0', isChange: false }
]

/** Sends the requests, which are separated by "; ", at once. */
export const pipeline = ({ peer }: Ask, lines: string): Promise<string[]> =>
  peer.ask(lines.split('; ').map((line) => requestOf(...line.split(' '))))

/** Whether a transaction with this request is aborted. */
export async function isAborted(watcher: Ask, request = 'SET done 1'): Promise<boolean> {
  const reply = (await pipeline(watcher, `MULTI; ${request}; EXEC`)).at(-1) ?? ''
  if (!reply.startsWith('*')) throw new Error(`EXEC has answered ${reply}`)
  return reply === '*-1\r\n'
}

/** Plays the cases, and returns those in which EXEC is wrong. `meanwhile` runs right before EXEC. */
export async function wrongCases(
  cases: readonly WatchCase[],
  [watcher, other]: readonly [Ask, Ask],
  { request, meanwhile }: { readonly request?: string; readonly meanwhile?: () => Promise<unknown> } = {}
): Promise<WatchCase[]> {
  const wrong: WatchCase[] = []
  for (const each of cases) {
    await pipeline(other, `FLUSHALL; SELECT 0; ${each.before ?? 'PING'}`)
    await watcher('WATCH w')
    await pipeline(other, each.between)
    await meanwhile?.()
    if ((await isAborted(watcher, request)) !== each.isChange) wrong.push(each)
  }
  return wrong
}
