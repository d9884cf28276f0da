// LineCodec: the line protocol. This comment is its specification.
//
//   request = name *( SP argument ) [ CR ] LF        exactly one space between arguments; the name in any case
//   reply   = "+OK" | "+PONG" | "-NOT_FOUND" | "-" code SP reason | value | block | entries, each line ends as the request's
//   block   = lines, then an empty line (STATUS)
//   entries = *( key SP value ), then "+END " count " skipped " count (SCAN); keys with spaces or line breaks, empty keys,
//             and values with line breaks are skipped
//
//   "PUT hello big  world\r\n"  →  PUT, ["hello", "big  world"]        the last argument of PUT is the rest of the line
//   "PUT hello \n"              →  PUT, ["hello", ""]                   a separator without text is an empty value
//   "PUT hello\n"               →  PUT, ["hello"]                       one argument too few
//
// Values are sent verbatim. A value that contains CR or LF cannot be sent: GET replies "-ERR value has line breaks". A
// value that equals "-NOT_FOUND" or begins with "-ERR " cannot be distinguished from an error reply; RESP has no such
// ambiguity.

import { consume, encodeInChunks } from './chunks.ts'
import { carriageReturn, lineFeed } from './line-ends.ts'
import { LineSplitter } from './lines.ts'
import type { Reply } from './reply.ts'
import type { Codec, Decoded, RequestLimits } from './request.ts'

/** The arguments of a command: their number, and whether the last one extends to the end of the line. */
export interface ArgumentShape {
  readonly count: number
  readonly takesRest: boolean
}

const space = 0x20
/** A longer first word cannot be a command, so it is not converted to a string. */
const nameBytesMax = 32
/** The beginning of an HTTP request. A web page could make a browser send one, so none of its lines may be executed. */
const foreignStart = /^(POST|OPTIONS|HEAD|CONNECT|Host:)/i
const foreignEnd = / HTTP\/1\.\d$/

export class LineCodec implements Codec {
  readonly name = 'line'
  #lines: LineSplitter
  readonly #shapeOf: (name: string) => ArgumentShape | undefined
  #limits: RequestLimits
  #isFirst = true

  constructor(limits: RequestLimits, shapeOf: (name: string) => ArgumentShape | undefined) {
    this.#lines = new LineSplitter(limits.lineBytesMax)
    this.#shapeOf = shapeOf
    this.#limits = limits
  }

  get limits(): RequestLimits {
    return this.#limits
  }

  set limits(limits: RequestLimits) {
    this.#limits = limits
    this.#lines.lineBytesMax = limits.lineBytesMax
  }

  push(chunk: Buffer): Decoded[] {
    const decoded: Decoded[] = []
    this.read(chunk, (request) => decoded.push(request))
    return decoded
  }

  /** Calls back with each request and its line, until that returns false. Returns the number of bytes that it read. */
  read(chunk: Buffer, take: (request: Decoded, line: Buffer | undefined) => unknown): number {
    return this.#lines.push(chunk, (line) => take(line === undefined ? this.#tooLong() : this.#decode(line), line))
  }

  encode(replies: readonly Reply[]): Buffer {
    return encodeReplies(replies, this.#lines.endsWithCrlf ? crlf : lf)
  }

  chunks(replies: Reply[], bytes: number, onEncoded?: (part: Reply) => void): Generator<Buffer, void> {
    const lineEnd = this.#lines.endsWithCrlf ? crlf : lf
    return encodeInChunks(partsOf(replies), bytes, (parts) => encodeReplies(parts, lineEnd), onEncoded)
  }

  /** An unfinished line is never executed, because the client may have failed while sending it. */
  get isUnfinished(): boolean {
    return this.#lines.isUnfinished
  }

  get heldBytes(): number {
    return this.#lines.heldBytes
  }

  /** A decoder in the same state, which goes on independently. */
  copy(): LineCodec {
    const copy = new LineCodec(this.#limits, this.#shapeOf)
    copy.#lines = this.#lines.copy()
    copy.#isFirst = this.#isFirst
    return copy
  }

  #tooLong(): Decoded {
    // `#isFirst` stays set: the line after an overlong first line is still checked for HTTP, where browsers send
    // "Host:".
    const reason = `line too long, the limit is ${this.#limits.lineBytesMax} bytes`
    return { kind: 'refused', reason, code: 'TOO_LARGE' }
  }

  #decode(line: Buffer): Decoded {
    if (this.#isFirst) {
      this.#isFirst = false
      if (isForeign(line)) return { kind: 'foreign' }
    }
    const nameEnd = line.indexOf(space)
    const nameBytes = nameEnd === -1 ? line.length : nameEnd
    if (nameBytes === 0) return refuse(line.length === 0 ? 'empty line' : 'a line begins with its command, not a space')
    if (nameBytes > nameBytesMax) return refuse('unknown command')
    const name = line.toString('latin1', 0, nameBytes).toUpperCase()
    const shape = this.#shapeOf(name)
    const args = nameEnd === -1 || shape === undefined ? [] : splitArguments(line, nameEnd + 1, shape)
    return { kind: 'request', name, args }
  }
}

const refuse = (reason: string): Decoded => ({ kind: 'refused', reason })

const isForeign = (line: Buffer): boolean =>
  foreignStart.test(line.toString('latin1', 0, 8)) ||
  foreignEnd.test(line.toString('latin1', Math.max(0, line.length - 9)))

/** Returns at most one argument more than the command takes, which is enough to detect surplus arguments. */
function splitArguments(line: Buffer, from: number, { count, takesRest }: ArgumentShape): Buffer[] {
  const args: Buffer[] = []
  let start = from
  for (;;) {
    const isLast = args.length === (takesRest ? count - 1 : count)
    const end = isLast ? -1 : line.indexOf(space, start)
    if (end === -1) {
      args.push(line.subarray(start))
      return args
    }
    args.push(line.subarray(start, end))
    start = end + 1
  }
}

const lf = Buffer.from('\n')
const crlf = Buffer.from('\r\n')
const okLine = Buffer.from('+OK')
const pongLine = Buffer.from('+PONG')
const missingLine = Buffer.from('-NOT_FOUND')
const lineBreaksLine = Buffer.from('-ERR value has line breaks')

/** Splits replies into parts that are encoded separately: the entries of a SCAN, then its last line. */
function* partsOf(replies: Reply[]): Generator<Reply, void> {
  for (const reply of consume(replies)) {
    if (reply.kind === 'many') yield* partsOf([...reply.replies])
    else if (reply.kind !== 'entries') yield reply
    else {
      let skipped = 0
      for (const [key, value] of consume(reply.entries)) {
        if (isCarried(key, value)) yield { kind: 'encoded', bytes: Buffer.concat([key, spaceByte, value]), count: 0 }
        else skipped++
      }
      yield { kind: 'encoded', bytes: endOf(reply.entries.length, skipped), count: 0 }
    }
  }
}

export function encodeReplies(replies: readonly Reply[], lineEnd: Buffer = lf): Buffer {
  const parts: Uint8Array[] = []
  for (const reply of replies) appendReply(reply, parts, lineEnd)
  return Buffer.concat(parts)
}

function appendReply(reply: Reply, parts: Uint8Array[], lineEnd: Buffer): void {
  if (reply.kind === 'lines') {
    for (const line of reply.lines) parts.push(Buffer.from(oneLine(line)), lineEnd)
    parts.push(lineEnd)
  } else if (reply.kind === 'entries') appendEntries(reply.entries, parts, lineEnd)
  else if (reply.kind === 'many') for (const each of reply.replies) appendReply(each, parts, lineEnd)
  else parts.push(encodeReply(reply), lineEnd)
}

/** The reply without its line break. */
function encodeReply(reply: Reply): Uint8Array {
  switch (reply.kind) {
    case 'ok':
      return okLine
    case 'pong':
      return pongLine
    case 'missing':
      return missingLine
    case 'encoded':
      return reply.bytes
    case 'value':
      return hasLineBreak(reply.value) ? lineBreaksLine : reply.value
    case 'error':
      // MISCONF is the word of Redis for a failed write.
      return Buffer.from(`-${reply.code === 'MISCONF' ? 'ERR' : reply.code} ${oneLine(reply.message)}`)
    case 'unknown-outcome':
      return Buffer.from('-TIMEOUT outcome unknown')
    case 'integer':
      return Buffer.from(String(reply.value))
    default:
      return Buffer.from('-ERR this reply needs RESP')
  }
}

type Entries = readonly (readonly [key: Uint8Array, value: Uint8Array])[]

function appendEntries(entries: Entries, parts: Uint8Array[], lineEnd: Buffer): void {
  let skipped = 0
  for (const [key, value] of entries) {
    if (isCarried(key, value)) parts.push(key, spaceByte, value, lineEnd)
    else skipped++
  }
  parts.push(endOf(entries.length, skipped), lineEnd)
}

const isCarried = (key: Uint8Array, value: Uint8Array): boolean =>
  key.length > 0 && !key.includes(space) && !hasLineBreak(key) && !hasLineBreak(value)

const endOf = (entries: number, skipped: number): Buffer => Buffer.from(`+END ${entries - skipped} skipped ${skipped}`)

const spaceByte = Buffer.from(' ')

const hasLineBreak = (value: Uint8Array): boolean => value.includes(lineFeed) || value.includes(carriageReturn)

const oneLine = (text: string): string => text.replace(/[\r\n]+/g, ' ')
