// Shows the progress of a long command on stderr: on a terminal as one line that is redrawn, else as one line per 10 %.
// A wait or a transfer of unknown size gets one line per 10 s there.

export interface Step {
  readonly done: number
  /** The part of `done` from before this command began. The estimate of the remaining time leaves it out. */
  readonly doneBefore?: number
  /** Undefined if the total is unknown, for example when the input is a pipe. */
  readonly total: number | undefined
  /** Number of entries, shown in addition. */
  readonly count?: number
  /** Number of elements in collections, shown in addition. */
  readonly elements?: number
  /** Number of bytes, shown in addition. */
  readonly bytes?: number
  /** `done` and `total` are bytes, so the rate is shown in MB/s. */
  readonly isBytes?: boolean
  /** Nothing can be counted, so the elapsed time is shown. */
  readonly isWaiting?: boolean
}

const redrawMs = 100
const openEndedLineMs = 10_000
const barColumns = 30
/** Work on entries shows no progress until it has reached this number of them, or has taken this long. */
const quietCount = 100
const quietMs = 1_000

export class Progress {
  readonly #title: string
  readonly #stream: NodeJS.WriteStream
  readonly #start = performance.now()
  #drawnAt = 0
  #lines = 0
  #last: Step | undefined

  constructor(title: string, stream: NodeJS.WriteStream = process.stderr) {
    this.#title = title
    this.#stream = stream
  }

  get elapsedMs(): number {
    return performance.now() - this.#start
  }

  update(step: Step): void {
    const elapsedMs = this.elapsedMs
    if (step.count !== undefined && step.count + (step.elements ?? 0) < quietCount && elapsedMs < quietMs) return
    this.#last = step
    if (this.#stream.isTTY) {
      if (elapsedMs - this.#drawnAt < redrawMs) return
      this.#drawnAt = elapsedMs
      this.#draw(progressLine(this.#title, step, elapsedMs, true))
      return
    }
    const isOpenEnded = step.total === undefined && (step.isBytes || step.isWaiting)
    const lines = Math.floor(isOpenEnded ? elapsedMs / openEndedLineMs : step.total ? (10 * step.done) / step.total : 0)
    if (lines <= this.#lines) return
    this.#lines = lines
    this.#stream.write(`${progressLine(this.#title, step, elapsedMs, false)}\n`)
  }

  /** Draws the last state and ends its line. */
  end(): void {
    if (!this.#stream.isTTY || this.#last === undefined) return
    this.#draw(progressLine(this.#title, this.#last, this.elapsedMs, true))
    this.#stream.write('\n')
    this.#last = undefined
  }

  #draw(line: string): void {
    this.#stream.write(`\r${line}\x1b[K`)
  }
}

/** "import  [######----]  62 %  86000 entries  41000/s  ETA 3 s", "backup  62 %  41.3 MB/s  ETA 3 s" */
export function progressLine(title: string, step: Step, elapsedMs: number, hasBar: boolean): string {
  const { done, total, count, elements = 0, bytes, isBytes } = step
  const parts = [title]
  const share = total === undefined || total === 0 ? undefined : Math.min(done / total, 1)
  if (share !== undefined) {
    const filled = Math.round(share * barColumns)
    if (hasBar) parts.push(`[${'#'.repeat(filled)}${'-'.repeat(barColumns - filled)}]`)
    parts.push(`${Math.floor(share * 100)} %`)
  }
  if (count !== undefined) parts.push(`${count} entries`, `${perSecond(count, elapsedMs)}/s`)
  if (elements > 0) parts.push(`${elements} elements`)
  if (step.isWaiting) parts.push(`${Math.floor(elapsedMs / 1000)} s`)
  if (bytes !== undefined) parts.push(`${(bytes / 1e6).toFixed(1)} MB`)
  if (isBytes && done > 0) parts.push(`${(perSecond(done, elapsedMs) / 1e6).toFixed(1)} MB/s`)
  const shareBefore = (step.doneBefore ?? 0) / (total || 1)
  if (share !== undefined && share > shareBefore && share < 1) {
    parts.push(`ETA ${Math.ceil((elapsedMs * (1 - share)) / (share - shareBefore) / 1000)} s`)
  }
  return parts.join('  ')
}

export const perSecond = (count: number, elapsedMs: number): number =>
  Math.round(count / Math.max(elapsedMs / 1000, 0.001))
