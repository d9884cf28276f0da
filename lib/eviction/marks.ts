// Marks: a lossy map from the hash of a key to a *mark* of 24 bits, in 4 bytes. The low bits of a hash choose a bucket
// of four slots, and its high byte tells the keys of a bucket apart. A full bucket loses its least valuable mark.
//
// The table consists of segments. It doubles by listing each segment twice, and `grow` later copies one at a time.

const bucketSlots = 4
const segmentBits = 12
const segmentSlots = bucketSlots << segmentBits
const markBits = 24
const markMask = (1 << markBits) - 1
const segmentsMax = 1 << (markBits - segmentBits)

export const noMark = -1

/** Never 0, which is an empty slot. */
const tagOf = (hash: number): number => hash >>> markBits || 1
const bucketOf = (hash: number): number => (hash * bucketSlots) & (segmentSlots - 1)

export class Marks {
  readonly #worthOf: (mark: number) => number
  readonly #segments = [new Int32Array(segmentSlots)]
  /** The segments from here on share their memory with earlier ones. */
  #sharedFrom = 1

  constructor(worthOf: (mark: number) => number) {
    this.#worthOf = worthOf
  }

  get(hash: number): number {
    const segment = this.#segmentOf(hash)
    const at = find(segment, hash)
    return at < 0 ? noMark : (segment[at] as number) & markMask
  }

  set(hash: number, mark: number): void {
    const segment = this.#segmentOf(hash)
    const at = find(segment, hash)
    segment[at < 0 ? this.#cheapest(segment, bucketOf(hash)) : at] = (tagOf(hash) << markBits) | mark
  }

  delete(hash: number): void {
    const segment = this.#segmentOf(hash)
    const at = find(segment, hash)
    if (at >= 0) segment[at] = 0
  }

  /** Takes a short step towards a slot for each key. */
  grow(keys: number): void {
    const segments = this.#segments
    if (this.#sharedFrom < segments.length) {
      segments[this.#sharedFrom] = (segments[this.#sharedFrom] as Int32Array).slice()
      this.#sharedFrom++
    } else if (keys > segments.length * segmentSlots && segments.length < segmentsMax) segments.push(...segments)
  }

  #segmentOf(hash: number): Int32Array {
    return this.#segments[(hash >>> segmentBits) & (this.#segments.length - 1)] as Int32Array
  }

  #cheapest(segment: Int32Array, bucket: number): number {
    let cheapest = bucket
    let least = Number.POSITIVE_INFINITY
    for (let at = bucket; at < bucket + bucketSlots; at++) {
      if (segment[at] === 0) return at
      const worth = this.#worthOf((segment[at] as number) & markMask)
      if (worth >= least) continue
      least = worth
      cheapest = at
    }
    return cheapest
  }
}

function find(segment: Int32Array, hash: number): number {
  const bucket = bucketOf(hash)
  const tag = tagOf(hash)
  for (let at = bucket; at < bucket + bucketSlots; at++) if ((segment[at] as number) >>> markBits === tag) return at
  return -1
}
