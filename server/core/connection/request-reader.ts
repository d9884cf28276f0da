// RequestReader: the input side of a connection. It keeps received bytes, detects the protocol by the first byte (RESP or
// plain text, see text-input.ts), and decodes the bytes chunk by chunk, because decoded requests take several times the
// memory of their bytes. It reports the memory of undecoded input, unfinished requests and long requests to `Memory`.
// A transaction that is arriving counts as an unfinished request.
//
// If writes wait for a sync or a commit, it joins the chunks that have arrived, so that a long pipeline needs few such waits.
//
// For example, a pipeline of 2 MB is decoded in chunks of 16 KiB, each when the previous one is answered. In a cluster
// that would take 128 commits, so there it decodes up to 256 KiB or 1 000 requests at once.

import { heapCosts, noop } from '../../../lib/internal/base.ts'
import type { Codec, Decoded } from '../../base/protocol/request.ts'
import { RespCodec } from '../../base/protocol/resp.ts'
import { joinedSets } from '../../base/protocol/resp-bursts.ts'
import type { Caller, Transaction } from '../commands/base/caller.ts'
import { ByteQueue } from './byte-queue.ts'
import { earlyLimits, joinedBytesMax, type Limits } from './limits.ts'
import { type Holder, inputBytesMin, longDecodedBytes, longRequestBytes, type Memory } from './memory.ts'
import { Requests } from './requests.ts'
import { TextInput } from './text-input.ts'

const star = 0x2a
/** `peek` ends at a longer line of text, because it would need its memory a second time. */
const peekedLineBytesMax = 4 * 2 ** 20
/** The size of a chunk while the decoded requests of all clients fill their share of the heap. */
const smallChunkBytes = 2 ** 10
/** The approximate heap of a request without its arguments. */
const requestHeapBytes = 200
/** A request with less heap never waits for more. */
const heapBytesMin = longDecodedBytes / 2
/** Decoded requests with less heap do not count, and this much input never waits for heap. Both belong to the cost of a connection. */
const freeOfCharge = { heapBytes: 2 * 2 ** 10, inputBytes: 512 } as const
/** A transaction that was read for so long stops counting, because its client may keep it open for any time. */
const transactionTicksMax = 3
/** The heap of the requests in joined chunks. It keeps their arguments below the number that a follower forwards at once. */
const joinedHeapBytesMax = 2 ** 20

type InputMemory = Pick<
  Memory,
  | 'input'
  | 'decoded'
  | 'lacksHeap'
  | 'mayDecode'
  | 'mayDecodeClosing'
  | 'mayDecodePipeline'
  | 'hasPipelineRoom'
  | 'queued'
  | 'beginRunning'
  | 'requestArrived'
  | 'mayJoinChunks'
>
const uncounted: InputMemory = {
  input: noop,
  decoded: noop,
  lacksHeap: () => false,
  mayDecode: () => true,
  mayDecodeClosing: () => true,
  mayDecodePipeline: () => true,
  hasPipelineRoom: true,
  queued: noop,
  beginRunning: noop,
  requestArrived: noop,
  mayJoinChunks: false
}

const heapOf = ({ requests, argumentCount }: Transaction): number =>
  2 * requestHeapBytes * requests.length + heapCosts.buffer * argumentCount

/** The heap that counts for these requests while they are stalled. */
export function stalledHeapOf(requests: Requests['rest']): number {
  let bytes = 0
  for (const item of requests) {
    bytes += requestHeapBytes * (item.kind === 'burst' ? item.count - item.from : 1)
    if ('args' in item) bytes += heapCosts.buffer * item.args.length
  }
  return bytes < freeOfCharge.heapBytes ? 0 : bytes
}

export class RequestReader {
  /** The codec for the replies to the present requests. Undefined until the first byte has been decoded. */
  codec: Codec | undefined
  /** Requests decoded so far. */
  requestCount = 0
  /** The caller's transaction at the last call of `followTransaction`. */
  transaction: Transaction | undefined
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
  /** The memory of the request that the last chunk left unfinished, and the size that it is known to reach. */
  #unfinishedBytes = 0
  #announcedBytes = 0
  /** The heap of the unfinished request, and that of the complete requests of the last chunk. */
  #unfinishedHeapBytes = 0
  #chunkHeapBytes = 0
  /** The size of the transaction if it is long, and its heap if it counts at all. */
  #queuedBytes = 0
  #queuedHeapBytes = 0
  /** The rest of the transaction's size, which is only reported. */
  #reportedBytes = 0
  #transactionTicks = 0
  /** The last chunk was full, or continued a request of such a chunk. */
  #isInLongPipeline = false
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

  /** The size that the unfinished request is known to reach. */
  get requestBytesMin(): number {
    return this.#announcedBytes + this.#queuedBytes
  }

  /** Whether `next` has anything to return. */
  get hasUndecoded(): boolean {
    return this.#inbox.bytes > 0 || this.#hasRestOfChunk
  }

  /** Whether the last chunk changed the protocol, and its later requests have not been returned yet. */
  get #hasRestOfChunk(): boolean {
    return this.#afterText !== undefined || (this.#text?.segments.length ?? 0) > 0
  }

  /** Whether the unfinished request and the input behind it are so short that a close may follow them closely. */
  get hasLittleInput(): boolean {
    return this.requestBytesMin < longRequestBytes && this.#inbox.bytes < longRequestBytes - inputBytesMin
  }

  /** Has to be called when a group of requests has begun, if the caller has a transaction or had one before. */
  followTransaction(): void {
    const { transaction } = this.#caller
    const former = this.transaction
    const hasCounted = this.#queuedHeapBytes > 0
    if (former !== undefined && former !== transaction) {
      const heapBytes = heapOf(former)
      if (hasCounted || former.bytes >= longRequestBytes) {
        // Its last command may already count.
        this.#memory.beginRunning(this.#holder, Math.max(1, former.bytes + heapBytes - this.#holder.runningBytes / 2))
      }
      this.#chunkHeapBytes = Math.max(this.#chunkHeapBytes, heapBytes)
      this.#transactionTicks = 0
    }
    this.transaction = transaction
    this.#queuedBytes = this.#queuedHeapBytes = 0
    if (transaction !== undefined && this.#transactionTicks < transactionTicksMax) {
      const heapBytes = heapOf(transaction)
      if (heapBytes >= heapBytesMin || transaction.bytes >= longRequestBytes) {
        this.#queuedHeapBytes = heapBytes
        if (transaction.bytes >= longRequestBytes) this.#queuedBytes = transaction.bytes
      }
    }
    this.#report((transaction?.bytes ?? 0) - this.#queuedBytes)
    if (hasCounted || this.#queuedHeapBytes > 0) this.#account()
    if (hasCounted && this.#queuedHeapBytes === 0) this.#memory.requestArrived(this.#holder)
  }

  /** The connection has closed. Idempotent. */
  end(): void {
    this.#report(0)
  }

  #report(bytes: number): void {
    this.#memory.queued(bytes - this.#reportedBytes)
    this.#reportedBytes = bytes
  }

  /** Has to be called once a second while the server waits for the client. */
  tick(): void {
    if (this.#queuedHeapBytes > 0 && ++this.#transactionTicks === transactionTicksMax) this.followTransaction()
  }

  push(chunk: Buffer): void {
    this.#inbox.push(chunk)
    if (chunk.length >= inputBytesMin) this.#account()
  }

  /** `push` for input that may stay for long. */
  keep(chunk: Buffer): void {
    this.#inbox.pushCopy(chunk)
    this.#account()
  }

  /** Drops the input that is not decoded yet. */
  clear(): void {
    this.#inbox.clear()
    this.#account()
  }

  /** Decodes the next chunk of input; undefined if there is none. */
  next(): Requests | undefined {
    const decoded = (this.#text && this.#nextSegment(this.#text)) ?? this.#nextChunks()
    return decoded && new Requests(decoded, this.#caller, (this.codec as Codec).name, this.#isInLongPipeline)
  }

  #nextChunks(): Decoded[] | undefined {
    this.#chunkBytes = this.#chunkHeapBytes = 0
    if (this.#inbox.bytes === 0) {
      if (this.#holder.decodedBytes > 0) this.#account()
      return undefined
    }
    const { requestCount } = this
    const heldBytes = this.#unfinishedBytes
    const sharesWait = !this.#isEarly && !this.#isCopy && this.#caller.server.store.isAlwaysSynced === true
    const decoded = this.#nextChunk(sharesWait)
    const isPart = this.#isInLongPipeline || this.#inbox.bytes > 0
    if (!sharesWait || !isPart || heldBytes + this.#chunkBytes >= joinedBytesMax) return decoded
    return this.#joinChunks(decoded, this.requestCount - requestCount, heldBytes)
  }

  /** Adds further chunks to the first, which has `count` requests. Its first request began with `heldBytes` in earlier chunks. */
  #joinChunks(first: Decoded[], count: number, heldBytes: number): Decoded[] {
    const { codec } = this
    const countMax = this.requestCount - count + this.#limits.batchMax
    const firstBytes = this.#chunkBytes
    const chunks = [first]
    // The next chunk probably has as many requests as the last. One too many would need a wait of its own.
    for (let last = count; this.requestCount + last <= countMax && this.#mayJoin(heldBytes);) {
      const before = this.requestCount
      chunks.push(this.#nextChunk(true, codec))
      last = this.requestCount - before
      this.#isInLongPipeline = true
    }
    if (chunks.length > 1) this.#memory.beginRunning(this.#holder, this.#chunkBytes - firstBytes)
    return joinedSets(chunks.flat())
  }

  #mayJoin(heldBytes: number): boolean {
    if (this.#inbox.bytes === 0 || this.#hasRestOfChunk) return false
    if (heldBytes + this.#chunkBytes + this.#announcedBytes - this.#unfinishedBytes >= joinedBytesMax) return false
    const heapBytes = this.#chunkHeapBytes + this.#unfinishedHeapBytes + this.#queuedHeapBytes
    return heapBytes < joinedHeapBytesMax && this.#memory.mayJoinChunks
  }

  /**
   * With `sharesWait`, the chunk is made of several short reads. With `only`, the requests of any other protocol are left to a
   * later call.
   */
  #nextChunk(sharesWait: boolean, only?: Codec): Decoded[] {
    const isSmall = this.#inbox.bytes > smallChunkBytes && this.#memory.lacksHeap(this.#holder)
    let { chunkBytesMax } = this.#limits
    if (isSmall) chunkBytesMax = Math.min(chunkBytesMax, smallChunkBytes)
    // The rest of a long argument is only copied.
    const isLong = this.#announcedBytes > chunkBytesMax
    if (isLong) chunkBytesMax = Math.max(chunkBytesMax, this.#resp.missingBytes)
    // Before a login the input is decoded line by line, because other limits apply to what follows a successful AUTH.
    const isEarly = this.#isEarly
    const chunk =
      sharesWait && !isLong ? this.#inbox.nextJoined(chunkBytesMax) : this.#inbox.next(chunkBytesMax, isEarly)
    const isFull = !isLong && (chunk as Buffer).length === chunkBytesMax
    this.#isInLongPipeline = isFull || (this.#isInLongPipeline && this.#unfinishedBytes > 0)
    return this.#decode(chunk as Buffer, isEarly, only)
  }

  /** Whether it has input that `mayDecode` can refuse. */
  get needsMemory(): boolean {
    return this.#inbox.bytes > (this.#holder.inputBytes > 0 ? 0 : freeOfCharge.inputBytes)
  }

  /** Whether there is memory for its next chunk, and for the rest of its request. All decoded requests have to be answered. */
  mayDecode(isClosing: boolean): boolean {
    if (this.#inbox.bytes > freeOfCharge.inputBytes && !this.#memory.hasPipelineRoom) {
      this.forgetChunk()
      if (!this.#memory.mayDecodePipeline(this.#holder, isClosing)) return false
    }
    if (this.#holder.inputBytes === 0) return true
    const bytes = this.requestBytesMin
    const hasManyArguments = this.#unfinishedHeapBytes + this.#queuedHeapBytes >= heapBytesMin
    if (bytes < inputBytesMin && !hasManyArguments) return true
    this.forgetChunk()
    if (isClosing) return !hasManyArguments || this.#memory.mayDecodeClosing(this.#holder)
    return this.#memory.mayDecode(this.#holder, bytes, hasManyArguments)
  }

  /** Stops counting the heap of the complete requests. */
  forgetChunk(): void {
    this.#chunkHeapBytes = 0
    this.#account()
  }

  /**
   * The requests that `next` will return, chunk by chunk and as of this call. It takes none. If it ends early, as after
   * about `bytesMax`, its last item is undefined. Long requests are shortened or divided (RespCodec.copy).
   */
  peek(bytesMax: number): Iterable<readonly Decoded[] | undefined> {
    if (!this.hasUndecoded) return []
    if (this.#holdsLongLine) return [undefined]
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
    while (this.hasUndecoded && !this.#holdsLongLine) yield this.next()?.rest as Decoded[]
    if (this.hasUndecoded || !isWhole) yield undefined
  }

  get #holdsLongLine(): boolean {
    return this.decoder.heldBytes > peekedLineBytesMax && this.#resp.heldArguments === 0
  }

  /** A copy reads ahead, so it assumes that a login succeeds. */
  get #isEarly(): boolean {
    return !this.#caller.isAuthenticated && !this.#isCopy
  }

  #decode(chunk: Buffer, isEarly: boolean, only?: Codec): Decoded[] {
    if (this.codec === undefined && chunk[0] !== star) {
      this.#text = new TextInput(this.#limits, chunk)
      this.codec = this.#text.codec
    }
    const { decoder } = this
    decoder.limits = isEarly ? earlyLimits : this.#limits
    this.#chunkBytes += chunk.length
    const requests =
      this.#text === undefined
        ? this.#counted(this.#resp.push(chunk), this.#resp)
        : this.#decodeText(chunk, this.#text, only)
    this.#unfinishedBytes = decoder.heldBytes
    if (this.#unfinishedBytes === 0) this.#announcedBytes = this.#unfinishedHeapBytes = 0
    else {
      this.#announcedBytes = decoder === this.#resp ? this.#resp.announcedBytes : this.#unfinishedBytes
      this.#unfinishedHeapBytes = heapCosts.buffer * this.#resp.heldArguments
    }
    this.#account()
    return requests
  }

  #account(): void {
    const holder = this.#holder
    const held = this.#unfinishedBytes + this.#queuedBytes + this.#inbox.bytes
    if (held !== holder.inputBytes) this.#memory.input(holder, held)
    const heapBytes = this.#unfinishedHeapBytes + this.#queuedHeapBytes + this.#chunkHeapBytes
    // An unfinished request is no part of a short pipeline, because it would wait for the memory that it holds.
    const pipelineBytes = this.#chunkHeapBytes < freeOfCharge.heapBytes ? 0 : this.#chunkHeapBytes
    const decoded = heapBytes < longDecodedBytes ? pipelineBytes : heapBytes
    if (decoded !== holder.decodedBytes) this.#memory.decoded(holder, decoded)
  }

  #decodeText(chunk: Buffer, text: TextInput, only?: Codec): Decoded[] {
    this.#afterText = text.push(chunk)
    return this.#nextSegment(text, only) ?? []
  }

  /** With `only`, it leaves the requests of another protocol to a later call. */
  #nextSegment(text: TextInput, only?: Codec): Decoded[] | undefined {
    if (only !== undefined && text.segments[0]?.language !== only.name) return undefined
    const segment = text.segments.shift()
    if (segment !== undefined)
      return this.#counted(segment.requests, segment.language === 'line' ? text.codec : this.#resp)
    const chunk = this.#afterText
    if (chunk === undefined) return undefined
    this.#text = this.#afterText = undefined
    return this.#decode(chunk, this.#isEarly)
  }

  #counted(decoded: Decoded[], codec: Codec): Decoded[] {
    this.codec = codec
    let count = 0
    let args = 0
    for (const item of decoded) {
      count += item.kind === 'burst' ? item.count - item.from : 1
      if (item.kind === 'request') args += item.args.length
    }
    this.requestCount += count
    this.#chunkHeapBytes += requestHeapBytes * count + heapCosts.buffer * args
    if (count > 0) {
      const bytes = Math.max(this.#unfinishedBytes, this.#announcedBytes)
      if (bytes >= inputBytesMin) this.#memory.beginRunning(this.#holder, bytes)
      if (this.#queuedHeapBytes === 0) this.#memory.requestArrived(this.#holder)
    }
    return decoded
  }
}
