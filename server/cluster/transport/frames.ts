// Members send all data to each other in frames.
//
//   frame := length uint32 · kind uint8 · payload · crc uint32
//
// Numbers are little-endian. `length` is that of the payload, `crc` the CRC32C of everything before it. A frame that
// announces more than the connection's limit is rejected before its payload is read. Memory is allocated in proportion
// to the bytes received (at most sixteen times as much), whatever length was announced. A payload that arrives in one
// chunk is a view of that chunk.
//
//   heartbeat (kind 8) of commit 300 and round 5, in term 2:   04 00 00 00 · 08 · 02 ac 02 05 · crc
import native from '#native'
import { ByteWriter } from './bytes.ts'
import { badBytes } from './fault.ts'

/** The kinds of frames that control a connection. Raft messages have the kinds below 32 (message-codec.ts). */
export const frameKinds = {
  hello: 32,
  welcome: 33,
  refusal: 34,
  ping: 35,
  bye: 36,
  chunk: 40,
  snapshotEnd: 41,
  snapshotResult: 42,
  statement: 48,
  peerMessage: 56,
  call: 64
} as const

export interface Frame {
  readonly parts: readonly Uint8Array[]
  readonly bytes: number
}

const headBytes = 5
const crcBytes = 4
export const frameOverheadBytes = headBytes + crcBytes

/**
 * Encodes a frame from what `fill` writes. Long payloads are not copied, so they must not change until they are sent.
 */
export function encodeFrame(kind: number, fill: (writer: ByteWriter) => void): Frame {
  const writer = new ByteWriter()
  writer.uint32(0)
  writer.uint8(kind)
  fill(writer)
  writer.uint32(0)
  const parts = writer.finish()
  let bytes = 0
  for (const part of parts) bytes += part.length
  const head = parts[0] as Buffer
  head.writeUInt32LE(bytes - frameOverheadBytes, 0)
  const last = parts[parts.length - 1] as Buffer
  const crcAt = last.length - crcBytes
  let crc = 0
  for (const part of parts) crc = native.crc32c(part === last ? last.subarray(0, crcAt) : part, crc)
  last.writeUInt32LE(crc >>> 0, crcAt)
  return { parts, bytes }
}

/** The payload is a view, either of the received chunk or of memory of its own. */
export type OnFrame = (kind: number, payload: Buffer) => void

/** The memory allocated for a payload is at most this many times the bytes received so far. */
const allocationFactor = 16
/** More chunks are merged into one, because each chunk has a fixed cost. */
const chunksMax = 1024

/** Decodes frames from chunks of any size. */
export class FrameReader {
  /** May be changed between frames. */
  payloadBytesMax: number
  readonly #head = Buffer.alloc(headBytes)
  readonly #tail = Buffer.alloc(crcBytes)
  #headLength = 0
  #tailLength = 0
  #payloadLeft = 0
  #crc = 0
  /** The received part of the payload: a list of chunks, or the first bytes of `#whole`. */
  #chunks: Buffer[] = []
  #whole: Buffer | undefined
  #heldBytes = 0
  #length = 0
  #isStopped = false

  constructor(payloadBytesMax: number) {
    this.payloadBytesMax = payloadBytesMax
  }

  /** The length of the payload of which only a part has arrived; 0 if there is none. */
  get arrivingBytes(): number {
    return this.#payloadLeft > 0 ? this.#length : 0
  }

  /**
   * Calls `onFrame` for each frame that ends in this chunk, in order. Throws a TransportFault at the first invalid
   * frame.
   */
  push(chunk: Buffer, onFrame: OnFrame): void {
    let at = 0
    while (at < chunk.length && !this.#isStopped) {
      at = this.#headLength === 0 ? this.#wholeFrame(chunk, at, onFrame) : this.#continue(chunk, at, onFrame)
    }
  }

  /** Ignores the rest of the chunk and all later ones. */
  stop(): void {
    this.#isStopped = true
    this.#chunks = []
    this.#whole = undefined
  }

  /** Reads a frame that begins here directly from the chunk if the chunk holds all of it. */
  #wholeFrame(chunk: Buffer, start: number, onFrame: OnFrame): number {
    if (chunk.length - start >= frameOverheadBytes) {
      const length = chunk.readUInt32LE(start)
      this.#checkLength(length)
      const payloadAt = start + headBytes
      const crcAt = payloadAt + length
      if (crcAt + crcBytes <= chunk.length) {
        const crc = native.crc32c(chunk.subarray(start, crcAt)) >>> 0
        if (crc !== chunk.readUInt32LE(crcAt)) throw damaged(length)
        onFrame(chunk[start + 4] ?? 0, chunk.subarray(payloadAt, crcAt))
        return crcAt + crcBytes
      }
    }
    return this.#continue(chunk, start, onFrame)
  }

  #continue(chunk: Buffer, start: number, onFrame: OnFrame): number {
    let at = start
    if (this.#headLength < headBytes) {
      const taken = chunk.copy(this.#head, this.#headLength, at)
      this.#headLength += taken
      at += taken
      if (this.#headLength < headBytes) return at
      this.#length = this.#head.readUInt32LE(0)
      this.#checkLength(this.#length)
      this.#payloadLeft = this.#length
      this.#crc = native.crc32c(this.#head)
    }
    if (this.#payloadLeft > 0 && at < chunk.length) {
      const received = chunk.subarray(at, at + this.#payloadLeft)
      this.#crc = native.crc32c(received, this.#crc)
      this.#payloadLeft -= received.length
      this.#addChunk(received)
      at += received.length
    }
    if (this.#payloadLeft > 0) return at
    const taken = chunk.copy(this.#tail, this.#tailLength, at)
    this.#tailLength += taken
    if (this.#tailLength === crcBytes) this.#finish(onFrame)
    return at + taken
  }

  #finish(onFrame: OnFrame): void {
    if (this.#crc >>> 0 !== this.#tail.readUInt32LE(0)) throw damaged(this.#length)
    const [only] = this.#chunks
    const isOne = this.#whole === undefined && this.#chunks.length === 1
    const payload = isOne && only !== undefined ? only : (this.#whole ?? this.#joinChunks())
    this.#headLength = 0
    this.#tailLength = 0
    this.#chunks = []
    this.#heldBytes = 0
    this.#whole = undefined
    onFrame(this.#head[4] ?? 0, payload)
  }

  /**
   * Collects chunks until a sixteenth of the payload has arrived. Then memory for the whole payload is allocated and
   * each chunk is copied on arrival: copying 8 MiB at once would block the event loop for milliseconds.
   */
  #addChunk(chunk: Buffer): void {
    if (this.#whole !== undefined) chunk.copy(this.#whole, this.#heldBytes)
    else this.#chunks.push(chunk)
    this.#heldBytes += chunk.length
    if (this.#whole !== undefined || this.#payloadLeft === 0) return
    if (this.#heldBytes * allocationFactor >= this.#length || this.#chunks.length >= chunksMax) this.#mergeChunks()
  }

  /** Allocates memory for the whole payload. If a sender sends very small chunks, they are merged into one instead. */
  #mergeChunks(): void {
    if (this.#heldBytes * allocationFactor < this.#length) {
      this.#chunks = [Buffer.concat(this.#chunks)]
      return
    }
    this.#whole = this.#joinChunks()
    this.#chunks = []
  }

  #joinChunks(): Buffer {
    const whole = Buffer.allocUnsafeSlow(this.#length)
    native.preferHugePages(whole)
    let at = 0
    for (const chunk of this.#chunks) at += chunk.copy(whole, at)
    return whole
  }

  #checkLength(length: number): void {
    if (length <= this.payloadBytesMax) return
    throw badBytes(`a frame of ${length} bytes exceeds the limit of ${this.payloadBytesMax} bytes`)
  }
}

const damaged = (length: number) => badBytes(`a frame of ${length} bytes is damaged`)
