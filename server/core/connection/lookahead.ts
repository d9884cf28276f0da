// Lookahead: reads the short GETs of all connections of a turn in one call of the store, before any of these
// connections is served. The call overlaps the memory latency of many keys; a call for a single key waits for each
// access to memory.
//
//   turn ─▶ prepare() of each connection ─▶ add(burst) ─▶ lookUp() ─▶ lookedUp() of each ─▶ serve() for the rest
//
// Such a reply is as correct as one that is read when the connection is served: it is read after the request has
// arrived and before the reply is sent, and the connection runs no other request in between.

import { performance } from 'node:perf_hooks'
import { SlabBuffer } from '../../../lib/internal/base.ts'
import { copyShort } from '../../base/net/copy-short.ts'
import { turn } from '../../base/net/turn.ts'
import type { Burst } from '../../base/protocol/resp-bursts.ts'
import { respOutputs } from '../execute/fast-path.ts'
import type { Reads } from '../store/store.ts'

/** Limits of one common lookup: bytes of its keys, bytes of its replies, and number of keys. */
const keyBytesMax = 64 * 2 ** 10
const replyBytesMax = 128 * 2 ** 10
const keysMax = 1_024

export interface Asker {
  /**
   * Takes the replies to the first `count` GETs of a burst, each of which took `micros`. `bytes` changes after the
   * call. Must not throw.
   */
  lookedUp(burst: Burst, count: number, bytes: Buffer, micros: number): void
}

export class Lookahead {
  readonly #source = Buffer.allocUnsafeSlow(keyBytesMax)
  readonly #spans = new Uint32Array(2 * keysMax)
  readonly #ends = new Uint32Array(keysMax)
  readonly #memory = Buffer.allocUnsafeSlow(replyBytesMax).buffer
  readonly #target = new SlabBuffer(this.#memory, 0, replyBytesMax)
  readonly #bursts: Burst[] = []
  readonly #askers: Asker[] = []
  #store: Reads | undefined
  #version: 2 | 3 = 2
  #keys = 0
  #used = 0
  readonly #whenPrepared: (call: () => void) => void
  readonly #lookUp = () => this.lookUp()

  /** `whenPrepared` calls its argument once all connections of the turn have added their keys. */
  constructor(whenPrepared: (call: () => void) => void) {
    this.#whenPrepared = whenPrepared
  }

  /**
   * Adds the keys of a burst. Returns false if they do not fit, or if earlier keys were added for another store or
   * protocol version.
   */
  add(burst: Burst, store: Reads, version: 2 | 3, asker: Asker): boolean {
    const { source, spans, from, count } = burst
    if (this.#keys > 0 && (store !== this.#store || version !== this.#version)) return false
    let keys = this.#keys
    let used = this.#used
    if (keys + count - from > keysMax) return false
    for (let item = from; item < count; item++) {
      const at = spans[2 * item] as number
      const length = spans[2 * item + 1] as number
      if (used + length > keyBytesMax) return false
      copyShort(source, at, length, this.#source, used)
      this.#spans[2 * keys] = used
      this.#spans[2 * keys + 1] = length
      used += length
      keys++
    }
    if (this.#keys === 0) this.#whenPrepared(this.#lookUp)
    this.#store = store
    this.#version = version
    this.#keys = keys
    this.#used = used
    this.#bursts.push(burst)
    this.#askers.push(asker)
    return true
  }

  /** Reads all added keys, and passes on the replies up to the first one that the store does not have in memory. */
  lookUp(): void {
    const beganMs = performance.now()
    const answered = this.#read()
    const micros = ((performance.now() - beganMs) * 1_000) / Math.max(answered, 1)
    for (let i = 0, first = 0, start = 0; first < answered; i++) {
      const burst = this.#bursts[i] as Burst
      const count = Math.min(burst.count - burst.from, answered - first)
      first += count
      const end = this.#ends[first - 1] as number
      this.#askers[i]?.lookedUp(burst, count, new SlabBuffer(this.#memory, start, end - start), micros)
      start = end
    }
    this.#bursts.length = this.#askers.length = this.#keys = this.#used = 0
    this.#store = undefined
  }

  /**
   * Returns how many keys, from the first on, were answered. An error is reported when its connection reads the key
   * again.
   */
  #read(): number {
    const respOutput = { target: this.#target, missing: respOutputs[this.#version].missing, ends: this.#ends }
    try {
      return (
        this.#store?.getRespEncoded(
          { source: this.#source, spans: this.#spans, from: 0, count: this.#keys },
          respOutput
        ) ?? 0
      )
    } catch {
      return 0
    }
  }
}

/** One instance per thread, because turns belong to the event loop of their thread. */
export const lookahead = new Lookahead((call) => turn.whenPrepared(call))
