// ReplyParser: decodes RESP2 and RESP3 replies on the client's side, from input in any fragmentation.
//
//   reply     = line | blob | aggregate
//   line      = ( "+" | "-" | ":" | "_" | "#" | "," | "(" ) text CRLF
//   blob      = ( "$" | "!" | "=" ) length CRLF bytes CRLF
//   aggregate = ( "*" | "~" | ">" | "%" | "|" ) count CRLF replies        of "%" and "|" twice as many
//
//   "*2\r\n$5\r\nhello\r\n:7\r\n"  →  [Buffer "hello", 7]
//
// 1. Memory is never allocated for an announced length or count before the data has arrived.
// 2. Every byte is examined once and copied a bounded number of times, because decoding continues where the input
//    ended.
// 3. Malformed input throws an error, and so does every later push.
// 4. A blob that arrives within one chunk is a view of that chunk. Keeping a short blob therefore keeps the whole chunk
//    in memory.
import { isUtf8 } from 'node:buffer'
import { carriageReturn, lineFeed } from './line-ends.ts'

/** An error reply. It can also be an item of another reply. */
export class ReplyError {
  /** The first word, in upper case: ERR, WRONGTYPE. */
  readonly code: string
  readonly message: string

  constructor(text: string) {
    this.code = /^[A-Z][A-Z_]*(?= |$)/.exec(text)?.[0] ?? ''
    this.message = text.slice(this.code.length).trimStart()
  }
}

/** A message that is no reply to a request, such as a published message. */
export class Push {
  readonly items: readonly ReplyValue[]

  constructor(items: readonly ReplyValue[]) {
    this.items = items
  }
}

export type ReplyValue =
  | Buffer
  /** A simple or a verbatim string. */
  | string
  /** A bigint if a number could not represent the value exactly. */
  | number
  | bigint
  | boolean
  | null
  | ReplyError
  | Push
  | readonly ReplyValue[]
  | ReadonlyMap<ReplyValue, ReplyValue>

/** A set of RESP3, if the parser keeps types. @internal */
export class SetItems {
  readonly items: readonly ReplyValue[]

  constructor(items: readonly ReplyValue[]) {
    this.items = items
  }
}

/** A double of RESP3 as it was sent, if the parser keeps types. @internal */
export class Double {
  readonly text: string
  readonly value: number

  constructor(text: string, value: number) {
    this.text = text
    this.value = value
  }
}

/** @internal */
export interface ReplyLimits {
  readonly blobBytesMax: number
  /** The largest number of items of one aggregate. */
  readonly itemsMax: number
  readonly depthMax: number
}

/** @internal */
const defaultReplyLimits: ReplyLimits = { blobBytesMax: 2 ** 30, itemsMax: 2 ** 24, depthMax: 16 }

/** The longest line: a whole short reply, or the first line of a longer one. */
const lineBytesMax = 64 * 2 ** 10

interface Aggregate {
  readonly type: number
  readonly items: ReplyValue[]
  missing: number
}

const zero = 0x30
const minus = 0x2d
const code = (character: string): number => character.charCodeAt(0)
const types = {
  simple: code('+'),
  error: code('-'),
  integer: code(':'),
  null: code('_'),
  boolean: code('#'),
  double: code(','),
  bigNumber: code('('),
  blob: code('$'),
  blobError: code('!'),
  verbatim: code('='),
  array: code('*'),
  set: code('~'),
  push: code('>'),
  map: code('%'),
  attribute: code('|')
} as const

/** @internal */
export class ReplyParser {
  /** The number of values so far, with those inside of aggregates. */
  valueCount = 0
  readonly #limits: ReplyLimits
  readonly #keepsTypes: boolean
  #held = Buffer.alloc(0)
  #heldBytes = 0
  /** Type and length of the unfinished blob; a length of -1 means that there is none. */
  #blobType = 0
  #blobBytes = -1
  readonly #open: Aggregate[] = []
  #done: ReplyValue[] = []
  #fault: Error | undefined

  /**
   * `keepsTypes` is for showing replies: they may then contain SetItems and Doubles, and keys of maps that are no text
   * stay bytes.
   */
  constructor(limits: Partial<ReplyLimits> = {}, keepsTypes = false) {
    this.#keepsTypes = keepsTypes
    this.#limits = { ...defaultReplyLimits, ...limits }
  }

  /** Whether the input ends within a reply. */
  get isUnfinished(): boolean {
    return this.#heldBytes > 0 || this.#blobBytes >= 0 || this.#open.length > 0
  }

  /** The unfinished reply with the items and bytes that have arrived. */
  get beginning(): ReplyValue {
    let inner: ReplyValue[] =
      this.#blobBytes < 0 ? [] : [this.#held.subarray(0, Math.min(this.#heldBytes, this.#blobBytes))]
    for (const open of this.#open.toReversed())
      inner = [aggregateOf({ ...open, items: [...open.items, ...inner] }, this.#keepsTypes)]
    return inner[0] ?? null
  }

  /** The memory that the unfinished blob or line takes, in bytes. */
  get heldBytes(): number {
    return this.#held.length
  }

  /** Returns the replies that end in this chunk, in order. */
  push(chunk: Buffer): readonly ReplyValue[] {
    if (this.#fault !== undefined) throw this.#fault
    this.#done = []
    let at = this.#heldBytes > 0 ? this.#fill(chunk) : 0
    if (at >= 0) {
      at = this.#decode(chunk, at)
      if (at < chunk.length) this.#append(chunk, at, chunk.length)
    }
    return this.#done
  }

  /**
   * Completes the unfinished line or blob with the beginning of a chunk. Returns where the next one begins, or -1 if
   * the chunk does not complete it.
   */
  #fill(chunk: Buffer): number {
    const found = chunk.indexOf(lineFeed)
    const missing = this.#blobBytes >= 0 ? this.#blobBytes + 2 - this.#heldBytes : found + 1
    const isWhole = missing > 0 && missing <= chunk.length
    this.#append(chunk, 0, isWhole ? missing : chunk.length)
    if (!isWhole) {
      if (this.#blobBytes < 0) this.#checkLine(this.#heldBytes)
      return -1
    }
    // The decoded blob is a view of this buffer, so the next one needs a new buffer.
    const held = this.#held.subarray(0, this.#heldBytes)
    this.#held = Buffer.alloc(0)
    this.#heldBytes = 0
    this.#decode(held, 0)
    return missing
  }

  /** Decodes lines and blobs from `from` on. Returns where the first unfinished one begins. */
  #decode(chunk: Buffer, from: number): number {
    let at = from
    while (at < chunk.length) {
      if (this.#blobBytes >= 0) {
        const end = at + this.#blobBytes
        if (end + 2 > chunk.length) return at
        if (chunk[end] !== carriageReturn || chunk[end + 1] !== lineFeed)
          throw this.#break('a blob is longer than it said')
        const bytes = chunk.subarray(at, end)
        this.#blobBytes = -1
        at = end + 2
        this.#add(blobOf(this.#blobType, bytes))
        continue
      }
      const lineEnd = lineFeedIn(chunk, at)
      this.#checkLine((lineEnd === -1 ? chunk.length : lineEnd) - at)
      if (lineEnd === -1) return at
      if (lineEnd === at || chunk[lineEnd - 1] !== carriageReturn) throw this.#break('a line ends with CR and LF')
      this.#line(chunk[at] as number, chunk, at + 1, lineEnd - 1)
      at = lineEnd + 1
    }
    return at
  }

  #line(type: number, chunk: Buffer, from: number, end: number): void {
    switch (type) {
      case types.blob:
      case types.blobError:
      case types.verbatim:
        this.#beginBlob(type, this.#count(chunk, from, end, this.#limits.blobBytesMax))
        return
      case types.array:
      case types.set:
      case types.push:
      case types.map:
      case types.attribute:
        this.#beginAggregate(type, this.#count(chunk, from, end, this.#limits.itemsMax))
        return
      case types.integer:
        this.#add(digitsIn(chunk, from, end) ?? this.#integer(chunk.latin1Slice(from, end)))
        return
      default:
        this.#add(this.#text(type, isOk(chunk, from, end) ? 'OK' : chunk.toString('utf8', from, end)))
    }
  }

  #beginBlob(type: number, length: number): void {
    if (length === -1) {
      this.#add(null)
      return
    }
    this.#blobType = type
    this.#blobBytes = length
  }

  #beginAggregate(type: number, count: number): void {
    if (count === -1) {
      this.#add(null)
      return
    }
    const isPaired = type === types.map || type === types.attribute
    this.#open.push({ type, items: [], missing: isPaired ? 2 * count : count })
    if (this.#open.length > this.#limits.depthMax) throw this.#break('replies stand too deep in each other')
    if (count === 0) this.#closeFull()
  }

  /** Adds a complete value to the innermost open aggregate, or to the replies if there is none. */
  #add(value: ReplyValue): void {
    this.valueCount++
    const open = this.#open.at(-1)
    if (open === undefined) {
      this.#done.push(value)
      return
    }
    open.items.push(value)
    open.missing--
    if (open.missing === 0) this.#closeFull()
  }

  #closeFull(): void {
    const full = this.#open.pop()
    // Attributes describe the reply that follows; callers do not need them.
    if (full === undefined || full.type === types.attribute) return
    this.#add(aggregateOf(full, this.#keepsTypes))
  }

  #text(type: number, text: string): ReplyValue {
    switch (type) {
      case types.simple:
        return text
      case types.error:
        return new ReplyError(text)
      case types.null:
        if (text === '') return null
        break
      case types.boolean:
        if (text === 't' || text === 'f') return text === 't'
        break
      case types.bigNumber:
        return this.#integer(text)
      case types.double: {
        const number = doubleOf(text)
        if (number !== undefined) return this.#keepsTypes ? (new Double(text, number) as never) : number
      }
    }
    throw this.#break(`a line that begins with ${shown(type)} is none, or its text is not of that type`)
  }

  #integer(text: string): number | bigint {
    if (!/^[+-]?\d{1,400}$/.test(text)) throw this.#break('an integer is none')
    const number = Number(text)
    return Number.isSafeInteger(number) ? number : BigInt(text)
  }

  #count(chunk: Buffer, from: number, end: number, max: number): number {
    const count = digitsIn(chunk, from, end)
    if (count === undefined || count > max) throw this.#break('a length or count is none, or over its limit')
    return count
  }

  #checkLine(bytes: number): void {
    if (bytes > lineBytesMax) throw this.#break('a line is too long')
  }

  #break(reason: string): Error {
    this.#fault = new Error(`What came is no RESP: ${reason}.`)
    this.#held = Buffer.alloc(0)
    this.#heldBytes = 0
    this.#open.length = 0
    return this.#fault
  }

  #append(chunk: Buffer, from: number, to: number): void {
    const length = this.#heldBytes + to - from
    if (this.#held.length < length) {
      const wanted = this.#blobBytes >= 0 ? this.#blobBytes + 2 : lineBytesMax
      const grown = Buffer.allocUnsafeSlow(Math.max(length, Math.min(2 * this.#held.length, wanted), 64))
      this.#held.copy(grown, 0, 0, this.#heldBytes)
      this.#held = grown
    }
    chunk.copy(this.#held, this.#heldBytes, from, to)
    this.#heldBytes = length
  }
}

/** Most lines are so short that a loop finds their end faster than a native call. */
function lineFeedIn(chunk: Buffer, from: number): number {
  const end = Math.min(from + 8, chunk.length)
  for (let at = from; at < end; at++) if (chunk[at] === lineFeed) return at
  return chunk.indexOf(lineFeed, end)
}

/** The number of a text that is -1 or has up to 15 digits. Most are, and they need no string. */
function digitsIn(chunk: Buffer, from: number, end: number): number | undefined {
  if (end === from || end - from > 15) return undefined
  if (chunk[from] === minus) return end - from === 2 && chunk[from + 1] === zero + 1 ? -1 : undefined
  let number = 0
  for (let at = from; at < end; at++) {
    const digit = (chunk[at] as number) - zero
    if (digit < 0 || digit > 9) return undefined
    number = 10 * number + digit
  }
  return number
}

const isOk = (chunk: Buffer, from: number, end: number): boolean =>
  end - from === 2 && chunk[from] === code('O') && chunk[from + 1] === code('K')

const shown = (byte: number): string =>
  byte > 0x20 && byte < 0x7f ? `'${String.fromCharCode(byte)}'` : `the byte ${byte}`

function blobOf(type: number, bytes: Buffer): ReplyValue {
  if (type === types.blobError) return new ReplyError(bytes.toString())
  // The text follows a format prefix, "txt:" or "mkd:".
  return type === types.verbatim ? bytes.toString('utf8', 4) : bytes
}

function aggregateOf({ type, items }: Aggregate, keepsTypes: boolean): ReplyValue {
  if (type === types.push) return new Push(items)
  if (type === types.set && keepsTypes) return new SetItems(items)
  if (type !== types.map) return items
  const map = new Map<ReplyValue, ReplyValue>()
  for (let i = 0; i < items.length; i += 2) {
    const key = items[i] ?? null
    map.set(Buffer.isBuffer(key) && (!keepsTypes || isUtf8(key)) ? key.toString() : key, items[i + 1] ?? null)
  }
  return map
}

function doubleOf(text: string): number | undefined {
  if (text === 'inf') return Number.POSITIVE_INFINITY
  if (text === '-inf') return Number.NEGATIVE_INFINITY
  if (text === 'nan') return Number.NaN
  return /^[+-]?(\d+(\.\d*)?|\.\d+)([eE][+-]?\d+)?$/.test(text) ? Number(text) : undefined
}
