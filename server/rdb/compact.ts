// The compact encodings of Redis: strings of the RDB format that contain several items. Numbers are little-endian unless
// marked. An integer item stands for its decimal text.
//
//   listpack = bytes u32 · count u16 · { encoding · data · length of these two, to be read backwards } · FF
//   ziplist  = bytes u32 · offset of the last item u32 · count u16 · { length of the previous item · encoding · data } · FF
//   zipmap   = count u8 · { length · field · length · free u8 · value · free bytes } · FF
//   intset   = width u32 · count u32 · ascending integers
//
// A count of FFFF, in a zipmap from FE on, means that the items have to be counted.
import { malformed } from './input.ts'

/** It checks the string while it yields the items. @throws RdbFault */
export type Items = (bytes: Buffer) => Generator<Buffer, void>

const end = 0xff
const uncounted = 0xffff

class Cursor {
  at = 0
  readonly #bytes: Buffer
  readonly #name: string

  constructor(bytes: Buffer, name: string) {
    this.#bytes = bytes
    this.#name = name
  }

  /** Whether an item follows. Otherwise the mark of the end has to be the last byte. */
  get hasItem(): boolean {
    if (this.#bytes[this.at] !== end) return true
    this.check(this.at === this.#bytes.length - 1)
    return false
  }

  check(isValid: boolean): void {
    if (!isValid) malformed(`${this.#name} is damaged`)
  }

  take(count: number): Buffer {
    return this.#bytes.subarray(this.#skip(count), this.at)
  }

  unsigned(width: number): number {
    return this.#bytes.readUIntLE(this.#skip(width), width)
  }

  signed(width: number): number | bigint {
    const at = this.#skip(width)
    return width === 8 ? this.#bytes.readBigInt64LE(at) : this.#bytes.readIntLE(at, width)
  }

  /** A length of one byte, or FE and four bytes. */
  length(): number {
    const first = this.unsigned(1)
    this.check(first !== end)
    return first < 0xfe ? first : this.unsigned(4)
  }

  #skip(count: number): number {
    this.check(count <= this.#bytes.length - this.at)
    this.at += count
    return this.at - count
  }
}

const textOf = (number: number | bigint): Buffer => Buffer.from(String(number), 'latin1')

export function* listpackItems(bytes: Buffer): Generator<Buffer, void> {
  const cursor = new Cursor(bytes, 'a listpack')
  cursor.check(cursor.unsigned(4) === bytes.length)
  const announced = cursor.unsigned(2)
  let count = 0
  for (; cursor.hasItem; count++) {
    const start = cursor.at
    const item = listpackItem(cursor)
    const length = cursor.at - start
    let backwards = 0
    // Redis writes some lengths with a leading zero.
    for (let i = 0; i < 5 && backwards < length; i++) backwards = backwards * 128 + (cursor.unsigned(1) & 127)
    cursor.check(backwards === length)
    yield item
  }
  cursor.check(announced === uncounted || announced === count)
}

const listpackWidths: Readonly<Record<number, number>> = { 241: 2, 242: 3, 243: 4, 244: 8 }

function listpackItem(cursor: Cursor): Buffer {
  const first = cursor.unsigned(1)
  if (first < 0x80) return textOf(first)
  if (first < 0xc0) return cursor.take(first & 0x3f)
  // A signed integer of 13 bits.
  if (first < 0xe0) return textOf((((first << 8) | cursor.unsigned(1)) << 19) >> 19)
  if (first < 0xf0) return cursor.take(((first & 0x0f) << 8) | cursor.unsigned(1))
  if (first === 0xf0) return cursor.take(cursor.unsigned(4))
  return textOf(cursor.signed(listpackWidths[first] ?? malformed('a listpack is damaged')))
}

export function* ziplistItems(bytes: Buffer): Generator<Buffer, void> {
  const cursor = new Cursor(bytes, 'a ziplist')
  cursor.check(cursor.unsigned(4) === bytes.length)
  const [lastAt, announced] = [cursor.unsigned(4), cursor.unsigned(2)]
  let [count, start] = [0, cursor.at]
  for (; cursor.hasItem; count++) {
    const previousBytes = cursor.at - start
    start = cursor.at
    cursor.check(cursor.length() === previousBytes)
    yield ziplistItem(cursor)
  }
  cursor.check(start === lastAt && (announced === uncounted || announced === count))
}

const ziplistWidths: Readonly<Record<number, number>> = { 192: 2, 208: 4, 224: 8, 240: 3, 254: 1 }

function ziplistItem(cursor: Cursor): Buffer {
  const first = cursor.unsigned(1)
  if (first < 0x40) return cursor.take(first)
  if (first < 0x80) return cursor.take(((first & 0x3f) << 8) | cursor.unsigned(1))
  if (first < 0xc0) return cursor.take(cursor.take(4).readUInt32BE())
  if (first >= 0xf1 && first <= 0xfd) return textOf(first - 0xf1)
  return textOf(cursor.signed(ziplistWidths[first] ?? malformed('a ziplist is damaged')))
}

export function* zipmapItems(bytes: Buffer): Generator<Buffer, void> {
  const cursor = new Cursor(bytes, 'a zipmap')
  const announced = cursor.unsigned(1)
  let count = 0
  for (; cursor.hasItem; count++) {
    yield cursor.take(cursor.length())
    const [length, free] = [cursor.length(), cursor.unsigned(1)]
    yield cursor.take(length + free).subarray(0, length)
  }
  cursor.check(announced >= 0xfe || announced === count)
}

export function* intsetItems(bytes: Buffer): Generator<Buffer, void> {
  const cursor = new Cursor(bytes, 'an intset')
  const [width, count] = [cursor.unsigned(4), cursor.unsigned(4)]
  cursor.check([2, 4, 8].includes(width) && cursor.at + width * count === bytes.length)
  for (let i = 0, previous: number | bigint = Number.NEGATIVE_INFINITY; i < count; i++) {
    const number = cursor.signed(width)
    cursor.check(number > previous)
    previous = number
    yield textOf(number)
  }
}
