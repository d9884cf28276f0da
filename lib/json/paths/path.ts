// JsonPath: a compiled path of RedisJSON. It is a JSONPath such as `$.a[0]`, or a *legacy path* such as `.a[0]` or `a[0]`.
import { unsliced, type WorkCounter } from '../../base/slices.ts'
import { atOnce, type Steps } from '../../base/source.ts'
import type { JsonDocument } from '../document.ts'
import { JsonError, jsonLimits } from '../limits.ts'
import { Meter } from '../meter.ts'
import { parseDocument } from '../parse.ts'
import { Evaluation } from './evaluation.ts'
import { parsePath, type Segment, type Selector } from './syntax.ts'

const cache = new Map<string, JsonPath>()
const cached = { pathsMax: 256, lengthMax: 256 } as const

/** Throws a JsonError with the position of the mistake. */
export function compilePath(text: string): JsonPath {
  let path = cache.get(text)
  if (path !== undefined) return path
  if (text.length > jsonLimits.pathLength)
    throw new JsonError(`the path is longer than ${jsonLimits.pathLength} characters`)
  const prefix = /^\$($|[.[])/.test(text) ? '' : text.startsWith('.') ? '$' : '$.'
  path = new JsonPath(text, prefix !== '', text === '$' || text === '.' ? [] : parsePath(prefix, text))
  if (cache.size === cached.pathsMax) cache.clear()
  if (text.length <= cached.lengthMax) cache.set(text, path)
  return path
}

export class JsonPath {
  readonly text: string
  readonly isLegacy: boolean
  readonly isRoot: boolean
  /** It consists of single names and indexes, so it selects at most one value. */
  readonly isSingular: boolean
  readonly #segments: readonly Segment[]
  /** Set if it consists of single names, indexes and wildcards. */
  readonly #plain: readonly Selector[] | undefined

  constructor(text: string, isLegacy: boolean, segments: readonly Segment[]) {
    const selectors = segments.map((segment) => segment.selectors[0] as Selector)
    const isPlain =
      segments.every((segment) => !segment.isDescendant && segment.selectors.length === 1) &&
      selectors.every(({ kind }) => kind !== 'slice' && kind !== 'filter')
    this.text = text
    this.isLegacy = isLegacy
    this.isRoot = segments.length === 0
    this.isSingular = isPlain && selectors.every(({ kind }) => kind !== 'wildcard')
    this.#segments = segments
    this.#plain = isPlain ? selectors : undefined
  }

  /** The name with which a singular path ends, as JSON. */
  get lastName(): Buffer | undefined {
    const last = this.#plain?.at(-1)
    return last?.kind === 'name' ? last.quoted : undefined
  }

  /** The selected nodes, which may repeat. Throws a JsonError at a limit. */
  find(document: JsonDocument, meter: Meter): Steps<number[]> {
    return new Evaluation(document, meter).find(this.#segments)
  }

  /** `find` without the last segment. */
  findParents(document: JsonDocument, meter: Meter): Steps<number[]> {
    return new Evaluation(document, meter).find(this.#segments.slice(0, -1))
  }

  /**
   * The selected parts of `json`, which is what JSON.parse makes of `bytes`. It does not pause, so its work is limited
   * in proportion to the text. Beyond a limit it selects nothing.
   * `parse` replaces JSON.parse, if another parser has made `json`.
   */
  select(json: unknown, bytes: Buffer, parse?: (text: Buffer) => unknown): unknown[] {
    const found: unknown[] = []
    if (json === undefined) return found
    if (this.#plain === undefined) {
      const parsed = parse ?? ((text: Buffer): unknown => JSON.parse(text.toString()))
      return Array.from(atOnce(this.selectTexts(bytes, unsliced)), (text) => parsed(text))
    }
    walk(json, this.#plain, 0, found)
    return found
  }

  /** Whether `select` needs only the parsed value, and takes no longer than visiting it. */
  get isPlain(): boolean {
    return this.#plain !== undefined
  }

  /** The texts of what `select` returns, found in slices. REQUIRES: the path is not plain, and the bytes are JSON. */
  *selectTexts(bytes: Buffer, counter: WorkCounter): Steps<Iterable<Buffer>> {
    // Stored indexes depend on this limit, and on the work that counts towards it.
    const meter = new Meter(counter, Math.min(jsonLimits.workMs, 20 + bytes.length / 500))
    try {
      const document = yield* parseDocument(bytes, meter)
      const nodes = yield* this.find(document, meter)
      for (const node of nodes) if (meter.add(300 + 10 * document.textOf(node).length)) yield
      return textsOf(document, nodes)
    } catch (error) {
      if (error instanceof JsonError) return []
      throw error
    }
  }
}

function* textsOf(document: JsonDocument, nodes: readonly number[]): Generator<Buffer> {
  for (const node of nodes) yield document.textOf(node)
}

function walk(value: unknown, selectors: readonly Selector[], at: number, found: unknown[]): void {
  if (at === selectors.length) {
    if (value !== undefined) found.push(value)
    return
  }
  if (typeof value !== 'object' || value === null) return
  const selector = selectors[at] as Selector
  if (selector.kind === 'wildcard')
    for (const child of Array.isArray(value) ? value : Object.values(value)) walk(child, selectors, at + 1, found)
  else if (Array.isArray(value)) {
    if (selector.kind === 'index') walk(value.at(selector.index), selectors, at + 1, found)
  } else if (selector.kind === 'name' && Object.hasOwn(value, selector.name))
    walk((value as Record<string, unknown>)[selector.name], selectors, at + 1, found)
}
