// Parses the regular expression of a filter. Like RedisJSON's, it has no backreferences and no lookaround.
import { JsonError, jsonLimits } from '../limits.ts'

export type Assertion = 'start' | 'end' | 'lineStart' | 'lineEnd' | 'boundary' | 'noBoundary'

export type Pattern =
  /** `source` is a JavaScript expression that matches one character. */
  | { readonly kind: 'character'; readonly source: string; readonly flags: string }
  | { readonly kind: 'assertion'; readonly assertion: Assertion }
  | { readonly kind: 'sequence' | 'choice'; readonly parts: readonly Pattern[] }
  | { readonly kind: 'repetition'; readonly part: Pattern; readonly min: number; readonly max: number }

/** A character class, an escape, or a character that is no operator. */
const character = /\[\^?\]?(?:[^[\]\\]|\\.)*\]|\\(?:[pPux]\{[^}]*\}|[pP]\w|x\w\w|u\w{4}|[dDsSwWfnrtv\W_])|[^\\[*+?{]/suy
const escapes = /\\(?:[pP]\w|x\{|.)/gsu
const assertions: Readonly<Record<string, Assertion>> = {
  '^': 'start',
  $: 'end',
  '\\A': 'start',
  '\\z': 'end',
  '\\b': 'boundary',
  '\\B': 'noBoundary'
}
/** JavaScript compiles a class without a pause, and each Unicode property in it takes up to a millisecond. */
const propertiesMax = 8

export function parseRegex(source: string): Pattern {
  if (source.length > jsonLimits.regexLength)
    throw new JsonError(`the regular expression is longer than ${jsonLimits.regexLength} characters`)
  return new RegexParser(source).parse()
}

class RegexParser {
  readonly #source: string
  #at = 0
  #flags = ''

  constructor(source: string) {
    this.#source = source
  }

  parse(): Pattern {
    const pattern = this.#choice(0)
    if (this.#at < this.#source.length) this.#fail()
    return pattern
  }

  #take(token: RegExp): RegExpExecArray | null {
    token.lastIndex = this.#at
    const match = token.exec(this.#source)
    if (match !== null) this.#at = token.lastIndex
    return match
  }

  #fail(problem = 'is malformed or not supported'): never {
    throw new JsonError(`the regular expression ${problem} at its character ${this.#at + 1}`, true)
  }

  #choice(depth: number): Pattern {
    if (depth > jsonLimits.pathDepth) this.#fail(`is nested more than ${jsonLimits.pathDepth} levels deep`)
    const choices: Pattern[] = []
    do {
      const parts: Pattern[] = []
      while (this.#take(/(?=[|)]|$)/y) === null) parts.push(this.#repeated(this.#atom(depth)))
      choices.push({ kind: 'sequence', parts })
    } while (this.#take(/\|/y) !== null)
    return choices.length === 1 ? (choices[0] as Pattern) : { kind: 'choice', parts: choices }
  }

  /** A lazy repetition matches the same strings as a greedy one. */
  #repeated(part: Pattern): Pattern {
    const match = this.#take(/(?:([*+?])|\{(\d{1,9})(?:,(\d{0,9}))?\})\??/y)
    if (match === null) return part
    const [, sign, first, last = first] = match
    const min = sign === undefined ? Number(first) : Number(sign === '+')
    const max = sign === '?' ? 1 : last ? Number(last) : Number.POSITIVE_INFINITY
    return min > max ? this.#fail() : { kind: 'repetition', part, min, max }
  }

  #atom(depth: number): Pattern {
    const group = this.#take(/\((?:\?(?:P?<\w+>|([ims]*)(?:-([ims]+))?([:)])))?/y)
    if (group !== null) return this.#group(group, depth)
    const anchor = this.#take(/[$^]|\\[AzbB]/y)?.[0]
    if (anchor?.length === 1 && this.#flags.includes('m'))
      return { kind: 'assertion', assertion: anchor === '^' ? 'lineStart' : 'lineEnd' }
    if (anchor !== undefined) return { kind: 'assertion', assertion: assertions[anchor] as Assertion }
    const [text] = this.#take(character) ?? this.#fail()
    if (text.split(/\\p/i).length > propertiesMax + 1)
      this.#fail(`has a class of more than ${propertiesMax} properties`)
    const any = this.#flags.includes('s') ? '[^]' : '[^\\n]'
    return {
      kind: 'character',
      source: text === '.' ? any : inJavaScript(text),
      flags: this.#flags.includes('i') ? 'iu' : 'u'
    }
  }

  #group([, added = '', removed = '', end]: RegExpExecArray, depth: number): Pattern {
    const outer = this.#flags
    this.#flags = [...'ims'].filter((flag) => (outer + added).includes(flag) && !removed.includes(flag)).join('')
    // Flags alone, as in `(?i)`, apply to the rest of the enclosing group.
    if (end === ')') return { kind: 'sequence', parts: [] }
    const pattern = this.#choice(depth + 1)
    this.#flags = outer
    return this.#take(/\)/y) === null ? this.#fail() : pattern
  }
}

const byCodePoint = (text: string): string => `\\u{${text.codePointAt(0)?.toString(16)}}`

/** With the flag `u`, JavaScript refuses needless escapes such as `\-`, and the short forms `\pL` and `[]]`. */
function inJavaScript(text: string): string {
  if (!/^[[\\]/.test(text)) return byCodePoint(text)
  return text.replace(/^(\[\^?)\]/, '$1\\]').replace(escapes, (found) => {
    if (found === '\\x{') return '\\u{'
    if (/^\\p\w/i.test(found)) return `${found.slice(0, 2)}{${found[2]}}`
    return /^\\[a-z\d]/i.test(found) ? found : byCodePoint(found.slice(1))
  })
}
