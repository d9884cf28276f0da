// RespCodec: decodes RESP2 and RESP3 requests, which are arrays of bulk strings, from input in any fragmentation.
//
//   request = "*" count CRLF count( "$" length CRLF bytes CRLF ) | a line that does not begin with "*" (inline.ts)
//
//   "*2\r\n$3\r\nGET\r\n$5\r\nhello\r\n"  →  GET, ["hello"]
//
// 1. Memory is never allocated for an announced length before the data has arrived; the buffer of an unfinished
//    argument doubles, and takes its final size when a sixteenth has arrived.
// 2. Every byte is examined once and copied a bounded number of times.
// 3. Malformed input gets an error reply and ends the connection, because nothing after it can be decoded reliably.

import { keyBytesMax, SlabBuffer } from '../../../lib/internal/base.ts'
import { encodeInChunks, splitReplies } from './chunks.ts'
import { decodeInline, inlineTooBig } from './inline.ts'
import { carriageReturn, lineFeed } from './line-ends.ts'
import { LineSplitter } from './lines.ts'
import { noteOwnBuffer } from './long-arguments.ts'
import type { Reply } from './reply.ts'
import {
  type Codec,
  type Decoded,
  ownCopies,
  partArgumentsUnit,
  type RequestLimits,
  requestSetting,
  spells,
  upperCaseOf
} from './request.ts'
import { burstAt } from './resp-bursts.ts'
import { encodeResp } from './resp-encoder.ts'

const star = 0x2a
const dollar = 0x24
/** The longest header: "*" or "$", a number and CR. */
const headBytesMax = 32

/** The approximate memory that an argument takes in addition to its bytes. */
const argumentBytes = 96
/** The longest name that is kept for error messages; no command has a longer one. */
const nameBytesMax = 128

/** A copy of a decoder divides a request when its arguments take this much memory. */
const partBytes = 2 ** 20
/** Each part begins with this many words of the request, which identify its command. */
const partHeadWords = 16
const lineBreak = Buffer.from('\r\n')

const noneDecoded: Decoded[] = []

interface Skimming {
  /** The bytes that a long argument still lacks, with its line break. */
  skippedBytes: number
  /** A part of the unfinished request has been returned. */
  isDivided: boolean
}

export class RespCodec implements Codec {
  readonly name = 'resp'
  /** 2 until HELLO selects 3. */
  version: 2 | 3 = 2
  /** The limits are lower before the login. */
  limits: RequestLimits
  readonly #names = new Map<string, string>()
  #held = Buffer.alloc(0)
  #heldBytes = 0
  #lastSpelt = ''
  #lastName = ''
  /** `#lastSpelt` if it differs from `#lastName`. */
  #otherSpelling: string | undefined
  /** Arguments of the unfinished request that have not arrived yet; 0 between requests. */
  #missing = 0
  #args: Buffer[] = []
  #argsBytes = 0
  /** The index of the first argument that lies in the present chunk. */
  #firstInChunk = 0
  /** The length of the unfinished argument, or -1 if its header has not arrived. */
  #bulk = -1
  #isBroken = false
  /** Only a client that has sent an inline command has one. */
  #inline: LineSplitter | undefined
  /** The result of the running `push`. */
  #decoded = noneDecoded
  /** Only a copy has it. */
  #skimming: Skimming | undefined

  readonly #findsBursts: boolean

  /** With `findsBursts`, consecutive plain requests are returned as one burst (resp-bursts.ts). */
  constructor(limits: RequestLimits, { findsBursts = false }: { readonly findsBursts?: boolean } = {}) {
    this.limits = limits
    this.#findsBursts = findsBursts
  }

  get isUnfinished(): boolean {
    return this.#heldBytes > 0 || this.#missing > 0 || this.#inline?.isUnfinished === true
  }

  get heldBytes(): number {
    const inlineBytes = this.#inline?.heldBytes ?? 0
    if (this.#heldBytes === 0 && this.#missing === 0) return inlineBytes
    const used = 2 * this.#heldBytes + (this.#heldBytes > firstBytesMax ? reusedBytesMax : 0)
    const held = Math.min(this.#held.length, used) + inlineBytes
    return held + this.#argsBytes + argumentBytes * this.#args.length
  }

  /** The size of the unfinished request, as far as its headers have announced it. */
  get announcedBytes(): number {
    return this.#argsBytes + Math.max(this.#bulk, 0) + (this.#inline?.heldBytes ?? 0)
  }

  /** The bytes that the unfinished argument still lacks. */
  get missingBytes(): number {
    return this.#bulk < 0 ? 0 : this.#bulk + 2 - this.#heldBytes
  }

  /** The arguments of the unfinished request that have arrived. */
  get heldArguments(): number {
    return this.#args.length
  }

  push(chunk: Buffer): Decoded[] {
    const decoded: Decoded[] = []
    this.#decoded = decoded
    if (!this.#isBroken) {
      if (this.#skimming === undefined) this.#read(chunk)
      else this.#skim(chunk, this.#skimming)
    }
    this.#decoded = noneDecoded
    return decoded
  }

  /**
   * A decoder in the same state, which goes on independently. It serves to find the keys of requests, with little memory.
   * So an argument that is too long for a key may become empty, and a request with many arguments comes in parts.
   * For example, `DEL a … z` may become `DEL a … o p … u` and `DEL a … o v … z`.
   */
  copy(): RespCodec {
    const copy = new RespCodec(this.limits, { findsBursts: this.#findsBursts })
    const isSkipped = this.#bulk > keyBytesMax
    copy.#skimming = { skippedBytes: isSkipped ? this.missingBytes : 0, isDivided: false }
    copy.#held = Buffer.allocUnsafeSlow(isSkipped ? 0 : this.#heldBytes)
    copy.#heldBytes = this.#held.copy(copy.#held, 0, 0, copy.#held.length)
    copy.#missing = this.#missing
    copy.#args = [...this.#args]
    copy.#argsBytes = this.#argsBytes
    copy.#firstInChunk = this.#firstInChunk
    copy.#bulk = isSkipped ? 0 : this.#bulk
    copy.#isBroken = this.#isBroken
    copy.#inline = this.#inline?.copy()
    return copy
  }

  #skim(chunk: Buffer, state: Skimming): void {
    const decoded = this.#decoded
    const skipped = Math.min(state.skippedBytes, chunk.length)
    state.skippedBytes -= skipped
    if (skipped > 0 && state.skippedBytes === 0) this.#read(lineBreak)
    if (skipped < chunk.length && !this.#isBroken) this.#read(chunk.subarray(skipped))
    const [first] = decoded
    if (state.isDivided && first?.kind === 'request') decoded[0] = { ...first, part: 'last' }
    state.isDivided &&= first === undefined
    if (this.#bulk > keyBytesMax) {
      state.skippedBytes = this.missingBytes
      this.#bulk = this.#heldBytes = 0
    }
    const args = this.#args
    if (this.#argsBytes + argumentBytes * args.length < partBytes || this.#isBroken) return
    const count = Math.floor((args.length - partHeadWords) / partArgumentsUnit) * partArgumentsUnit
    this.#argsBytes = 0
    if (count <= 0) return
    const name = upperCaseOf((args[0] as Buffer).toString('latin1', 0, nameBytesMax))
    decoded.push({ kind: 'request', name, args: args.slice(1, partHeadWords + count), part: 'inner' })
    args.splice(partHeadWords, count)
    this.#firstInChunk = args.length
    state.isDivided = true
  }

  #read(chunk: Buffer): void {
    let at = 0
    if (this.#heldBytes > 0) at = this.#fill(chunk)
    else if (this.#inline?.isUnfinished === true) at = this.#readInline(chunk, 0)
    const args = this.#args
    // One copy of the chunk is much faster than one of each of its many short arguments.
    const isCopied = at !== -1 && this.#missing > wholeArgumentsMax && this.#argsBytes < argumentBytes * args.length
    const end = at === -1 ? chunk.length : this.#decode(isCopied ? (ownCopies([chunk])[0] as Buffer) : chunk, at)
    // The arguments keep that copy only if `heldBytes` counts about as much for them.
    if (isCopied && args === this.#args && chunk.length < 2 * argumentBytes * (args.length - this.#firstInChunk))
      this.#firstInChunk = args.length
    if (end < chunk.length && !this.#isBroken) this.#hold(chunk, end)
    if (this.#missing > 0) this.#ownArguments()
  }

  encode(replies: readonly Reply[]): Buffer {
    return encodeResp(replies, this.version)
  }

  chunks(replies: Reply[], bytes: number, onEncoded?: (part: Reply) => void): Generator<Buffer, void> {
    const { version } = this
    return encodeInChunks(
      splitReplies(replies, onEncoded, version),
      bytes,
      (parts) => encodeResp(parts, version),
      onEncoded
    )
  }

  /** Copies the arguments of the unfinished request, so that they do not keep the chunk in memory. */
  #ownArguments(): void {
    const args = this.#args
    const first = this.#firstInChunk
    if (first < args.length) {
      const own = ownCopies(args.slice(first))
      for (let i = 0; i < own.length; i++) args[first + i] = own[i] as Buffer
    }
    this.#firstInChunk = args.length
  }

  /**
   * Completes the unfinished header or argument with the beginning of a chunk. Returns where the next one begins, or -1
   * if the chunk does not complete it.
   */
  #fill(chunk: Buffer): number {
    let at = 0
    if (this.#bulk >= 0) {
      const wanted = this.#bulk + 2 - this.#heldBytes
      at = Math.min(wanted, chunk.length)
      this.#append(chunk, 0, at)
      if (at < wanted) return -1
    } else {
      const found = chunk.indexOf(lineFeed)
      at = found === -1 ? chunk.length : found + 1
      this.#append(chunk, 0, Math.min(at, headBytesMax + 1))
      // Errors are detected at the same byte as in unfragmented input.
      const fault = this.#headFault()
      if (fault !== undefined) this.#break(fault)
      if (found === -1 || fault !== undefined) return -1
    }
    // Decoded arguments are views of this buffer, so the next one needs a new buffer.
    const held = this.#held.subarray(0, this.#heldBytes)
    this.#held = Buffer.alloc(0)
    this.#heldBytes = 0
    if (this.#bulk >= 0) noteOwnBuffer(held.subarray(0, this.#bulk))
    this.#decode(held, 0)
    // These arguments do not lie in the chunk and need no copy.
    this.#firstInChunk = this.#args.length
    return this.#isBroken ? -1 : at
  }

  /** Decodes headers and arguments from `from` on. Returns where the first unfinished one begins. */
  #decode(chunk: Buffer, from: number): number {
    let at = from
    let views: Views | undefined
    while (at < chunk.length) {
      if (this.#bulk >= 0) {
        const end = at + this.#bulk
        if (end + 2 > chunk.length) return at
        if (chunk[end] !== carriageReturn || chunk[end + 1] !== lineFeed) {
          this.#break('Protocol error: an argument is longer than it said')
          return at
        }
        views ??= new Views(chunk)
        this.#args.push(views.of(at, this.#bulk))
        this.#argsBytes += this.#bulk
        this.#bulk = -1
        at = end + 2
        if (--this.#missing === 0) this.#finish()
        continue
      }
      const found = this.#findsBursts && this.#missing === 0 ? burstAt(chunk, at, this.limits) : undefined
      if (found !== undefined) {
        this.#decoded.push(found.burst)
        at = found.end
        continue
      }
      if (this.#missing === 0 && chunk[at] !== star) {
        at = this.#readInline(chunk, at)
        continue
      }
      views ??= new Views(chunk)
      const end = this.#missing === 0 ? this.#readWhole(chunk, views, at) : this.#readArguments(chunk, views, at)
      if (end !== -1) {
        at = end
        continue
      }
      const lineEnd = endOfLine(chunk, at)
      if (lineEnd === unfinished) {
        if (chunk.length - at > headBytesMax) this.#break(this.#tooLong())
        return at
      }
      if (lineEnd === malformed) {
        this.#break(malformedLine)
        return at
      }
      if (this.#missing === 0 ? !this.#beginRequest(chunk, at, lineEnd) : !this.#beginArgument(chunk, at, lineEnd))
        return at
      at = lineEnd + 2
    }
    return at
  }

  /**
   * Decodes a request that is short, complete and valid, in one pass, and those after it with the same count and name.
   * Returns where they end, or -1 if there is none. The general code then reads or refuses the request.
   */
  #readWhole(chunk: Buffer, views: Views, from: number): number {
    const { argumentsMax, bulkBytesMax, requestBytesMax } = this.limits
    const header = headerAt(chunk, from)
    const count = header >> headerBits
    const nameAt = from + (header & headerMask)
    const name = count <= 0 || count > argumentsMax || count > wholeArgumentsMax ? -1 : bulkAt(chunk, nameAt)
    const nameStart = nameAt + (name & headerMask)
    const nameEnd = nameStart + (name >> headerBits)
    if (name === -1 || nameEnd - nameStart > bulkBytesMax || nameEnd - from > requestBytesMax) return -1
    if (!spells(chunk, this.#lastSpelt, nameStart, nameEnd))
      this.#noteName(chunk.latin1Slice(nameStart, Math.min(nameEnd, nameStart + nameBytesMax)))
    const headBytes = nameEnd + 2 - from
    // Requests with the same first argument share its Buffer, so later code knows by identity that they have one key.
    let key: Buffer | undefined
    let keyBytes = 0
    for (let first = from, isSameKey = false; ;) {
      const args = new Array<Buffer>(count - 1)
      if (isSameKey) args[0] = key as Buffer
      let at: number = first + headBytes + (isSameKey ? keyBytes : 0)
      for (let i = isSameKey ? 1 : 0; i < count - 1; i++) {
        const bulk = bulkAt(chunk, at)
        const start = at + (bulk & headerMask)
        const length = bulk >> headerBits
        at = start + length + 2
        if (bulk === -1 || length > bulkBytesMax || at - 2 - first > requestBytesMax) return first === from ? -1 : first
        args[i] = views.of(start, length)
        if (i > 0) continue
        key = args[0]
        keyBytes = at - first - headBytes
      }
      this.#add(args)
      const sharedBytes = headBytes + keyBytes
      isSameKey = count > 1 && at + sharedBytes <= chunk.length && views.areEqual(first, at, sharedBytes)
      if (!isSameKey && (at + headBytes > chunk.length || !views.areEqual(from, at, headBytes))) return at
      first = at
    }
  }

  /** `#readWhole` for the next arguments of the unfinished request. Returns where the last of them ends, or -1. */
  #readArguments(chunk: Buffer, views: Views, from: number): number {
    const { bulkBytesMax, requestBytesMax } = this.limits
    // In a long request, equal tiny arguments such as the words of BITFIELD share one view. That spares the garbage
    // collector.
    const tiny = this.#missing > wholeArgumentsMax ? new Map<number, Buffer>() : undefined
    let at = from
    for (; this.#missing > 0; this.#missing--) {
      const bulk = bulkAt(chunk, at)
      const start = at + (bulk & headerMask)
      const length = bulk >> headerBits
      if (bulk === -1 || length > bulkBytesMax || this.#argsBytes + length > requestBytesMax) break
      const code = tiny === undefined ? -1 : codeOfTiny(chunk, start, length)
      let argument = code === -1 ? undefined : tiny?.get(code)
      if (argument === undefined) {
        argument = views.of(start, length)
        if (code !== -1 && tiny !== undefined && tiny.size < sharedArgumentsMax) tiny.set(code, argument)
      }
      this.#args.push(argument)
      this.#argsBytes += length
      at = start + length + 2
    }
    if (this.#missing === 0) this.#finish()
    return at === from ? -1 : at
  }

  /** Reads one line, or as much of it as has arrived. Returns where the next request begins. */
  #readInline(chunk: Buffer, from: number): number {
    this.#inline ??= new LineSplitter(0)
    this.#inline.lineBytesMax = this.limits.lineBytesMax
    const bytes = this.#inline.push(chunk.subarray(from), (line) => {
      const request = line === undefined ? inlineTooBig : decodeInline(line, this.limits)
      if (request !== undefined) this.#decoded.push(request)
      this.#isBroken = request !== undefined && request.kind !== 'request'
      return false
    })
    return this.#isBroken ? chunk.length : from + bytes
  }

  /** The error in the unfinished header, as far as it has arrived. */
  #headFault(): string | undefined {
    const lineEnd = endOfLine(this.#held.subarray(0, this.#heldBytes), 0)
    if (lineEnd === malformed) return malformedLine
    return lineEnd === unfinished && this.#heldBytes > headBytesMax ? this.#tooLong() : undefined
  }

  #tooLong(): string {
    return `Protocol error: too big ${this.#missing > 0 ? 'bulk' : 'mbulk'} count string`
  }

  /** Reads a header such as "*3". */
  #beginRequest(chunk: Buffer, at: number, lineEnd: number): boolean {
    const count = numberIn(chunk, at + 1, lineEnd)
    if (count === undefined || count > this.limits.argumentsMax) {
      const advice = count !== undefined && count < 2 ** 31 ? this.#advice('limits.arguments') : ''
      return this.#break(`Protocol error: invalid multibulk length${advice}`)
    }
    this.#missing = Math.max(count, 0)
    return true
  }

  /** Reads a header such as "$5". */
  #beginArgument(chunk: Buffer, at: number, lineEnd: number): boolean {
    if (chunk[at] !== dollar) return this.#break(`Protocol error: expected '$', got '${shown(chunk[at])}'`)
    const length = numberIn(chunk, at + 1, lineEnd)
    if (length === undefined || length < 0 || length > this.limits.bulkBytesMax) {
      // What Redis refuses too gets exactly its error.
      const isValid = length !== undefined && length >= 0 && length <= 2 ** 29
      const advice = isValid ? this.#advice('limits.bulk (proto-max-bulk-len)') : ''
      return this.#break(`Protocol error: invalid bulk length${advice}`)
    }
    if (this.#argsBytes + length > this.limits.requestBytesMax) {
      const advice = this.#advice(requestSetting)
      return this.#break(`Protocol error: the arguments of a request are too long together${advice}`)
    }
    this.#bulk = length
    return true
  }

  #advice(setting: string): string {
    return this.limits.hasSettings === true ? `; raise ${setting}` : ''
  }

  #finish(): void {
    const args = this.#args
    this.#args = []
    this.#argsBytes = 0
    this.#firstInChunk = 0
    const name = args.shift()
    if (name === undefined) return
    this.#noteName(name.latin1Slice(0, Math.min(name.length, nameBytesMax)))
    this.#add(args)
  }

  #noteName(spelt: string): void {
    // The names are cached as the client writes them, because a client uses few.
    const name = this.#names.get(spelt) ?? upperCaseOf(spelt)
    if (this.#names.size < 64) this.#names.set(spelt, name)
    this.#lastSpelt = spelt
    this.#lastName = name
    this.#otherSpelling = spelt === name ? undefined : spelt
  }

  #add(args: Buffer[]): void {
    const decoded = this.#decoded
    decoded[decoded.length] = { kind: 'request', name: this.#lastName, spelt: this.#otherSpelling, args }
  }

  #break(reason: string): false {
    this.#isBroken = true
    this.#held = Buffer.alloc(0)
    this.#heldBytes = 0
    this.#args = []
    this.#argsBytes = 0
    this.#firstInChunk = 0
    this.#decoded.push({ kind: 'fatal', reason })
    return false
  }

  #hold(chunk: Buffer, from: number): void {
    this.#append(chunk, from, chunk.length)
  }

  #append(chunk: Buffer, from: number, to: number): void {
    const length = this.#heldBytes + to - from
    if (this.#held.length < length) {
      const whole = this.#bulk >= 0 ? this.#bulk + 2 : headBytesMax
      const wanted = length <= firstBytesMax && whole > 2 * firstBytesMax ? firstBytesMax : whole
      const grown = Buffer.allocUnsafeSlow(Math.max(length, 16 * length >= wanted ? wanted : 2 * this.#held.length))
      this.#held.copy(grown, 0, 0, this.#heldBytes)
      this.#held = grown
    }
    chunk.copy(this.#held, this.#heldBytes, from, to)
    this.#heldBytes = length
  }
}

/** Makes views of one chunk. The getters of a Buffer are slow, so it calls them once. */
class Views {
  readonly #memory: ArrayBufferLike
  readonly #offset: number = 0
  #words: DataView | undefined

  constructor(chunk: Buffer) {
    this.#memory = chunk.buffer
    this.#offset = chunk.byteOffset
  }

  of(start: number, length: number): Buffer {
    return new SlabBuffer(this.#memory, this.#offset + start, length)
  }

  /**
   * Compares the beginnings of two requests from their ends, eight bytes at a time. Long ones count as different, and so do
   * those with bytes that read as NaN or as a zero, which has two forms. The shortest beginning has ten bytes.
   */
  areEqual(one: number, other: number, length: number): boolean {
    if (length > comparedBytesMax) return false
    this.#words ??= wordsOf(this.#memory)
    const words = this.#words
    const start = this.#offset + one
    const distance = other - one
    for (let at = start + length - 8; ; at = Math.max(start, at - 8)) {
      const word = words.getFloat64(at, true)
      if (word !== words.getFloat64(at + distance, true) || word === 0) return false
      if (at === start) return true
    }
  }
}

let lastSlab: { readonly memory: ArrayBufferLike; readonly words: DataView } | undefined

/** A DataView takes long to make, and successive chunks usually lie in one slab. */
function wordsOf(memory: ArrayBufferLike): DataView {
  if (lastSlab?.memory === memory) return lastSlab.words
  const words = new DataView(memory)
  if (memory.byteLength <= keptSlabBytesMax) lastSlab = { memory, words }
  return words
}

const keptSlabBytesMax = 64 * 2 ** 10
const comparedBytesMax = 256
const malformedLine = 'Protocol error: a line ends with CR and LF'
const unfinished = -1
const malformed = -2

const wholeArgumentsMax = 1_000
/** The first buffer of a long argument. It holds what is decoded before a connection may have to wait for memory. */
const firstBytesMax = 16 * 2 ** 10
/** New pages take no memory before they are written, but this much of a buffer is assumed to lie in reused pages. */
const reusedBytesMax = 2 ** 20
const sharedArgumentsMax = 64

// A header is returned as one integer: its number, and in the lowest bits its length.
const headerBits = 4
const headerMask = 15

/** Reads a header with a number of up to 6 digits, such as "*3" with CRLF. Returns -1 if there is no such header. */
function headerAt(chunk: Buffer, from: number): number {
  // No complete argument or request is shorter.
  if (from + 5 >= chunk.length) return -1
  let number = (chunk[from + 1] as number) - 0x30
  if (number < 0 || number > 9) return -1
  let at = from + 2
  let next = chunk[at] as number
  if (next !== carriageReturn) {
    if (number === 0) return -1
    for (const last = Math.min(from + 7, chunk.length - 2); next !== carriageReturn; next = chunk[++at] as number) {
      if (next < 0x30 || next > 0x39 || at === last) return -1
      number = number * 10 + next - 0x30
    }
  }
  return chunk[at + 1] === lineFeed ? (number << headerBits) | (at + 2 - from) : -1
}

/** The header of an argument that is short, complete and valid; otherwise -1. */
function bulkAt(chunk: Buffer, from: number): number {
  const header = headerAt(chunk, from)
  const end = from + (header & headerMask) + (header >> headerBits)
  if (header === -1 || end + 2 > chunk.length) return -1
  return chunk[from] === dollar && chunk[end] === carriageReturn && chunk[end + 1] === lineFeed ? header : -1
}

/** A number that stands for up to three bytes; -1 for more. */
function codeOfTiny(chunk: Buffer, start: number, length: number): number {
  if (length > 3) return -1
  let code = 1
  for (let i = 0; i < length; i++) code = (code << 8) | (chunk[start + i] as number)
  return code
}

/** The position of the CR that ends the line. */
function endOfLine(chunk: Buffer, at: number): number {
  const last = Math.min(chunk.length, at + headBytesMax)
  for (let i = at; i < last; i++) {
    if (chunk[i] === lineFeed) return malformed
    if (chunk[i] !== carriageReturn) continue
    if (i + 1 === chunk.length) return unfinished
    return chunk[i + 1] === lineFeed ? i : malformed
  }
  return unfinished
}

/** Parses a decimal number in its only valid form: "-1", "0" and "17", but not "+1", "01" or "". */
function numberIn(chunk: Buffer, from: number, end: number): number | undefined {
  const isNegative = chunk[from] === 0x2d
  const first = isNegative ? from + 1 : from
  if (first >= end || end - first > 15) return undefined
  if (chunk[first] === 0x30 && (isNegative || end - first > 1)) return undefined
  let value = 0
  for (let i = first; i < end; i++) {
    const digit = (chunk[i] as number) - 0x30
    if (digit < 0 || digit > 9) return undefined
    value = value * 10 + digit
  }
  return isNegative ? -value : value
}

const shown = (byte: number | undefined): string =>
  byte !== undefined && byte > 0x20 && byte < 0x7f ? String.fromCharCode(byte) : ' '
