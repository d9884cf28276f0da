// Interpreter: compiles and runs scripts, on either thread. Its sandbox is rewound before each invocation. Only the
// loading of a script or library is committed, so that it stays loaded.
import type { Reply } from '../../base/protocol/reply.ts'
import type { Script } from './cache.ts'
import { Exhausted, type Host, type Invocation } from './host.ts'
import { bit } from './libraries/bit.ts'
import { Cjson } from './libraries/cjson.ts'
import { cmsgpack } from './libraries/cmsgpack.ts'
import { RedisLibrary } from './libraries/redis.ts'
import { format, os, Random, tonumber } from './libraries/standard.ts'
import { struct } from './libraries/struct.ts'
import { prelude } from './prelude.ts'
import { errorOf, pushList, ResultReader } from './replies.ts'
import { Sandbox } from './sandbox.ts'
import { isTable, type LibraryFunction } from './stack.ts'
import { globalsIndex, places, registryIndex, WasmStack } from './wasm-stack.ts'
import { Words } from './words.ts'

export type Compiled = { readonly bytecode: string } | { readonly fault: string }

/** A few milliseconds, or some thousands of commands. */
const fuelMax = 390_000
/** If Lua's heap is larger, all scripts are unloaded. */
const loadedKiBMax = 2_048
const gc = { stop: 0, collect: 2, countKiB: 3 }
const firstFreePlace = Object.keys(places).length + 1

const chunkNameOf = (isLibrary = false): string => (isLibrary ? '@user_function' : '@user_script')

/** The code of a library has raised an error. */
class LoadError extends Error {}
const changesShared = new Error('The code of the library changes what all scripts share.')

export class Interpreter {
  readonly #sandbox: Sandbox
  readonly #state: number
  readonly #functions: LibraryFunction<WasmStack>[] = []
  readonly #redis = new RedisLibrary(new Words())
  readonly #cjson = new Cjson()
  readonly #random = new Random()
  /** By digest: the place in Lua's registry, and the settings that the code of a library has made. */
  readonly #loaded = new Map<string, { readonly place: number; readonly settings: Cjson['settings'] }>()
  #isCommitting = false

  /** @see Sandbox for `heapBytes` */
  constructor(module: object, heapBytes?: number) {
    this.#sandbox = new Sandbox(
      module,
      {
        callLibrary: (state) => this.#callLibrary(new WasmStack(this.#sandbox, state)),
        checkWrite: () => {
          if (this.#isCommitting) throw changesShared
          return 0
        }
      },
      heapBytes
    )
    const { c } = this.#sandbox
    this.#state = c.luaL_newstate()
    const stack = new WasmStack(this.#sandbox, this.#state)
    c.luaL_openlibs(this.#state)
    stack.load(prelude, '=prelude')
    const stateful = { redis: this.#redis.functions, cjson: this.#cjson.functions, math: this.#random.functions }
    const libraries = { ...stateful, cmsgpack, struct, bit, os, string: { format }, _G: { tonumber } }
    const pointer = c.__indirect_function_table.grow(1, c.callLibrary)
    for (const argument of [libraries, share, force]) this.#pushFunctions(stack, argument, pointer)
    c.lua_call(this.#state, 3, firstFreePlace - 1)
    for (let place = firstFreePlace - 1; place > 0; place--) c.lua_rawseti(this.#state, registryIndex, place)
    this.#unload(stack)
  }

  /** The work of the last run on the main thread, in about microseconds. */
  get work(): number {
    return (2 * fuelMax - this.#sandbox.fuel) / 100
  }

  /** Throws `Exhausted` if the fuel or the memory is not enough. */
  compile(code: string, isLibrary = false): Compiled {
    if (code.startsWith('\x1b')) return { fault: 'bytecode cannot be loaded' }
    try {
      const stack = this.#begin()
      stack.pushRegistered(places.dump)
      if (!stack.load(code, chunkNameOf(isLibrary))) return { fault: stack.value(-1) as string }
      stack.c.lua_call(this.#state, 1, 1)
      return { bytecode: stack.value(-1) as string }
    } catch (error) {
      throw this.#explained(error)
    }
  }

  /**
   * Returns the reply, also for an error in the script; for a library, that is the list of its functions. Throws
   * `Exhausted`, and what `host` throws. REQUIRES: the script, or the library of a function, is compiled.
   * With the same `seed` for `math.random` and the same replies, a script does the same again.
   */
  run(invocation: Invocation, host: Host, seed?: number): Reply {
    this.#redis.reset(host)
    this.#random.reset(seed)
    try {
      return this.#run(this.#begin(), invocation)
    } catch (error) {
      if (error instanceof LoadError) return errorOf(error.message)
      throw this.#explained(error)
    } finally {
      this.#redis.reset()
    }
  }

  #begin(): WasmStack {
    this.#sandbox.rewind()
    this.#sandbox.refuel(fuelMax)
    this.#cjson.reset()
    return new WasmStack(this.#sandbox, this.#state)
  }

  #explained(error: unknown): unknown {
    const { c, isShort } = this.#sandbox
    // The worker thread has a larger stack.
    return c.fuel.value < 0 || (isShort && error instanceof RangeError) ? new Exhausted() : error
  }

  #run(stack: WasmStack, { script, keys, args, version }: Invocation): Reply {
    const { c, state } = stack
    const { library, name } = script
    const { place, settings } = this.#loaded.get((library ?? script).sha) ?? this.#load(stack, library ?? script)
    this.#cjson.settings = settings
    setList(stack, places.KEYS, keys)
    setList(stack, places.ARGV, args)
    stack.pushRegistered(places.errorHandler)
    stack.pushRegistered(place)
    if (name !== undefined) {
      for (const key of ['callbacks', name.toLowerCase()]) {
        stack.push(key)
        c.lua_rawget(state, -2)
      }
      for (const list of [places.KEYS, places.ARGV]) {
        stack.pushRegistered(list)
        c.lua_rawget(state, globalsIndex)
      }
    }
    const hasFailed = !script.isLibrary && c.lua_pcall(state, name === undefined ? 0 : 2, 1, 1) !== 0
    if (hasFailed) return errorOf(faultText(stack, name ?? script.sha))
    return new ResultReader(stack, version, this.#redis.version).at(stack.slot(-1))
  }

  #load(stack: WasmStack, script: Script) {
    const { c, state, sandbox } = stack
    if (c.lua_gc(state, gc.countKiB, 0) > loadedKiBMax) this.#unload(stack)
    const place = firstFreePlace + this.#loaded.size
    const load = () => {
      stack.load(script.bytecode as string, chunkNameOf(script.isLibrary))
      if (script.isLibrary) {
        stack.pushRegistered(places.register)
        c.lua_insert(state, -2)
        // Only a `__tostring` of the library's error can fail here.
        if (c.lua_pcall(state, 1, 1, 0) !== 0) throw new LoadError('ERR Error registering functions')
        if (!isTable(stack.value(-1))) throw new LoadError(stack.value(-1) as string)
      }
      c.lua_rawseti(state, registryIndex, place)
      makeRoom(stack)
      return { place, settings: this.#cjson.settings }
    }
    // The image of the other module has a fixed size, and loading is a small part of a long run.
    if (!sandbox.isShort) return load()
    try {
      this.#isCommitting = true
      this.#loaded.set(script.sha, sandbox.commit(load))
    } catch (error) {
      if (error !== changesShared) throw error
    } finally {
      this.#isCommitting = false
    }
    this.#random.reset()
    // The script gets the same fuel as in its later runs.
    this.#begin()
    // A library that changes shared state is loaded anew for each call, so that the change ends with the call.
    return this.#loaded.get(script.sha) ?? load()
  }

  #unload(stack: WasmStack): void {
    const { c, state, sandbox } = stack
    sandbox.refuel()
    sandbox.commit(() => {
      for (const { place } of this.#loaded.values()) {
        stack.push(undefined)
        c.lua_rawseti(state, registryIndex, place)
      }
      c.lua_gc(state, gc.collect, 0)
      // The fuel of a short script ends before its garbage fills the heap, as a rule.
      if (sandbox.isShort) c.lua_gc(state, gc.stop, 0)
      makeRoom(stack)
    })
    this.#loaded.clear()
    sandbox.refuel(fuelMax)
  }

  /** Pushes a function, or nested tables of them. All share one C function, and have their index as an upvalue. */
  #pushFunctions(stack: WasmStack, value: object, pointer: number): void {
    if (typeof value === 'function') {
      stack.push(this.#functions.push(value as LibraryFunction<WasmStack>) - 1)
      stack.c.lua_pushcclosure(stack.state, pointer, 1)
      return
    }
    stack.pushTable()
    for (const [name, field] of Object.entries(value)) {
      stack.push(name)
      this.#pushFunctions(stack, field, pointer)
      stack.setField()
    }
  }

  #callLibrary(stack: WasmStack): number {
    // The running closure lies below its arguments, and its first upvalue is at offset 24.
    const closure = stack.word(stack.word(stack.state + 12) - 16)
    stack.charge()
    const index = this.#sandbox.doubles[(closure + 24) >> 3] as number
    const results = (this.#functions[index] as LibraryFunction<WasmStack>)(stack)
    if (typeof results === 'number') return results
    if (results.length > 16) stack.reserve(results.length)
    for (const result of results) stack.push(result)
    return results.length
  }
}

const share: LibraryFunction<WasmStack> = (stack) => {
  const { bytes } = stack.sandbox
  for (const marked of stack.eachArgument((index) => stack.word(stack.slot(index)) + 5))
    bytes[marked] = (bytes[marked] as number) | 0x80
  return 0
}

const force: LibraryFunction<WasmStack> = ({ c, state }) => {
  c.lua_rawset(state, globalsIndex)
  return 0
}

function setList(stack: WasmStack, place: number, items: readonly Buffer[]): void {
  stack.pushRegistered(place)
  pushList(stack, items.length, (i) => stack.pushBytes(items[i] as Buffer))
  force(stack)
}

/** Lua's table of strings doubles when it is full. The global state has its count and size at the offsets 4 and 8. */
function makeRoom(stack: WasmStack): void {
  const global = stack.word(stack.state + 16)
  const free = stack.word(global + 8) - stack.word(global + 4)
  stack.pushRegistered(places.makeRoom)
  stack.push(free < 256 ? free + 2 : 0)
  stack.push(24)
  stack.c.lua_call(stack.state, 2, 0)
}

/** The top of the stack is the result of the prelude's error handler, or a message if the handler could not run. */
function faultText(stack: WasmStack, name: string): string {
  const fault = stack.valueAt(stack.slot(-1))
  if (!isTable(fault)) return `ERR Error running script ${name}, ${String(fault)}`
  const [message, place] = [1, 2].map((index) => stack.valueAt(stack.item(fault, index)))
  const text = typeof message === 'string' ? message : 'ERR unknown error'
  return typeof place === 'string' ? `${text} script: ${name}, on ${place}.` : text
}
