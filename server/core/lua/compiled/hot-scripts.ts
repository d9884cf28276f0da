// HotScripts: decides which runs use the compiled form of their script, and makes them.
import { ok, type Reply } from '../../../base/protocol/reply.ts'
import type { Script } from '../cache.ts'
import { GivenUp, type Host, type HostRequest, type Invocation } from '../host.ts'
import type { Code } from './calls.ts'
import { compile } from './compiler.ts'
import { Environment } from './environment.ts'
import { fuel, fuelMax, outsideSubset } from './fuel.ts'

/** To compile this much bytecode takes a few milliseconds. */
const bytecodeBytesMax = 64 * 2 ** 10
/** Closures take up to 20 times the memory of their bytecode. Beyond this sum, all scripts begin anew. */
const totalBytesMax = 2 * 2 ** 20
/** After a run is given up, so many use WebAssembly. Those of other clients may come before its repetition. */
const pauseRuns = 16
/** A run that is given up loses about as much time as this many compiled runs gain. */
const lossRuns = 20
/** A script that has lost so much stays in WebAssembly. */
const lossMax = 4 * lossRuns
/** The fuel of all steps of a long run. It bounds the memory that the run takes on the heap of Node.js to about 200 MB. */
const longFuelMax = 8 * fuelMax

interface History {
  /** The number of runs that WebAssembly makes before the next compiled one. */
  waits: number
  loss: number
  code: Code | undefined
  /** The same for the environment of long runs. */
  longCode: Code | undefined
  /** Its last long run was given up, so the next one is its repetition. */
  isLongGivenUp: boolean
}

const givenUp = new GivenUp()

export class HotScripts {
  /** The work of the last call of `run`, in about microseconds. */
  work = 0
  readonly #firstRun: number
  #environment: Environment | undefined
  /** Short runs are made between the steps of a long one. */
  #longEnvironment: Environment | undefined
  #histories = new WeakMap<Script, History>()
  #totalBytes = 0

  /** The run of a script with the number `firstRun` is its first compiled one; 0 means never. */
  constructor(firstRun: number) {
    this.#firstRun = firstRun
  }

  /**
   * Returns undefined if WebAssembly has to make this run. Throws `GivenUp` if that shows only after a request to the
   * host, and what `host` throws. REQUIRES: the script has its bytecode.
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
   * `run` for a long script, which yields its requests. Each step has the fuel of a short run. It spares the two switches
   * of threads that each request of the worker thread takes. REQUIRES: no other long run is in progress.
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
      for (let left = longFuelMax; ; ) {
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

  /** Counts a run. Returns undefined if WebAssembly has to make it. */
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
