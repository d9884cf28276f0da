// Evaluation: finds the nodes that a path selects in a document. The evaluator of json-p3 is not used, because it
// needs JavaScript values, cannot pause, and has no bound on its work.
//
// Comparisons follow RedisJSON where it differs from RFC 9535: a missing value equals nothing, false is less than true,
// and `<=` and `>=` never hold for arrays and objects.
import type { Steps } from '../../base/source.ts'
import { elementAt, memberNamed, siblingOf } from '../children.ts'
import { areEqual, compare } from '../compare.ts'
import { type JsonDocument, type JsonValue, rootNode } from '../document.ts'
import { JsonError, jsonLimits } from '../limits.ts'
import type { Meter } from '../meter.ts'
import { stringBytesOf } from '../strings.ts'
import { Regex } from './regex.ts'
import {
  literalOf,
  type Operand,
  type Operator,
  type Query,
  type Segment,
  type Selector,
  type Slice,
  type Test
} from './syntax.ts'

const keptRegexesMax = 32

export class Evaluation {
  readonly #document: JsonDocument
  readonly #meter: Meter
  /** The short results of the filters' paths that begin with `$`, which are the same for each tested value. */
  #constants: Map<Query, number[]> | undefined
  #regexes: Map<string, Regex | undefined> | undefined

  constructor(document: JsonDocument, meter: Meter) {
    this.#document = document
    this.#meter = meter
  }

  *find(segments: readonly Segment[], start: number = rootNode): Steps<number[]> {
    const document = this.#document
    let nodes = [start]
    for (const { isDescendant, selectors } of segments) {
      const found: number[] = []
      for (const node of nodes) {
        for (let parent = node, end = isDescendant ? document.after(node) : node + 1; parent < end; parent++) {
          if (this.#meter.add(40)) yield
          const hasChildren = document.after(parent) > parent + 1
          if (hasChildren) for (const selector of selectors) yield* this.#select(selector, parent, found)
        }
      }
      if (found.length === 0) return found
      nodes = found
    }
    return nodes
  }

  *#select(selector: Selector, parent: number, found: number[]): Steps<void> {
    const document = this.#document
    const meter = this.#meter
    const isArray = document.typeOf(parent) === 'array'
    if (meter.add(150)) yield
    if (selector.kind === 'name') {
      const member = isArray ? undefined : yield* memberNamed(document, parent, selector.quoted, meter)
      if (member !== undefined) add(found, member)
    } else if (selector.kind === 'index') {
      const size = document.sizeOf(parent)
      const index = selector.index < 0 ? size + selector.index : selector.index
      if (isArray && index >= 0 && index < size) add(found, yield* elementAt(document, parent, index, meter))
    } else if (selector.kind === 'slice') {
      if (isArray && selector.step !== 0) yield* this.#slice(selector, parent, found)
    } else {
      for (let child = parent + 1, end = document.after(parent); child < end; child = document.after(child)) {
        if (selector.kind === 'wildcard' || (yield* this.#holds(selector.test, child))) add(found, child)
        if (meter.add(40)) yield
      }
    }
  }

  *#slice({ start, stop, step }: Slice, array: number, found: number[]): Steps<void> {
    const size = this.#document.sizeOf(array)
    const [min, max] = step > 0 ? [0, size] : [-1, size - 1]
    const bounded = (index: number): number => Math.max(min, Math.min(max, index < 0 ? size + index : index))
    const first = start === undefined ? (step > 0 ? min : max) : bounded(start)
    const end = stop === undefined ? (step > 0 ? max : min) : bounded(stop)
    const count = Math.ceil((end - first) / step)
    // Elements can only be visited forwards.
    const lowest = Math.min(first, first + (count - 1) * step)
    const elements = step > 0 ? found : []
    for (let i = 0, element = array + 1; i < count; i++) {
      element = yield* siblingOf(this.#document, element, i === 0 ? lowest : Math.abs(step), this.#meter)
      add(elements, element)
      if (this.#meter.add(80)) yield
    }
    while (step < 0 && elements.length > 0) {
      add(found, elements.pop() as number)
      if (this.#meter.add(30)) yield
    }
  }

  #query(query: Query, current: number): Steps<number[]> {
    return query.isRelative ? this.find(query.segments, current) : this.#constant(query)
  }

  *#constant(query: Query): Steps<number[]> {
    this.#constants ??= new Map()
    const nodes = this.#constants.get(query) ?? (yield* this.find(query.segments))
    if (nodes.length <= 1) this.#constants.set(query, nodes)
    return nodes
  }

  *#holds(test: Test, current: number): Steps<boolean> {
    if (this.#meter.add(800)) yield
    switch (test.kind) {
      case 'query':
        return (yield* this.#query(test, current)).length > 0
      case 'not':
        return !(yield* this.#holds(test.test, current))
      case 'comparison': {
        const left = yield* this.#valueOf(test.left, current)
        const right = left && (yield* this.#valueOf(test.right, current))
        return left && right ? yield* this.#compares(left, test.operator, right) : test.operator === '!='
      }
      default: {
        const decisive = test.kind === 'or'
        for (const part of test.tests) if ((yield* this.#holds(part, current)) === decisive) return decisive
        return !decisive
      }
    }
  }

  *#compares(left: JsonValue, operator: Operator, right: JsonValue): Steps<boolean> {
    const meter = this.#meter
    if (operator === '==' || operator === '!=') return (yield* areEqual(left, right, meter)) === (operator === '==')
    if (operator === 'search' || operator === 'match') {
      const regex = isString(left) && isString(right) ? yield* this.#regexOf(right) : undefined
      if (regex === undefined) return false
      return yield* regex.test(yield* stringBytesOf(left.document, left.node, meter), operator === 'match')
    }
    const order = yield* compare(left, right, meter)
    return order === 0 ? operator.endsWith('=') : operator.startsWith('<') ? order < 0 : order > 0
  }

  /** A malformed expression in the document matches nothing. One in the path is an error. */
  *#regexOf({ document, node }: JsonValue): Steps<Regex | undefined> {
    const source = (yield* stringBytesOf(document, node, this.#meter)).toString('utf8', 0, 4 * jsonLimits.regexLength)
    if (this.#meter.add(300 + 2 * source.length)) yield
    if (this.#regexes?.has(source) === true) return this.#regexes.get(source)
    if (this.#regexes === undefined || this.#regexes.size === keptRegexesMax) this.#regexes = new Map()
    let regex: Regex | undefined
    try {
      regex = yield* Regex.compile(source, this.#meter)
    } catch (error) {
      if (!(error instanceof JsonError && error.isSyntax && document === this.#document)) throw error
    }
    this.#regexes.set(source, regex)
    return regex
  }

  *#valueOf(operand: Operand, current: number): Steps<JsonValue | undefined> {
    if (operand.kind === 'literal') return operand.value
    if (operand.kind === 'query') {
      const nodes = yield* this.#query(operand, current)
      return nodes.length === 1 ? { document: this.#document, node: nodes[0] as number } : undefined
    }
    if (this.#meter.add(1_000)) yield
    if (operand.kind === 'count') return literalOf(String((yield* this.#query(operand.of, current)).length))
    const value = yield* this.#valueOf(operand.of, current)
    const length = value && (yield* this.#lengthOf(value))
    return length === undefined ? undefined : literalOf(String(length))
  }

  *#lengthOf({ document, node }: JsonValue): Steps<number | undefined> {
    const type = document.typeOf(node)
    if (type !== 'string') return type === 'array' || type === 'object' ? document.sizeOf(node) : undefined
    let codePoints = 0
    for (const byte of yield* stringBytesOf(document, node, this.#meter)) {
      if ((byte & 0xc0) !== 0x80) codePoints++
      if (this.#meter.add(20)) yield
    }
    return codePoints
  }
}

const isString = ({ document, node }: JsonValue): boolean => document.typeOf(node) === 'string'

function add(found: number[], node: number): void {
  if (found.push(node) > jsonLimits.matches)
    throw new JsonError(
      `the path selects more than ${jsonLimits.matches} values; select a part with a slice or a filter`
    )
}
