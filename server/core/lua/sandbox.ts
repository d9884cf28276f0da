// Sandbox: an instance of Lua 5.1 in WebAssembly (scripts/setup/lua.mjs), in which every system call fails.
//
// `rewind` returns the memory to its state at the last `commit`. So a script leaves nothing behind, not even garbage,
// and an exception may stop it at any instruction. The module marks each card of memory that it writes, and only those
// cards are copied.
//
//   static data | C stack | heap up to heapBytes | one byte for each card | scratch | the committed image
import { readFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { numberText } from '../../base/protocol/number-text.ts'
import { Exhausted } from './host.ts'

/** TypeScript has these types only in its library for browsers. */
declare const WebAssembly: {
  compile(bytes: Uint8Array): Promise<object>
  Instance: new <Exports>(module: object, imports: object) => { readonly exports: Exports }
}

type CFunction = (...args: number[]) => number

type CName =
  | `lua_${'settop' | 'call' | 'pcall' | 'error' | 'concat' | 'createtable' | 'isnumber' | 'checkstack' | 'gc' | 'insert'}`
  | `lua_push${'nil' | 'boolean' | 'number' | 'lstring' | 'lightuserdata' | 'cclosure'}`
  | `lua_raw${'set' | 'seti' | 'geti' | 'get'}`
  | `luaL_${'newstate' | 'openlibs' | 'loadbuffer' | 'where' | 'argerror' | `check${'number' | 'lstring' | 'any' | 'stack'}`}`
  | `emscripten_stack_${'init' | 'get_base' | 'get_end' | 'get_current'}`
  | ('malloc' | 'free' | '_emscripten_stack_restore' | 'setThrew' | '__wasm_call_ctors' | 'callLibrary')

/** The C API of Lua and the runtime of Emscripten. */
export interface CApi
  extends Record<CName, CFunction>,
    Record<'fuel' | 'heapBytes' | 'cardBits' | 'isMetered', { value: number }> {
  readonly memory: { readonly buffer: ArrayBuffer; grow(pages: number): number }
  readonly __indirect_function_table: { get(index: number): CFunction; grow(count: number, value: CFunction): number }
}

/** Only the module for short scripts counts fuel and marks cards. */
export const loadModule = async (kind: 'short' | 'long'): Promise<object> =>
  WebAssembly.compile(await readFile(createRequire(import.meta.url).resolve(`#lua/${kind}.wasm`)))

/** Emscripten implements C's longjmp, and with it Lua's errors, by a JavaScript exception. */
const longJump = Symbol('longjmp')
const pageBytes = 2 ** 16
/** Far more than the heap of a new Lua state. */
const initialBytes = 2 ** 19
/** A loop copies this many bytes faster than a native call does. */
const shortBytes = 48

export class Sandbox {
  readonly c: CApi
  readonly bytes: Buffer
  readonly words: Int32Array
  /** The memory as numbers of 8 bytes. */
  readonly doubles: Float64Array
  readonly heapBytes: number
  /** Whether the module counts fuel and marks cards. */
  readonly isShort: boolean
  /** The fuel for work that JavaScript does for the script. A microsecond of work burns about 100. */
  #fuel = Number.POSITIVE_INFINITY
  readonly #cardBits: number
  readonly #scratch: number
  readonly #image: number
  readonly #dataEnd: number
  readonly #heapStart: number
  #imageEnd = 0
  readonly #functions: CFunction[] = []

  /** `heapBytes` enlarges the heap of the module for long scripts. Only the pages that are used take memory. */
  constructor(module: object, callbacks: Record<'callLibrary' | 'checkWrite', CFunction>, heapBytes = 0) {
    // V8 looks up the properties of a prototype faster than those of the exports themselves.
    const c: CApi = Object.create({ ...new WebAssembly.Instance<CApi>(module, this.#imports(callbacks)).exports })
    this.c = c
    const addedBytes = heapBytes - c.heapBytes.value
    if (addedBytes > 0) {
      c.memory.grow(Math.ceil((addedBytes + (addedBytes >> c.cardBits.value)) / pageBytes))
      c.heapBytes.value = heapBytes
    }
    this.heapBytes = c.heapBytes.value
    this.isShort = c.isMetered.value === 1
    this.#cardBits = c.cardBits.value
    this.#scratch = this.heapBytes + (this.heapBytes >> this.#cardBits) + pageBytes
    this.#image = this.#scratch + pageBytes
    const { buffer } = c.memory
    this.bytes = Buffer.from(buffer)
    this.words = new Int32Array(buffer)
    this.doubles = new Float64Array(buffer)
    this.refuel()
    c.emscripten_stack_init()
    c.__wasm_call_ctors()
    this.#dataEnd = c.emscripten_stack_get_end()
    this.#heapStart = c.emscripten_stack_get_base()
  }

  /** WebAssembly and JavaScript each get this much. Without an argument, the fuel is enough for any internal work. */
  refuel(amount = 2 ** 30): void {
    if (!this.isShort) return
    this.c.fuel.value = amount
    this.#fuel = amount
  }

  /** The fuel that is left to WebAssembly and JavaScript together. */
  get fuel(): number {
    return this.c.fuel.value + this.#fuel
  }

  burn(amount: number): void {
    this.#fuel -= amount
    if (this.#fuel < 0) throw new Exhausted()
  }

  /** Keeps what `change` does to the memory. If it throws, the next `rewind` undoes it. REQUIRES: a rewound memory. */
  commit<Result>(change: () => Result): Result {
    // Earlier runs have left marks beyond the image. The first commit keeps all that was done before it.
    if (this.#imageEnd > 0) this.bytes.fill(0, this.#cardOf(this.#imageEnd), this.#scratch)
    else this.touch(0, this.#dataEnd)
    const result = change()
    if (!this.isShort) this.#touchAll()
    const lastCard = this.bytes.lastIndexOf(1, this.#scratch - 1) - this.heapBytes
    this.#imageEnd = Math.max(this.#imageEnd, (lastCard + 2) << this.#cardBits)
    this.#copyCards(0, this.#image)
    return result
  }

  rewind(): void {
    if (!this.isShort) this.#touchAll()
    this.#copyCards(this.#image, 0)
    this.c._emscripten_stack_restore(this.#heapStart)
  }

  /** Marks memory that JavaScript has written. */
  touch(start: number, length: number): void {
    for (let card = this.#cardOf(start), last = this.#cardOf(start + length); card <= last; card++) this.bytes[card] = 1
  }

  /** Copies bytes or latin1 text into the memory, until `release` or the next `write`. */
  write(data: Uint8Array | string, from = 0, length = data.length): number {
    const { bytes } = this
    this.burn(length / 32)
    const start = length <= pageBytes ? this.#scratch : this.c.malloc(length)
    if (start === 0) throw new Exhausted()
    if (length > pageBytes) this.touch(start, length)
    if (typeof data === 'string') {
      if (length > shortBytes) bytes.latin1Write(data, start)
      else for (let i = 0; i < length; i++) bytes[start + i] = data.charCodeAt(i)
    } else if (length > shortBytes) bytes.set(length === data.length ? data : data.subarray(from, from + length), start)
    else for (let i = 0; i < length; i++) bytes[start + i] = data[from + i] as number
    return start
  }

  release(start: number): void {
    if (start !== this.#scratch) this.c.free(start)
  }

  #cardOf(address: number): number {
    return this.heapBytes + (address >> this.#cardBits)
  }

  #touchAll(): void {
    this.touch(0, this.#dataEnd)
    this.touch(this.#heapStart, initialBytes)
  }

  /** Copies the marked cards between the memory and the image, and unmarks them. The C stack is empty between runs. */
  #copyCards(from: number, to: number): void {
    this.#copyRange(from, to, 0, this.#dataEnd)
    this.#copyRange(from, to, this.#heapStart, this.#imageEnd)
  }

  #copyRange(from: number, to: number, start: number, end: number): void {
    const { bytes, doubles, heapBytes } = this
    const bits = this.#cardBits
    for (let card = this.#cardOf(start), last = this.#cardOf(end); card <= last; card++) {
      if ((card & 7) === 0) while (card < last && doubles[card >> 3] === 0) card += 8
      if (card > last || bytes[card] === 0) continue
      const first = (card - heapBytes) << bits
      while (card <= last && bytes[card] === 1) bytes[card++] = 0
      // A store marks only the card of its first byte.
      bytes.copyWithin(to + first, from + first, from + ((card-- - heapBytes) << bits) + 8)
    }
  }

  #imports(callbacks: object): object {
    const throwing = (make: () => unknown) => (): never => {
      throw make()
    }
    const provided: Record<string | symbol, unknown> = {
      ...callbacks,
      invoke_vii: (pointer: number, first: number, second: number) => this.#invoke(pointer, first, second),
      // The address is in the C stack.
      formatNumber: (to: number, _: number, argument: number) => {
        this.burn(20)
        this.bytes[to + this.bytes.latin1Write(numberText(this.doubles[argument >> 3] as number, 14), to)] = 0
      },
      emscripten_resize_heap: throwing(() => new Exhausted()),
      _emscripten_throw_longjmp: throwing(() => longJump),
      // The C library asks for the environment when it starts, and finds it empty.
      environ_sizes_get: () => 0,
      environ_get: () => 0
    }
    const refused = (name: string | symbol) => throwing(() => new Error(`Lua may not call ${String(name)}`))
    const functions = new Proxy({}, { get: (_, name) => provided[name] ?? refused(name) })
    return { env: functions, wasi_snapshot_preview1: functions }
  }

  #invoke(pointer: number, first: number, second: number): void {
    const { c } = this
    const stack = c.emscripten_stack_get_current()
    this.#functions[pointer] ??= c.__indirect_function_table.get(pointer)
    try {
      this.#functions[pointer](first, second)
    } catch (error) {
      if (error !== longJump) throw error
      c._emscripten_stack_restore(stack)
      c.setThrew(1, 0)
      this.burn(1_000)
    }
  }
}
