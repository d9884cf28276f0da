// Channel: carries records between two threads, in order, through a ring of shared memory for each direction.
//
//   block  = size record*
//   record = (kind + 256 × length of the payload) id value payload      numbers of 32 bits; a payload is padded to them
//
// A sender collects records in a block, and `flush` publishes it. Blocks that find the ring full wait in the sender's own
// memory, so its user has to bound them. A message on the port only wakes the other side, and is left out while that side
// has not looked since the last one. So a busy receiver takes the records of many turns at once.
import type { MessagePort } from 'node:worker_threads'
import { copyAll, noBytes, SlabBuffer } from '../../../../lib/internal/base.ts'

const ringBytes = 256 * 2 ** 10
/** Received payloads are views of a slab, which is no larger than those of the reactor. */
const slabBytes = 64 * 2 ** 10
/** Long values pass through the backlog, and a thread with a small heap would collect their blocks late. */
const spareBlocksMax = 64
const headBytes = 12
const blockBytesMax = slabBytes - 4
export const payloadBytesMax: number = blockBytesMax - headBytes

/** The numbers before a ring. Those of the sender and of the receiver lie in different cache lines. */
const written = 0
const wantsRoom = 1
const read = 16
const wantsRecords = 17
const stateBytes = 128

export const channelMemory = (): SharedArrayBuffer => new SharedArrayBuffer(2 * (stateBytes + ringBytes))

export interface RecordReader {
  record(kind: number, id: number, value: number, payload: Buffer): void
}

/** Both are views of the same memory. */
interface Block {
  readonly bytes: Buffer
  readonly numbers: Int32Array
}

function newBlock(): Block {
  const bytes = Buffer.allocUnsafeSlow(slabBytes)
  return { bytes, numbers: new Int32Array(bytes.buffer) }
}

class Ring {
  readonly state: Int32Array
  readonly bytes: Buffer

  constructor(memory: SharedArrayBuffer, side: number) {
    const start = side * (stateBytes + ringBytes)
    this.state = new Int32Array(memory, start, stateBytes / 4)
    this.bytes = Buffer.from(memory, start + stateBytes, ringBytes)
  }

  /** The positions wrap around at 32 bits, of which the size of the ring is a divisor. */
  get usedBytes(): number {
    return (Atomics.load(this.state, written) - Atomics.load(this.state, read)) | 0
  }

  /** Returns false if the block does not fit. */
  put({ bytes: block, numbers }: Block): boolean {
    const size = numbers[0] as number
    if (this.usedBytes + size > ringBytes) return false
    const at = Atomics.load(this.state, written) & (ringBytes - 1)
    const first = Math.min(size, ringBytes - at)
    block.copy(this.bytes, at, 0, first)
    if (first < size) block.copy(this.bytes, 0, first, size)
    Atomics.add(this.state, written, size)
    return true
  }

  /** REQUIRES: there is a block. */
  get nextBytes(): number {
    return this.bytes.readInt32LE(Atomics.load(this.state, read) & (ringBytes - 1))
  }

  take(size: number, target: Buffer, to: number): void {
    const at = Atomics.load(this.state, read) & (ringBytes - 1)
    const first = Math.min(size, ringBytes - at)
    this.bytes.copy(target, to, at, at + first)
    if (first < size) this.bytes.copy(target, to + first, 0, size - first)
    Atomics.add(this.state, read, size)
  }
}

export class Channel {
  readonly #port: MessagePort
  readonly #out: Ring
  readonly #in: Ring
  #block = newBlock()
  #used = 4
  readonly #backlog: Block[] = []
  readonly #spare: Block[] = []
  /** The other side has to be woken for the records since the last flush. */
  #isUrgent = false
  #slab = Buffer.allocUnsafeSlow(slabBytes)
  #slabNumbers = new Int32Array(this.#slab.buffer)
  #slabUsed = 0
  #reusesSlab = false
  /** The blocks that `take` has copied and `dispatch` has not passed on. */
  #taken: { readonly numbers: Int32Array; readonly start: number; readonly end: number }[] = []

  /** `onWake`: there may be records to take. */
  constructor(memory: SharedArrayBuffer, port: MessagePort, side: 0 | 1, onWake: () => void) {
    this.#port = port
    this.#out = new Ring(memory, side)
    this.#in = new Ring(memory, 1 - side)
    Atomics.store(this.#in.state, wantsRecords, 1)
    port.on('message', () => {
      if (this.isFull) this.flush()
      onWake()
    })
  }

  /** Whether blocks wait for room in the ring. */
  get isFull(): boolean {
    return this.#backlog.length > 0
  }

  /** From here on, each `take` overwrites the payloads of the last one, so long values leave no garbage. */
  reuseSlab(): void {
    this.#reusesSlab = true
    this.#beginSlab(ringBytes)
  }

  #beginSlab(bytes: number): void {
    this.#slab = Buffer.allocUnsafeSlow(bytes)
    this.#slabNumbers = new Int32Array(this.#slab.buffer)
    this.#slabUsed = 0
  }

  /** REQUIRES: the payload has at most `payloadBytesMax`. */
  put(kind: number, id: number, value: number, payload: Uint8Array = noBytes): void {
    this.putQuietly(kind, id, value, payload)
    this.#isUrgent = true
  }

  /** `put` for a record that may wait until the other side looks by itself. */
  putQuietly(kind: number, id: number, value: number, payload: Uint8Array = noBytes): void {
    if (this.#used + headBytes + payload.length > slabBytes) this.#seal()
    const { numbers, bytes } = this.#block
    const at = this.#used >> 2
    numbers[at] = kind + (payload.length << 8)
    numbers[at + 1] = id
    numbers[at + 2] = value
    this.#used = (copyAll(payload, bytes, this.#used + headBytes) + 3) & ~3
  }

  /** Divides bytes of any length into records. */
  putBytes(kind: number, id: number, bytes: Uint8Array): void {
    if (bytes.length <= payloadBytesMax) this.put(kind, id, 0, bytes)
    else
      for (let at = 0; at < bytes.length; at += payloadBytesMax)
        this.put(kind, id, 0, bytes.subarray(at, at + payloadBytesMax))
  }

  flush(): void {
    const out = this.#out
    const backlog = this.#backlog
    const isUrgent = this.#isUrgent || backlog.length > 0
    this.#isUrgent = false
    if (backlog.length > 0) this.#sendBacklog()
    // Behind a backlog, the block goes on filling.
    if (backlog.length === 0 && this.#used > 4) {
      this.#seal()
      if (backlog.length > 0) this.#sendBacklog()
    }
    if ((isUrgent || out.usedBytes > ringBytes / 2) && Atomics.exchange(out.state, wantsRecords, 0) === 1)
      this.#port.postMessage(0)
  }

  #seal(): void {
    const block = this.#block
    block.numbers[0] = this.#used
    this.#used = 4
    if (this.#backlog.length === 0 && this.#out.put(block)) return
    this.#backlog.push(block)
    this.#block = this.#spare.pop() ?? newBlock()
  }

  #sendBacklog(): void {
    const backlog = this.#backlog
    // The request for room comes before the last look at the ring, so the receiver cannot miss it.
    Atomics.store(this.#out.state, wantsRoom, 1)
    while (backlog[0] !== undefined && this.#out.put(backlog[0])) {
      const block = backlog.shift() as Block
      if (this.#spare.length < spareBlocksMax) this.#spare.push(block)
    }
  }

  /** Copies the records that have been published so far. */
  take(): void {
    const ring = this.#in
    Atomics.store(ring.state, wantsRecords, 1)
    if (this.#reusesSlab) this.#slabUsed = 0
    for (let left = ring.usedBytes; left > 0;) {
      const size = ring.nextBytes
      if (this.#slabUsed + size > this.#slab.length) this.#beginSlab(slabBytes)
      const start = this.#slabUsed
      ring.take(size, this.#slab, start)
      this.#slabUsed += size
      this.#taken.push({ numbers: this.#slabNumbers, start: start + 4, end: start + size })
      left -= size
    }
    if (Atomics.exchange(ring.state, wantsRoom, 0) === 1) this.#port.postMessage(0)
  }

  /** Passes on the records that were taken. The reader must not throw. */
  dispatch(reader: RecordReader): void {
    const blocks = this.#taken
    if (blocks.length === 0) return
    this.#taken = []
    for (const { numbers, start, end } of blocks) {
      const slab = numbers.buffer
      for (let at = start; at < end;) {
        const first = numbers[at >> 2] as number
        const length = first >> 8
        const payload = length === 0 ? noBytes : new SlabBuffer(slab, at + headBytes, length)
        reader.record(first & 255, numbers[(at >> 2) + 1] as number, numbers[(at >> 2) + 2] as number, payload)
        at = (at + headBytes + length + 3) & ~3
      }
    }
  }
}
