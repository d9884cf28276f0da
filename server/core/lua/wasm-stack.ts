// WasmStack: the stack of a Lua thread in WebAssembly. Values are pushed through Lua's C API,
// and read straight from the memory, where a *slot* is the address of a value. The offsets in bytes are:
//
//   lua_State   top 8, base 12, global state 16      value   number or address 0, type 8; size 16
//   string      hash 8, length 12, bytes 16          node    value 0, key 16, next 28; size 32
//   table       marked 5, log2 of the number of nodes 7, array 12, nodes 16, size of the array 28
import { checkHeap, heapCosts } from '../../../lib/internal/base.ts'
import { Exhausted } from './host.ts'
import type { CApi, Sandbox } from './sandbox.ts'
import { type Reference, type Scalar, type Stack, type Tag, types, type Value } from './stack.ts'

export const registryIndex = -10_000
export const globalsIndex = -10_002
/** The places in Lua's registry of the values that the prelude returns. From KEYS on, they are these names. */
export const places = {
  format: 1,
  dump: 2,
  errorHandler: 3,
  register: 4,
  makeRoom: 5,
  KEYS: 6,
  ARGV: 7,
  ok: 8,
  err: 9,
  double: 10
}

const uncheckedBytes = 2 ** 17
const referenceTypes = ['table', 'function', 'userdata', 'thread'] as const

interface Addressed extends Reference {
  readonly address: number
}

export class WasmStack implements Stack {
  readonly count: number
  readonly sandbox: Sandbox
  readonly c: CApi
  readonly state: number
  #chargedBytes = 0
  /** The text and the elements that the function has read. It may join them in one allocation. */
  #readBytes = 0
  #checkedBytes = 0

  constructor(sandbox: Sandbox, state: number) {
    this.sandbox = sandbox
    this.c = sandbox.c
    this.state = state
    this.count = (this.word(state + 8) - this.word(state + 12)) >> 4
  }

  word(address: number): number {
    return this.sandbox.words[address >> 2] as number
  }

  /** Slot 0 holds nil. A push can move the slots. */
  slot(index: number): number {
    if (index < 0) return this.word(this.state + 8) + 16 * index
    return index > this.count ? 0 : this.word(this.state + 12) + 16 * (index - 1)
  }

  typeAt(slot: number): number {
    return slot === 0 ? types.nil : this.word(slot + 8)
  }

  valueAt(slot: number): Scalar | Addressed {
    const type = this.typeAt(slot)
    const address = this.word(slot)
    const length = type === types.string ? this.word(address + 12) : 0
    this.charge(length)
    this.#hold(length)
    if (type === types.string) return this.sandbox.bytes.latin1Slice(address + 16, address + 16 + length)
    if (type === types.number) return this.sandbox.doubles[slot >> 3]
    if (type >= types.table) return { type: referenceTypes[type - types.table] ?? 'userdata', address }
    if (type === types.boolean) return address !== 0
    return type === types.null ? null : undefined
  }

  bytesAt(slot: number): Buffer {
    const start = this.word(slot) + 16
    const length = this.word(start - 4)
    this.charge(length, 32)
    this.#hold(0)
    return copyOf(this.sandbox.bytes, start, length)
  }

  item({ address }: Addressed, index: number): number {
    if (index <= this.word(address + 28)) return this.word(address + 12) + 16 * (index - 1)
    double[0] = index
    const hash = ((halves[0] as number) + (halves[1] as number)) >>> 0
    let node = this.word(address + 16) + 32 * (hash % ((this.#nodeCount(address) - 1) | 1))
    while (node !== 0 && (this.word(node + 24) !== types.number || this.sandbox.doubles[(node + 16) >> 3] !== index))
      node = this.word(node + 28)
    return node
  }

  pairs({ address }: Addressed, withArray = true): [key: Value, slot: number][] {
    const pairs: [Value, number][] = []
    const size = withArray ? this.word(address + 28) : 0
    const nodeCount = this.#nodeCount(address)
    this.charge(16 * (size + nodeCount))
    for (let i = 1, slot = this.word(address + 12); i <= size; i++, slot += 16) {
      if (this.typeAt(slot) === types.nil) continue
      this.#hold(0)
      pairs.push([i, slot])
    }
    for (let i = 0, node = this.word(address + 16); i < nodeCount; i++, node += 32)
      if (this.typeAt(node) !== types.nil) pairs.push([this.valueAt(node + 16), node])
    return pairs
  }

  value(index: number): Value {
    return this.valueAt(this.slot(index))
  }

  has(index: number): boolean {
    return this.typeAt(this.slot(index)) !== types.nil
  }

  number(index: number): number {
    return this.c.luaL_checknumber(this.state, index)
  }

  asNumber(index: number): number | undefined {
    if (index > this.count) this.c.luaL_checkany(this.state, index)
    const value = this.value(index)
    if (typeof value !== 'string') return typeof value === 'number' ? value : undefined
    // The C library parses a number with emulated 128-bit floats.
    if (/^-?\d{1,17}(\.\d{1,17})?$/.test(value)) return Number(value)
    return this.c.lua_isnumber(this.state, index) === 0 ? undefined : this.number(index)
  }

  string(index: number): string {
    if (this.typeAt(this.slot(index)) !== types.string) this.c.luaL_checklstring(this.state, index, 0)
    return this.value(index) as string
  }

  eachArgument<T>(read: (index: number) => T): T[] {
    const results: T[] = []
    for (let index = 1; index <= this.count; index++) results.push(read(index))
    return results
  }

  burn(amount: number): void {
    this.sandbox.burn(amount)
  }

  charge(bytes = 0, bytesPerFuel = 4): void {
    this.sandbox.burn(15 + bytes / bytesPerFuel)
    this.#chargedBytes += 64 + bytes
    if (this.#chargedBytes > this.sandbox.heapBytes) throw new Exhausted()
  }

  push(value: Scalar): void {
    if (typeof value === 'string') this.pushBytes(value)
    else if (typeof value === 'number') this.c.lua_pushnumber(this.state, value)
    else if (typeof value === 'boolean') this.c.lua_pushboolean(this.state, Number(value))
    else if (value === null) this.c.lua_pushlightuserdata(this.state, 0)
    else this.c.lua_pushnil(this.state)
  }

  pushBytes(data: Uint8Array | string, from = 0, length = data.length): void {
    const start = this.sandbox.write(data, from, length)
    this.c.lua_pushlstring(this.state, start, length)
    this.sandbox.release(start)
  }

  pushPart(_text: string, from: number, length: number): void {
    this.c.lua_pushlstring(this.state, this.word(this.slot(1)) + 16 + from, length)
  }

  pop(): void {
    this.c.lua_settop(this.state, -2)
  }

  dropArguments(): void {
    this.c.lua_settop(this.state, 0)
  }

  sink(count: number): void {
    this.c.lua_insert(this.state, -1 - count)
  }

  formatted(directive: string, value: number | string): string {
    this.pushRegistered(places.format)
    this.push(directive)
    this.push(value)
    this.c.lua_call(this.state, 2, 1)
    const text = this.value(-1) as string
    this.pop()
    return text
  }

  pushRegistered(place: number): void {
    this.c.lua_rawgeti(this.state, registryIndex, place)
  }

  reserve(count: number): void {
    if (this.c.lua_checkstack(this.state, count) !== 0) return
    this.dropArguments()
    this.fail('stack overflow')
  }

  pushTable(arraySize = 0): void {
    this.c.lua_createtable(this.state, arraySize, 0)
  }

  setField(): void {
    this.c.lua_rawset(this.state, -3)
  }

  setItem(index: number): void {
    this.c.lua_rawseti(this.state, -2, index)
  }

  pushTagged(tag: Tag, value: Scalar): void {
    this.c.lua_createtable(this.state, 0, 1)
    this.pushRegistered(places[tag])
    this.push(value)
    this.setField()
  }

  /** Pushes source text or bytecode as a function. Returns false, and pushes a message, if it does not compile. */
  load(code: string, name: string): boolean {
    const start = this.sandbox.write(`${code}${name}\0`)
    const status = this.c.luaL_loadbuffer(this.state, start, code.length, start + code.length)
    this.sandbox.release(start)
    return status === 0
  }

  raise(): never {
    return this.c.lua_error(this.state) as never
  }

  fail(message: string, level = 1): never {
    this.c.lua_checkstack(this.state, 2)
    this.c.luaL_where(this.state, level)
    this.push(message)
    this.c.lua_concat(this.state, 2)
    return this.raise()
  }

  failArgument(index: number, message: string): never {
    this.push(message)
    return this.c.luaL_argerror(this.state, index, this.word(this.slot(-1)) + 16) as never
  }

  /** Precedes the reading of a value. A thread that fills its heap with a large allocation ends the whole process. */
  #hold(textBytes: number): void {
    this.#readBytes += heapCosts.element + textBytes
    if (this.#readBytes - this.#checkedBytes < uncheckedBytes) return
    this.#checkedBytes = this.#readBytes
    checkHeap('script', this.#chargedBytes, this.#readBytes)
  }

  #nodeCount(table: number): number {
    return 1 << (this.sandbox.bytes[table + 7] as number)
  }
}

const double = new Float64Array(1)
const halves = new Uint32Array(double.buffer)

/** By default, short copies are views of Node's pool of buffers, which is never reused. */
export function copyOf(
  bytes: Buffer,
  start: number,
  length: number,
  copy: Buffer = Buffer.allocUnsafe(length)
): Buffer {
  if (length > 48) bytes.copy(copy, 0, start, start + length)
  else for (let i = 0; i < length; i++) copy[i] = bytes[start + i] as number
  return copy
}
