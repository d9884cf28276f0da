// Scanner: a position in the text of a query. It reads tokens and parameters, and counts them against the limits.
import { decimalOf, withoutEscapes } from '../../../../lib/internal/indexes.ts'
import { fail, positionIn, shortened, unsupported } from './errors.ts'
import { searchLimits } from './limits.ts'
import type { FieldName, QueryText } from './syntax.ts'

// Redis wants punctuation in a name escaped, but LangChain sends `@metadata.year`.
const fieldName = /(?:[^\s:|=<>!(){}[\]@\\]|\\.)+/sy
const plainValue = /[^\s,;|(){}[\]]+/y
const signOfParameter = /[+-](?=\$)/y
const parameterName = /\$\w+/y

/** The work between two pauses, in characters of the query. */
const work = { ofSlice: 12_000, ofTerm: 32, ofOperator: 8 } as const

export class Scanner {
  readonly query: QueryText
  readonly text: string
  at = 0
  #terms = 0
  #operators = 0
  #sliceEnd: number = work.ofSlice
  #bytes: number

  constructor(query: QueryText) {
    this.query = query
    this.text = query.text
    this.#bytes = query.text.length
  }

  fail(what = 'Syntax error', at: number = this.at): never {
    return fail(`${what} ${positionIn(this.text, at)}`)
  }

  unsupported(what: string, reason: string, at: number = this.at): never {
    return unsupported(`${what} ${positionIn(this.text, at)}`, reason)
  }

  countTerms(count = 1): void {
    this.#terms += count
    if (this.#terms > searchLimits.terms) this.fail(`The query has more than ${searchLimits.terms} terms`)
  }

  countOperator(): void {
    if (++this.#operators > searchLimits.operators)
      this.fail(`The query has more than ${searchLimits.operators} operators`)
  }

  /** If it returns true, the caller has to pause. */
  endsSlice(): boolean {
    const done = this.at + work.ofTerm * this.#terms + work.ofOperator * this.#operators
    if (done < this.#sliceEnd) return false
    this.#sliceEnd = done + work.ofSlice
    return true
  }

  /** Skips white space, and returns the next character. It is empty at the end. */
  peek(): string {
    while (this.at < this.text.length && this.text.charCodeAt(this.at) <= 32) this.at++
    return this.at < this.text.length ? this.text.charAt(this.at) : ''
  }

  take(token: string): boolean {
    if (this.peek() !== token[0] || !this.text.startsWith(token, this.at)) return false
    this.at += token.length
    return true
  }

  expect(token: string): void {
    if (!this.take(token)) this.fail()
  }

  /** REQUIRES: the pattern is sticky. */
  sees(pattern: RegExp): boolean {
    if (this.peek() === '') return false
    pattern.lastIndex = this.at
    return pattern.test(this.text)
  }

  match(pattern: RegExp): string | undefined {
    if (!this.sees(pattern)) return undefined
    const start = this.at
    this.at = pattern.lastIndex
    return this.text.slice(start, this.at)
  }

  /** REQUIRES: the `@` or `|` before it was just taken. */
  field(): FieldName {
    const at = this.at - 1
    return { name: withoutEscapes(this.match(fieldName) ?? this.fail()), at }
  }

  /** The value of `$name`, if that comes next. */
  parameter(): Buffer | undefined {
    const name = this.peek() === '$' ? this.match(parameterName) : undefined
    if (name === undefined) return undefined
    const value = this.query.parameters?.get(name.slice(1))
    return value ?? this.fail(`No such parameter \`${shortened(name.slice(1))}\``, this.at - name.length)
  }

  textParameter(): string | undefined {
    const value = this.parameter()
    if (value === undefined) return undefined
    this.#bytes += value.length
    if (this.#bytes > searchLimits.queryBytes)
      this.fail(`The query and its parameters have more than ${searchLimits.queryBytes} bytes`)
    return value.toString()
  }

  /** A word or a parameter between brackets. */
  value(): string {
    return this.textParameter() ?? this.match(plainValue) ?? this.fail()
  }

  number(min = Number.NEGATIVE_INFINITY, max = Number.POSITIVE_INFINITY): number {
    this.peek()
    const { at } = this
    const sign = this.match(signOfParameter) === '-' ? -1 : 1
    const number = sign * (decimalOf(this.value()) ?? this.fail('Syntax error: expected a number', at))
    return number >= min && number <= max ? number : this.fail(`Expected a number from ${min} to ${max}`, at)
  }
}
