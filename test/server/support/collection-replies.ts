// Judges the replies of varve to the commands of random-collections.ts by those of Redis. They must have the same bytes,
// except where Redis defines no order or chooses by chance.
import { differencesOf } from '../core/commands/differences.ts'
import type { Words } from './random-collections.ts'

/** A command that both servers have executed. */
export interface Exchange {
  readonly words: Words
  readonly redis: string
  readonly varve: string
}

/** The lines of the aggregates in a reply, and its other values, each with all its bytes. */
export function partsOf(reply: string): { heads: string[]; values: string[] } {
  const [heads, values]: [string[], string[]] = [[], []]
  for (let at = 0; at < reply.length;) {
    const kind = reply[at] as string
    let end = reply.indexOf('\r\n', at) + 2
    if (kind === '$' && reply[at + 1] !== '-') end += Number(reply.slice(at + 1, end - 2)) + 2
    ;('*~%'.includes(kind) ? heads : values).push(reply.slice(at, end))
    at = end
  }
  return { heads, values }
}

/** The content of a bulk string. */
export const textOf = (value: string): string => value.slice(value.indexOf('\r\n') + 2, -2)

/** Joins each `width` values, such as a field and its value. */
export const elementsOf = (values: readonly string[], width: number): string[] =>
  Array.from({ length: values.length / width }, (_, i) => values.slice(i * width, (i + 1) * width).join(''))

const areSame = (a: readonly string[], b: readonly string[]): boolean =>
  a.length === b.length && a.toSorted().join('') === b.toSorted().join('')

function isPermutation(redis: string, varve: string, width: number): boolean {
  const [theirs, ours] = [partsOf(redis), partsOf(varve)]
  return areSame(theirs.heads, ours.heads) && areSame(elementsOf(theirs.values, width), elementsOf(ours.values, width))
}

/** The elements of a whole collection, or only their members. */
function elementsIn(whole: Exchange, hasValues: boolean): string[] {
  const { values } = partsOf(whole.redis)
  if (whole.words[0] === 'SMEMBERS') return values
  return hasValues ? elementsOf(values, 2) : values.filter((_, i) => i % 2 === 0)
}

/** Two members that are long numbers can be equal once they are respelled like scores, so elements are counted. */
function countsOf(elements: readonly string[]): Map<string, number> {
  const counts = new Map<string, number>()
  for (const element of elements) counts.set(element, (counts.get(element) ?? 0) + 1)
  return counts
}

/** As many elements as Redis returns, all from the collection, and distinct unless the count is negative. */
function isSample({ words, redis, varve }: Exchange, whole: Exchange): boolean {
  const [theirs, ours] = [partsOf(redis), partsOf(varve)]
  const hasValues = words.length === 4
  const all = countsOf(elementsIn(whole, hasValues))
  const chosen = countsOf(elementsOf(ours.values, hasValues ? 2 : 1))
  return (
    areSame(theirs.heads, ours.heads) &&
    theirs.values.length === ours.values.length &&
    [...chosen].every(([element, count]) => (Number(words[2]) < 0 ? 1 : count) <= (all.get(element) ?? 0))
  )
}

/** The elements are from the collection, and a scan that one call completes has all that Redis returns. */
function isScanStep({ words, redis, varve }: Exchange, whole: Exchange): boolean {
  const width = words[0] === 'SSCAN' || words.slice(3).some((word) => /^NOVALUES$/i.test(word)) ? 1 : 2
  const [[theirCursor = '', ...theirs], [ourCursor = '', ...ours]] = [partsOf(redis).values, partsOf(varve).values]
  const all = new Set(elementsIn(whole, false))
  const isWhole = (cursor: string): boolean => words[2] === '0' && textOf(cursor) === '0'
  const includes = (these: string[], those: string[]): boolean => {
    const elements = new Set(elementsOf(these, width))
    return elementsOf(those, width).every((element) => elements.has(element))
  }
  return (
    /^\d+$/.test(textOf(ourCursor)) &&
    ours.every((value, i) => i % width !== 0 || all.has(value)) &&
    (!isWhole(ourCursor) || includes(ours, theirs)) &&
    (!isWhole(theirCursor) || includes(theirs, ours))
  )
}

/** What SPOP has returned and what it has left are together the set. */
function isRest(rest: Exchange, pop: Exchange, whole: Exchange): boolean {
  const popped = pop.varve.startsWith('-') ? [] : partsOf(pop.varve).values
  return areSame([...partsOf(rest.varve).values, ...popped], partsOf(whole.redis).values)
}

/** `before(1)` is the previous command. With `keepsOrder`, a compact collection must have the order of Redis. */
export function isRight(exchange: Exchange, before: (count: number) => Exchange | undefined, keepsOrder: boolean) {
  const { words, redis, varve } = exchange
  const [name = '', key] = words
  const [last, whole] = [before(1), before(2) as Exchange]
  if (name === 'SMEMBERS' && last?.words[0] === 'SPOP' && last.redis !== last.varve)
    return isRest(exchange, last, before(3) as Exchange)
  if (redis === varve) return true
  if (differencesOf(words, [], redis, varve) !== undefined) return true
  if (redis.startsWith('-') || varve.startsWith('-')) return false
  // The encoding of a string depends on the command that has written it.
  if (name === 'OBJECT') return [redis, varve].every((reply) => /\n(int|embstr|raw)\r/.test(reply))
  if (/^(.RAND|SPOP)/.test(name)) return isSample(exchange, whole)
  if (/^S(INTER|UNION|DIFF)$/.test(name)) return isPermutation(redis, varve, 1)
  // Redis sorts a `listpackex` by expiry time.
  const isCompact = last?.words[0] === 'OBJECT' && last.words[2] === key && /listpack\r|intset/.test(last.redis)
  if (isCompact && (keepsOrder || name === 'ZSCAN')) return false
  if (isCompact && name.endsWith('SCAN')) return isPermutation(redis, varve, 1) && isScanStep(exchange, whole)
  if (/^.SCAN$/.test(name)) return isScanStep(exchange, whole)
  return /^(HGETALL|HKEYS|HVALS|SMEMBERS)$/.test(name) && isPermutation(redis, varve, name === 'HGETALL' ? 2 : 1)
}
