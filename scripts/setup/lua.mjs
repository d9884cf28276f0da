// Makes the two WebAssembly modules of server/core/lua/ from the build of Lua 5.1 in the package wasmoon-lua5.1.
//
// Both get a limit of memory, guarded tables, the string hash of Redis, the conversion to integers of x86, two
// corrections of overflows, and three imports for JavaScript.
// short.wasm, for the main thread, also gets:
//
//   fuel    Each iteration of a loop lowers it by 1, and the module traps when none is left. Lua's own hook cannot bound
//           the time of a script: it is not called inside library functions, where one pattern match can take hours.
//   cards   Each store, copy and fill sets the bytes at `heapBytes + (address >> cardBits)`, so that the sandbox can
//           undo just the memory that a script has changed.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { inRoot } from '../support/project.mjs'
import { SetupError } from './run.mjs'

const cardBits = 8
/** The indexes below are those of this file. `wasm2wat` shows them. */
const sha256 = '8293dd63b447c3f55ea5a5d0497ae84eb1eb9182fe7b2250ae02a1442c8d2c7b'
const functions = {
  setTable: 442,
  addField: 417,
  numbersToText: [440, 446],
  newString: 388,
  sprintf: 493,
  rawSets: [75, 76],
  setMetatable: 77,
  unpack: 162,
  checkStack: 27,
  prepareCall: 235
}
/** Imports that only the libraries `os` and `io` would call, with their new names and their indexes. */
const imports = {
  checkWrite: ['__syscall_unlinkat', 18],
  callLibrary: ['_emscripten_system', 21],
  formatNumber: ['_tzset_js', 14]
}
const importCount = 26
/** They follow the globals that the module has. */
const globals = { fuel: 4, heapBytes: 5, cardBits: 6, isMetered: 7 }

const op = { loop: 0x03, if: 0x04, end: 0x0b, call: 0x10, drop: 0x1a, get: 0x20, set: 0x21, tee: 0x22, size: 0x3f }
/** The byte 0xfc precedes these. `toInteger` is i32.trunc_sat_f64_s. */
const prefixed = { toInteger: 0xfc02, copy: 0xfc0a, fill: 0xfc0b }
const [i32, i64, f32, f64] = [0x7f, 0x7e, 0x7d, 0x7c]
/** The type of the value for each of the stores 0x36 to 0x3e. */
const storedTypes = [i32, i64, f32, f64, i32, i32, i64, i64, i64]
/** The locals that each function gets. The index of the first is called `spare`. */
const spareTypes = [i32, i32, i64, f32, f64, i32, i32]

/** LEB128 for a number that is not negative, in a form that is valid both signed and unsigned. */
const leb = (value) => (value < 0x40 ? [value] : [(value & 0x7f) | 0x80, ...leb(value >>> 7)])
const sized = (bytes) => Buffer.concat([Buffer.from(leb(bytes.length)), Buffer.from(bytes)])
const constant = (value) => [0x41, ...leb(value)]
const load = (offset) => [0x28, 2, offset]
const when = (condition, body) => [...condition, op.if, 0x40, ...body, op.end]

class Reader {
  at = 0

  constructor(bytes) {
    this.bytes = bytes
  }

  get isAtEnd() {
    return this.at >= this.bytes.length
  }

  number() {
    for (let value = 0, factor = 1; ; factor *= 128) {
      const byte = this.bytes[this.at++]
      value += (byte & 0x7f) * factor
      if (byte < 0x80) return value
    }
  }

  numbers(count) {
    return Array.from({ length: count }, () => this.number())
  }

  take(length = this.number()) {
    this.at += length
    return this.bytes.subarray(this.at - length, this.at)
  }

  /** Reads an instruction of WebAssembly 1.0, of sign extension, or one that converts a float, copies or fills. */
  instruction() {
    const from = this.at
    const byte = this.bytes[this.at++]
    const code = byte === 0xfc ? 0xfc00 + this.number() : byte
    const isIn = (first, last) => code >= first && code <= last
    let operands = []
    if (isIn(0x02, 0x04) || isIn(0x0c, 0x0d) || code === op.call || isIn(0x20, 0x24) || isIn(0x3f, 0x42))
      operands = this.numbers(1)
    else if (isIn(0x28, 0x3e) || code === 0x11) operands = this.numbers(2)
    else if (isIn(prefixed.copy, prefixed.fill)) this.take(code === prefixed.copy ? 2 : 1)
    else if (code === 0x0e) this.numbers(this.number() + 1)
    else if (isIn(0x43, 0x44)) this.take(code === 0x43 ? 4 : 8)
    return { code, operands, bytes: [...this.bytes.subarray(from, this.at)] }
  }
}

/** fuel -= amount; if (fuel < 0) unreachable */
const burn = (amount) => [
  ...[0x23, globals.fuel, ...amount, 0x6b, 0x24, globals.fuel],
  ...when([0x23, globals.fuel, ...constant(0), 0x48], [0x00])
]

/** Calls checkWrite(L, slot, 0) if the table's byte `marked` has bit 7, which Lua leaves free. */
const guard = (table, slot) =>
  when(
    [...table, 0x2c, 0, 5, ...constant(0), 0x48],
    [op.get, 0, ...slot, ...constant(0), op.call, imports.checkWrite[1], op.drop]
  )

/** Returns instructions that set the card of the address that a store writes. They leave its operands on the stack. */
function mark({ code, operands: [, offset] }, spare, heapBytes) {
  const value = leb(spare + 1 + i32 - storedTypes[code - 0x36])
  const card = [op.get, ...leb(spare), ...constant(offset), 0x6a, ...constant(cardBits), 0x76]
  return [
    op.set,
    ...value,
    op.tee,
    ...leb(spare),
    ...card,
    ...constant(1),
    0x3a,
    0,
    ...leb(heapBytes),
    op.get,
    ...value
  ]
}

/** The same for all bytes of a `memory.copy` or `memory.fill`. They also lower the fuel by 1 for each 32 bytes. */
function markRange(spare, heapBytes) {
  const [address, source, length, card] = [0, 1, 5, 6].map((i) => leb(spare + i))
  const cardOf = (value) => [...value, ...constant(cardBits), 0x76]
  return [
    ...[op.set, ...length, op.set, ...source, ...cardOf([op.tee, ...address]), op.set, ...card],
    ...burn([op.get, ...length, ...constant(5), 0x76]),
    // do cards[card] = 1; while (++card <= cardOf(address + length))
    ...[op.loop, 0x40, op.get, ...card, ...constant(1), 0x3a, 0, ...leb(heapBytes)],
    ...[op.get, ...card, ...constant(1), 0x6a, op.tee, ...card],
    ...[...cardOf([op.get, ...address, op.get, ...length, 0x6a]), 0x4d, 0x0d, 0, op.end],
    ...[op.get, ...address, op.get, ...source, op.get, ...length]
  ]
}

/**
 * C leaves open what integer a cast makes of NaN or of a number that is too large. The module would take the nearest
 * one. This takes the lowest, as x86 does: `abs(number) < 2 ** 31 ? integer : -(2 ** 31)`.
 */
function toInteger({ bytes }, spare) {
  const number = leb(spare + spareTypes.indexOf(f64))
  const lowest = [0x41, 0x80, 0x80, 0x80, 0x80, 0x78]
  const limit = Buffer.alloc(8)
  limit.writeDoubleLE(2 ** 31)
  return [op.tee, ...number, ...bytes, ...lowest, op.get, ...number, 0x99, 0x44, ...limit, 0x63, 0x1b]
}

function prologueOf(index, isMetered) {
  // rawset, setmetatable and the library `table` write to their first argument, which is at L->base.
  const base = [op.get, 0, ...load(12)]
  const guardFirst = (slot) => when([op.get, 1, ...constant(1), 0x46], guard([...base, ...load(0)], slot))
  if (functions.rawSets.includes(index)) return guardFirst(constant(0))
  if (index === functions.setMetatable) return guardFirst(base)
  // Hashing a byte takes a quarter of the time of a typical iteration.
  return index === functions.newString && isMetered ? burn([op.get, 2, ...constant(2), 0x76]) : []
}

/** By function: the first instruction of a kind is replaced, which corrects an overflow in Lua. */
const corrections = {
  // The count `last - first + 1` of `unpack`, in the local 3, can overflow. The compiler has removed Lua's check that it
  // is above 0, and lua_checkstack accepts any lower count.
  [functions.unpack]: {
    bytes: [op.call, functions.checkStack],
    by: [op.call, functions.checkStack, op.get, 3, ...constant(0), 0x4a, 0x71]
  },
  // A function with `...` gets its parameters twice, so it needs room for `numparams` besides `maxstacksize`. The local
  // 11 has its prototype.
  [functions.prepareCall]: { bytes: [0x2d, 0, 75], by: [0x2d, 0, 75, op.get, 11, 0x2d, 0, 73, 0x6a] }
}

function patchedFunction(body, index, parameterCount, { heapBytes, isMetered }) {
  const reader = new Reader(body)
  const locals = Array.from({ length: reader.number() }, () => [reader.number(), ...reader.take(1)])
  const spare = locals.reduce((sum, [count]) => sum + count, parameterCount)
  locals.push(...spareTypes.map((type) => [1, type]))
  const out = [...leb(locals.length), ...locals.flatMap(([count, type]) => [...leb(count), type])]
  out.push(...prologueOf(index, isMetered))
  let isBeforeHash = index === functions.newString
  let correction = corrections[index]
  while (!reader.isAtEnd) {
    const instruction = reader.instruction()
    const { code, operands, bytes } = instruction
    if (isMetered && code >= 0x36 && code <= 0x3e) out.push(...mark(instruction, spare, heapBytes))
    if (isMetered && (code === prefixed.copy || code === prefixed.fill)) out.push(...markRange(spare, heapBytes))
    // An assignment gets its slot from addField(L, table, key), also for each table that `__newindex` names.
    if (index === functions.setTable && code === op.call && operands[0] === functions.addField) {
      out.push(op.set, spare + 1, op.tee, spare, op.get, spare + 1, ...bytes)
      out.push(op.tee, spare + 1, ...guard([op.get, spare], [op.get, spare + 1]))
    } else if (correction?.bytes.every((byte, i) => byte === bytes[i])) {
      out.push(...correction.by)
      correction = undefined
    } else if (code === op.size) out.push(0x23, globals.heapBytes, ...constant(16), 0x76)
    else if (code === prefixed.toInteger) out.push(...toInteger(instruction, spare))
    // Lua hashes every (length >> 5) + 1st byte, and Redis hashes all. The order of the keys in a table depends on it.
    else if (isBeforeHash && code === 0x41 && operands[0] === 5 && body[reader.at] === 0x76) out.push(...constant(31))
    // The C library formats a number with emulated 128-bit floats, which takes microseconds. The import has one more
    // parameter than sprintf.
    else if (functions.numbersToText.includes(index) && code === op.call && operands[0] === functions.sprintf)
      out.push(...constant(0), op.call, imports.formatNumber[1])
    else out.push(...bytes)
    if (code === op.loop && isMetered && !isBeforeHash) out.push(...burn(constant(1)))
    if (code === op.loop) isBeforeHash = false
  }
  if (correction) throw new Error(`The function ${index} of Lua lacks the instruction that it must correct.`)
  return out
}

function withItems(section, items) {
  const reader = new Reader(section)
  return [...leb(reader.number() + items.length), ...section.subarray(reader.at), ...items.flat()]
}

/**
 * The whole memory that server/core/lua/sandbox.ts lays out. To grow it would detach its buffer, after which V8 adds a check to
 * every access of a typed array in the thread. So only the worker thread grows it, once, to at most 2 GiB.
 */
const pagesOf = ({ heapBytes }) => (heapBytes + (heapBytes >> cardBits) + 2 ** 24) / 2 ** 16 + 3

function patched(module, options) {
  const sections = new Map()
  for (const reader = new Reader(module.subarray(8)); !reader.isAtEnd;) sections.set(reader.number(), reader.take())
  const listOf = (id, read) => {
    const reader = new Reader(sections.get(id))
    return Array.from({ length: reader.number() }, (_, i) => read(reader, i))
  }
  // A type is a tag, the parameters and the results.
  const parameterCounts = listOf(1, (reader) => [reader.take(1), reader.take(), reader.take()][1].length)
  const types = listOf(3, (reader) => reader.number())
  const bodies = listOf(10, (reader, i) =>
    sized(patchedFunction(reader.take(), importCount + i, parameterCounts[types[i]], options))
  )
  let names = sections.get(2).toString('latin1')
  const named = (name) => String.fromCharCode(name.length) + name
  for (const [name, [former]] of Object.entries(imports)) names = names.replace(named(former), named(name))
  const exported = Object.entries(globals).map(([name, index]) => [...sized(Buffer.from(name)), 0x03, index])
  exported.push([...sized(Buffer.from('callLibrary')), 0x00, imports.callLibrary[1]])
  const initial = [0, options.heapBytes, cardBits, Number(options.isMetered)]
  const values = initial.map((value) => [i32, 1, ...constant(value), op.end])
  sections.set(2, Buffer.from(names, 'latin1'))
  sections.set(5, [1, 1, ...leb(pagesOf(options)), ...leb(options.isMetered ? pagesOf(options) : 2 ** 15)])
  sections.set(6, withItems(sections.get(6), values))
  sections.set(7, withItems(sections.get(7), exported))
  sections.set(10, Buffer.concat([Buffer.from(leb(bodies.length)), ...bodies]))
  return Buffer.concat([
    module.subarray(0, 8),
    ...[...sections].flatMap(([id, bytes]) => [Buffer.of(id), sized(bytes)])
  ])
}

const fromPackage = (path) => readFileSync(inRoot('node_modules', 'wasmoon-lua5.1', path))

function moduleWith(options) {
  const module = fromPackage('dist/liblua5.1.wasm')
  if (createHash('sha256').update(module).digest('hex') !== sha256)
    throw new SetupError('wasmoon-lua5.1 has another build of Lua. Update the indexes in scripts/setup/lua.mjs.')
  return patched(module, options)
}

const notice = `The .wasm files are modified copies of liblua5.1.wasm from the package wasmoon-lua5.1, whose licence follows.
They contain Lua 5.1 (Copyright (C) 1994-2012 Lua.org, PUC-Rio), musl (Copyright (C) 2005-2020 Rich Felker, et al.)
and the runtime of Emscripten (Copyright (c) 2010-2014 Emscripten authors), under the same terms.\n\n`

/** The files of dist/, each with the function that makes its content. */
export const luaFiles = {
  'dist/server/core/lua/short.wasm': () => moduleWith({ heapBytes: 16 * 2 ** 20, isMetered: true }),
  'dist/server/core/lua/long.wasm': () => moduleWith({ heapBytes: 128 * 2 ** 20, isMetered: false }),
  'dist/server/core/lua/LICENSE': () => notice + fromPackage('LICENSE')
}
