// Lua: the scripts, functions and interpreters of one server.
import { setImmediate } from 'node:timers/promises'
import { permissionFault } from '../../../lib/internal/base.ts'
import { errorReply, ok, type Reply } from '../../base/protocol/reply.ts'
import type { Store } from '../store/store.ts'
import { codeOf, type Script, ScriptCache } from './cache.ts'
import { HotScripts } from './compiled/hot-scripts.ts'
import { functionsIn, type Library, libraryNameOf, scriptOfLibrary } from './function-library.ts'
import { Libraries } from './function-store.ts'
import type { Host, Invocation } from './host.ts'
import { type Compiled, Interpreter } from './interpreter.ts'
import type { ScriptLimits } from './limits.ts'
import { loadModule } from './sandbox.ts'
import { finish, LuaThread, type Steps } from './thread.ts'

const interpretersMax = 8
/** An idle thread ends after this time, which frees its memory. */
const idleMs = 10_000
/** Starting a thread takes longer than most loads, which often come together. */
const loaderIdleMs = 1_000
const loadMsMax = 5_000
const loadTimeout = 'FUNCTION LOAD timeout: the code must load within 5 s'

/** All servers of a process share the compiled module. */
let wasmModule: object | undefined

export class Lua {
  readonly limits: ScriptLimits
  readonly cache: ScriptCache
  readonly libraries: Libraries
  /** The work of all runs on this thread, in about microseconds. */
  work = 0
  readonly #interpreters = new Map<string, Interpreter>()
  readonly #hot: HotScripts
  #starting: Promise<void> | undefined
  #thread: LuaThread | undefined
  #idle: NodeJS.Timeout | undefined
  /** What is too long to load on this thread gets a thread of its own, one after the other. */
  #loads: Promise<unknown> = Promise.resolve()
  #loader: LuaThread | undefined
  #loaderIdle: NodeJS.Timeout | undefined
  #isClosed = false

  /** @see HotScripts for `hotRuns` */
  constructor(store: Store, limits: ScriptLimits, hotRuns: number) {
    this.#hot = new HotScripts(hotRuns)
    this.limits = limits
    this.cache = new ScriptCache(limits)
    this.libraries = new Libraries(store, limits.libraries)
  }

  /** Returns a promise if the module is not loaded yet. */
  start(): Promise<void> | undefined {
    if (wasmModule !== undefined) return undefined
    this.#starting ??= loadModule('short')
      .then((loaded) => {
        wasmModule = loaded
      })
      .finally(() => {
        this.#starting = undefined
      })
    return this.#starting
  }

  /**
   * Compiles and caches the script if necessary, and runs it on this thread. Throws `Exhausted` if it needs `runLong`,
   * `GivenUp` if it has to be repeated, and what `host` throws. REQUIRES: `start` has ended.
   */
  run(user: string, invocation: Invocation, host: Host): Reply {
    return (
      this.#compile(user, invocation.script) ??
      this.#runHot(invocation, host) ??
      this.#interpret(user, invocation, host)
    )
  }

  /** The same in steps, for one script at a time: compiled, or else on the worker thread. @see LuaThread.run */
  *runLong(user: string, invocation: Invocation): Steps<Reply> {
    const reply = invocation.script.bytecode === undefined ? undefined : yield* this.#hot.runLong(invocation)
    if (reply !== undefined) return reply
    clearTimeout(this.#idle)
    if (this.#thread?.isStopped !== false) this.#thread = this.#newThread()
    const thread = this.#thread
    try {
      return (yield* this.#compileOn(thread, user, invocation.script)) ?? (yield* thread.run(user, invocation))
    } finally {
      this.#idle = setTimeout(() => thread.stop(), idleMs).unref()
    }
  }

  /** Ends the script of `runLong`, which throws `reason`. The next one gets a new thread. */
  stop(reason?: unknown): void {
    this.#thread?.stop(reason)
  }

  /** SCRIPT LOAD: the script stays in the cache until it is emptied. */
  async load(user: string, text: Buffer): Promise<Script | Reply> {
    const script = this.cache.parse(text)
    if ('kind' in script) return script
    return (await this.#compiled(user, script)) ?? this.cache.pin(script) ?? script
  }

  /** Runs the code of a library for FUNCTION LOAD, to learn its functions. */
  async libraryOf(user: string, bytes: Buffer): Promise<Library | Reply> {
    if (bytes.length > this.limits.libraries.bytesMax) return this.limits.libraries.refusal
    const code = bytes.toString('latin1')
    const head = libraryNameOf(code)
    if (typeof head === 'string') return errorReply(head)
    const invocation: Invocation = { script: scriptOfLibrary(code), keys: [], args: [], version: 2 }
    const run = () => this.run(user, invocation, () => ok)
    const fault = await this.#compiled(user, invocation.script)
    const reply = fault ?? (await this.#loading(run, (thread) => thread.run(user, invocation), loadMsMax))
    const functions = functionsIn(reply)
    return 'kind' in functions ? functions : { ...head, code, functions }
  }

  close(): Promise<unknown> {
    this.#isClosed = true
    clearTimeout(this.#idle)
    clearTimeout(this.#loaderIdle)
    this.#thread?.stop()
    this.#loader?.stop()
    return Promise.all([this.#thread?.exited, this.#loader?.exited])
  }

  #runHot(invocation: Invocation, host: Host): Reply | undefined {
    try {
      return this.#hot.run(invocation, host)
    } finally {
      this.work += this.#hot.work
    }
  }

  #interpret(user: string, invocation: Invocation, host: Host): Reply {
    const interpreter = this.#interpreterOf(user)
    try {
      return interpreter.run(invocation, host)
    } finally {
      this.work += interpreter.work
    }
  }

  #compiled(user: string, script: Script): Promise<Reply | undefined> {
    const compile = () => this.#compile(user, script)
    return this.#loading(compile, (thread) => this.#compileOn(thread, user, script))
  }

  async #loading<T>(short: () => T, long: (thread: LuaThread) => Steps<T>, msMax?: number): Promise<T | Reply> {
    // A pipeline of loads must not hold the event loop.
    await (this.start() ?? setImmediate())
    try {
      return short()
    } catch {
      // If the error is more than a lack of fuel or memory, the thread meets it again and reports it.
    }
    const result = this.#loads.then(async () => {
      clearTimeout(this.#loaderIdle)
      if (this.#loader?.isStopped !== false) this.#loader = this.#newThread()
      const thread = this.#loader
      const timer = msMax && setTimeout(() => thread.stop(new Error(loadTimeout)), msMax)
      return finish(long(thread)).finally(() => {
        clearTimeout(timer)
        this.#loaderIdle = setTimeout(() => thread.stop(), loaderIdleMs).unref()
      })
    })
    this.#loads = result.catch((error: Error) => errorReply(error.message))
    return this.#loads as Promise<T | Reply>
  }

  #newThread(): LuaThread {
    if (this.#isClosed) throw new Error('The server is stopping.')
    try {
      return new LuaThread(this.limits.heap)
    } catch (error) {
      const fault = permissionFault(error, 'the thread that long scripts need')
      throw fault === undefined ? error : new Error(fault)
    }
  }

  /** Returns the compiler's error, if there is one. */
  #compile(user: string, script: Script): Reply | undefined {
    const chunk = script.library ?? script
    if (chunk.bytecode !== undefined) return undefined
    // Compiling and loading take about 100 ns for each byte.
    this.work += 50 + chunk.source.length / 10
    return this.#keep(chunk, this.#interpreterOf(user).compile(codeOf(chunk), chunk.isLibrary))
  }

  *#compileOn(thread: LuaThread, user: string, script: Script): Steps<Reply | undefined> {
    const chunk = script.library ?? script
    if (chunk.bytecode !== undefined) return undefined
    return this.#keep(chunk, yield* thread.compiling(user, codeOf(chunk), chunk.isLibrary))
  }

  #keep(script: Script, compiled: Compiled): Reply | undefined {
    const what = script.isLibrary ? 'function' : 'script (new function)'
    if ('fault' in compiled) return errorReply(`Error compiling ${what}: ${Buffer.from(compiled.fault, 'latin1')}`)
    script.bytecode = compiled.bytecode
    if (!script.isLibrary) this.cache.add(script)
    return undefined
  }

  /** Each user has a sandbox of its own, so that not even freed memory holds the data of another user. */
  #interpreterOf(user: string): Interpreter {
    const interpreters = this.#interpreters
    const known = interpreters.get(user)
    if (known !== undefined) return known
    if (interpreters.size === interpretersMax) interpreters.delete(interpreters.keys().next().value as string)
    const interpreter = new Interpreter(wasmModule as object)
    interpreters.set(user, interpreter)
    return interpreter
  }
}
