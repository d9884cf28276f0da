// The sequential model of two collections of one type, for the commands that collections.ts sends. A call is a list of
// requests that take effect together, and its reply is the text of all their replies.
import type { Model } from './models.ts'
import type { RequestWords } from './transactions.ts'

/** A member with its score or value. Those of hashes and sets are in the order of their names. */
type Element = readonly [name: string, value?: string]
type Elements = readonly Element[]
/** By the last character of the key, which is 0 or 1. */
type Pair = readonly [Elements, Elements]

interface Keys {
  get(key: string): Elements
  set(key: string, elements: Elements): void
}

/** Returns the words of the reply. */
type Command = (keys: Keys, key: string, args: readonly string[]) => readonly (string | number | undefined)[]

const byName = ([a]: Element, [b]: Element): number => (a < b ? -1 : a > b ? 1 : 0)
const byScore = (a: Element, b: Element): number => Number(a[1]) - Number(b[1]) || byName(a, b)
const singles = (words: readonly string[]): Elements => words.map((word) => [word])

export const pairsOf = (words: readonly string[]): Element[] =>
  words.flatMap((word, i) => (i % 2 === 0 ? [[word, words[i + 1] as string] as const] : []))

export const sortedWords = (elements: Elements): string[] => elements.toSorted(byName).flat() as string[]

/** Of elements with the same name, the last one stays. */
const distinct = (elements: Elements): Element[] => [...new Map(elements.map((one) => [one[0], one])).values()]

const adding =
  (elementsOf: (args: readonly string[]) => Elements, order: typeof byName): Command =>
  (keys, key, args) => {
    const before = keys.get(key)
    keys.set(key, distinct([...before, ...elementsOf(args)]).sort(order))
    return [keys.get(key).length - before.length]
  }

/** The reply has the removed elements, or their number. */
const removing =
  (isRemoved: (args: readonly string[], name: string, rank: number) => boolean, hasElements = false): Command =>
  (keys, key, args) => {
    const before = keys.get(key)
    const removed = before.filter(([name], rank) => isRemoved(args, name, rank))
    keys.set(
      key,
      before.filter(([name], rank) => !isRemoved(args, name, rank))
    )
    return hasElements ? removed.flat() : [removed.length]
  }

const remove = removing((names, name) => names.includes(name))
const pop = removing(([count], _, rank) => rank < Number(count), true)
const size: Command = (keys, key) => [keys.get(key).length]
const all: Command = (keys, key) => keys.get(key).flat()

const commands: Readonly<Record<string, Command>> = {
  RPUSH: (keys, key, values) => {
    keys.set(key, [...keys.get(key), ...singles(values)])
    return [keys.get(key).length]
  },
  /** Only from the left to the right. */
  LMOVE: (keys, key, [to = '']) => {
    const value = pop(keys, key, ['1']) as string[]
    keys.set(to, [...keys.get(to), ...singles(value)])
    return value
  },
  /** Only up to the end. */
  LTRIM: (keys, key, args) => {
    pop(keys, key, args)
    return ['OK']
  },
  ZADD: adding((args) => pairsOf(args).map(([score, name = '']) => [name, score]), byScore),
  /** Only from the rank 0 on. */
  ZREMRANGEBYRANK: removing(([, last], _, rank) => rank <= Number(last)),
  ZRANK: (keys, key, [member]) => [keys.get(key).findIndex(([name]) => name === member)].filter((rank) => rank >= 0),
  /** Only with AGGREGATE MAX. */
  ZUNIONSTORE: (keys, key, [count, ...sources]) => {
    keys.set(key, distinct(sources.slice(0, Number(count)).flatMap(keys.get).sort(byScore)).sort(byScore))
    return [keys.get(key).length]
  },
  SADD: adding(singles, byName),
  SUNIONSTORE: (keys, key, sources) => {
    keys.set(key, distinct(sources.flatMap(keys.get)).sort(byName))
    return [keys.get(key).length]
  },
  HSET: adding(pairsOf, byName),
  /** Only with REPLACE. */
  COPY: (keys, key, [to = '']) => {
    if (keys.get(key).length === 0) return [0]
    keys.set(to, keys.get(key))
    return [1]
  },
  RENAME: (keys, key, [to = '']) => {
    if (keys.get(key).length === 0) return ['no such key']
    keys.set(to, keys.get(key))
    keys.set(key, [])
    return ['OK']
  },
  DEL: (keys, key) => {
    const count = Math.min(1, keys.get(key).length)
    keys.set(key, [])
    return [count]
  },
  /** Only of one key. */
  DELRANGE: (keys, key) => {
    keys.set(key, [])
    return ['OK']
  },
  ...{ LPOP: pop, ZPOPMIN: pop, ZREM: remove, SREM: remove, HDEL: remove },
  ...{ LLEN: size, ZCARD: size, SCARD: size, HLEN: size, LRANGE: all, ZRANGE: all, SMEMBERS: all, HGETALL: all }
}

function executeOn(state: Pair, requests: readonly RequestWords[]): { state: Pair; words: unknown[] } {
  const next: [Elements, Elements] = [...state]
  const indexOf = (key: string): 0 | 1 => (key.endsWith('0') ? 0 : 1)
  const keys: Keys = {
    get: (key) => next[indexOf(key)],
    set: (key, elements) => {
      next[indexOf(key)] = elements
    }
  }
  const words = requests.flatMap(([name = '', key = '', ...args]) => (commands[name] as Command)(keys, key, args))
  return { state: next, words }
}

export function collectionModel(): Model<Pair, readonly RequestWords[], string> {
  // A collection may have thousands of members, so the checker gets a number for each content.
  const numbers = new Map<string, number>()
  const known = new WeakMap<Elements, number>()
  const numberOf = (elements: Elements): number => {
    if (!known.has(elements)) {
      const text = elements.join(' ')
      if (!numbers.has(text)) numbers.set(text, numbers.size)
      known.set(elements, numbers.get(text) as number)
    }
    return known.get(elements) as number
  }
  return {
    name: 'collections',
    initial: [[], []],
    identify: (state) => String(state.map(numberOf)),
    step(before, requests, reply) {
      const { state, words } = executeOn(before, requests)
      return reply === undefined || reply === words.join(' ') ? state : undefined
    }
  }
}
