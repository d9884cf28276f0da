// HotScripts: decides which runs use the compiled form of their script, and makes them.
import type { Reply } from '../../protocol/reply.ts'
import type { Script } from '../cache.ts'
import { GivenUp, type Host, type Invocation } from '../host.ts'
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

interface History {
  /** The number of runs that WebAssembly makes before the next compiled one. */
  waits: number
  loss: number
  code: Code | undefined
}

const givenUp = new GivenUp()

export class HotScripts {
  /** The work of the last call of `run`, in about microseconds. */
  work = 0
  readonly #firstRun: number
  #environment: Environment | undefined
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
    if (this.#firstRun === 0 || script.isLibrary === true || script.library !== undefined) return undefined
    const history = this.#historyOf(script)
    if (history.waits-- > 0) return undefined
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
      // A RangeError means that the stack of JavaScript is full.
      if (error !== outsideSubset && !(error instanceof RangeError)) throw error
      history.loss += lossRuns
      history.waits = history.loss < lossMax ? pauseRuns : Number.POSITIVE_INFINITY
      if (hasAsked) throw givenUp
      return undefined
    } finally {
      this.work += (fuelMax - Math.max(0, fuel.left)) / 100
    }
  }

  #historyOf(script: Script): History {
    let history = this.#histories.get(script)
    if (history !== undefined) return history
    const isSmall = (script.bytecode as string).length <= bytecodeBytesMax
    history = { waits: isSmall ? this.#firstRun - 1 : Number.POSITIVE_INFINITY, loss: 0, code: undefined }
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
