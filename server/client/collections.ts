// ClientBackend: the collections of a client (lib/collections/api/). Each call is one command, and an iteration one for
// each page.
import { faultIn, noop } from '../../lib/internal/base.ts'
import type {
  Answers,
  Backend,
  BoundKey,
  Coder,
  CollectionCallOptions,
  CollectionRequest,
  CollectionWaitOptions,
  CollectionWriteOptions,
  Cursor,
  Elements,
  Item,
  Reads,
  Row,
  Writes
} from '../../lib/internal/client.ts'
import type { ReplyValue } from '../base/protocol/resp-replies.ts'
import type { RequestArgument } from '../base/protocol/resp-requests.ts'
import { listOf } from './answers.ts'
import { encodingNames } from './call-options.ts'
import { commandOf, elementsOf, waitingCommandOf } from './collection-commands.ts'
import { decodeValue, encodeValue, type ValueEncoding } from './encoding.ts'
import { ClientError, invalid } from './errors.ts'
import { afterRefusal, rangeAfter } from './stream-commands.ts'
import type { Waits } from './waits.ts'

type Send = (
  args: readonly RequestArgument[],
  isRead: boolean,
  options?: CollectionCallOptions,
  key?: Buffer
) => Promise<ReplyValue>

const pageElements = 256
/** This many elements are decoded in about a millisecond. */
const sliceElements = 2_000

/** @internal */
export class ClientBackend implements Backend {
  readonly scope = this
  readonly readOptions = ['timeoutMs', 'signal']
  readonly writeOptions = ['sync', ...this.readOptions]
  readonly invalid = invalid
  readonly monotonicMs: () => number
  readonly #send: Send
  readonly #wait: Waits['run']
  #decoded = 0

  constructor(send: Send, wait: Waits['run'], monotonicMs: () => number) {
    this.monotonicMs = monotonicMs
    this.#wait = wait
    this.#send = send
  }

  placeOf(key: Buffer): BoundKey {
    return { backend: this, key, shownKey: () => shown(key) }
  }

  async read<Name extends keyof Reads>(
    request: CollectionRequest<Name>,
    options?: CollectionCallOptions
  ): Promise<Reads[Name]> {
    const answer = await this.#run(request, true, options)
    if (request.name !== 'range' || request.flags.by !== 'member') return answer
    return (await this.#withScores(request, answer as Elements, options)) as Reads[Name]
  }

  async write<Name extends keyof Writes>(
    request: CollectionRequest<Name>,
    options?: CollectionWriteOptions
  ): Promise<Writes[Name]> {
    const answer = this.#run(request, false, options)
    if (options?.sync !== true) return answer
    return (await Promise.all([answer, this.#send(['APPLY', 'SYNC'], false, options, request.keys[0])]))[0]
  }

  /** The first attempt does not wait, and keeps its place among the calls of the client. */
  async wait<Name extends keyof Answers>(
    request: CollectionRequest<Name>,
    { waitMs, signal, sync = false, ...limits }: CollectionWaitOptions & { readonly waitMs: number }
  ): Promise<Answers[Name] | undefined> {
    // Once the request is sent, the signal of a wait must not drop its reply.
    const isAbortable = signal !== undefined && (waitMs === 0 || signal.aborted)
    const options = { ...limits, sync, ...(isAbortable && { signal }) }
    const isRead = request.name === 'readAfter'
    const first = (await (isRead
      ? this.#run(request, true, options)
      : this.write(request as CollectionRequest<keyof Writes>, options))) as Answers[Name]
    if (waitMs === 0 || !(first === undefined || (Array.isArray(first) && first.length === 0))) return first
    const [argumentsFor, answerOf] = waitingCommandOf(request)
    const reply = await this.#wait(argumentsFor, isRead, { ...limits, waitMs, ...(signal && { signal }) }).catch(
      (error) => answerAfter(error, request) as null
    )
    if (reply === null) return undefined
    if (sync) await this.#send(['APPLY', 'SYNC'], false, limits, request.keys[0])
    return answerOf(reply) as Answers[Name]
  }

  iterate(request: CollectionRequest<'range'>, options?: CollectionCallOptions): Cursor {
    const isScanned = request.type === 'hash' || request.type === 'set'
    const pages = isScanned
      ? this.#scanned(request, options)
      : request.type === 'stream'
        ? this.#byIds(request, options)
        : this.#paged(request, options)
    return { next: async () => (await pages.next()).value ?? undefined, close: noop }
  }

  isReplyLost(error: unknown): boolean {
    return error instanceof ClientError && (error.code === 'REPLY_LOST' || error.code === 'OUTCOME_UNKNOWN')
  }

  spend(count: number): Promise<void> | undefined {
    this.#decoded = (this.#decoded + count) % sliceElements
    return this.#decoded < count ? new Promise((resolve) => setImmediate(resolve)) : undefined
  }

  async #run<Name extends keyof Answers>(
    request: CollectionRequest<Name>,
    isRead: boolean,
    options: CollectionCallOptions | undefined
  ): Promise<Answers[Name]> {
    const { name, type, items } = request
    // Redis has no commands without elements.
    if (items.length === 0 && (name === 'add' || name === 'delete' || name === 'get' || name === 'has')) {
      const size = await this.#run({ ...request, name: 'size' }, true, options)
      return (isRead ? [] : type === 'list' ? size : 0) as Answers[Name]
    }
    const [args, answerOf] = commandOf(request)
    try {
      return answerOf(await this.#send(args, isRead, options))
    } catch (error) {
      return answerAfter(error, request) as Answers[Name]
    }
  }

  /** Reads the scores of a range of members. It leaves out those that were removed meanwhile. */
  async #withScores(
    request: CollectionRequest,
    members: Elements,
    options: CollectionCallOptions | undefined
  ): Promise<Elements> {
    const all: Item[] = []
    for (let start = 0; start < members.length; start += sliceElements) {
      const items = members.slice(start, start + sliceElements) as Item[]
      const scores = await this.#run({ ...request, name: 'get', items }, true, options)
      for (const [i, score] of scores.entries()) if (score !== undefined) all.push(items[i] as Item, score)
    }
    return all
  }

  async *#scanned(
    request: CollectionRequest,
    options: CollectionCallOptions | undefined
  ): AsyncGenerator<Elements, void> {
    let cursor = '0'
    do {
      const args = [request.type === 'hash' ? 'HSCAN' : 'SSCAN', request.keys[0], cursor, 'COUNT', pageElements]
      const [next, elements] = listOf(
        await this.#send(args, true, options).catch((error) => Promise.reject(explained(error, request)))
      )
      cursor = String(next)
      yield elementsOf(request, elements)
    } while (cursor !== '0')
  }

  async *#byIds(
    request: CollectionRequest<'range'>,
    options: CollectionCallOptions | undefined
  ): AsyncGenerator<Elements, void> {
    for (let rest: CollectionRequest<'range'> | undefined = request; rest !== undefined;) {
      const stream = { ...rest.flags.stream, limit: Math.min(pageElements, rest.flags.stream?.limit ?? pageElements) }
      const page = (await this.#run({ ...rest, flags: { ...rest.flags, stream } }, true, options)) as readonly Row[]
      yield page
      rest = page.length < pageElements ? undefined : rangeAfter(rest, page)
    }
  }

  async *#paged(
    request: CollectionRequest<'range'>,
    options: CollectionCallOptions | undefined
  ): AsyncGenerator<Elements, void> {
    const { type, flags } = request
    const [min, max, offset, limit] = request.items as [Item, Item, number, number]
    if (flags.by === 'score' || flags.by === 'member') {
      for (let done = 0; done !== limit;) {
        const count = limit < 0 ? pageElements : Math.min(pageElements, limit - done)
        const page = await this.#run({ ...request, items: [min, max, offset + done, count] }, true, options)
        yield flags.by === 'member' ? await this.#withScores(request, page, options) : page
        if (page.length < count * (flags.by === 'member' ? 1 : 2)) return
        done += count
      }
      return
    }
    const size = await this.#run({ ...request, name: 'size' }, true, options)
    const [first, last] = ([min, max] as number[]).map((rank) => (rank < 0 ? size + rank : rank)) as [number, number]
    for (let start = Math.max(0, first); start <= Math.min(last, size - 1); start += pageElements) {
      const end = Math.min(last, size - 1, start + pageElements - 1)
      const isMirrored = type === 'list' && flags.isLast === true
      const items = isMirrored ? [size - 1 - end, size - 1 - start] : [start, end]
      const page = await this.#run({ ...request, items }, true, options)
      yield isMirrored ? page.toReversed() : page
    }
  }
}

/** The coder for one option of the call that returns a collection. @internal */
export function coderOf(
  { key }: BoundKey,
  call: CollectionRequest['type'],
  options: unknown,
  name: string,
  otherwise: ValueEncoding
): Coder<unknown> {
  const names = call === 'hash' ? ['fieldEncoding', 'valueEncoding'] : [name]
  const fault = faultIn(options, names)
  if (fault !== undefined) throw invalid(`${call} ${fault}. put(key, value) stores a value.`)
  const encoding = (options as Record<string, ValueEncoding>)[name] ?? otherwise
  const encodings = encodingNames.valueEncoding
  if (!encodings.includes(encoding)) throw invalid(`${name} must be one of '${encodings.join("', '")}'.`)
  const part = name.slice(0, -'Encoding'.length)
  return {
    encode: (value) => atKey(key, () => Buffer.from(encodeValue(encoding, value))),
    decode: (bytes) => atKey(key, () => decodeValue(encoding, bytes, part))
  }
}

const shown = (key: Buffer): string => `'${key.toString('utf8', 0, 200)}'`

function atKey<Result>(key: Buffer, convert: () => Result): Result {
  try {
    return convert()
  } catch (error) {
    if (!(error instanceof ClientError)) throw error
    throw new ClientError(error.code, `${error.message} The key of the collection is ${shown(key)}.`, { cause: error })
  }
}

/** Some refusals stand for an answer. It throws for all others. */
function answerAfter(error: unknown, request: CollectionRequest): unknown {
  if (!(error instanceof ClientError)) throw error
  if (request.name === 'replace' && /^(no such key|index out of range)/.test(error.message)) return false
  const outcome = request.type === 'stream' ? afterRefusal(error, request, shown(request.keys[0])) : undefined
  if (outcome === undefined) throw explained(error, request)
  return outcome.answer
}

function explained(error: unknown, { type, keys }: CollectionRequest): unknown {
  if (!(error instanceof ClientError) || error.code !== 'REFUSED' || error.reply === undefined) return error
  const where = keys.map(shown).join(' or ')
  const details = { cause: error, reply: error.reply }
  if (error.reply !== 'WRONGTYPE') return new ClientError('REFUSED', `At the key ${where}: ${error.message}`, details)
  const name = type === 'sortedSet' ? 'sorted set' : type
  return new ClientError('WRONG_TYPE', `The key ${where} holds no ${name}. Ask type(key), or delete the key.`, details)
}
