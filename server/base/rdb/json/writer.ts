// JsonWriter: makes JSON text of the values that a binary encoding has.
import type { Steps } from '../../../../lib/internal/base.ts'
import { doubleText, jsonLimits, type Meter, TextOutput } from '../../../../lib/internal/json.ts'
import { malformed, unsupported } from '../fault.ts'

const escapedAtOnce = 16 * 2 ** 10

export const damaged = (): never => malformed('a JSON document is damaged')

export class JsonWriter {
  readonly #output: TextOutput
  readonly #meter: Meter
  #depth = 0

  constructor(meter: Meter, bytesMax: number) {
    this.#output = new TextOutput(meter, 256, bytesMax)
    this.#meter = meter
  }

  get text(): Buffer {
    return this.#output.text
  }

  /** Each character stands for one byte. */
  *token(text: string): Steps<void> {
    if (this.#meter.add(400 + 5 * text.length)) yield
    yield* this.#output.add(Buffer.from(text, 'latin1'))
  }

  double(value: number): Steps<void> {
    return this.token(Number.isFinite(value) ? doubleText(value) : 'null')
  }

  *string(utf8: Buffer): Steps<void> {
    yield* this.token('"')
    for (let at = 0; at < utf8.length; at += escapedAtOnce)
      yield* this.token(JSON.stringify(utf8.toString('latin1', at, at + escapedAtOnce)).slice(1, -1))
    yield* this.token('"')
  }

  /** An array, or with `name` an object. Each call of the functions writes the next one. */
  *children(count: number, value: (index: number) => Steps<void>, name?: () => Steps<void>): Steps<void> {
    if (++this.#depth > jsonLimits.depth) unsupported(`a JSON document has more than ${jsonLimits.depth} levels`)
    yield* this.token(name === undefined ? '[' : '{')
    for (let i = 0; i < count; i++) {
      if (i > 0) yield* this.token(',')
      if (name !== undefined) {
        yield* name()
        yield* this.token(':')
      }
      yield* value(i)
    }
    yield* this.token(name === undefined ? ']' : '}')
    this.#depth--
  }
}
