// Stack: the stack of a Lua thread, as a library function or the interpreter sees it. Values are pushed through Lua's
// C API, and read straight from the memory, where a *slot* is the address of a value. The offsets in bytes are:
//
//   lua_State   top 8, base 12, global state 16      value   number or address 0, type 8; size 16
//   string      hash 8, length 12, bytes 16          node    value 0, key 16, next 28; size 32
//   table       marked 5, log2 of the number of nodes 7, array 12, nodes 16, size of the array 28
import { Exhausted } from './host.ts'
import type { CApi, Sandbox } from './sandbox.ts'

/** `undefined` is nil, and `null` is `cjson.null`. A string has one latin1 character for each byte. */
export type Scalar = undefined | null | boolean | number | string
/** A value that stays in Lua. */
export interface Reference {
  readonly type: 'table' | 'function' | 'userdata' | 'thread'
  readonly address: number
}
export type Value = Scalar | Reference

/** Returns its results, or their number if it has pushed them. Arguments count from 1. */
export type LibraryFunction = (stack: Stack) => readonly Scalar[] | number
export type Library = Readonly<Record<string, LibraryFunction>>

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

export const types = { nil: 0, boolean: 1, null: 2, number: 3, string: 4, table: 5 } as const
const referenceTypes = ['table', 'function', 'userdata', 'thread'] as const

export const isTable = (value: Value): value is Reference => typeof value === 'object' && value?.type === 'table'

export class Stack {
  /** The number of arguments. */
  readonly count: number
  readonly sandbox: Sandbox
  readonly c: CApi
  readonly state: number
  #chargedBytes = 0

  constructor(sandbox: Sandbox, state: number) {
    this.sandbox = sandbox
    this.c = sandbox.c
    this.state = state
    this.count = (this.word(state + 8) - this.word(state + 12)) >> 4
  }

  word(address: number): number {
    return this.sandbox.words[address >> 2] as number
  }

  /** The slot of an argument, or of a value counted from the top. Slot 0 holds nil. A push can move the slots. */
  slot(index: number): number {
    if (index < 0) return this.word(this.state + 8) + 16 * index
    return index > this.count ? 0 : this.word(this.state + 12) + 16 * (index - 1)
  }

  typeAt(slot: number): number {
    return slot === 0 ? types.nil : this.word(slot + 8)
  }

  valueAt(slot: number): Value {
    const type = this.typeAt(slot)
    const address = this.word(slot)
    const length = type === types.string ? this.word(address + 12) : 0
    this.charge(length)
    if (type === types.string) return this.sandbox.bytes.latin1Slice(address + 16, address + 16 + length)
    if (type === types.number) return this.sandbox.doubles[slot >> 3]
    if (type >= types.table) return { type: referenceTypes[type - types.table] ?? 'userdata', address }
    if (type === types.boolean) return address !== 0
    return type === types.null ? null : undefined
  }

  /** A copy of the string in this slot. */
  bytesAt(slot: number): Buffer {
    const start = this.word(slot) + 16
    const length = this.word(start - 4)
    this.charge(length, 32)
    return copyOf(this.sandbox.bytes, start, length)
  }

  /** The slot of `table[index]`, for a positive integer. */
  item({ address }: Reference, index: number): number {
    if (index <= this.word(address + 28)) return this.word(address + 12) + 16 * (index - 1)
    double[0] = index
    const hash = ((halves[0] as number) + (halves[1] as number)) >>> 0
    let node = this.word(address + 16) + 32 * (hash % ((this.#nodeCount(address) - 1) | 1))
    while (node !== 0 && (this.word(node + 24) !== types.number || this.sandbox.doubles[(node + 16) >> 3] !== index))
      node = this.word(node + 28)
    return node
  }

  /** The entries of a table in the order of Lua's `next`, or only those outside of its array. */
  pairs({ address }: Reference, withArray = true): [key: Value, slot: number][] {
    const pairs: [Value, number][] = []
    const [size, nodeCount] = [withArray ? this.word(address + 28) : 0, this.#nodeCount(address)]
    this.charge(16 * (size + nodeCount))
    for (let i = 1, slot = this.word(address + 12); i <= size; i++, slot += 16)
      if (this.typeAt(slot) !== types.nil) pairs.push([i, slot])
    for (let i = 0, node = this.word(address + 16); i < nodeCount; i++, node += 32)
      if (this.typeAt(node) !== types.nil) pairs.push([this.valueAt(node + 16), node])
    return pairs
  }

  value(index: number): Value {
    return this.valueAt(this.slot(index))
  }

  /** Whether the argument exists and is not nil. */
  has(index: number): boolean {
    return this.typeAt(this.slot(index)) !== types.nil
  }

  /** Raises a Lua error for an argument of another type, like `string`. */
  number(index: number): number {
    return this.c.luaL_checknumber(this.state, index)
  }

  /** The argument as Lua converts it to a number, if it can. */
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

  /** Accounts for the time and memory of one value with this many bytes. Every loop over values has to call it. */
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

  /** Pushes a part of a string that is on the stack. */
  pushPart(address: number, length: number): void {
    this.c.lua_pushlstring(this.state, address, length)
  }

  pushRegistered(place: number): void {
    this.c.lua_rawgeti(this.state, registryIndex, place)
  }

  /** Makes room for this many values. A function has room for 20 from the start. */
  reserve(count: number): void {
    if (this.c.lua_checkstack(this.state, count) !== 0) return
    this.c.lua_settop(this.state, 0)
    this.fail('stack overflow')
  }

  pushTable(arraySize = 0): void {
    this.c.lua_createtable(this.state, arraySize, 0)
  }

  /** Moves the key and the value on the top into the table below them. */
  setField(): void {
    this.c.lua_rawset(this.state, -3)
  }

  /** Moves the value on the top into the table below it. */
  setItem(index: number): void {
    this.c.lua_rawseti(this.state, -2, index)
  }

  /** Pushes a table with one field, such as `{ok = 'OK'}`. `place` is that of the field's name. */
  pushTagged(place: number, value: Scalar): void {
    this.c.lua_createtable(this.state, 0, 1)
    this.pushRegistered(place)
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

  /** Raises the value on the top. */
  raise(): never {
    return this.c.lua_error(this.state) as never
  }

  /** Raises a message with the position of the caller, or with `level` 0 that of the running function. */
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

  #nodeCount(table: number): number {
    return 1 << (this.sandbox.bytes[table + 7] as number)
  }
}

const double = new Float64Array(1)
const halves = new Uint32Array(double.buffer)

/** Short copies are views of Node's pool of buffers, which is never reused. */
export function copyOf(bytes: Buffer, start: number, length: number): Buffer {
  const copy = Buffer.allocUnsafe(length)
  if (length > 48) bytes.copy(copy, 0, start, start + length)
  else for (let i = 0; i < length; i++) copy[i] = bytes[start + i] as number
  return copy
}
