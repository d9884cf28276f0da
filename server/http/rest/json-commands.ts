// Parses the JSON of a command or a list of commands, in slices. `JSON.parse` would hold the event loop for a long
// body, and round integers above 2^53.
//
//   ["SET", "a", 1]        [["SET", "a", 1], ["GET", "a"]]
import { isUtf8 } from 'node:buffer'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { type Pausing, runSteps, SliceCounter } from '../../../lib/internal/base.ts'
import { HttpError } from '../answer.ts'
import type { Share } from './budget.ts'
import { commandsMax, pieceBytes, unitsOfItem, wordsMax } from './limits.ts'

/** The name and the arguments of a command. Clients send null for an argument that is undefined. */
export type GivenWords = readonly (Buffer | null)[]

const quote = 0x22
const backslash = 0x5c
const space = 0x20
const letterU = 0x75
const literal = /^(?:-?(?:0|[1-9]\d*)(?:\.\d+)?(?:[eE][+-]?\d+)?|true|false|null)/
const literalBytesMax = 64
const surrogatePair = /^\\ud[89ab]..\\ud[c-f]/i

/** The words are views of `body`, which is overwritten. */
export async function parseCommands(body: Buffer, isList: boolean, share: Share): Promise<GivenWords[]> {
  if (!isUtf8(body)) throw new HttpError(400, 'The body must be JSON in UTF-8.')
  return runSteps(new Parser(body, isList, share).commands(), async () => {
    await share.room()
    await nextTurn()
  })
}

class Parser {
  readonly #body: Buffer
  readonly #isList: boolean
  readonly #share: Share
  readonly #slices = new SliceCounter()
  #at = 0
  #wordCount = 0
  #commandCount = 0

  constructor(body: Buffer, isList: boolean, share: Share) {
    this.#body = body
    this.#isList = isList
    this.#share = share
  }

  *commands(): Pausing<GivenWords[]> {
    yield* this.#skipSpace()
    const commands = this.#isList ? yield* this.#array(() => this.#command()) : [yield* this.#command()]
    yield* this.#skipSpace()
    if (this.#at < this.#body.length) throw this.#malformed()
    return commands
  }

  #command(): Pausing<GivenWords> {
    if (++this.#commandCount > commandsMax)
      throw new HttpError(413, `The request has more than ${commandsMax} commands. Divide it.`)
    return this.#array(() => this.#word())
  }

  /** An array has at least one item. */
  *#array<Item>(item: () => Pausing<Item>): Pausing<Item[]> {
    if (!this.#takes('[')) throw this.#malformed()
    const items: Item[] = []
    do {
      const start = this.#at
      if (this.#isAtSpace()) yield* this.#skipSpace()
      items.push(yield* item())
      if (this.#isAtSpace()) yield* this.#skipSpace()
      if (this.#slices.endsWith(unitsOfItem(this.#at - start))) yield
    } while (this.#takes(','))
    if (!this.#takes(']')) throw this.#malformed()
    return items
  }

  *#word(): Pausing<Buffer | null> {
    if (++this.#wordCount > wordsMax)
      throw new HttpError(413, `The request has more than ${wordsMax} arguments. Divide it.`)
    this.#share.take(0, 1)
    if (!this.#takes('"')) return this.#literal()
    const start = this.#at
    let end = this.#unescapePiece(start)
    while (!this.#takes('"')) {
      yield
      end = this.#unescapePiece(end)
    }
    return this.#body.subarray(start, end)
  }

  #literal(): Buffer | null {
    const start = this.#at
    const text = literal.exec(this.#body.toString('latin1', start, start + literalBytesMax))?.[0]
    if (text === undefined) throw this.#malformed()
    this.#at += text.length
    return text === 'null' ? null : this.#body.subarray(start, this.#at)
  }

  /** Writes the next piece of a string to `target`, and returns its end. No character is longer than its escape. */
  #unescapePiece(target: number): number {
    const body = this.#body
    const start = this.#at
    let at = start
    let hasEscapes = false
    while (body[at] !== quote && (at - start < pieceBytes || this.#splitsCharacter(at))) {
      const byte = body[at] ?? 0
      if (byte < space) throw this.#malformed(at)
      hasEscapes ||= byte === backslash
      at += byte !== backslash ? 1 : body[at + 1] === letterU ? 6 : 2
    }
    this.#at = at
    if (!hasEscapes) return target === start ? at : target + body.copy(body, target, start, at)
    try {
      return target + body.write(JSON.parse(`"${body.toString('utf8', start, at)}"`), target, at - target)
    } catch {
      throw this.#malformed(start)
    }
  }

  #splitsCharacter(at: number): boolean {
    return ((this.#body[at] ?? 0) & 0xc0) === 0x80 || surrogatePair.test(this.#body.toString('latin1', at - 6, at + 4))
  }

  #takes(character: string): boolean {
    if (this.#body[this.#at] !== character.charCodeAt(0)) return false
    this.#at++
    return true
  }

  #isAtSpace(): boolean {
    const byte = this.#body[this.#at]
    return byte === space || byte === 0x0a || byte === 0x0d || byte === 0x09
  }

  *#skipSpace(): Pausing<void> {
    while (this.#isAtSpace()) if (++this.#at % pieceBytes === 0) yield
  }

  #malformed(at = this.#at): HttpError {
    const example = this.#isList ? '[["SET", "a", 1], ["GET", "a"]]' : '["SET", "a", 1]'
    return new HttpError(400, `The body is malformed at byte ${at}. Send a JSON array such as ${example}.`)
  }
}
