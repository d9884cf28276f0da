// Finds the children of arrays and objects. A name is compared as JSON, which has one spelling in a canonical text.
import { keyHash } from '../base/hash.ts'
import type { Steps } from '../base/source.ts'
import type { JsonDocument } from './document.ts'
import type { Meter } from './meter.ts'

/** The sibling that comes `count` places after a node. REQUIRES: there is one. */
export function* siblingOf(document: JsonDocument, node: number, count: number, meter: Meter): Steps<number> {
  let sibling = node
  for (let i = 0; i < count; i++) {
    sibling = document.after(sibling)
    if (meter.add(15)) yield
  }
  return sibling
}

/** REQUIRES: the index is in the array. */
export const elementAt = (document: JsonDocument, array: number, index: number, meter: Meter): Steps<number> =>
  siblingOf(document, array + 1, index, meter)

export function* memberNamed(
  document: JsonDocument,
  object: number,
  name: Buffer,
  meter: Meter
): Steps<number | undefined> {
  for (let member = object + 1, end = document.after(object); member < end; member = document.after(member)) {
    if (hasName(document, member, name)) return member
    if (meter.add(20 + name.length)) yield
  }
  return undefined
}

function hasName(document: JsonDocument, member: number, name: Buffer): boolean {
  const start = document.memberStart(member)
  if (document.start(member) - 1 - start !== name.length) return false
  for (let i = name.length - 2; i > 0; i--) if (document.bytes[start + i] !== name[i]) return false
  return true
}

/** A hash table of an object's members, for many lookups. Unlike a Map, it never pauses to grow. */
export class MemberTable {
  readonly #document: JsonDocument
  readonly #meter: Meter
  /** A slot is free if it has 0, because the root is no member. */
  readonly #slots: Int32Array

  private constructor(document: JsonDocument, size: number, meter: Meter) {
    this.#document = document
    this.#meter = meter
    this.#slots = new Int32Array(2 * size + 1)
  }

  /** Of members with the same name, the table has the first. `onRepeat` gets each later one. */
  static *of(
    document: JsonDocument,
    object: number,
    meter: Meter,
    onRepeat?: (first: number, later: number) => void
  ): Steps<MemberTable> {
    const table = new MemberTable(document, document.sizeOf(object), meter)
    for (let member = object + 1, end = document.after(object); member < end; member = document.after(member)) {
      const slot = yield* table.#slotOf(document.nameOf(member))
      const first = table.#slots[slot] as number
      if (first === 0) table.#slots[slot] = member
      else onRepeat?.(first, member)
    }
    return table
  }

  *get(name: Buffer): Steps<number | undefined> {
    return this.#slots[yield* this.#slotOf(name)] || undefined
  }

  *#slotOf(name: Buffer): Steps<number> {
    const slots = this.#slots
    for (let slot = (keyHash(name, 0, name.length) >>> 1) % slots.length; ; slot = (slot + 1) % slots.length) {
      if (this.#meter.add(200 + 2 * name.length)) yield
      if (slots[slot] === 0 || hasName(this.#document, slots[slot] as number, name)) return slot
    }
  }
}
