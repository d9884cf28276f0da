// The library `cmsgpack` (lua-cmsgpack): MessagePack without the types bin and ext.
import { floatBytes, floatFrom, integerBytes, integerFrom } from '../numbers.ts'
import { isTable, type Library, type Slot, type Stack, type Value } from '../stack.ts'

/** Deeper tables are packed as nil, which also ends cycles. */
const packDepthMax = 16
const unpackDepthMax = 1_000

/** For each type, the first byte of the form with the number inside, and of the forms with `sizes` further bytes. */
const forms = {
  unsigned: { fixed: 0x00, fixedCount: 128, first: 0xcc, sizes: [1, 2, 4, 8] },
  signed: { fixed: 0xe0, fixedCount: 32, first: 0xd0, sizes: [1, 2, 4, 8] },
  string: { fixed: 0xa0, fixedCount: 32, first: 0xd9, sizes: [1, 2, 4] },
  array: { fixed: 0x90, fixedCount: 16, first: 0xdc, sizes: [2, 4] },
  map: { fixed: 0x80, fixedCount: 16, first: 0xde, sizes: [2, 4] }
}

/** For each first byte, its type, and the number in it or the size of the number after it. */
const heads: ({ type: string; number: number; size: number } | undefined)[] = Array(256).fill(undefined)
for (const [type, { fixed, fixedCount, first, sizes }] of Object.entries(forms)) {
  for (let i = 0; i < fixedCount; i++) heads[fixed + i] = { type, number: type === 'signed' ? i - 32 : i, size: 0 }
  for (const [i, size] of sizes.entries()) heads[first + i] = { type, number: 0, size }
}

export const cmsgpack: Library = {
  pack: (stack) => {
    if (stack.count === 0) stack.failArgument(0, 'MessagePack pack needs input.')
    return [stack.eachArgument((index) => pack(stack, stack.value(index), 0)).join('')]
  },
  unpack: (stack) => unpack(stack, 0, 0),
  unpack_one: (stack) => unpack(stack, 1, stack.has(2) ? stack.number(2) | 0 : 0),
  unpack_limit: (stack) => unpack(stack, stack.number(2) | 0, stack.has(3) ? stack.number(3) | 0 : 0)
}

function pack(stack: Stack, value: Value, depth: number): string {
  if (typeof value === 'string') return headOf('string', value.length) + value
  if (typeof value === 'boolean') return value ? '\xc3' : '\xc2'
  if (typeof value === 'number') return packNumber(value)
  if (!isTable(value) || depth === packDepthMax) return '\xc0'
  const pairs = stack.pairs(value)
  const isArray = pairs.every(
    ([key]) => typeof key === 'number' && Number.isInteger(key) && key >= 1 && key <= pairs.length
  )
  const packAt = (slot: Slot) => pack(stack, stack.valueAt(slot), depth + 1)
  let bytes = headOf(isArray ? 'array' : 'map', pairs.length)
  if (isArray) for (let i = 1; i <= pairs.length; i++) bytes += packAt(stack.item(value, i))
  else for (const [key, slot] of pairs) bytes += pack(stack, key, depth + 1) + packAt(slot)
  return bytes
}

function packNumber(value: number): string {
  if (Number.isInteger(value) && value >= -(2 ** 63) && value < 2 ** 63)
    return headOf(value < 0 ? 'signed' : 'unsigned', value)
  return Math.fround(value) === value ? `\xca${floatBytes(value, 4)}` : `\xcb${floatBytes(value, 8)}`
}

function headOf(type: keyof typeof forms, number: number): string {
  const { fixed, fixedCount, first, sizes } = forms[type]
  if (number >= -fixedCount && number < fixedCount) return String.fromCharCode(fixed | (number & 0xff))
  const index = sizes.findIndex((size) => number < 2 ** (8 * size) && 2 * number >= -(2 ** (8 * size)))
  return String.fromCharCode(first + index) + integerBytes(number, sizes[index] as number)
}

/** With a limit or an offset, the first result is the next offset, or -1 at the end. */
function unpack(stack: Stack, limit: number, offset: number): number {
  const bytes = stack.string(1)
  if (offset < 0 || limit < 0)
    stack.fail(`Invalid request to unpack with offset of ${offset} and limit of ${bytes.length}.`)
  if (offset > bytes.length) stack.fail(`Start offset ${offset} greater than input length ${bytes.length}.`)
  const isAll = limit === 0 && offset === 0
  const unpacker = new Unpacker(stack, bytes, offset)
  let count = 0
  for (; unpacker.at < bytes.length && (isAll || count < limit); count++) unpacker.next(0)
  if (isAll) return count
  stack.push(unpacker.at === bytes.length ? -1 : unpacker.at)
  stack.sink(count)
  return count + 1
}

class Unpacker {
  at: number
  readonly #stack: Stack
  readonly #bytes: string

  constructor(stack: Stack, bytes: string, at: number) {
    this.#stack = stack
    this.#bytes = bytes
    this.at = at
  }

  /** Pushes the next value. */
  next(depth: number): void {
    const stack = this.#stack
    if (depth > unpackDepthMax) stack.fail('The input is nested too deeply.')
    if (depth === 0) stack.reserve(2)
    const byte = this.#bytes.charCodeAt(this.#skip(1))
    if (byte === 0xc0) stack.push(undefined)
    else if (byte === 0xc2 || byte === 0xc3) stack.push(byte === 0xc3)
    else if (byte === 0xca || byte === 0xcb) stack.push(floatFrom(this.#take(byte === 0xca ? 4 : 8)))
    else {
      const { type, size, number: fixed } = heads[byte] ?? stack.fail('Bad data format in input.')
      const number = size === 0 ? fixed : integerFrom(this.#take(size), type === 'signed' || size === 8)
      if (type === 'array' || type === 'map') this.#table(type, number, depth + 1)
      else if (type === 'string') stack.pushPart(this.#bytes, this.#skip(number), number)
      else stack.push(number)
    }
  }

  #table(type: 'array' | 'map', count: number, depth: number): void {
    this.#stack.reserve(4)
    this.#stack.pushTable()
    for (let i = 1; i <= count; i++) {
      if (type === 'array') this.#stack.push(i)
      else this.next(depth)
      this.next(depth)
      this.#stack.setField()
    }
  }

  #take(length: number): string {
    return this.#bytes.slice(this.#skip(length), this.at)
  }

  /** Returns the position of the skipped bytes. */
  #skip(length: number): number {
    this.#stack.charge()
    this.at += length
    if (this.at > this.#bytes.length) this.#stack.fail('Missing bytes in input.')
    return this.at - length
  }
}
