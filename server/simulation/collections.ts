// Collections: a workload on lists, sorted sets, sets and hashes, and its history. Like Transactions, it knows only
// requests and replies, its clients never retry, and an operation stays within one object of two keys.
//
// Most members are short, so their collections are packed. A long one makes a collection large, and thousands at once
// make a tree with inner pages, which COPY and the STORE commands then write in several batches.
import { ReplyError, type ReplyValue } from '../base/protocol/resp-replies.ts'
import { collectionModel, pairsOf, sortedWords } from './collection-model.ts'
import { checkHistory, type HistoryOperation, type Verdict } from './linearizability.ts'
import type { Random } from './random.ts'
import type { CheckOptions, ClientConnection, RequestWords, TransactionsContext, Workload } from './transactions.ts'

interface CollectionsContext extends Pick<TransactionsContext, 'random' | 'objectsInUse' | 'now' | 'isSharded'> {
  /** The number of members that some commands add at once. */
  readonly bulkCount?: number
  /** Whether the other clients mostly read a key while it is built in several batches. */
  readonly readsBuilds?: boolean
}

interface Keys {
  readonly key: string
  readonly other: string
}

interface Draws extends Keys {
  readonly random: Random
  readonly member: string
}

interface Kind {
  /** `serial` is a number that no other operation has. */
  add(key: string, members: readonly string[], serial: number): RequestWords
  readAll(key: string): RequestWords
  /** Fills `key` in several batches, if the sources are large. */
  build(keys: Keys): RequestWords
  others(draws: Draws): readonly RequestWords[]
}

/** More than one batch of a build has. */
const bulkCount = 2_100
/** More than a packed collection has. */
const longBytes = 2_100
const operationsPerObject = 40
/** @see Transactions */
const unknownWeight = 10

const copy = ({ key, other }: Keys): RequestWords => ['COPY', other, key, 'REPLACE']
const someCount = (random: Random): string => String(random.oneOf([1, 1, 1, 3, 3, 1_500]))

const kinds: readonly Kind[] = [
  {
    add: (key, members, serial) => ['RPUSH', key, ...members.map((member) => `${member}.${serial}`)],
    readAll: (key) => ['LRANGE', key, '0', '-1'],
    build: copy,
    others: ({ random, key, other }) => [
      ['LPOP', key, someCount(random)],
      ['LMOVE', key, other, 'LEFT', 'RIGHT'],
      ['LMOVE', other, key, 'LEFT', 'RIGHT'],
      ['LTRIM', key, someCount(random), '-1'],
      ['LLEN', key]
    ]
  },
  {
    add: (key, members, serial) => ['ZADD', key, ...members.flatMap((one, i) => [`${(serial * 37 + i) % 1_000}`, one])],
    readAll: (key) => ['ZRANGE', key, '0', '-1', 'WITHSCORES'],
    build: ({ key, other }) => ['ZUNIONSTORE', key, '2', key, other, 'AGGREGATE', 'MAX'],
    others: ({ random, key, member }) => [
      ['ZPOPMIN', key, someCount(random)],
      ['ZREMRANGEBYRANK', key, '0', someCount(random)],
      ['ZREM', key, member],
      ['ZRANK', key, member],
      ['ZCARD', key]
    ]
  },
  {
    add: (key, members) => ['SADD', key, ...members],
    readAll: (key) => ['SMEMBERS', key],
    build: ({ key, other }) => ['SUNIONSTORE', key, other, key, other],
    others: ({ key, member }) => [
      ['SREM', key, member],
      ['SCARD', key]
    ]
  },
  {
    add: (key, members, serial) => ['HSET', key, ...members.flatMap((member) => [member, String(serial)])],
    readAll: (key) => ['HGETALL', key],
    build: copy,
    others: ({ key, member }) => [
      ['HDEL', key, member],
      ['HLEN', key]
    ]
  }
]

const kindOf = (object: number): Kind => kinds[object % kinds.length] as Kind
const isRead = ([name = '']: RequestWords): boolean =>
  /LEN|CARD|RANGE$|^ZRANK|MEMBERS|GETALL/.test(name) && name !== 'DELRANGE'

/** These errors are answers. Every other one promises that nothing was executed. */
const isAnswer = ({ message }: ReplyError): boolean => /no such key|is damaged|WRONGTYPE/.test(message)

function wordsOf(reply: ReplyValue, name = ''): string[] {
  if (!Array.isArray(reply)) return reply === null ? [] : [reply instanceof ReplyError ? reply.message : String(reply)]
  const words = reply.flatMap((item) => wordsOf(item))
  return name === 'SMEMBERS' ? words.sort() : name === 'HGETALL' ? sortedWords(pairsOf(words)) : words
}

export class Collections implements Workload {
  /** The operations with a reply, and those without one or with an error. */
  readonly counts = { answered: 0, unknown: 0, refused: 0 }
  readonly #context: CollectionsContext
  readonly #history: HistoryOperation<readonly RequestWords[], string>[] = []
  /** The keys that probably have thousands of members. */
  readonly #bulky = new Set<string>()
  /** For each large build that awaits its reply: the read of its target. */
  readonly #builds = new Set<{ readonly object: number; readonly read: RequestWords }>()
  #serial = 0

  constructor(context: CollectionsContext) {
    this.#context = context
  }

  get operations(): number {
    return this.#history.length
  }

  get objectCount(): number {
    const weight = this.#history.length + this.counts.unknown * unknownWeight
    return Math.floor(weight / operationsPerObject) + this.#context.objectsInUse
  }

  check({ stepsMax }: CheckOptions = {}): Verdict<unknown, unknown> {
    return checkHistory(collectionModel(), this.#history, stepsMax)
  }

  perform(connection: ClientConnection): Promise<boolean> {
    const { random, objectsInUse, readsBuilds } = this.#context
    const [build] = this.#builds
    if (build !== undefined && random.chance(80)) return this.#run(connection, build.object, [build.read])
    if (random.chance(2)) return this.read(connection, random.below(this.objectCount))
    const object = this.objectCount - random.between(1, objectsInUse)
    const cell = [0, 1].find((one) => this.#bulky.has(this.#keyOf(object, 1 - one)))
    if (readsBuilds && cell !== undefined && random.chance(25)) return this.#build(connection, object, cell)
    const requests = Array.from({ length: random.chance(15) ? random.between(2, 3) : 1 }, () => this.#request(object))
    return this.#run(connection, object, requests)
  }

  read(connection: ClientConnection, object: number): Promise<boolean> {
    const { readAll } = kindOf(object)
    return this.#run(connection, object, [readAll(this.#keyOf(object, 0)), readAll(this.#keyOf(object, 1))])
  }

  #build(connection: ClientConnection, object: number, cell: number): Promise<boolean> {
    const kind = kindOf(object)
    const key = this.#keyOf(object, cell)
    const request = kind.build({ key, other: this.#keyOf(object, 1 - cell) })
    const build = { object, read: kind.readAll(key) }
    this.#builds.add(build)
    return this.#run(connection, object, [request]).finally(() => this.#builds.delete(build))
  }

  #keyOf(object: number, cell: number): string {
    return this.#context.isSharded ? `collection:{${object}}:${cell}` : `collection:${object}:${cell}`
  }

  #request(object: number): RequestWords {
    const { random } = this.#context
    const kind = kindOf(object)
    const cell = random.below(2)
    const draw = random.below(100)
    const key = this.#keyOf(object, cell)
    const other = this.#keyOf(object, 1 - cell)
    const member = (): string => `m${random.below(12)}`.padEnd(random.chance(8) ? longBytes : 0, '-')
    const draws = { random, key, other, member: member() }
    if (draw < 4 && !this.#bulky.has(key)) {
      this.#bulky.add(key)
      const members = Array.from({ length: this.#context.bulkCount ?? bulkCount }, (_, i) => `${cell}${i}`)
      return kind.add(key, members, ++this.#serial)
    }
    if (draw < (this.#bulky.has(other) ? 20 : 7)) return kind.build(draws)
    if (draw < 55) return kind.add(key, Array.from({ length: random.between(1, 3) }, member), ++this.#serial)
    if (draw < 88) return random.oneOf(kind.others(draws) as [RequestWords, ...RequestWords[]])
    if (draw < 94) return kind.readAll(key)
    this.#bulky.delete(key)
    // DELRANGE leaves the subkeys to the orphan GC.
    return random.oneOf<RequestWords>([
      ['DEL', key],
      this.#context.isSharded ? ['DEL', key] : ['DELRANGE', key, `${key}~`],
      ['RENAME', key, other]
    ])
  }

  async #run(connection: ClientConnection, object: number, call: readonly RequestWords[]): Promise<boolean> {
    const { now } = this.#context
    const operation = { key: `group ${object}`, call, calledAt: now() }
    const last = (await connection.ask(call.length === 1 ? call : [['MULTI'], ...call, ['EXEC']]))?.at(-1)
    if (last === undefined) {
      this.counts.unknown++
      if (!call.every(isRead)) this.#history.push(operation)
    } else if (last instanceof ReplyError && !isAnswer(last)) this.counts.refused++
    else {
      const replies = call.length > 1 && Array.isArray(last) ? last : [last]
      const reply = replies.flatMap((one, i) => wordsOf(one, call[i]?.[0])).join(' ')
      this.counts.answered++
      this.#history.push({ ...operation, returned: { at: now(), reply } })
      return true
    }
    return false
  }
}
