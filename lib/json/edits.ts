// Edits: changes to a document, which are collected and then applied in one pass over its text. All of them refer to
// the unchanged document. A change inside a part that is replaced or removed has no effect.
import type { Steps } from '../base/source.ts'
import { sortedIndexes } from '../collections/structures/sorting.ts'
import { comma, isClosing, isOpening } from './characters.ts'
import { type JsonDocument, rootNode } from './document.ts'
import { JsonError, jsonLimits } from './limits.ts'
import type { Meter } from './meter.ts'
import { checkLength, commaText, TextOutput } from './output.ts'

/** Replaces the bytes from `start` up to `end`. */
interface Splice {
  readonly start: number
  readonly end: number
  /** Undefined if children are removed. */
  readonly text: Buffer | undefined
  /** The text consists of new children, and needs commas around it. */
  readonly addsChildren: boolean
}

export class Edits {
  readonly document: JsonDocument
  /** After `apply`: the number of changes that had an effect. */
  appliedCount = 0
  readonly #bytesMax: number
  readonly #splices: Splice[] = []
  #isSorted = true
  #addedBytes = 0
  #growth = 0

  constructor(document: JsonDocument, bytesMax: number = Number.POSITIVE_INFINITY) {
    this.document = document
    this.#bytesMax = bytesMax
  }

  get count(): number {
    return this.#splices.length
  }

  /** Of several replacements of a node, the last counts. */
  replace(node: number, text: Buffer): void {
    this.#add(this.document.start(node), this.document.end(node), text)
  }

  remove(first: number, last: number = first): void {
    this.#add(this.document.memberStart(first), this.document.end(last), undefined)
  }

  /** `children`: elements or members, with commas between them. */
  insertBefore(node: number, children: Buffer): void {
    const at = this.document.memberStart(node)
    this.#add(at, at, children, true)
  }

  /** Adds children to the end of an array or object, or escaped characters to the end of a string. */
  append(node: number, text: Buffer): void {
    const at = this.document.end(node) - 1
    this.#add(at, at, text, this.document.typeOf(node) !== 'string')
  }

  #add(start: number, end: number, text: Buffer | undefined, addsChildren = false): void {
    if (this.count === 2 * jsonLimits.matches)
      throw new JsonError(`the document would change in more than ${this.count} places; change fewer at once`)
    this.#addedBytes += text?.length ?? 0
    checkLength(this.#addedBytes, this.#bytesMax)
    this.#growth += (text?.length ?? 0) + Number(addsChildren) - (end - start)
    this.#isSorted &&= start > (this.#splices.at(-1)?.start ?? -1)
    this.#splices.push({ start, end, text, addsChildren })
  }

  /** The changed text of a node. REQUIRES: all changes are within it. */
  *apply(meter: Meter, node: number = rootNode): Steps<Buffer> {
    const { document, count } = this
    const { bytes } = document
    const order = this.#isSorted ? undefined : yield* this.#order(meter)
    let copied = document.start(node)
    const output = new TextOutput(meter, Math.max(0, document.end(node) - copied + this.#growth), this.#bytesMax)
    for (let i = 0; i < count; i++) {
      const { start, end, text, addsChildren } = this.#splices[order?.[i] ?? i] as Splice
      if (meter.add(300)) yield
      if (start < copied) continue
      yield* output.add(bytes, copied, start)
      copied = end
      this.appliedCount++
      if (text !== undefined) {
        if (addsChildren && output.lastByte !== comma && !isOpening(output.lastByte)) yield* output.add(commaText)
        yield* output.add(text)
        if (addsChildren && !isClosing(bytes[end])) yield* output.add(commaText)
      } else if (bytes[end] === comma) copied++
      else if (output.lastByte === comma) output.length--
    }
    yield* output.add(bytes, copied, document.end(node))
    return output.text
  }

  /** At one offset, insertions keep their order, and the last replacement comes first. */
  #order(meter: Meter): Steps<Int32Array> {
    const at = (index: number): Splice => this.#splices[index] as Splice
    const tieBreak = (one: number, other: number): number => (at(one).addsChildren ? one - other : other - one)
    return sortedIndexes(meter.host, this.count, (index) => at(index).start, tieBreak)
  }
}
