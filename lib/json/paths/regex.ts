// Regex: matches a regular expression in linear time and in slices, by simulating its NFA (Thompson's construction).
// JavaScript's RegExp backtracks and cannot pause, so it only tests single characters here.
import type { Steps } from '../../base/source.ts'
import { JsonError, jsonLimits } from '../limits.ts'
import type { Meter } from '../meter.ts'
import { type Assertion, type Pattern, parseRegex } from './regex-syntax.ts'

interface State {
  /** Set if the state consumes a character. */
  readonly character: RegExp | undefined
  readonly assertion: Assertion | undefined
  readonly next: State[]
  /** The last step in which it was reached. */
  step: number
}

const wordCharacter = /\w/

export class Regex {
  readonly #meter: Meter
  readonly #characters = new Map<string, RegExp>()
  #size = 0
  #step = 0
  readonly #accepting = stateOf([])
  #start = this.#accepting

  private constructor(meter: Meter) {
    this.#meter = meter
  }

  /** Throws a JsonError. */
  static *compile(source: string, meter: Meter): Steps<Regex> {
    const regex = new Regex(meter)
    if (meter.add(10_000 + 500 * source.length)) yield
    regex.#start = yield* regex.#build(parseRegex(source), regex.#accepting)
    return regex
  }

  /** Returns the state from which the pattern leads to `next`. */
  *#build(pattern: Pattern, next: State): Steps<State> {
    if (++this.#size > jsonLimits.regexStates)
      throw new JsonError(`the regular expression has more than ${jsonLimits.regexStates} parts with its repetitions`)
    if (this.#meter.add(300)) yield
    let first = next
    switch (pattern.kind) {
      case 'character':
        return stateOf([next], yield* this.#characterOf(pattern.source, pattern.flags))
      case 'assertion':
        return stateOf([next], undefined, pattern.assertion)
      case 'sequence':
        for (const part of pattern.parts.toReversed()) first = yield* this.#build(part, first)
        return first
      case 'choice':
        first = stateOf([])
        for (const part of pattern.parts) first.next.push(yield* this.#build(part, next))
        return first
      case 'repetition': {
        const { part, min, max } = pattern
        if (max === Number.POSITIVE_INFINITY) {
          first = stateOf([next])
          first.next.push(yield* this.#build(part, first))
        } else for (let i = min; i < max; i++) first = stateOf([next, yield* this.#build(part, first)])
        for (let i = 0; i < min; i++) first = yield* this.#build(part, first)
        return first
      }
    }
  }

  *#characterOf(source: string, flags: string): Steps<RegExp> {
    let character = this.#characters.get(flags + source)
    if (character !== undefined) return character
    try {
      character = new RegExp(source, flags)
    } catch {
      throw new JsonError(`the regular expression has the invalid part ${source}`, true)
    }
    this.#characters.set(flags + source, character)
    // V8 compiles it during its first uses, for each width of strings. That must not happen for all within one step.
    for (const sample of 'aa\u0100\u0100') {
      character.test(sample)
      if (this.#meter.add(/\\p/i.test(source) ? 250_000 : 5_000)) yield
    }
    return character
  }

  /** Whether a part of the UTF-8 text matches, or with `isWhole` all of it. */
  *test(text: Buffer, isWhole: boolean): Steps<boolean> {
    let states: State[] = []
    let previous = ''
    for (let at = 0; ;) {
      const byte = at < text.length ? (text[at] as number) : -1
      const length = byte < 0x80 ? 1 : byte < 0xe0 ? 2 : byte < 0xf0 ? 3 : 4
      const next = byte < 0 ? '' : length === 1 ? String.fromCharCode(byte) : text.toString('utf8', at, at + length)
      if (at === 0 || !isWhole) states.push(this.#start)
      const following = this.#advance(states, previous, next)
      if (this.#meter.add(50 * (length + states.length))) yield
      if (this.#accepting.step === this.#step && (!isWhole || next === '')) return true
      if (next === '' || (isWhole && following.length === 0)) return false
      states = following
      previous = next
      at += length
    }
  }

  /** Adds to `states` all that they reach between two characters. Returns the states after the second. */
  #advance(states: State[], previous: string, next: string): State[] {
    const following: State[] = []
    const step = ++this.#step
    for (const state of states) {
      if (state.step === step) continue
      state.step = step
      if (state.character !== undefined) {
        if (state.character.test(next)) following.push(state.next[0] as State)
      } else if (state.assertion === undefined || holds(state.assertion, previous, next))
        for (const reached of state.next) states.push(reached)
    }
    return following
  }
}

const stateOf = (next: State[], character?: RegExp, assertion?: Assertion): State => ({
  character,
  assertion,
  next,
  step: 0
})

function holds(assertion: Assertion, previous: string, next: string): boolean {
  switch (assertion) {
    case 'start':
      return previous === ''
    case 'end':
      return next === ''
    case 'lineStart':
      return previous === '' || previous === '\n'
    case 'lineEnd':
      return next === '' || next === '\n'
    default:
      return (wordCharacter.test(previous) !== wordCharacter.test(next)) === (assertion === 'boundary')
  }
}
