// History: the figures of the last hour, for the charts of the console. Its size is fixed, and a restart empties it.

/** A figure is undefined if it has no value for the step, like the hit rate without reads. */
export type Figures = Readonly<Record<string, number | undefined>>

interface Point {
  readonly atMs: number
  readonly figures: Figures
}

export interface Columns {
  readonly stepMs: number
  readonly spanMs: number
  /** False: these points continue those that the caller has. */
  readonly isWhole: boolean
  readonly times: readonly number[]
  readonly series: Readonly<Record<string, readonly (number | null)[]>>
}

const stepMs = 5_000
const spanMs = 3_600_000
/** The ticks of the callers come a little early or late. */
const slackMs = 500

export class History {
  /** In ascending order of their times. */
  #points: Point[] = []

  get lastMs(): number | undefined {
    return this.#points.at(-1)?.atMs
  }

  isDue(nowMs: number): boolean {
    return Math.abs(nowMs - (this.lastMs ?? Number.NEGATIVE_INFINITY)) >= stepMs - slackMs
  }

  /** If the clock was set back, the points that lie in its future are dropped. */
  add(atMs: number, figures: Figures): void {
    this.#points = this.#points.filter((point) => point.atMs >= atMs - spanMs && point.atMs < atMs)
    this.#points.push({ atMs, figures })
  }

  /** The points after the one at `afterMs`, or all if there is no such point. */
  columns(afterMs: number, withheld: readonly string[] = []): Columns {
    const start = this.#points.findLastIndex(({ atMs }) => atMs === afterMs) + 1
    const points = this.#points.slice(start)
    const names = Object.keys(this.#points.at(-1)?.figures ?? {}).filter((name) => !withheld.includes(name))
    const column = (name: string) => points.map(({ figures }) => rounded(figures[name]))
    const series = Object.fromEntries(names.map((name) => [name, column(name)]))
    return { stepMs, spanMs, isWhole: start === 0, times: points.map(({ atMs }) => atMs), series }
  }
}

const rounded = (value: number | undefined): number | null =>
  value === undefined ? null : Math.round(value * 100) / 100
