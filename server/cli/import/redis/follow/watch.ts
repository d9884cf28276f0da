// Watch: shows the lag of the appliers, compares both sides, and decides when the import may end.
import { exit, exitCodes, isExit } from '../../../../cli/terminal/exit.ts'
import { plural } from '../../../terminal/output.ts'
import type { Applier } from './applier.ts'
import { compare } from './compare.ts'
import type { Extent } from './comparison.ts'
import { isPassing, type SourceContext } from './feed.ts'
import type { Writers } from './writers.ts'

const statusMs = 1_000
const readyLagMsMax = 1_000
const compareMs = 60_000
const retryMs = 5_000

export class Watch {
  readonly #appliers: readonly Applier[]
  readonly #writers: Writers
  readonly #context: SourceContext
  #isEqual = false
  #isOver = false

  constructor(appliers: readonly Applier[], writers: Writers, context: SourceContext) {
    this.#appliers = appliers
    this.#writers = writers
    this.#context = context
    context.attempt.spawn(() => this.#showStatus())
  }

  /** Samples follow a full comparison that has found no difference. */
  async forever(first: Extent | 'none'): Promise<never> {
    const { attempt, display } = this.#context
    for (let extent = first; ; ) {
      do await this.#catchUp()
      while (this.#lagMs > readyLagMsMax)
      try {
        const wasEqual = this.#isEqual
        this.#isEqual = await this.#compare(extent)
        // The next sample would probably miss the keys that differ.
        if (extent !== 'none') extent = this.#isEqual ? 'sample' : 'full'
        if (this.#isEqual && !wasEqual)
          display.notice(
            'ready',
            'Ready to switch: stop the writers of the source, then run this import with --finish.'
          )
        await attempt.sleep(compareMs)
      } catch (error) {
        attempt.check()
        if (!isExit(error)) throw error
        display.notice('warning', `The sides were not compared. ${error.message}`)
        await attempt.sleep(isPassing(error) ? retryMs : compareMs)
      }
    }
  }

  /** Resolves when the target has caught up and is equal. Nothing more is applied then. */
  async untilEqual(extent: Extent | 'none'): Promise<void> {
    await this.#catchUp()
    const before = this.#sum(({ clientWrites }) => clientWrites)
    if (!(await this.#compare(extent)))
      throw exit(
        exitCodes.failed,
        'The sides differ, so the import has not ended. --follow resumes it, and --finish --compare none ends it all the same.'
      )
    await this.#catchUp()
    for (const applier of this.#appliers) applier.offsetMax = 0
    this.#isOver = true
    const writes = this.#sum(({ clientWrites }) => clientWrites) - before
    const message = `The source has had ${plural(writes, 'write')} during --finish. Its later writes are not imported.`
    if (writes > 0) this.#context.display.notice('warning', message, { writes })
  }

  get #lagMs(): number {
    return Math.max(...this.#appliers.map(({ lag }) => lag.ms))
  }

  #sum(count: (applier: Applier) => number): number {
    return this.#appliers.reduce((sum, applier) => sum + count(applier), 0)
  }

  #catchUp(): Promise<unknown> {
    return Promise.all(this.#appliers.map(({ lag }) => lag.catchUp()))
  }

  async #compare(extent: Extent | 'none'): Promise<boolean> {
    if (extent === 'none') return true
    const comparison = await compare(extent, this.#appliers, this.#writers, this.#context.attempt)
    this.#context.display.comparison(comparison)
    return comparison.differences === 0
  }

  async #showStatus(): Promise<void> {
    for (const { attempt, display } = this.#context; ; ) {
      const [before, startMs] = [this.#sum(({ writes }) => writes), performance.now()]
      await attempt.sleep(statusMs)
      if (this.#isOver) return
      const [count, lagMs] = [this.#sum(({ writes }) => writes) - before, this.#lagMs]
      display.status({
        lagMs,
        lagBytes: this.#sum(({ lag }) => lag.bytes),
        writesPerSecond: Math.round((1000 * count) / (performance.now() - startMs)),
        ready: this.#isEqual && lagMs <= readyLagMsMax
      })
    }
  }
}
