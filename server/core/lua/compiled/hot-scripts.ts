// HotScripts: decides which runs use the compiled form of their script, and executes those runs.
import { ok, type Reply } from '../../../base/protocol/reply.ts'
import type { Script } from '../cache.ts'
import { GivenUp, type Host, type HostRequest, type Invocation } from '../host.ts'
import type { Code } from './calls.ts'
import { compile } from './compiler.ts'
import { Environment } from './environment.ts'
import { fuel, fuelMax, outsideSubset } from './fuel.ts'

/** The size of the largest bytecode that is compiled. Its compilation takes a few milliseconds. */
const bytecodeBytesMax = 64 * 2 ** 10
/** The total bytecode above which all compiled code is dropped. Closures take up to 20 times its memory. */
const totalBytesMax = 2 * 2 ** 20
/** The runs that use WebAssembly after one was given up. Runs of other clients may come before its repetition. */
const pauseRuns = 16
/** The cost of a run that is given up, as the number of compiled runs that save the same time. */
const lossRuns = 20
/** The loss at which a script stays in WebAssembly. */
const lossMax = 4 * lossRuns
/** The fuel of all steps of a long run. It bounds the memory that the run takes on the heap of Node.js to about 200 MB. */
const longFuelMax = 8 * fuelMax

interface History {
  /** The number of runs that use WebAssembly before the next compiled one. */
  waits: number
  /** The time that given-up runs have lost. Each adds `lossRuns`, and each successful compiled run subtracts 1. */
  loss: number
  code: Code | undefined
  longCode: Code | undefined
  /** True if the last long run was given up after a request. The next one repeats it, and has to use WebAssembly. */
  isLongGivenUp: boolean
}

const givenUp = new GivenUp()

export class HotScripts {
  /** The estimated work of the last call of `run`, in microseconds. */
  work = 0
  readonly #firstRun: number
  #environment: Environment | undefined
  /** The environment of long runs. They need their own, because short runs execute between their steps. */
  #longEnvironment: Environment | undefined
  #histories = new WeakMap<Script, History>()
  #totalBytes = 0

  /** `firstRun` is the number of a script's first compiled run, counted from 1. With 0, no script is compiled. */
  constructor(firstRun: number) {
    this.#firstRun = firstRun
  }

  /**
   * Runs the compiled form of a script. Returns undefined if the caller has to use WebAssembly instead. Throws
   * `GivenUp` if that turns out only after a request to the host, and passes on what `host` throws.
   * REQUIRES: the script has its bytecode.
   */
  run(invocation: Invocation, host: Host): Reply | undefined {
    this.work = 0
    const { script } = invocation
    const history = this.#historyIfHot(script)
    if (history === undefined) return undefined
    this.#environment ??= new Environment()
    history.code ??= this.#compile(script.bytecode as string, this.#environment)
    let hasAsked = false
    fuel.left = fuelMax
    try {
      const reply = this.#environment.run(history.code, invocation, (request) => {
        hasAsked = true
        return host(request)
      })
      history.loss = Math.max(0, history.loss - 1)
      return reply
    } catch (error) {
      return this.#giveUp(error, history, hasAsked)
    } finally {
      this.work += (fuelMax - Math.max(0, fuel.left)) / 100
    }
  }

  /**
   * Runs a long script like `run`, but yields its requests. Each step between two requests has the fuel of a short run.
   * The script stays on the main thread, which saves the two thread switches that a request of the worker thread takes.
   * REQUIRES: no other long run is in progress.
   */
  *runLong(invocation: Invocation): Generator<HostRequest, Reply | undefined, Reply | undefined> {
    const known = this.#histories.get(invocation.script)
    if (known?.isLongGivenUp === true) {
      known.isLongGivenUp = false
      return undefined
    }
    const history = this.#historyIfHot(invocation.script)
    if (history === undefined) return undefined
    this.#longEnvironment ??= new Environment()
    history.longCode ??= this.#compile(invocation.script.bytecode as string, this.#longEnvironment)
    const steps = this.#longEnvironment.runInSteps(history.longCode, invocation)
    let reply: Reply | undefined
    try {
      for (let left = longFuelMax; ;) {
        const granted = Math.min(left, fuelMax)
        fuel.left = granted
        const step = steps.next(reply)
        if (step.done === true) {
          history.loss = Math.max(0, history.loss - 1)
          return step.value
        }
        left -= granted - fuel.left
        reply = (yield step.value) ?? ok
      }
    } catch (error) {
      history.isLongGivenUp = reply !== undefined
      return this.#giveUp(error, history, reply !== undefined)
    } finally {
      steps.return(ok)
    }
  }

  #giveUp(error: unknown, history: History, hasAsked: boolean): undefined {
    // A RangeError means that the stack of JavaScript is full.
    if (error !== outsideSubset && !(error instanceof RangeError)) throw error
    history.loss += lossRuns
    history.waits = history.loss < lossMax ? pauseRuns : Number.POSITIVE_INFINITY
    if (hasAsked) throw givenUp
    return undefined
  }

  /** Counts a run. Returns undefined if it has to use WebAssembly. */
  #historyIfHot(script: Script): History | undefined {
    if (this.#firstRun === 0 || script.isLibrary === true || script.library !== undefined) return undefined
    const history = this.#historyOf(script)
    return history.waits-- > 0 ? undefined : history
  }

  #historyOf(script: Script): History {
    let history = this.#histories.get(script)
    if (history !== undefined) return history
    const isSmall = (script.bytecode as string).length <= bytecodeBytesMax
    const waits = isSmall ? this.#firstRun - 1 : Number.POSITIVE_INFINITY
    history = { waits, loss: 0, code: undefined, longCode: undefined, isLongGivenUp: false }
    this.#histories.set(script, history)
    return history
  }

  #compile(bytecode: string, environment: Environment): Code {
    this.work += bytecode.length / 10
    this.#totalBytes += bytecode.length
    if (this.#totalBytes > totalBytesMax) {
      this.#histories = new WeakMap()
      this.#totalBytes = 0
    }
    return compile(bytecode, environment)
  }
}
