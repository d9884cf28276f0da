// Memory: bounds the memory of all connections together, for unanswered requests and for unsent replies.
//
// 1. Above `inputBytesTotalMax`, connections that hold much input are not read. One at a time may complete its request.
//    A long request that has arrived is *running* until its chunk is answered. Running requests have their own total with the
//    same limit, because the server frees them without the help of a client. Above it, one further request may arrive and run.
// 2. The requests of a client that does not read wait as input. When that is used up they run, and their replies wait,
//    up to `outputBytesTotalMax`.
// 3. Above that, clients read long values one at a time. Few asynchronous lookups run at once, and each ends with the
//    value that reaches its size limit, so the memory that they take is known before many more begin.
// 4. If connections wait for memory that no client frees, the one that holds most is closed.
// 5. Messages and the replies of writes cannot wait. If the output without the largest connection exceeds twice its
//    limit, the next largest connections that do not read are closed at once.
import type { Limits } from './limits.ts'

/** A connection with the memory that is accounted to it. */
export interface Holder {
  /** These three numbers are changed by `Memory` only. */
  inputBytes: number
  runningBytes: number
  outputBytes: number
  /** The client does not take the replies that are ready for it. */
  readonly isBlocked: boolean
  /** The last values that the client read were long. */
  readonly expectsLong: boolean
  /** A request such as BLPOP waits for another client. */
  readonly isWaiting: boolean
  /** The ticks since the client sent or took a byte, or the server worked for it. */
  quietTicks: number
  /** Makes the connection ask `mayReceive` and `mayRunAhead` again. */
  regulate(): void
  /** Closes the connection because of the limit with this name. */
  disconnect(setting: string): void
}

const lookupsMax = 32
/** A connection with less input is always read, so that short requests never wait for memory. */
const inputBytesMin = 16 * 2 ** 10
/** A shorter request neither counts as running nor waits for those that do. A connection runs one chunk at a time. */
export const longRequestBytes = 64 * 2 ** 10
/** The replies that may wait for a late client while there is room for its input. */
const lateBytesMax = 32 * 2 ** 20
const stuckTicks = 3
/** How long a client may pause within its request while other requests wait for the memory. */
const unfinishedTicksMax = 10
/** How long it may keep them waiting in all. */
const delayTicksMax = 60

const isStuck = (holder: Holder | undefined): boolean => holder === undefined || holder.quietTicks >= stuckTicks

export class Memory {
  /** The totals of all connections, which only this class changes. */
  inputBytes = 0
  runningBytes = 0
  outputBytes = 0
  readonly #limits: Limits
  readonly #holders: () => Iterable<Holder>
  /** Lookups that wait to begin, in order. */
  #waiting: (() => void)[] = []
  /** The connections that are not read for lack of memory. */
  readonly #paused = new Set<Holder>()
  #isResumePlanned = false
  /** The connections that may exceed the totals, by one request and by one lookup. */
  #overInput: Holder | undefined
  #overOutput: Holder | undefined
  /** The last `#overInput`, while its request is running. */
  #overRunning: Holder | undefined
  /** The connections that wait to become `#overInput`, in order, and the ticks for which the present one has delayed any. */
  readonly #nextOverInput = new Set<Holder>()
  #delayTicks = 0
  #lookups = 0
  /**
   * The total of unsent replies above which connections are examined again. It avoids examining all of them at every
   * reply.
   */
  #relieveAbove: number
  readonly #onEvict: () => void

  constructor(limits: Limits, holders: () => Iterable<Holder>, onEvict: () => void = () => {}) {
    this.#onEvict = onEvict
    this.#limits = limits
    this.#relieveAbove = 2 * limits.outputBytesTotalMax
    this.#holders = holders
  }

  /** Sets the size of a connection's undecoded input and unfinished request. */
  input(holder: Holder, bytes: number): void {
    const wasFull = this.inputBytes >= this.#limits.inputBytesTotalMax
    this.inputBytes += bytes - holder.inputBytes
    holder.inputBytes = bytes
    if (wasFull && this.#hasInputRoom) this.#planResume()
  }

  /** Counts a long request that has arrived. It counts twice, because a batch or a message to the leader has a copy. */
  beginRunning(holder: Holder, bytes: number): void {
    this.runningBytes += 2 * bytes
    holder.runningBytes += 2 * bytes
    if (this.#overInput === holder) this.#overRunning = holder
  }

  /** The connection's requests are answered, or wait for something that may never happen. Idempotent. */
  endRunning(holder: Holder): void {
    if (holder.runningBytes === 0) return
    const wasFull = !this.#hasRunningRoom
    this.runningBytes -= holder.runningBytes
    holder.runningBytes = 0
    if (this.#overRunning === holder) this.#overRunning = undefined
    this.#chooseOverInput()
    if (wasFull && this.#hasRunningRoom) this.#planResume()
  }

  get #hasRunningRoom(): boolean {
    return this.runningBytes < this.#limits.inputBytesTotalMax
  }

  get #hasInputRoom(): boolean {
    return this.inputBytes < this.#limits.inputBytesTotalMax
  }

  /** After a refusal, `regulate` is called later. `isWithinRequest`: all its input belongs to one unfinished request. */
  mayReceive(holder: Holder, isWithinRequest: boolean): boolean {
    const hasRoom =
      (this.#hasInputRoom || holder.inputBytes < inputBytesMin) &&
      (!isWithinRequest || holder.inputBytes < longRequestBytes || this.#hasRunningRoom)
    if (!hasRoom && isWithinRequest && this.#overInput === undefined) {
      this.#nextOverInput.add(holder)
      this.#chooseOverInput()
    }
    const mayReceive = hasRoom || (isWithinRequest && this.#overInput === holder)
    if (mayReceive) this.#paused.delete(holder)
    else this.#paused.add(holder)
    if (!mayReceive && isWithinRequest) this.#nextOverInput.add(holder)
    else this.#nextOverInput.delete(holder)
    return mayReceive
  }

  requestArrived(holder: Holder): void {
    if (this.#overInput === undefined && this.#overRunning === undefined) return
    this.#nextOverInput.delete(holder)
    if (this.#overInput !== holder) return
    this.#overInput = undefined
    this.#chooseOverInput()
  }

  /** Requests that arrive in one read can keep the running total full, so it is enough that the last chosen one has ended. */
  #chooseOverInput(): void {
    if (this.#overInput !== undefined || (this.#overRunning !== undefined && !this.#hasRunningRoom)) return
    const [next] = this.#nextOverInput
    if (next === undefined) return
    this.#overInput = next
    this.#delayTicks = 0
    // It was quiet because it was not read.
    next.quietTicks = 0
    this.#planResume()
  }

  /** Whether requests may run while the client takes no replies. A late client may be waiting for their effects. */
  mayRunAhead(holder: Holder, isLate: boolean): boolean {
    if (holder.inputBytes >= longRequestBytes && !this.#hasRunningRoom && this.#overInput !== holder) return false
    if (!this.#hasInputRoom && holder.inputBytes >= inputBytesMin) return this.hasRoom
    return isLate && holder.outputBytes < lateBytesMax && 2 * this.outputBytes < this.#limits.outputBytesTotalMax
  }

  /** Whether long values may be read. */
  get hasRoom(): boolean {
    return this.outputBytes < this.#limits.outputBytesTotalMax
  }

  /** Admits an asynchronous lookup, at once (undefined) or when the promise resolves. `endLookup` has to follow. */
  beginLookup(holder: Holder): Promise<void> | undefined {
    if (!this.#mayBegin(holder)) return this.#waitToBegin(holder)
    this.#lookups++
    return undefined
  }

  endLookup(): void {
    this.#lookups--
    if (this.#waiting.length > 0) this.#wakeAll()
  }

  /** Adds to the size of a connection's unsent replies; a negative number subtracts. */
  output(holder: Holder, bytes: number): void {
    // Writes of a connection that is already closed may still complete, so the size could become negative.
    const held = Math.max(0, holder.outputBytes + bytes)
    this.outputBytes += held - holder.outputBytes
    holder.outputBytes = held
    if (held === 0 && this.#overOutput === holder) this.#overOutput = undefined
    if (bytes < 0 && this.#waiting.length > 0) this.#wakeAll()
    else if (this.outputBytes > this.#relieveAbove) this.#relieveOutput()
  }

  /** Removes a closed connection from the totals. Its running request counts until `endRunning`. */
  forget(holder: Holder): void {
    this.#paused.delete(holder)
    this.requestArrived(holder)
    this.input(holder, 0)
    this.output(holder, -holder.outputBytes)
  }

  /** Has to be called once a second, after the ticks of the connections. */
  tick(): void {
    if (this.#paused.size > 0 && !(this.#hasInputRoom && this.#hasRunningRoom)) this.#relieveInput()
    if (this.#waiting.length > 0 && isStuck(this.#overOutput)) {
      for (const holder of largestFirst(this.#holders(), outputOf))
        if (!this.hasRoom && holder.isBlocked && isStuck(holder)) this.#evict(holder, 'limits.output')
    }
    this.#relieveAbove = 2 * this.#limits.outputBytesTotalMax
    this.#wakeAll()
    this.#planResume()
  }

  #planResume(): void {
    if (this.#paused.size === 0 || this.#isResumePlanned) return
    this.#isResumePlanned = true
    setImmediate(() => {
      const paused = largestFirst(this.#paused, totalOf)
      this.#isResumePlanned = false
      this.#paused.clear()
      for (const holder of paused) holder.regulate()
    })
  }

  #mayBegin(holder: Holder): boolean {
    if (this.#lookups >= lookupsMax) return false
    if (!holder.expectsLong || this.hasRoom) return true
    this.#overOutput ??= holder
    return this.#overOutput === holder
  }

  async #waitToBegin(holder: Holder): Promise<void> {
    while (!this.#mayBegin(holder)) await new Promise<void>((resolve) => this.#waiting.push(resolve))
    this.#lookups++
  }

  #wakeAll(): void {
    const waiting = this.#waiting
    this.#waiting = []
    for (const wake of waiting) wake()
  }

  #relieveInput(): void {
    const over = this.#overInput
    // The connections wait for running requests, which no disconnection would free.
    if (over === undefined && this.#nextOverInput.size > 0) return
    if (this.#nextOverInput.size > 0) this.#delayTicks++
    const [largest] = largestFirst(this.#holders(), totalOf)
    const cannotRun = (holder: Holder) => isStuck(holder) && (holder.isWaiting || (holder.isBlocked && !this.hasRoom))
    if (largest !== undefined && isStuck(largest) && isStuck(over) && [...this.#paused].some(cannotRun))
      this.#evict(largest, this.hasRoom ? 'limits.input' : 'limits.input and limits.output')
    else if (over !== undefined && (over.quietTicks >= unfinishedTicksMax || this.#delayTicks >= delayTicksMax))
      this.#evict(over, 'limits.input')
  }

  #relieveOutput(): void {
    const { outputBytesTotalMax } = this.#limits
    const [longest, ...others] = largestFirst(this.#holders(), outputOf)
    const isOver = (times: number) => this.outputBytes - (longest?.outputBytes ?? 0) > times * outputBytesTotalMax
    if (isOver(2)) {
      for (const holder of others) if (isOver(1) && holder.isBlocked) this.#evict(holder, 'limits.output')
    }
    this.#relieveAbove = Math.max(2 * outputBytesTotalMax, this.outputBytes + outputBytesTotalMax / 8)
  }

  #evict(holder: Holder, setting: string): void {
    this.#onEvict()
    this.forget(holder)
    holder.disconnect(`${setting} (maxmemory-clients)`)
  }
}

const outputOf = (holder: Holder): number => holder.outputBytes
const totalOf = (holder: Holder): number => holder.inputBytes + holder.outputBytes

function largestFirst(holders: Iterable<Holder>, bytesOf: (holder: Holder) => number): Holder[] {
  return [...holders].filter((holder) => bytesOf(holder) > 0).sort((a, b) => bytesOf(b) - bytesOf(a))
}
