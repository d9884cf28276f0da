// Display: what a following import prints. With --json each event is one line with an object.

import type { ImportPhase } from '../../../../core/store/import-record.ts'
import { openImportNote } from '../../../../core/store/open-import.ts'
import { plural, print, printJson, sizeText } from '../../../../tooling/terminal/output.ts'

type EventName =
  | 'copying'
  | 'copied'
  | 'resumed'
  | 'waiting'
  | 'compared'
  | 'ready'
  | 'releasing'
  | 'finished'
  | 'interrupted'
  | 'replaced'
  | 'warning'

interface Status {
  readonly lagMs: number
  readonly lagBytes: number
  readonly writesPerSecond: number
  /** Whether the last comparison has found no difference, and the lag is short. */
  readonly ready: boolean
}

/** Output that is no terminal gets one line for this many statuses. */
const statusesPerLine = 10
/** The same reason for a wait is printed only once in this time. */
const repeatMs = 10_000
const eraseLine = '\r\x1b[K'

export class Display {
  /** The last phase that the target has shown or stored. Undefined until it has an import. */
  phase: ImportPhase | undefined
  readonly #isJson: boolean
  readonly #waits = new Set<string>()
  #waitsEndMs = 0
  #statuses = 0
  #hasOpenLine = false

  constructor(isJson: boolean) {
    this.#isJson = isJson
  }

  notice(event: EventName, message: string, fields: object = {}): void {
    if (event === 'waiting' && !this.#isNewWait(message)) return
    this.endLine()
    if (this.#isJson) printJson({ event, ...fields, message })
    else print(message)
  }

  status(status: Status): void {
    const { lagMs, lagBytes, writesPerSecond, ready } = status
    const lag = `lag ${(lagMs / 1000).toFixed(1)} s (${sizeText(lagBytes)})`
    const line = `${lag}, ${plural(writesPerSecond, 'write')} a second${ready ? ', ready to switch' : ''}`
    this.#hasOpenLine = !this.#isJson && process.stdout.isTTY === true
    if (this.#isJson) printJson({ event: 'status', ...status })
    else if (this.#hasOpenLine) process.stdout.write(`${eraseLine}${line}`)
    else if (this.#statuses++ % statusesPerLine === 0) print(line)
  }

  readonly interrupted = (): void => {
    if (this.phase !== undefined) this.notice('interrupted', `Stopped. ${openImportNote(this.phase)}`)
  }

  endLine(): void {
    if (this.#hasOpenLine) process.stdout.write(eraseLine)
    this.#hasOpenLine = false
  }

  #isNewWait(message: string): boolean {
    if (performance.now() > this.#waitsEndMs) {
      this.#waits.clear()
      this.#waitsEndMs = performance.now() + repeatMs
    }
    return this.#waits.size < this.#waits.add(message).size
  }
}
