// Where an import writes: to a server over one connection, or into a data directory that no process has open.
import { setImmediate } from 'node:timers/promises'
import type { Pair } from '../../../lib/base/source.ts'
import { type AnyElement, itemsOf } from '../../../lib/collections/elements.ts'
import type { Scored } from '../../../lib/collections/scores.ts'
import type { StreamElement } from '../../../lib/collections/streams/elements.ts'
import type { Database } from '../../../lib/index.ts'
import { ReplyError } from '../../protocol/resp-replies.ts'
import type { RequestPart } from '../../protocol/resp-requests.ts'
import type { KeySpace } from '../../store/databases.ts'
import { type Part, scoreText } from '../support/collections.ts'
import { replyError, type Wire } from '../support/wire.ts'
import { type FileEntry, isLastPart } from './entry.ts'
import { type Item, isCommand } from './read.ts'
import { isSelect } from './read-redis.ts'

export interface Failure {
  readonly line: number
  readonly error: unknown
}

export interface Target {
  /** The number of entries or commands that are written. */
  readonly stored: number
  /** The first failure; nothing behind it should be sent. */
  readonly failure: Failure | undefined
  /** Resolves when the target can take another item. */
  room(): Promise<unknown>
  send(item: Item): void
  /** Resolves when all items are written or have failed. */
  settled(): Promise<unknown>
}

/** Sends one request for each item, with many unanswered at a time. */
export class ServerTarget implements Target {
  stored = 0
  failure: Failure | undefined
  readonly #wire: Wire
  #last: Promise<void> = Promise.resolve()
  #isSelecting = false

  constructor(wire: Wire) {
    this.#wire = wire
  }

  room(): Promise<void> {
    // If SELECT fails, the commands after it would write to the wrong database.
    return this.#isSelecting ? this.#last : this.#wire.room()
  }

  send(item: Item): void {
    this.#isSelecting = isCommand(item) && isSelect(item)
    this.#last = (isCommand(item) ? this.#wire.request(item.words) : this.#store(item)).then(
      () => {
        if (isCommand(item) || isLastPart(item)) this.stored++
      },
      (error: unknown) => {
        this.failure ??= { line: item.line, error }
      }
    )
  }

  /** Replies come in order, so the last one suffices. Earlier ones may need a few more steps until they are counted. */
  async settled(): Promise<void> {
    await this.#last
    await setImmediate()
  }

  /** The first part of a collection replaces the key. */
  #store(entry: FileEntry): Promise<unknown> {
    const [{ key, part }, expiresAt] = [entry, expiryOfPart(entry)]
    if (part === undefined) return this.#wire.request(setOf(entry))
    const requests: (readonly RequestPart[])[] = [[adders[part.type], key, ...part.elements.flatMap(wordsOf)]]
    if (expiresAt !== undefined) requests.push(['PEXPIREAT', key, expiresAt])
    const all = part.offset === 0 ? [['MULTI'], ['DEL', key], ...requests, ['EXEC']] : requests
    return Promise.all(all.map((words) => this.#wire.request(words))).then((replies) => {
      const refusal = replies.flat().find((reply) => reply instanceof ReplyError)
      if (refusal !== undefined) throw replyError(refusal)
    })
  }
}

const adders = { hash: 'HSET', list: 'RPUSH', set: 'SADD', zset: 'ZADD', stream: 'XIMPORT' } as const

/**
 * Each part sets the expiry, because the key may have expired since the one before. The parts of a stream refer to
 * earlier ones, so it must not expire before its last.
 */
const expiryOfPart = (entry: FileEntry): number | undefined =>
  entry.part?.type === 'stream' && !isLastPart(entry) ? undefined : entry.expiresAt

const wordsOf = (element: AnyElement): readonly RequestPart[] =>
  'score' in element ? [scoreText(element.score), element.member] : itemsOf(element)

function setOf({ key, value, expiresAt }: FileEntry): (string | number | Buffer)[] {
  return expiresAt === undefined ? ['SET', key, value] : ['SET', key, value, 'PXAT', expiresAt]
}

const batchEntriesMax = 1_000
const batchBytesMax = 4 * 2 ** 20

/** Writes batches into a space of a database, and into those that entries name. */
export class SpaceTarget implements Target {
  stored = 0
  failure: Failure | undefined
  readonly #database: Database<Buffer, Buffer>
  readonly #space: KeySpace
  #operations: { type: 'put'; key: Buffer; value: Buffer; space: KeySpace; expiresAt?: number }[] = []
  /** The number and the size of the entries and elements since the last wait. */
  #count = 0
  #bytes = 0
  #line = 0
  #isWritingStream = false
  #writes: Promise<void>[] = []

  constructor(database: Database<Buffer, Buffer>, space: KeySpace) {
    this.#database = database
    this.#space = space
  }

  async room(): Promise<void> {
    if (this.#isWritingStream || this.#count >= batchEntriesMax || this.#bytes >= batchBytesMax) await this.settled()
  }

  send(item: Item): void {
    if (isCommand(item)) throw new TypeError('commands are sent to a server')
    const key = Buffer.from(item.key as string)
    const space = item.space === undefined ? this.#space : this.#database.space(item.space)
    if (item.part !== undefined) {
      this.#sendPart(space, key, item, item.part)
      return
    }
    const value = Buffer.from(item.value as string)
    const expiry = item.expiresAt === undefined ? {} : { expiresAt: item.expiresAt }
    if (this.#operations.length === 0) this.#line = item.line
    this.#operations.push({ type: 'put', key, value, space, ...expiry })
    this.#count++
    this.#bytes += key.length + value.length
  }

  settled(): Promise<unknown> {
    this.#writeBatch()
    this.#count = this.#bytes = 0
    this.#isWritingStream = false
    return Promise.all(this.#writes.splice(0))
  }

  /** The database executes calls in their order. @see ServerTarget for the meaning of the parts */
  #sendPart(space: KeySpace, key: Buffer, entry: FileEntry, part: Part): void {
    const { line, expiresAt } = entry
    if (part.type === 'stream') {
      this.#follow(this.#writeStream(space, key, entry, part), line, Number(isLastPart(entry)))
      this.#isWritingStream = true
      return
    }
    this.#writeBatch()
    const calls = [
      part.offset === 0 && space.del(key),
      add(space, key, part),
      expiresAt !== undefined && space.touch(key, { expiresAt })
    ]
    this.#follow(Promise.all(calls), line, Number(isLastPart(entry)))
    this.#count += part.elements.length
    for (const item of part.elements.flatMap(itemsOf)) this.#bytes += typeof item === 'number' ? 8 : item.length
  }

  /** No other write may run meanwhile. */
  async #writeStream(space: KeySpace, key: Buffer, entry: FileEntry, { offset, elements }: Part): Promise<void> {
    const [{ addToStream }] = await Promise.all([import('./streams.ts'), this.settled()])
    if (this.failure !== undefined) throw this.failure.error
    if (offset === 0) await space.del(key)
    await addToStream(this.#database, space.name, key, elements as readonly StreamElement[])
    const expiresAt = expiryOfPart(entry)
    if (expiresAt !== undefined) await space.touch(key, { expiresAt })
  }

  #writeBatch(): void {
    const operations = this.#operations.splice(0)
    if (operations.length > 0) this.#follow(this.#space.batch(operations), this.#line, operations.length)
  }

  #follow(write: Promise<unknown>, line: number, entries: number): void {
    const onWritten = (): void => {
      this.stored += entries
    }
    const onError = (error: unknown): void => {
      this.failure ??= { line, error }
    }
    this.#writes.push(write.then(onWritten, onError))
  }
}

function add(space: KeySpace, key: Buffer, { type, elements }: Part): Promise<unknown> {
  const asBytes = { memberEncoding: 'buffer' } as const
  if (type === 'hash') return space.hash(key, { fieldEncoding: 'buffer' }).setMany(elements as readonly Pair[])
  if (type === 'list') return space.list(key).pushMany(elements as readonly Buffer[])
  if (type === 'set') return space.set(key, asBytes).addMany(elements as readonly Buffer[])
  return space
    .sortedSet(key, asBytes)
    .addMany((elements as readonly Scored[]).map(({ member, score }) => [member, score]))
}
