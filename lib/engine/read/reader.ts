// Reader: point reads. One native call answers from memtables, the block cache and the page cache. Only if a block has
// to come from the disk does a job take over. Keys are passed encoded; values are returned decoded.

import native from '#native'
import { SlabBuffer } from '../../base/slab-buffer.ts'
import type { Spans } from '../../base/spans.ts'
import type { Encoding } from '../../bytes/codec.ts'
import { decodeTextAt, decodeValueAt, fromTextAt } from '../../bytes/explained.ts'
import { mayBeDamaged } from '../../bytes/text.ts'
import { callNative } from '../../disk/fs.ts'
import { outcome } from '../../disk/jobs.ts'
import { newSlab, type Slabs, slabBytes, slabValueBytesMax } from './slabs.ts'
import { weightOf } from './turn.ts'

// A native read returns the length of the value, or one of these negative codes (native/binding/answers.h).
export const missing = -1
export const wouldBlock = -2
export const needsTime = -3
/** The entry is the head of a collection or of a paged bitmap. */
const typed = -4
/**
 * A value of n bytes that does not fit into the caller's buffer is left uncopied, and the read returns `left - n`. So
 * `left - result` is its length: -5016 stands for 5000 bytes. The addon calls this constant `kTooLong`.
 */
const left = -16
const roomBytesMin = slabValueBytesMax / 8
const slabsMax = 32
const keysPerCallMax = 256
/** To start this many reads takes about as long as a fast disk needs for one. */
const repeatedKeysMin = 8
/** A native `getMany` ends after this many bytes of long values (native/binding/read_many.cc). */
const longBytesPerCall = 1 << 20
export const tiers = { cacheOnly: 0, noWait: 1, mayBlock: 2 } as const
export type Tier = (typeof tiers)[keyof typeof tiers]

/** The value is not in memory, and the tier does not allow reading from the disk. */
export const diskNeeded: unique symbol = Symbol('disk needed')
/** The key has a head, which only an EntryReader can read. */
export const isHead: unique symbol = Symbol('head')
type NoValue = undefined | typeof diskNeeded | typeof isHead
type Bytes = Uint8Array | NoValue

export interface ReaderContext {
  readonly engine: native.Engine
  readonly space: number
  readonly clock: () => number
  readonly slabs: Slabs
  /** true: a key with a head counts as missing. By default, its value is `isHead`. */
  readonly skipsHeads?: true
}

type Key = string | Uint8Array

/** The buffers for replies that are written one after the other, ready to be sent. */
export interface RespOutput {
  readonly target: Uint8Array
  /** The reply for a missing key. */
  readonly missing: Uint8Array
  /** Receives for each key the offset at which its reply ends. */
  readonly ends: Uint32Array
}

/** The state of a read of several keys, which takes one or more calls of `getSome`. */
export class ManyRead {
  keys: readonly Key[]
  readonly encoding: Encoding
  readonly sequence: number
  /** 0 until an entry can expire. */
  nowMs: number
  readonly packed: { readonly bytes: Buffer; readonly sizes: Uint32Array }
  readonly sizes: Int32Array
  /** In the order of the keys, as `get` returns them. */
  readonly values: unknown[]
  /** The number of the first key that was not read. */
  from = 0
  /** How many keys have needed the disk and are worth another attempt. */
  repeatable = 0

  constructor(keys: readonly Key[], encoding: Encoding, sequence: number, nowMs: number) {
    this.keys = keys
    this.encoding = encoding
    this.sequence = sequence
    this.nowMs = nowMs
    this.packed = packKeys(keys)
    this.sizes = new Int32Array(keys.length)
    this.values = new Array(keys.length)
  }

  get isDone(): boolean {
    return this.from === this.keys.length && this.repeatable < repeatedKeysMin
  }

  /** Replaces the caller's buffers by their packed copies, because the caller may change them during a pause. */
  ownKeys(): void {
    let end = 0
    this.keys = this.keys.map((key, i) => {
      const start = end
      end += this.packed.sizes[i] as number
      return typeof key === 'string' ? key : this.packed.bytes.subarray(start, end)
    })
  }
}

/** What earlier reads of several keys have shown about the values of a space. */
class Estimates {
  /** The slab bytes that each key took in the last `getSome`. */
  bytesPerKey = 0
  /** The same for the keys that were answered at a repeated attempt. */
  bytesPerColdKey = 1024
  /** How many keys a `getSome` will probably answer before it reaches `longBytesPerCall`. */
  keysPerCall: number = keysPerCallMax
}

export class Reader {
  readonly #context: ReaderContext
  readonly #slabs: Slabs
  /** The room that the next value probably needs. A value that does not fit is looked up twice. */
  #roomBytes = roomBytesMin
  readonly #estimates: Estimates
  #weight = 1

  constructor(context: ReaderContext, estimates: Estimates = new Estimates()) {
    this.#context = context
    this.#slabs = context.slabs
    this.#estimates = estimates
  }

  /** The cost of the last `get`, `getInto` or `getSome`, in point reads of short values. */
  get weight(): number {
    return this.#weight
  }

  /** A reader of the same space in another engine. */
  on(engine: native.Engine): Reader {
    return new Reader({ ...this.#context, engine }, this.#estimates)
  }

  /**
   * Returns the value, undefined if there is none, or `diskNeeded` if the tier does not allow the necessary reads. With
   * `nowMs` 0 the clock is read only if the entry can expire.
   */
  get(key: Key, encoding: Encoding, sequence: number, nowMs: number, tier: number): unknown {
    if (encoding.isText) {
      const answer = callNative(() => this.#getText(key, sequence, nowMs, tier))
      this.#weight = typeof answer === 'string' ? 1 + weightOf(answer.length) : 1
      if (typeof answer !== 'string') return answer
      // Only the bytes tell a stored U+FFFD from one that the addon has put in place of others.
      if (!mayBeDamaged(answer)) return fromTextAt(key, encoding, answer)
    }
    const answer = callNative(() => this.#getBytes(key, encoding.kind === 'view', sequence, nowMs, tier))
    this.#weight = typeof answer === 'object' ? 1 + weightOf(answer.length) : 1
    return (encoding.kind === 'codec' || encoding.isText) && answer instanceof Uint8Array
      ? decodeValueAt(key, encoding, answer as Buffer)
      : answer
  }

  /**
   * Returns the size of the value, and copies it to the start of `target` if it fits. The other results are those of
   * `get`. `target` must not be detached.
   */
  getInto(key: Key, target: Uint8Array, sequence: number, nowMs: number, tier: number): number | NoValue {
    const { engine, space, clock } = this.#context
    let size = callNative(() => native.get(engine, space, key, sequence, nowMs, tier, target, 0))
    if (size === needsTime) size = callNative(() => native.get(engine, space, key, sequence, clock(), tier, target, 0))
    this.#weight = 1 + weightOf(Math.max(0, size))
    if (size >= 0) return size
    if (size === missing) return undefined
    if (size === wouldBlock) return diskNeeded
    return size === typed ? this.#head() : left - size
  }

  #head(): undefined | typeof isHead {
    return this.#context.skipsHeads ? undefined : isHead
  }

  #getText(key: Key, sequence: number, nowMs: number, tier: number): string | NoValue {
    const { engine, space, clock } = this.#context
    let answer = native.getText(engine, space, key, sequence, nowMs, tier)
    if (answer === needsTime) answer = native.getText(engine, space, key, sequence, clock(), tier)
    if (typeof answer === 'string') return answer
    if (answer === typed) return this.#head()
    return answer === missing ? undefined : diskNeeded
  }

  #getBytes(key: Key, asView: boolean, sequence: number, nowMs: number, tier: number): Bytes {
    const { engine, space, clock } = this.#context
    const slabs = this.#slabs
    slabs.reserve(this.#roomBytes)
    let size = native.getBytes(engine, space, key, sequence, nowMs, tier, slabs.slab, slabs.offset)
    if (size === needsTime)
      size = native.getBytes(engine, space, key, sequence, clock(), tier, slabs.slab, slabs.offset)
    // Every read makes this comparison, so the first absent key does not make V8 discard the optimised code.
    if (size === missing) return undefined
    if (typeof size !== 'number') return asView ? new Uint8Array(size.buffer, size.byteOffset, size.length) : size
    if (size >= 0) {
      const start = slabs.offset
      slabs.offset = start + size
      this.#roomBytes = Math.min(Math.max(size, roomBytesMin), slabValueBytesMax)
      if (asView) return new Uint8Array(slabs.buffer, start, size)
      return new SlabBuffer(slabs.buffer, start, size)
    }
    if (size === wouldBlock) return diskNeeded
    if (size === typed) return this.#head()
    return this.#getLong(key, asView, sequence, nowMs, tier, left - size)
  }

  // The value does not fit into the rest of the slab. It goes to a new slab, or to memory of its own if it is long.
  #getLong(key: Key, asView: boolean, sequence: number, nowMs: number, tier: number, bytes: number): Bytes {
    if (bytes <= slabValueBytesMax) {
      this.#slabs.reserve(slabBytes)
      return this.#getBytes(key, asView, sequence, nowMs, tier)
    }
    const { engine, space, clock } = this.#context
    const own = Buffer.allocUnsafeSlow(bytes)
    const size = native.get(engine, space, key, sequence, nowMs === 0 ? clock() : nowMs, tier, own, 0)
    if (size === missing) return undefined
    if (size === wouldBlock) return diskNeeded
    if (size === typed) return this.#head()
    if (size < 0) return this.#getLong(key, asView, sequence, nowMs, tier, left - size)
    if (asView) return new Uint8Array(own.buffer, 0, size)
    return size === bytes ? own : own.subarray(0, size)
  }

  /** `get` that waits for the disk together with the other reads of this turn. */
  async getFromDisk(key: Key, encoding: Encoding, sequence: number, nowMs: number): Promise<unknown> {
    const { engine, space, clock } = this.#context
    const bytes = await outcome(
      callNative(() => native.getJob(engine, space, key, sequence, nowMs === 0 ? clock() : nowMs))
    )
    if (typeof bytes === 'number') return this.#head()
    return bytes === undefined ? undefined : decodeValueAt(key, encoding, bytes)
  }

  /** Whether the key exists, or `diskNeeded`. */
  has(key: Key, sequence: number, nowMs: number, tier: number): boolean | typeof diskNeeded {
    const { engine, space, clock } = this.#context
    let answer = callNative(() => native.has(engine, space, key, sequence, nowMs, tier))
    if (answer === needsTime) answer = callNative(() => native.has(engine, space, key, sequence, clock(), tier))
    return answer === wouldBlock ? diskNeeded : answer === 1
  }

  /** `has` that waits for the disk like `getFromDisk`. */
  async hasOnDisk(key: Key, sequence: number, nowMs: number): Promise<boolean> {
    const { engine, space, clock } = this.#context
    const job = callNative(() => native.getEntryJob(engine, space, key, sequence, nowMs === 0 ? clock() : nowMs, false))
    return (await outcome(job)) !== undefined
  }

  /** Reads the next values of `many`, with about a millisecond of work at most. */
  getSome(many: ManyRead, tier: number): void {
    if (many.from === many.keys.length) this.#getArrived(many, tier)
    else this.#getNext(many, tier, this.#keysInSlabs)
  }

  get #keysInSlabs(): number {
    return Math.floor((slabsMax * slabBytes) / Math.max(1, this.#estimates.bytesPerKey))
  }

  #getNext(many: ManyRead, tier: number, keysMax: number): void {
    const { engine, space, clock } = this.#context
    const { keys, encoding, sequence, packed, sizes, values, from } = many
    const to = Math.min(keys.length, from + Math.min(this.#estimates.keysPerCall, keysMax))
    const slabs = this.#slabsFor(to - from)
    const answer = callNative(() =>
      native.getMany(
        engine,
        space,
        packed.bytes,
        packed.sizes,
        from,
        to,
        sequence,
        many.nowMs,
        tier,
        slabs,
        slabValueBytesMax,
        sizes,
        values,
        encoding.isText
      )
    )
    const isAscii = answer >= 0
    const next = isAscii ? answer : -answer - 1
    if (many.nowMs === 0 && sizes.subarray(from, next).includes(needsTime)) {
      many.nowMs = clock()
      values.fill(undefined, from, next)
      return
    }
    this.#take(many, next, slabs, isAscii, tier)
    many.from = next
  }

  // The failed attempts have started the reads, and a fast disk has answered most of them by now. Those need no job.
  #getArrived(many: ManyRead, tier: number): void {
    const { keys, encoding, sequence, values } = many
    const places: number[] = []
    for (let i = 0; i < keys.length && places.length < keysPerCallMax; i++) if (values[i] === diskNeeded) places.push(i)
    many.nowMs ||= this.#context.clock()
    const cold = places.map((i) => keys[i] as Key)
    const again = new ManyRead(cold, encoding, sequence, many.nowMs)
    const usual = this.#estimates.bytesPerKey
    this.#estimates.bytesPerKey = this.#estimates.bytesPerColdKey
    // Keys that still need the disk take no room in the slabs.
    this.#getNext(again, tier, cold.length)
    let arrived = 0
    for (let i = 0; i < again.from; i++) {
      if (again.values[i] === diskNeeded) continue
      values[places[i] as number] = again.values[i]
      arrived++
    }
    if (arrived > 0) this.#estimates.bytesPerColdKey = (this.#estimates.bytesPerKey * again.from) / arrived
    this.#estimates.bytesPerKey = usual
    many.repeatable = arrived * 4 > again.from ? many.repeatable - arrived : 0
  }

  // If the slabs are too few, the native call has looked up further keys in vain.
  #slabsFor(keys: number): Buffer[] {
    const count = Math.min(slabsMax, Math.ceil((keys * this.#estimates.bytesPerKey) / slabBytes))
    const slabs = [newSlab()]
    while (slabs.length < count) slabs.push(newSlab())
    return slabs
  }

  /**
   * Writes the values of several keys to the target as RESP bulk strings. Returns the number of the
   * first unanswered key.
   */
  getRespEncoded({ source, spans, from, count }: Spans, respOutput: RespOutput): number {
    const { engine, space, clock } = this.#context
    const { target, missing, ends } = respOutput
    return callNative(() =>
      native.getRespEncoded(engine, space, -1, clock(), tiers.noWait, source, spans, from, count, target, missing, ends)
    )
  }

  #take(many: ManyRead, to: number, slabs: Buffer[], isAscii: boolean, tier: number): void {
    const { keys, encoding, sizes, values, from } = many
    const { kind } = encoding
    let slabAt = 0
    let slab = slabs[0] ?? newSlab()
    let { buffer } = slab
    let offset = 0
    let longBytes = 0
    for (let i = from; i < to; i++) {
      const size = sizes[i] ?? missing
      if (size >= 0) {
        if (offset + size > slab.length) {
          slab = slabs[++slabAt] ?? slab
          buffer = slab.buffer
          offset = 0
        }
        const end = offset + size
        if (encoding.isText) values[i] = decodeTextAt(keys[i] as Key, encoding, slab, offset, end, isAscii)
        else if (kind === 'view') values[i] = new Uint8Array(buffer, offset, size)
        else {
          const bytes = new SlabBuffer(buffer, offset, size)
          values[i] = kind === 'buffer' ? bytes : decodeValueAt(keys[i] as Key, encoding, bytes)
        }
        offset = end
      } else if (size === missing) values[i] = undefined
      else if (size === wouldBlock) {
        values[i] = diskNeeded
        many.repeatable++
      } else if (size === typed) values[i] = this.#head()
      else {
        longBytes += left - size
        values[i] = this.#takeLong(many, i, tier)
      }
    }
    const count = Math.max(1, to - from)
    const shortBytes = slabAt * slabBytes + offset
    this.#estimates.bytesPerKey = shortBytes / count
    this.#estimates.keysPerCall = Math.min(
      keysPerCallMax,
      Math.ceil((count * longBytesPerCall) / Math.max(1, longBytes))
    )
    this.#weight = count + weightOf(shortBytes + longBytes)
  }

  #takeLong({ keys, encoding, sequence, nowMs, values }: ManyRead, i: number, tier: number): unknown {
    const own = values[i] as Buffer | string | undefined
    if (own === undefined || (typeof own === 'string' && mayBeDamaged(own)))
      return this.get(keys[i] as Key, encoding, sequence, nowMs, tier)
    if (typeof own === 'string') return fromTextAt(keys[i] as Key, encoding, own)
    return encoding.kind === 'buffer' ? own : decodeValueAt(keys[i] as Key, encoding, own)
  }
}

function packKeys(keys: readonly Key[]): { bytes: Buffer; sizes: Uint32Array } {
  const sizes = new Uint32Array(keys.length)
  let most = 0
  for (const key of keys) most += typeof key === 'string' ? key.length * 3 : key.length
  const bytes = Buffer.allocUnsafe(most)
  let end = 0
  keys.forEach((key, i) => {
    const start = end
    if (typeof key === 'string') end = writeText(bytes, key, end)
    else {
      bytes.set(key, end)
      end += key.length
    }
    sizes[i] = end - start
  })
  return { bytes: bytes.subarray(0, end), sizes }
}

function writeText(bytes: Buffer, text: string, start: number): number {
  for (let i = 0; i < text.length; i++) {
    const unit = text.charCodeAt(i)
    if (unit > 127) return start + bytes.utf8Write(text, start)
    bytes[start + i] = unit
  }
  return start + text.length
}
