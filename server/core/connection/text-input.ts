// TextInput: the input of a connection that began with plain text. Each line is a request of the line protocol, or an
// inline command of Redis, and is answered in its own protocol. The words of the line protocol take precedence.
//
// The connection changes to the Redis protocol for good with the header of a RESP request, or with a command after which
// replies of the line protocol would be wrong, such as MULTI.

import { decodeInline, inlineTooBig, splitWords } from '../../base/protocol/inline.ts'
import { refusalNamed } from '../../base/protocol/refusals.ts'
import type { Decoded, RequestLimits } from '../../base/protocol/request.ts'
import { LineCodec } from '../../base/protocol/text.ts'
import { lineCommands } from '../commands/line.ts'
import { commands } from '../commands/table.ts'

/** Consecutive requests of one protocol. */
export interface Segment {
  readonly language: 'line' | 'resp'
  readonly requests: Decoded[]
}

const changesProtocol = /^(\*\d+$|\s*["']?(MULTI|MONITOR|[PS]?SUBSCRIBE|HELLO["']?\s+["']?3)["']?(\s|$))/i
/** Forms of Redis that are malformed in the line protocol. */
const redisForms = /^(AUTH [^ ]+$|SCAN \d+$|SCAN \d+ (MATCH|TYPE|COUNT) (?!\d+$))/i
const dollar = 0x24
const headBytes = 1_024
const lineBreak = Buffer.from('\r\n')

export class TextInput {
  codec: LineCodec
  /** The decoded requests, which the reader takes. */
  readonly segments: Segment[] = []
  /** The client has sent an inline command, so empty lines and unknown words are treated as in Redis. */
  #hasInline = false
  /** The first line begins like the middle of a RESP request. If it is also too long, the connection is closed. */
  #isOutOfStep: boolean

  constructor(limits: RequestLimits, [firstByte]: Buffer) {
    this.#isOutOfStep = firstByte === dollar || firstByte === 0
    this.codec = new LineCodec(limits, (name) => lineCommands.get(name))
  }

  /** Decodes a chunk of input. If the connection changes to the Redis protocol, returns the input from there on. */
  push(chunk: Buffer): Buffer | undefined {
    let first: Buffer | undefined
    const end = this.codec.read(chunk, (decoded, line) => {
      if (line === undefined && this.#isOutOfStep) this.#add('resp', inlineTooBig)
      else if (line === undefined || isOfLineProtocol(decoded, line)) this.#add('line', decoded)
      else if (changesProtocol.test(headOf(line))) first = line
      else if (this.#hasInline || namesRedisCommand(line)) {
        this.#hasInline = true
        this.#add('resp', decodeInline(line, this.codec.limits))
      } else this.#add('line', decoded)
      this.#isOutOfStep = false
      return first === undefined
    })
    return first && Buffer.concat([first, lineBreak, chunk.subarray(end)])
  }

  /** A decoder in the same state, which goes on independently. */
  copy(): TextInput {
    const copy = new TextInput(this.codec.limits, lineBreak)
    copy.codec = this.codec.copy()
    for (const { language, requests } of this.segments) copy.segments.push({ language, requests: [...requests] })
    copy.#hasInline = this.#hasInline
    copy.#isOutOfStep = this.#isOutOfStep
    return copy
  }

  #add(language: Segment['language'], request: Decoded | undefined): void {
    if (request === undefined) return
    const last = this.segments.at(-1)
    if (last?.language === language) last.requests.push(request)
    else this.segments.push({ language, requests: [request] })
  }
}

const headOf = (line: Buffer): string => line.toString('latin1', 0, headBytes)

function isOfLineProtocol(decoded: Decoded, line: Buffer): boolean {
  if (decoded.kind !== 'request') return decoded.kind === 'foreign'
  const { name } = decoded
  return name === 'AUTH' || name === 'SCAN' ? !redisForms.test(headOf(line)) : lineCommands.has(name)
}

function namesRedisCommand(line: Buffer): boolean {
  const name = splitWords(line.subarray(0, headBytes), 1)?.[0]?.toString('latin1').toUpperCase() ?? ''
  if (lineCommands.has(name)) return redisForms.test(headOf(line))
  return commands.has(name) || refusalNamed(name) !== undefined
}
