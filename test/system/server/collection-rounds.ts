// Plays rounds of random commands for collections on varve and Redis, and compares the replies, the keyspace
// notifications and the collections that remain.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { itemsOf, respelled } from '../../server/core/commands/differences.ts'
import { type Exchange, elementsOf, isRight, partsOf, textOf } from '../../server/support/collection-replies.ts'
import {
  collectionKeys,
  type Round,
  someCommands,
  type Words,
  wholeOf
} from '../../server/support/random-collections.ts'
import { type RawClient, requestOf } from '../../server/support/raw-client.ts'

/** A connection to each of the two servers. */
export interface Pair {
  readonly redis: RawClient
  readonly varve: RawClient
}

const scripts = ['return redis.pcall(unpack(ARGV))', 'redis.setresp(3) return redis.pcall(unpack(ARGV))']
/** Lua unpacks at most 8 000 values. */
const scriptWordsMax = 7_000
const batchMin = 150

const shown = (text: string): string => (text.length > 200 ? `${text.slice(0, 100)}…${text.slice(-100)}` : text)
const shownWords = (words: Words): string => JSON.stringify(words.slice(0, 14).map(shown))
const ask = (peer: RawClient, commands: readonly Words[]): Promise<string[]> =>
  peer.ask(commands.map((words) => requestOf(...words)))

/** The messages that a listener on all channels has not read yet. */
export async function eventsOf(peer: RawClient, listener: RawClient): Promise<string[]> {
  await ask(peer, [['PUBLISH', 'end', '']])
  const events: string[] = []
  while (events.at(-1) !== 'end ') {
    const [message = ''] = await listener.ask([], 1)
    events.push(partsOf(message).values.slice(2).map(textOf).join(' '))
  }
  return events
}

export class Rounds {
  /** The number of commands that each server has received. */
  count = 0
  /** The commands that had a reply other than an error, null, zero or nothing. */
  readonly succeeded = new Set<string>()
  readonly #pair: Pair
  readonly #listeners: Pair
  #keepsOrder = true
  #place = ''

  /** The listeners are subscribed to all channels. */
  constructor(pair: Pair, listeners: Pair) {
    this.#pair = pair
    this.#listeners = listeners
  }

  async play(round: Round, seed: number, batches: number): Promise<void> {
    this.#place = `seed ${seed}, after ${this.count} commands, ${round.shape.name}, size ${round.size}`
    this.#keepsOrder = round.shape.keepsOrder
    // The expired fields of the last round must be gone before notifications are on, or their removal would be one.
    await this.#compare([['FLUSHALL']])
    await this.#compare([
      ['CONFIG', 'SET', 'notify-keyspace-events', round.pick(['', '', 'KAnoc', 'KAo', 'Khc', 'El', 'Ksz'])],
      ...round.opening()
    ])
    for (let left = batches; left > 0; left--) {
      const commands: Words[] = []
      while (commands.length < batchMin) commands.push(...this.#someRequests(round))
      await this.#compare(commands)
      expect(await this.#notifications(), this.#place).toEqual([])
      await this.#pop(round)
      await this.#restore(round)
      await this.#notifications()
    }
    await this.#expire(round)
    await this.#scan(round)
    await this.#compare([...contents(), ['SWAPDB', '0', '1'], ...contents()])
  }

  #someRequests(round: Round): Words[] {
    const commands = someCommands(round)
    if (round.oneIn(25)) {
      while (!round.oneIn(4)) commands.push(...someCommands(round))
      return [['MULTI'], ...commands, ['EXEC']]
    }
    if (round.oneIn(25) && commands.length === 1)
      return [['WATCH', ...collectionKeys], ...commands, ['MULTI'], ['EXEC']]
    if (!round.oneIn(12) || commands.some(({ length }) => length > scriptWordsMax)) return commands
    const script = round.pick(scripts)
    return commands.map((words) => ['EVAL', script, '0', ...words])
  }

  async #compare(commands: readonly Words[]): Promise<Exchange[]> {
    const requests = commands.map((words) => requestOf(...words))
    const [theirs, ours] = await Promise.all([this.#pair.redis.ask(requests), this.#pair.varve.ask(requests)])
    this.count += commands.length
    const exchanges = executed(commands, theirs, ours).map(({ redis, varve, ...rest }) => ({
      ...rest,
      redis: respelled(rest.words, redis),
      varve: respelled(rest.words, varve)
    }))
    for (const [i, exchange] of exchanges.entries()) {
      const { words, redis, varve, script } = exchange
      if (!/^(-|_|[$*]-1|[:*~%]0\r)/.test(redis)) this.succeeded.add(words[0] as string)
      // A table of Lua has no order.
      if (isRight(exchange, (count) => exchanges[i - count], this.#keepsOrder && script !== scripts[1])) continue
      const keys = words.filter((word) => collectionKeys.includes(word))
      const earlier = exchanges.slice(0, i).filter((other, j) => j > i - 4 || other.words.some((w) => keys.includes(w)))
      const before = earlier
        .slice(-6)
        .map((other) => `${shownWords(other.words)} ${JSON.stringify(shown(other.redis))}`)
      const from = Math.max(0, [...redis].findIndex((char, at) => char !== varve[at]) - 40)
      const found = {
        words: shownWords(words),
        script,
        redis: shown(redis.slice(from)),
        varve: shown(varve.slice(from)),
        before
      }
      expect.fail(`${this.#place}: ${JSON.stringify(found, null, 2)}`)
    }
    return exchanges
  }

  /** The notifications around the first that differs, if there is one. */
  async #notifications(): Promise<string[]> {
    const [theirs = [], ours = []] = await Promise.all(
      (['redis', 'varve'] as const).map((side) => eventsOf(this.#pair[side], this.#listeners[side]))
    )
    const at = theirs.findIndex((event, i) => event !== ours[i])
    const around = (events: string[]): string => events.slice(Math.max(0, at - 2), at + 3).join(', ')
    return at < 0 ? [] : [`Redis: ${around(theirs)}`, `varve: ${around(ours)}`]
  }

  /** Redis removes the members that varve has popped. */
  async #pop(round: Round): Promise<void> {
    const key = round.key('set')
    const [reply = ''] = await ask(this.#pair.varve, [['SPOP', key, String(1 + round.random.below(round.size))]])
    const members = reply.startsWith('-') ? [] : partsOf(reply).values.map(textOf)
    if (members.length === 0) return
    expect(await ask(this.#pair.redis, [['SREM', key, ...members]]), this.#place).toEqual([`:${members.length}\r\n`])
  }

  /** Lets fields expire. Each server removes them at a time of its own, so there are no notifications to compare. */
  async #expire(round: Round): Promise<void> {
    const fields = [...new Set(Array.from({ length: round.size }, round.member))]
    await this.#compare([
      ['CONFIG', 'SET', 'notify-keyspace-events', ''],
      ['HPEXPIRE', 'h1', '5', 'FIELDS', String(fields.length), ...fields]
    ])
    await sleep(10)
    await this.#compare([
      ['HMGET', 'h1', ...fields],
      ['HLEN', 'h1'],
      ['EXISTS', 'h1']
    ])
  }

  /** Both servers restore the dump of one. */
  async #restore(round: Round): Promise<void> {
    const [dump = ''] = await ask(round.pick([this.#pair.redis, this.#pair.varve]), [['DUMP', round.anyKey()]])
    if (!/^\$\d/.test(dump)) return
    const times = ['HPEXPIRETIME', 'new0', 'FIELDS', '20', ...Array.from({ length: 20 }, round.member)]
    await this.#compare([['RESTORE', 'new0', '0', textOf(dump), 'REPLACE'], ...contentOf('new0'), times])
  }

  /** A scan in small steps returns the same elements from both servers. */
  async #scan(round: Round): Promise<void> {
    const [name, key] = round.pick([
      ['HSCAN', 'h0'],
      ['SSCAN', 's0'],
      ['ZSCAN', 'z0']
    ] as const)
    const count = String(1 + round.random.below(round.size) + (round.size >> 4))
    const [theirs, ours] = await Promise.all(
      [this.#pair.redis, this.#pair.varve].map(async (peer) => {
        const elements = new Set<string>()
        for (let cursor = '0', isOver = false; !isOver; isOver = cursor === '0') {
          const [reply = ''] = await ask(peer, [[name, key, cursor, 'COUNT', count]])
          if (reply.startsWith('-')) return [reply]
          const [next = '', ...values] = partsOf(respelled([name], reply)).values
          for (const element of elementsOf(values, name === 'SSCAN' ? 1 : 2)) elements.add(element)
          cursor = textOf(next)
        }
        return [...elements].sort()
      })
    )
    expect(ours, `${this.#place}: ${name}`).toEqual(theirs)
  }
}

/** Reads a key of any type. Three of the four reads fail. */
const contentOf = (key: string): Words[] => [
  ...['H', 'S'].flatMap((type) => [['OBJECT', 'ENCODING', key], wholeOf(type, key)]),
  wholeOf('Z', key),
  ['LRANGE', key, '0', '-1'],
  ['PEXPIRETIME', key]
]

const contents = (): Words[] => collectionKeys.flatMap(contentOf)

type Executed = Exchange & { readonly script?: string | undefined }

/** Gives the commands of transactions and scripts their own replies. */
function executed(commands: readonly Words[], theirs: readonly string[], ours: readonly string[]): Executed[] {
  const exchanges: Executed[] = []
  let queued: Words[] = []
  for (const [i, words] of commands.entries()) {
    const [redis, varve] = [theirs[i] as string, ours[i] as string]
    const [name, script] = words
    const [theirItems, ourItems] = name === 'EXEC' ? [itemsOf(redis), itemsOf(varve)] : [[], []]
    if (redis === '+QUEUED\r\n' && varve === redis) queued.push(words)
    else if (name === 'EVAL') exchanges.push({ words: words.slice(3), redis, varve, script })
    else if (theirItems.length === 0 || theirItems.length !== ourItems.length) exchanges.push({ words, redis, varve })
    else exchanges.push(...executed(queued, theirItems, ourItems))
    if (name === 'EXEC') queued = []
  }
  return exchanges
}
