// Parses a path with json-p3, and converts the result to plain data.
//
// json-p3 reads RFC 9535. RedisJSON also has the operator `=~`, a dot before a bracket, and more characters in a name
// after a dot. These are masked by standard text of the same length, and read from the original by their position.
// Numbers are read from there too, so they keep their digits.
import { JSONPathError, type JSONPathQuery, jsonpath, type Token, TokenKind } from 'json-p3'
import { ownCopy } from '../../base/slab-buffer.ts'
import { atOnce } from '../../base/source.ts'
import { type JsonValue, rootNode } from '../document.ts'
import { JsonError, jsonLimits } from '../limits.ts'
import { Meter } from '../meter.ts'
import { parseDocument } from '../parse.ts'
import { parseRegex } from './regex-syntax.ts'

export interface Segment {
  /** It begins with `..`. */
  readonly isDescendant: boolean
  readonly selectors: readonly Selector[]
}

export interface Slice {
  readonly kind: 'slice'
  readonly start: number | undefined
  readonly stop: number | undefined
  readonly step: number
}

export type Selector =
  | { readonly kind: 'name'; readonly name: string; readonly quoted: Buffer }
  | { readonly kind: 'index'; readonly index: number }
  | { readonly kind: 'wildcard' }
  | Slice
  | { readonly kind: 'filter'; readonly test: Test }

export interface Query {
  readonly kind: 'query'
  readonly isRelative: boolean
  readonly segments: readonly Segment[]
}

export type Operand =
  | Query
  | { readonly kind: 'literal'; readonly value: JsonValue }
  | { readonly kind: 'length'; readonly of: Operand }
  | { readonly kind: 'count'; readonly of: Query }

export type Operator = '==' | '!=' | '<' | '<=' | '>' | '>=' | 'search' | 'match'

export type Test =
  | Query
  | { readonly kind: 'and' | 'or'; readonly tests: readonly Test[] }
  | { readonly kind: 'not'; readonly test: Test }
  | { readonly kind: 'comparison'; readonly operator: Operator; readonly left: Operand; readonly right: Operand }

type Expression = jsonpath.expressions.FilterExpression

/** A string, dots with a name, dots before a bracket, a number, or an operator that is masked or nests. */
const tokens =
  /"(?:[^"\\]|\\.)*"?|'(?:[^'\\]|\\.)*'?|(\.+)([\w\-`~+#%$^/:\u0080-\uffff]+)|\.+(?=\[)|\d+(?:\.\d+)?(?:[eE][+-]?\d+)?|=~|[[\]()]|![!\s]*/gs

/** For the parts of a path, which may stay in a cache. */
const keptBytesOf = (json: string): Buffer => ownCopy(Buffer.from(json))

export const literalOf = (json: string, bytesOf: (json: string) => Buffer = Buffer.from): JsonValue => ({
  document: atOnce(parseDocument(bytesOf(json), new Meter())),
  node: rootNode
})

/** `prefix` makes a JSONPath of a legacy path. Positions in errors do not count it. */
export const parsePath = (prefix: string, text: string): Segment[] => new PathParser(prefix, text).parse()

class PathParser {
  readonly #text: string
  readonly #prefixLength: number

  constructor(prefix: string, text: string) {
    this.#text = prefix + text
    this.#prefixLength = prefix.length
  }

  parse(): Segment[] {
    try {
      return this.#segmentsOf(jsonpath.compile(this.#masked()))
    } catch (error) {
      if (!(error instanceof JSONPathError)) throw error
      // The message ends with an excerpt of the masked text.
      const problem = error.message.replace(/ \('.{0,9}':-?\d+\)$/s, '').replaceAll('TOKEN_', '')
      this.#fail(problem, error.token.index < 0 ? this.#text.length : error.token.index)
    }
  }

  #fail(problem: string, index: number): never {
    throw new JsonError(`invalid JSONPath at position ${Math.max(0, index - this.#prefixLength) + 1}: ${problem}`, true)
  }

  #masked(): string {
    let depth = 0
    return this.#text.replace(tokens, (token, dots: string | undefined, name: string, index: number) => {
      if (token === '[' || token === '(') depth++
      else if (token === ']' || token === ')') depth--
      const negations = token.startsWith('!') ? token.replace(/\s/g, '').length : 0
      if (depth + negations > jsonLimits.pathDepth)
        this.#fail(`it is nested more than ${jsonLimits.pathDepth} levels deep`, index)
      if (dots !== undefined) return dots + '_'.repeat(name.length)
      if (token === '.') return ' '
      // json-p3 takes the first digit of 0.5 for a leading zero.
      return token === '=~' ? '==' : token.replace(/^0(?=[.eE])/, '1')
    })
  }

  #originalOf({ index, value }: Token): string {
    return this.#text.slice(index, index + value.length)
  }

  #segmentsOf({ segments }: JSONPathQuery): Segment[] {
    return segments.map(({ token, selectors }) => ({
      isDescendant: token.kind === TokenKind.DDOT,
      selectors: selectors.map((selector) => this.#selectorOf(selector))
    }))
  }

  #selectorOf(selector: jsonpath.JSONPathSelector): Selector {
    const { NameSelector, IndexSelector, SliceSelector, FilterSelector } = jsonpath.selectors
    if (selector instanceof NameSelector) {
      const name = selector.token.kind === TokenKind.NAME ? this.#originalOf(selector.token) : selector.name
      return { kind: 'name', name, quoted: keptBytesOf(JSON.stringify(name)) }
    }
    if (selector instanceof IndexSelector) return { kind: 'index', index: selector.index }
    if (selector instanceof FilterSelector)
      return { kind: 'filter', test: this.#testOf(selector.expression.expression) }
    if (selector instanceof SliceSelector)
      return { kind: 'slice', start: selector.start, stop: selector.stop, step: selector.step ?? 1 }
    return { kind: 'wildcard' }
  }

  #testOf(expression: Expression): Test {
    const { PrefixExpression, InfixExpression, FunctionExtension } = jsonpath.expressions
    if (expression instanceof PrefixExpression) return { kind: 'not', test: this.#testOf(expression.right) }
    if (expression instanceof FunctionExtension && (expression.name === 'search' || expression.name === 'match'))
      return this.#comparisonOf(expression.name, ...(expression.args as [Expression, Expression]))
    if (!(expression instanceof InfixExpression)) return this.#queryOf(expression)
    const operator = this.#originalOf(expression.token)
    if (!expression.logical)
      return this.#comparisonOf(
        operator === '=~' ? 'search' : (operator as Operator),
        expression.left,
        expression.right
      )
    const tests: Test[] = []
    let rest: Expression = expression
    for (; rest instanceof InfixExpression && rest.operator === operator; rest = rest.right)
      tests.push(this.#testOf(rest.left))
    return { kind: operator === '&&' ? 'and' : 'or', tests: [...tests, this.#testOf(rest)] }
  }

  #comparisonOf(operator: Operator, left: Expression, right: Expression): Test {
    if ((operator === 'search' || operator === 'match') && right instanceof jsonpath.expressions.StringLiteral)
      this.#at(right.token, () => parseRegex(right.value))
    return { kind: 'comparison', operator, left: this.#operandOf(left), right: this.#operandOf(right) }
  }

  #operandOf(expression: Expression): Operand {
    const { FilterExpressionLiteral, StringLiteral, FunctionExtension } = jsonpath.expressions
    const { token } = expression
    if (expression instanceof StringLiteral)
      return { kind: 'literal', value: literalOf(JSON.stringify(expression.value), keptBytesOf) }
    if (expression instanceof FunctionExtension) {
      const [argument] = expression.args as [Expression]
      if (expression.name === 'length') return { kind: 'length', of: this.#operandOf(argument) }
      if (expression.name === 'count') return { kind: 'count', of: this.#queryOf(argument) }
      if (expression.name === 'value') return this.#queryOf(argument)
    }
    if (!(expression instanceof FilterExpressionLiteral)) return this.#queryOf(expression)
    return { kind: 'literal', value: this.#at(token, () => literalOf(this.#originalOf(token), keptBytesOf)) }
  }

  #queryOf(expression: Expression): Query {
    const { FilterQuery } = jsonpath.expressions
    if (!(expression instanceof FilterQuery))
      this.#fail('expected a path that begins with @ or $', expression.token.index)
    const isRelative = expression.token.kind === TokenKind.CURRENT
    return { kind: 'query', isRelative, segments: this.#segmentsOf(expression.path) }
  }

  /** Gives an error of `parse` the position of the token. */
  #at<Result>(token: Token, parse: () => Result): Result {
    try {
      return parse()
    } catch (error) {
      if (!(error instanceof JsonError)) throw error
      this.#fail(error.message, token.index)
    }
  }
}
