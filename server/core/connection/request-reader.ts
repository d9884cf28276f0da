// RequestReader: the input side of a connection. It keeps received bytes, detects the protocol by the first byte (RESP or
// plain text, see text-input.ts), and decodes the bytes chunk by chunk, because decoded requests take several times the
// memory of their bytes. It reports the memory of undecoded input, unfinished requests and long requests to `Memory`.

import { noop } from '../../../lib/internal/base.ts'
import type { Codec, Decoded } from '../../base/protocol/request.ts'
import { RespCodec } from '../../base/protocol/resp.ts'
import type { Caller } from '../commands/base/caller.ts'
import { ByteQueue } from './byte-queue.ts'
import { earlyLimits, type Limits } from './limits.ts'
import { type Holder, longRequestBytes, type Memory } from './memory.ts'
import { Requests } from './requests.ts'
import { TextInput } from './text-input.ts'

const star = 0x2a
/** `peek` ends at a longer request, because it would need its memory a second time. */
const peekedRequestBytesMax = 4 * 2 ** 20

type InputMemory = Pick<Memory, 'input' | 'beginRunning' | 'requestArrived'>
const uncounted: InputMemory = { input: noop, beginRunning: noop, requestArrived: noop }

export class RequestReader {
  /** The codec for the replies to the present requests. Undefined until the first byte has been decoded. */
  codec: Codec | undefined
  /** Requests decoded so far. */
  requestCount = 0
  readonly #caller: Caller
  readonly #holder: Holder
  readonly #limits: Limits
  readonly #memory: InputMemory
  #inbox = new ByteQueue()
  #resp: RespCodec
  #text: TextInput | undefined
  /** The input with which a connection changes from plain text to RESP. */
  #afterText: Buffer | undefined
  #chunkBytes = 0
  /** The size of the request that the last chunk left unfinished. */
  #unfinishedBytes = 0
  #isCopy = false

  constructor(caller: Caller, holder: Holder, limits: Limits, memory: InputMemory) {
    this.#caller = caller
    this.#holder = holder
    this.#limits = limits
    this.#memory = memory
    this.#resp = new RespCodec(limits, { findsBursts: true })
  }

  /** The codec that holds the unfinished request. */
  get decoder(): Codec {
    return this.#text?.codec ?? this.#resp
  }

  /** The size of the input that is being served or is unfinished. */
  get heldBytes(): number {
    return this.decoder.heldBytes + this.#chunkBytes
  }

  get undecodedBytes(): number {
    return this.#inbox.bytes
  }

  /** Whether `next` has anything to return. */
  get hasUndecoded(): boolean {
    return this.#inbox.bytes > 0 || this.#afterText !== undefined || (this.#text?.segments.length ?? 0) > 0
  }

  push(chunk: Buffer): void {
    this.#inbox.push(chunk)
  }

  /** `push` for input that may stay for long. */
  keep(chunk: Buffer): void {
    this.#inbox.pushCopy(chunk)
    this.#memory.input(this.#holder, this.decoder.heldBytes + this.#inbox.bytes)
  }

  /** Drops the input that is not decoded yet. */
  clear(): void {
    this.#inbox.clear()
    this.#memory.input(this.#holder, this.decoder.heldBytes)
  }

  /** Decodes the next chunk of input; undefined if there is none. */
  next(): Requests | undefined {
    const segment = this.#text && this.#nextSegment(this.#text)
    if (segment !== undefined) return segment
    this.#chunkBytes = 0
    // Before a login the input is decoded line by line, because other limits apply to what follows a successful AUTH.
    const chunk = this.#inbox.next(this.#limits.chunkBytesMax, this.#isEarly)
    return chunk && this.#decode(chunk)
  }

  /**
   * The requests that `next` will return, chunk by chunk and as of this call. It takes none. If it ends early, as after
   * about `bytesMax`, its last item is undefined.
   */
  peek(bytesMax: number): Iterable<readonly Decoded[] | undefined> {
    if (!this.hasUndecoded) return []
    if (this.decoder.heldBytes > peekedRequestBytesMax) return [undefined]
    const copy = new RequestReader(this.#caller, this.#holder, this.#limits, uncounted)
    copy.codec = this.codec
    copy.#inbox = this.#inbox.copy(bytesMax)
    copy.#resp = this.#resp.copy()
    copy.#text = this.#text?.copy()
    copy.#afterText = this.#afterText
    copy.#isCopy = true
    return copy.#all(copy.#inbox.bytes === this.#inbox.bytes)
  }

  *#all(isWhole: boolean): Generator<readonly Decoded[] | undefined> {
    while (this.hasUndecoded && this.decoder.heldBytes <= peekedRequestBytesMax) yield this.next()?.rest as Decoded[]
    if (this.hasUndecoded || !isWhole) yield undefined
  }

  /** A copy reads ahead, so it assumes that a login succeeds. */
  get #isEarly(): boolean {
    return !this.#caller.isAuthenticated && !this.#isCopy
  }

  #decode(chunk: Buffer): Requests {
    if (this.codec === undefined && chunk[0] !== star) {
      this.#text = new TextInput(this.#limits, chunk)
      this.codec = this.#text.codec
    }
    const { decoder } = this
    decoder.limits = this.#isEarly ? earlyLimits : this.#limits
    this.#chunkBytes = chunk.length
    const requests =
      this.#text === undefined
        ? this.#requestsOf(this.#resp.push(chunk), this.#resp)
        : this.#decodeText(chunk, this.#text)
    this.#unfinishedBytes = decoder.heldBytes
    const held = this.#unfinishedBytes + this.#inbox.bytes
    if (held !== this.#holder.inputBytes) this.#memory.input(this.#holder, held)
    return requests
  }

  #decodeText(chunk: Buffer, text: TextInput): Requests {
    this.#afterText = text.push(chunk)
    return this.#nextSegment(text) ?? new Requests([], this.#caller, 'line')
  }

  #nextSegment(text: TextInput): Requests | undefined {
    const segment = text.segments.shift()
    if (segment !== undefined)
      return this.#requestsOf(segment.requests, segment.language === 'line' ? text.codec : this.#resp)
    const chunk = this.#afterText
    if (chunk === undefined) return undefined
    this.#text = this.#afterText = undefined
    return this.#decode(chunk)
  }

  #requestsOf(decoded: Decoded[], codec: Codec): Requests {
    this.codec = codec
    if (decoded.length > 0) {
      if (this.#unfinishedBytes >= longRequestBytes) this.#memory.beginRunning(this.#holder, this.#unfinishedBytes)
      this.#memory.requestArrived(this.#holder)
    }
    for (const item of decoded) this.requestCount += item.kind === 'burst' ? item.count - item.from : 1
    return new Requests(decoded, this.#caller, codec.name)
  }
}
