// ReadReports: tells the owner about the reads of a mirror, so that they count for its choice of compactions.

import native from '#native'
import { ReadAlarm, type ReadReport, type ReadWorkContext } from '../../engine/tree/read-work.ts'

/** A report is due after one filter check or scanned entry for this many bytes of a memtable. */
const memtableBytesPerRead = 1024

export class ReadReports {
  readonly #context: ReadWorkContext
  readonly #send: (report: ReadReport) => void
  readonly #alarm: ReadAlarm
  #reported = { filterChecks: 0, entriesScanned: 0 }

  constructor(context: ReadWorkContext, send: (report: ReadReport) => void) {
    this.#context = context
    this.#send = send
    this.#alarm = new ReadAlarm(context, () => {
      this.#report(native.takeReadWork(context.engine))
      this.#alarm.set()
    })
    this.#alarm.set()
  }

  /** The mirror has followed a flush or compaction. Reads that cause no read work are reported only then. */
  noteVersion(): void {
    this.#report()
  }

  #report(work?: readonly native.ReadWork[]): void {
    const { engine, memtableBytes } = this.#context
    const now = native.engineStats(engine)
    const filterChecks = now.filterChecks - this.#reported.filterChecks
    const entriesScanned = now.entriesScanned - this.#reported.entriesScanned
    if (work === undefined && filterChecks + entriesScanned < memtableBytes / memtableBytesPerRead) return
    this.#reported = now
    this.#send({ filterChecks, entriesScanned, work })
  }

  end(): void {
    this.#alarm.end()
  }
}
