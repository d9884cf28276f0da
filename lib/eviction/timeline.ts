// Timeline: puts reads and writes into one order. It counts *ticks*, and remembers the sequence and the time at which
// they began. A read is recorded with its tick, and the tick of a write follows from its sequence.
//
// Tick 0 stands for everything before the timeline was created. Old ticks are thinned out, and interpolated.

const pointsMax = 4_096
/** The distance between two kept ticks, as a share of their age. */
const precision = 1 / 128
const prehistoryMs = 100 * 86_400_000

export class Timeline {
  /** The present tick, and when it began. */
  tick = 1
  tickMs: number
  #ticks = [0, 1]
  #sequences: number[]
  #timesMs: number[]

  constructor(sequence: number, nowMs: number) {
    this.#sequences = [0, sequence]
    this.#timesMs = [nowMs - prehistoryMs, nowMs]
    this.tickMs = nowMs
  }

  /** The new tick has the writes after `sequence`. */
  advance(sequence: number, nowMs: number): void {
    this.#ticks.push(++this.tick)
    this.#sequences.push(Math.max(sequence, this.#sequences.at(-1) as number))
    this.#timesMs.push(nowMs)
    this.tickMs = nowMs
    if (this.#ticks.length >= pointsMax) this.#thin()
  }

  /** It has a fraction, so that later writes have greater results. */
  tickOfWrite(sequence: number): number {
    return interpolated(this.#sequences, this.#ticks, sequence - 0.5)
  }

  tickAt(timeMs: number): number {
    return interpolated(this.#timesMs, this.#ticks, timeMs)
  }

  /** When the tick began, or else the timeline. */
  timeOf(tick: number): number {
    return interpolated(this.#ticks, this.#timesMs, Math.max(1, Math.floor(tick)))
  }

  #thin(): void {
    let last = 0
    const kept = this.#ticks.map((tick) => {
      if (tick > 1 && tick - last < (this.tick - tick) * precision) return false
      last = tick
      return true
    })
    const isKept = (_: number, at: number): boolean => kept[at] === true
    this.#ticks = this.#ticks.filter(isKept)
    this.#sequences = this.#sequences.filter(isKept)
    this.#timesMs = this.#timesMs.filter(isKept)
  }
}

/** Both lists ascend. Beyond the last point, the result rises by less than 1. */
function interpolated(from: readonly number[], to: readonly number[], value: number): number {
  let low = 0
  for (let high = from.length; high - low > 1; ) {
    const middle = (low + high) >>> 1
    if ((from[middle] as number) <= value) low = middle
    else high = middle
  }
  const offset = value - (from[low] as number)
  const base = to[low] as number
  if (offset <= 0) return base
  if (low === from.length - 1) return base + offset / (offset + 1_024)
  return base + (((to[low + 1] as number) - base) * offset) / ((from[low + 1] as number) - (from[low] as number))
}
