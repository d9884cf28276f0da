// Memory: bounds the memory of all connections together, for unanswered requests and for unsent replies.
//
// 1. Above `inputBytesTotalMax`, connections that hold much input are not read. One at a time may complete its request.
//    A long request that has arrived is *running* until its chunk is answered. Running requests have their own total with the
//    same limit, because the server frees them without the help of a client. Above it, one further request may arrive and run.
//    A long transaction is treated as one request. The heap that decoded requests take has a further limit.
//    Short pipelines have their own total of that size. Above it they wait undecoded, because to divide one would end its atomicity.
//    Decoded requests are *stalled* behind a blocking command or an unread reply. Their total has twice that size, and pipelines
//    wait above it too. Nothing may ever free it, so a connection that would exceed it in a blocking command is closed.
// 2. The requests of a client that does not read wait as input. When that is used up they run, and their replies wait,
//    up to `outputBytesTotalMax`.
// 3. Above that, clients get long replies one at a time. A command *reserves* the memory of its long reply. If there is
//    none, the command is rolled back, and runs again when there is. Few asynchronous lookups run at once, and each ends
//    with the value that reaches its size limit, so the memory that they take is known before many more begin.
// 4. If connections wait for memory that no client frees, those that hold most are closed.
// 5. Messages cannot wait, and neither can a few kinds of replies. If the output without the largest connection exceeds
//    twice its limit, the next largest connections that have fallen behind are closed at once.
// 6. Slow clients can keep a total used up for long. So requests and replies of up to `moderateBytesMax` may take a further
//    quarter of its limit.
import { clientHeapBytesMax } from '../../base/protocol/long-arguments.ts'
import type { Limits } from './limits.ts'

/** A connection with the memory that is accounted to it. */
export interface Holder {
  /** These five numbers are changed by `Memory` only. */
  inputBytes: number
  runningBytes: number
  decodedBytes: number
  stalledBytes: number
  outputBytes: number
  /** The client has stopped reading, or its socket is full and holds output that could not wait for memory. */
  readonly isBehind: boolean
  /** The client does not take the replies that are ready for it. */
  readonly isBlocked: boolean
  /** The last values that the client read were long. */
  readonly expectsLong: boolean
  /** The client has chosen how long its running request may take. */
  readonly isOpenEnded: boolean
  /** The socket is closed. */
  readonly isGone: boolean
  /** Its requests are being answered. */
  readonly isServing: boolean
  /** A request such as BLPOP waits for another client. */
  readonly isWaiting: boolean
  /** The ticks since the client sent or took a byte, or the server worked for it. */
  quietTicks: number
  /** Makes the connection ask `mayReceive` and `mayRunAhead` again. */
  regulate(): void
  /** Closes the connection because of the limit with this name. */
  disconnect(setting: string): void
}

/** The memory for replies that their connection has not got yet. Those of a write wait for its commit. */
export interface Reserved {
  readonly bytes: number
  readonly isWrite: boolean
}

/** A lookup or a reservation that waits. `admit` returns false if it has to wait further. */
interface Waiter {
  readonly admit: () => boolean
  readonly resolve: () => void
}

const lookupsMax = 32
/** A connection with less input is always read. A shorter request neither counts as running nor waits for those that do. */
export const inputBytesMin: number = 16 * 2 ** 10
/** A shorter request usually arrives in one read, and then does not wait for those that are still arriving. */
export const longRequestBytes: number = 64 * 2 ** 10
/** Decoded requests with less heap count as a short pipeline. */
export const longDecodedBytes: number = 64 * 2 ** 10
const moderateBytesMax = 256 * 2 ** 10
/** The replies that may wait for a late client while there is room for its input. */
const lateBytesMax = 32 * 2 ** 20
/** Below this total of input, connections may read ahead and decode more than a chunk. It is far below a leader's backlog. */
const joiningBytesMax = 16 * 2 ** 20
const stuckTicks = 3
/** How long a client may pause within its request while other requests wait for the memory. */
const unfinishedTicksMax = 10
/** How long it may keep them waiting in all. */
const delayTicksMax = 60

const isStuck = (holder: Holder | undefined): boolean => holder === undefined || holder.quietTicks >= stuckTicks

/** Adds a connection that needs this many bytes to those that may exceed this limit moderately. Returns false if it does not fit. */
function admitModerate(admitted: Set<Holder>, holder: Holder, bytes: number, limit: number): boolean {
  if (bytes > moderateBytesMax) return false
  if (hasModerateRoom(admitted, limit)) admitted.add(holder)
  return admitted.has(holder)
}

const hasModerateRoom = ({ size }: Set<Holder>, limit: number): boolean => (size + 1) * moderateBytesMax <= limit / 4

export class Memory {
  /** The totals of all connections, which only this class changes. */
  inputBytes = 0
  runningBytes = 0
  decodedBytes = 0
  pipelineBytes = 0
  stalledBytes = 0
  outputBytes = 0
  /** The size of the open transactions that are too short to count as input. */
  queuedBytes = 0
  /** The largest input and output of a connection since their reader has reset them. */
  readonly peaks = { inputBytes: 0, outputBytes: 0 }
  readonly #reserved = new Map<Holder, Reserved>()
  /** Those of writes have their own total, so that a slow commit does not delay reads. */
  readonly #reservedBytes = { reads: 0, writes: 0 }
  readonly #limits: Limits
  readonly #holders: () => Iterable<Holder>
  /** In the order of their arrival. */
  readonly #waiting: Waiter[] = []
  /** The connections that are not read for lack of memory. */
  readonly #paused = new Set<Holder>()
  /** The connections that wait for the room of short pipelines, in order. */
  readonly #nextPipelines = new Set<Holder>()
  /** The connections that had undecoded input when it ended, in the order of their closes. */
  readonly #closing = new Set<Holder>()
  #isResumePlanned = false
  /** The connections that may exceed the totals, by one request and by one reply. */
  #overInput: Holder | undefined
  #overOutput: Holder | undefined
  #overOutputTicks = 0
  /** The connections that exceed the totals by a moderate request until it has arrived, or by such a reply until it is sent. */
  readonly #moderateInput = new Set<Holder>()
  readonly #moderateOutput = new Set<Holder>()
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

  get totalBytes(): number {
    const { inputBytes, runningBytes, decodedBytes, pipelineBytes, stalledBytes, queuedBytes, outputBytes } = this
    return inputBytes + runningBytes + decodedBytes + pipelineBytes + stalledBytes + queuedBytes + outputBytes
  }

  /** Adds to `queuedBytes`; a negative number subtracts. */
  queued(bytes: number): void {
    this.queuedBytes += bytes
  }

  /** Sets the size of a connection's undecoded input and unfinished request. */
  input(holder: Holder, bytes: number): void {
    const wasFull = this.inputBytes >= this.#limits.inputBytesTotalMax
    this.inputBytes += bytes - holder.inputBytes
    holder.inputBytes = bytes
    if (bytes > this.peaks.inputBytes) this.peaks.inputBytes = bytes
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

  /** Sets the heap that a connection's decoded requests take. */
  decoded(holder: Holder, bytes: number): void {
    const wasFull = !this.#hasHeapRoom
    if (holder.decodedBytes < longDecodedBytes) this.pipelineBytes -= holder.decodedBytes
    else this.decodedBytes -= holder.decodedBytes
    if (bytes < longDecodedBytes) this.pipelineBytes += bytes
    else this.decodedBytes += bytes
    holder.decodedBytes = bytes
    if ((wasFull && this.#hasHeapRoom) || (this.#nextPipelines.size > 0 && this.hasPipelineRoom)) this.#planResume()
  }

  /** Sets the heap that a connection's stalled requests take. It may close a connection that waits in a blocking command. */
  stalled(holder: Holder, bytes: number): void {
    this.stalledBytes += bytes - holder.stalledBytes
    holder.stalledBytes = bytes
    if (bytes > 0 && holder.isWaiting && !this.#hasStalledRoom) this.#evict(holder, 'limits.input')
    else if (this.#nextPipelines.size > 0 && this.hasPipelineRoom) this.#planResume()
  }

  /** A running request takes several times the heap of its arguments. */
  get #heapBytesMax(): number {
    return Math.min(this.#limits.inputBytesTotalMax, clientHeapBytesMax / 4)
  }

  get #hasHeapRoom(): boolean {
    return this.decodedBytes < this.#heapBytesMax
  }

  get #hasStalledRoom(): boolean {
    return this.stalledBytes < 2 * this.#heapBytesMax
  }

  get hasPipelineRoom(): boolean {
    return this.pipelineBytes < this.#heapBytesMax && this.#hasStalledRoom
  }

  /** Whether the connection may decode more than a few requests. After a refusal, `regulate` is called later. */
  mayDecodePipeline(holder: Holder, isClosing: boolean): boolean {
    if (this.hasPipelineRoom || this.#overInput === holder || (isClosing && this.#isOldestClosing(holder))) return true
    this.#nextPipelines.add(holder)
    return false
  }

  /** Whether the connection has to decode its input in small steps. */
  lacksHeap(holder: Holder): boolean {
    return !this.#hasHeapRoom && this.#overInput !== holder
  }

  /** Whether the connection should decode what it has read before it reads more. */
  lacksInput(holder: Holder): boolean {
    return !this.#hasInputRoom && this.#overInput !== holder
  }

  get mayJoinChunks(): boolean {
    const bytesMax = Math.min(joiningBytesMax, this.#limits.inputBytesTotalMax / 4)
    return this.inputBytes + this.runningBytes < bytesMax && this.#hasHeapRoom
  }

  get #hasRunningRoom(): boolean {
    return this.runningBytes < this.#limits.inputBytesTotalMax
  }

  get #hasInputRoom(): boolean {
    return this.inputBytes < this.#limits.inputBytesTotalMax
  }

  /**
   * After a refusal, `regulate` is called later. `isWithinRequest`: all its input belongs to one unfinished request, which
   * has at least `bytes`.
   */
  mayReceive(holder: Holder, isWithinRequest: boolean, bytes = 0): boolean {
    const { inputBytes } = holder
    const hasRoom =
      (!isWithinRequest || inputBytes < longRequestBytes || this.#hasRunningRoom) &&
      (inputBytes < inputBytesMin ||
        (isWithinRequest ? this.#mayComplete(holder, Math.max(bytes, inputBytes)) : this.#hasInputRoom))
    return this.#admitInput(holder, hasRoom, isWithinRequest)
  }

  /** `mayReceive` for input that has been read, and continues a request of at least this size. */
  mayDecode(holder: Holder, bytes: number, hasManyArguments: boolean): boolean {
    const hasRoom =
      (bytes < inputBytesMin || this.#hasRunningRoom) &&
      (!hasManyArguments || this.#hasHeapRoom) &&
      (bytes < longRequestBytes || this.#mayComplete(holder, bytes))
    return this.#admitInput(holder, hasRoom, true)
  }

  #mayComplete(holder: Holder, bytes: number): boolean {
    return this.#hasInputRoom || admitModerate(this.#moderateInput, holder, bytes, this.#limits.inputBytesTotalMax)
  }

  /** The connection's input has ended, so it does not wait to be read. Idempotent. */
  beginClosing(holder: Holder): void {
    this.#closing.add(holder)
    this.#nextOverInput.delete(holder)
  }

  endClosing(holder: Holder): void {
    if (this.#closing.delete(holder) && this.#closing.size > 0) this.#planResume()
  }

  /** `mayDecode` for many arguments after `beginClosing`. */
  mayDecodeClosing(holder: Holder): boolean {
    if (!this.lacksHeap(holder) || this.#isOldestClosing(holder)) return true
    this.#paused.add(holder)
    return false
  }

  /** The oldest may always decode, because running requests can wait for its writes. */
  #isOldestClosing(holder: Holder): boolean {
    for (const other of this.#closing) {
      if (other === holder) break
      if (!other.isBlocked && !other.isOpenEnded) return false
    }
    return true
  }

  #admitInput(holder: Holder, hasRoom: boolean, isWithinRequest: boolean): boolean {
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
    if (this.#moderateInput.size > 0 && this.#moderateInput.has(holder)) {
      if (!hasModerateRoom(this.#moderateInput, this.#limits.inputBytesTotalMax)) this.#planResume()
      this.#moderateInput.delete(holder)
    }
    if (this.#overInput === undefined && this.#overRunning === undefined) return
    this.#nextOverInput.delete(holder)
    if (this.#overInput !== holder) return
    this.#overInput = undefined
    this.#chooseOverInput()
  }

  /** Requests that arrive in one read can keep the running total full, so it is enough that the last chosen one has ended. */
  #chooseOverInput(): void {
    if (this.#overInput !== undefined) return
    if (this.#overRunning !== undefined && !(this.#hasRunningRoom && this.#hasHeapRoom)) return
    const [next] = this.#nextOverInput
    if (next === undefined) return
    this.#overInput = next
    this.#delayTicks = 0
    // It was quiet because it was not read.
    next.quietTicks = 0
    setImmediate(() => next.regulate())
  }

  /** Whether requests may run while the client takes no replies. A late client may be waiting for their effects. */
  mayRunAhead(holder: Holder, isLate: boolean): boolean {
    if (holder.inputBytes >= longRequestBytes && !this.#hasRunningRoom && this.#overInput !== holder) return false
    if (!this.#hasInputRoom && holder.inputBytes >= inputBytesMin) return this.hasRoom
    return isLate && holder.outputBytes < lateBytesMax && 2 * this.outputBytes < this.#limits.outputBytesTotalMax
  }

  /** Whether long replies may be made. */
  get hasRoom(): boolean {
    return this.outputBytes + this.#reservedBytes.reads < this.#limits.outputBytesTotalMax
  }

  /** Admits an asynchronous lookup, at once (undefined) or when the promise resolves. `endLookup` has to follow. */
  beginLookup(holder: Holder): Promise<void> | undefined {
    return this.#admitLookup(holder) ? undefined : this.#wait(() => this.#admitLookup(holder))
  }

  endLookup(): void {
    this.#lookups--
    if (this.#waiting.length > 0) this.#admitWaiting()
  }

  /** Whether the connection may make a long reply. It may become the one that exceeds the total. */
  mayReserve(holder: Holder, isWrite: boolean, bytes: number = Number.POSITIVE_INFINITY): boolean {
    const { outputBytesTotalMax } = this.#limits
    if (isWrite && 2 * this.#reservedBytes.writes >= outputBytesTotalMax) return false
    if (this.hasRoom || holder.isGone) return true
    if (admitModerate(this.#moderateOutput, holder, holder.outputBytes + bytes, outputBytesTotalMax)) return true
    if (this.#overOutput === undefined) {
      this.#overOutput = holder
      this.#overOutputTicks = 0
    }
    return this.#overOutput === holder
  }

  /** Replaces the connection's reservation. */
  reserve(holder: Holder, reserved: Reserved): void {
    this.#unreserve(holder)
    this.#reserved.set(holder, reserved)
    this.#reservedBytes[reserved.isWrite ? 'writes' : 'reads'] += reserved.bytes
  }

  waitToReserve(holder: Holder, reserved: Reserved): Promise<void> | undefined {
    const admit = (): boolean => {
      if (!this.mayReserve(holder, reserved.isWrite, reserved.bytes)) return false
      this.reserve(holder, reserved)
      return true
    }
    return admit() ? undefined : this.#wait(admit)
  }

  /** Ends the connection's reservation. Idempotent. */
  release(holder: Holder): void {
    this.#unreserve(holder)
    if (holder.outputBytes === 0) this.#allSent(holder)
    if (this.#waiting.length > 0) this.#admitWaiting()
  }

  /** Adds to the size of a connection's unsent replies; a negative number subtracts. */
  output(holder: Holder, bytes: number): void {
    // Writes of a connection that is already closed may still complete, so the size could become negative.
    const held = Math.max(0, holder.outputBytes + bytes)
    this.outputBytes += held - holder.outputBytes
    holder.outputBytes = held
    if (held > this.peaks.outputBytes) this.peaks.outputBytes = held
    if (held === 0 && (this.#overOutput === holder || this.#moderateOutput.size > 0)) this.#allSent(holder)
    if (bytes < 0 && this.#waiting.length > 0) this.#admitWaiting()
    else if (this.outputBytes > this.#relieveAbove) this.#relieveOutput()
  }

  /** Removes a closed connection from the totals. Its running request counts until `endRunning`. */
  forget(holder: Holder): void {
    this.#paused.delete(holder)
    this.#nextPipelines.delete(holder)
    this.requestArrived(holder)
    this.endClosing(holder)
    this.input(holder, 0)
    this.decoded(holder, 0)
    this.stalled(holder, 0)
    this.output(holder, -holder.outputBytes)
    this.release(holder)
  }

  /** Has to be called once a second, after the ticks of the connections. */
  tick(): void {
    if (this.#paused.size > 0 && !(this.#hasInputRoom && this.#hasRunningRoom && this.#hasHeapRoom))
      this.#relieveInput()
    if (this.#nextPipelines.size > 0 && !this.#hasStalledRoom) this.#relieveStalled()
    if (!this.hasRoom) this.#relieveOutput()
    if (this.#waiting.length > 0 && !this.hasRoom) this.#relieveWaiting()
    this.#relieveAbove = 2 * this.#limits.outputBytesTotalMax
    this.#admitWaiting()
    this.#planResume()
  }

  #planResume(): void {
    if (this.#paused.size + this.#nextPipelines.size === 0 || this.#isResumePlanned) return
    this.#isResumePlanned = true
    setImmediate(() => {
      const paused = [...this.#nextPipelines, ...largestFirst(this.#paused, totalOf)]
      this.#isResumePlanned = false
      this.#nextPipelines.clear()
      this.#paused.clear()
      for (const holder of paused) holder.regulate()
    })
  }

  #admitLookup(holder: Holder): boolean {
    if (this.#lookups >= lookupsMax) return false
    if (holder.expectsLong && !this.#reserved.has(holder) && !this.mayReserve(holder, false)) return false
    this.#lookups++
    return true
  }

  #wait(admit: () => boolean): Promise<void> {
    return new Promise((resolve) => this.#waiting.push({ admit, resolve }))
  }

  #admitWaiting(): void {
    const waiting = this.#waiting
    let kept = 0
    for (const waiter of waiting) {
      if (waiter.admit()) waiter.resolve()
      else waiting[kept++] = waiter
    }
    waiting.length = kept
  }

  #allSent(holder: Holder): void {
    if (this.#reserved.has(holder)) return
    if (this.#overOutput === holder) this.#overOutput = undefined
    this.#moderateOutput.delete(holder)
  }

  #unreserve(holder: Holder): void {
    const reserved = this.#reserved.get(holder)
    if (reserved === undefined) return
    this.#reserved.delete(holder)
    this.#reservedBytes[reserved.isWrite ? 'writes' : 'reads'] -= reserved.bytes
  }

  #relieveInput(): void {
    const over = this.#overInput
    // The connections wait for running requests, which no disconnection would free.
    if (over === undefined && this.#nextOverInput.size > 0) return
    if (over?.isServing === true && !over.isBlocked) return
    if (this.#nextOverInput.size > 0) this.#delayTicks++
    // Those that wait to complete their requests are quiet only because they are not read.
    const largest = largestFirst(this.#holders(), totalOf).find((holder) => !this.#nextOverInput.has(holder))
    const cannotRun = (holder: Holder) => isStuck(holder) && (holder.isWaiting || (holder.isBlocked && !this.hasRoom))
    if (largest !== undefined && isStuck(largest) && isStuck(over) && [...this.#paused].some(cannotRun))
      this.#evict(largest, this.hasRoom ? 'limits.input' : 'limits.input and limits.output')
    else if (over !== undefined && (over.quietTicks >= unfinishedTicksMax || this.#delayTicks >= delayTicksMax))
      this.#evict(over, 'limits.input')
  }

  /** Those that wait take the freed memory at once, so this frees half of it. */
  #relieveStalled(): void {
    for (const holder of largestFirst(this.#holders(), ({ stalledBytes }) => stalledBytes)) {
      if (this.stalledBytes < this.#heapBytesMax) return
      if (holder.isOpenEnded || (holder.isBlocked && isStuck(holder))) this.#evict(holder, 'limits.input')
    }
  }

  #relieveWaiting(): void {
    const holders = largestFirst(this.#holders(), outputOf)
    if (isStuck(this.#overOutput)) {
      // Those that wait take the freed memory at once, so this goes on until there is room for all.
      for (const holder of holders)
        if (!this.hasRoom && holder.isBlocked && isStuck(holder)) this.#evict(holder, 'limits.output')
    } else if (this.#overOutputTicks++ > 0 && this.#overOutput?.quietTicks === 0) {
      // A client that reads slowly lets the next one pass.
      if (!this.#exceeds(2, holders[0]?.outputBytes)) this.#overOutput = undefined
    }
  }

  /** Whether the replies, without this many bytes, exceed a multiple of their limit. */
  #exceeds(times: number, withoutBytes = 0): boolean {
    return this.outputBytes + this.#reservedBytes.reads - withoutBytes > times * this.#limits.outputBytesTotalMax
  }

  #relieveOutput(): void {
    const { outputBytesTotalMax } = this.#limits
    const [longest, ...others] = largestFirst(this.#holders(), outputOf)
    if (this.#exceeds(2, longest?.outputBytes)) {
      for (const holder of others)
        if (this.#exceeds(1, longest?.outputBytes) && holder.isBehind) this.#evict(holder, 'limits.output')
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
