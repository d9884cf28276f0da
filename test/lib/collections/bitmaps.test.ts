// Random operations on bitmaps against buffers, on a store whose reads often need the disk and whose pages end early.
import { expect, test } from 'vitest'
import { copyPagedTo, deleteSubkeysAt } from '../../../lib/collections/structures/any.ts'
import { Bitmap } from '../../../lib/collections/structures/bitmaps/bitmap.ts'
import {
  countOnes,
  firstBit,
  lengthFor,
  readField,
  writeField
} from '../../../lib/collections/structures/bitmaps/bits.ts'
import { BitOperation, type Operator, operators } from '../../../lib/collections/structures/bitmaps/logic.ts'
import { plainBytesMax } from '../../../lib/collections/structures/bitmaps/pages.ts'
import { verifyBitmap } from '../../../lib/collections/structures/verify.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { finish, MemoryStore, retried } from './support/store.ts'

const seed = seedOf('bitmaps')
const steps = campaign('bitmap model', { short: 120, long: 50_000 })
const names = ['a', 'b', 'c']

const bitAt = (bytes: Buffer, at: number): number => ((bytes[at >> 3] ?? 0) >> (7 - (at & 7))) & 1
const grown = (bytes: Buffer, length: number): Buffer => Buffer.concat([bytes], Math.max(length, bytes.length))

function combined(operator: Operator, [first, ...others]: Buffer[]): Buffer {
  const result = grown(first as Buffer, Math.max(0, ...others.map(({ length }) => length)))
  if (operator === 'NOT') return Buffer.from(result.map((byte) => ~byte))
  for (const other of others) {
    for (let i = 0; i < result.length; i++) {
      const [a, b] = [result[i] as number, other[i] ?? 0]
      result[i] = operator === 'AND' ? a & b : operator === 'OR' ? a | b : a ^ b
    }
  }
  return result
}

class Model {
  readonly store: MemoryStore
  readonly #values = new Map<string, Buffer>()
  readonly #span: number

  constructor(span: number) {
    this.store = new MemoryStore(seed + span)
    this.store.coldShare = 0.2
    this.#span = span
  }

  below(end: number): number {
    return Math.floor(this.store.random() * end)
  }

  /** Half of them lie at the edge of a page. */
  position(): number {
    const at = this.below(this.#span)
    return this.below(2) === 0 ? at : Math.max(0, at - (at % 1_024) - 8 + this.below(10))
  }

  open(name: string): Bitmap {
    return new Bitmap(this.store, Buffer.from(name), this.store.get(Buffer.from(name)))
  }

  value(name: string): Buffer {
    return this.#values.get(name) ?? Buffer.alloc(0)
  }

  change(name: string, length: number, write: (bitmap: Bitmap, value: Buffer) => void): void {
    const [bitmap, value] = [this.open(name), grown(this.value(name), length)]
    finish(bitmap.prepare(length, value.length > plainBytesMax))
    write(bitmap, value)
    finish(bitmap.save())
    this.#values.set(name, value)
  }

  writeField(name: string): void {
    const field = { position: 8 * this.position() + this.below(8), bits: 1 + this.below(64), isSigned: false }
    const bits = Array.from({ length: field.bits }, () => this.below(this.below(3)))
    const number = BigInt(`0b${bits.join('')}`)
    this.change(name, lengthFor(field), (bitmap, value) => {
      const before = bits.map((_, i) => bitAt(value, field.position + i)).join('')
      expect(retried(() => readField(bitmap, field))).toBe(BigInt(`0b${before}`))
      retried(() => writeField(bitmap, field, number))
      for (const [i, bit] of bits.entries()) {
        const at = field.position + i
        value[at >> 3] = (value[at >> 3] as number) ^ ((bit ^ bitAt(value, at)) << (7 - (at & 7)))
      }
    })
  }

  writeBytes(name: string): void {
    const [start, bytes] = [this.position(), Buffer.alloc(1 + this.below(5_000), [0, 0, 255, 17][this.below(4)])]
    this.change(name, start + bytes.length, (bitmap, value) => {
      finish(bitmap.writeLong(start, bytes))
      value.set(bytes, start)
    })
  }

  combine(name: string): void {
    const operator = operators[this.below(4)] as Operator
    const sources = Array.from(
      { length: operator === 'NOT' ? 1 : 1 + this.below(3) },
      () => names[this.below(3)] as string
    )
    const value = combined(
      operator,
      sources.map((source) => this.value(source))
    )
    const [combination, result] = [new BitOperation(operator), new Bitmap(this.store, Buffer.from(name), undefined)]
    for (const source of sources) finish(combination.add(this.open(source)))
    finish(result.prepare(combination.length, combination.length > plainBytesMax))
    finish(combination.into(result))
    this.delete(name)
    finish(result.save())
    this.#values.set(name, value)
  }

  copy(name: string): void {
    const source = names.find((other) => other !== name && this.open(other).id !== undefined)
    if (source === undefined) return
    finish(copyPagedTo(this.open(source), this.store, Buffer.from(name)))
    this.#values.set(name, this.value(source))
  }

  delete(name: string): void {
    retried(() => deleteSubkeysAt(this.store, Buffer.from(name)))
    this.store.delHead(Buffer.from(name))
    this.#values.delete(name)
  }

  check(name: string): void {
    const [bitmap, value] = [this.open(name), this.value(name)]
    const read = Buffer.alloc(bitmap.length)
    finish(bitmap.copyInto(read, 0))
    expect(read.equals(value)).toBe(true)
    const head = this.store.get(bitmap.key)
    if (head?.isTyped === true) finish(verifyBitmap(this.store, bitmap.key, head))
    const start = 8 * this.position() + this.below(8)
    const end = Math.min(8 * value.length, start + 1 + this.below([10, 30_000][this.below(2)] as number))
    if (start >= end) return
    const bits = Uint8Array.from({ length: end - start }, (_, i) => bitAt(value, start + i))
    expect(finish(countOnes(bitmap, start, end))).toBe(bits.reduce((sum, bit) => sum + bit, 0))
    for (const bit of [0, 1])
      expect(finish(firstBit(bitmap, bit === 1, start, end))).toBe(
        bits.includes(bit) ? start + bits.indexOf(bit) : undefined
      )
  }
}

test.each([4_200, 200_000])(`bitmaps of up to %i bytes equal their model (seed ${seed})`, (span) => {
  const model = new Model(span)
  const operations = ['writeField', 'writeField', 'writeField', 'writeBytes', 'combine', 'copy', 'delete'] as const
  for (let step = 0; step < steps; step++) {
    const name = names[model.below(3)] as string
    model[operations[model.below(operations.length)] as 'copy'](name)
    model.check(name)
  }
  for (const name of names) model.delete(name)
  expect(model.store.subkeys.size).toBe(0)
})
