// Lag: asks a master for its offset ten times a second. The stream has no times, so the lag is the age of the latest
// answer that the target has reached: the target has every write that is older.
import { isExit } from '../../../../cli/terminal/exit.ts'
import { SourceConnection } from '../live/connection.ts'
import { infoIn } from '../live/nodes.ts'
import type { Feed, SourceContext } from './feed.ts'

interface Sample {
  readonly askedMs: number
  readonly offset: number
}

const sampleMs = 100
const samplesMax = 1_024
const slotsCheckMs = 1_000

export class Lag {
  readonly #feed: Feed
  readonly #context: SourceContext
  /** The answers that the target has not reached. */
  #samples: Sample[] = []
  #reachedMs: number
  #slotsDueMs = 0
  #connection: SourceConnection | undefined

  constructor(feed: Feed, context: SourceContext) {
    this.#feed = feed
    this.#context = context
    this.#reachedMs = feed.startMs
    context.attempt.onEnd(() => this.#connection?.close())
    context.attempt.spawn(() => this.#run())
  }

  get ms(): number {
    return Math.round(performance.now() - this.#advance())
  }

  get bytes(): number {
    return Math.max(0, Math.max(this.#samples.at(-1)?.offset ?? 0, this.#feed.offset) - this.#feed.storedOffset())
  }

  /** Resolves when the target has all that the master had written at the call. */
  catchUp(): Promise<void> {
    const nowMs = performance.now()
    this.#slotsDueMs = 0
    return this.#context.attempt.until(() => this.#advance() > nowMs)
  }

  #advance(): number {
    const stored = this.#feed.storedOffset()
    const reached = this.#samples.splice(0, this.#samples.findLastIndex(({ offset }) => offset <= stored) + 1)
    this.#reachedMs = reached.at(-1)?.askedMs ?? this.#reachedMs
    return this.#reachedMs
  }

  async #run(): Promise<never> {
    for (const { attempt } = this.#context; ; await attempt.sleep(sampleMs)) {
      try {
        const { master } = this.#feed
        using connection = await SourceConnection.open(master.source)
        this.#connection = connection
        for (; this.#feed.master === master; await attempt.sleep(sampleMs)) await this.#sample(connection)
      } catch (error) {
        // The feed reports a lost source. Without answers, the lag grows.
        if (!isExit(error)) throw error
      }
    }
  }

  async #sample(connection: SourceConnection): Promise<void> {
    const [feed, { masters }, askedMs] = [this.#feed, this.#context, performance.now()]
    const info = infoIn(await connection.call('INFO', 'replication'))
    if (info.get('master_replid') !== feed.id || info.get('master_link_status') === 'down') return
    if (!feed.master.isInCluster) masters.noteReplicas(info)
    else if (askedMs >= this.#slotsDueMs) {
      this.#slotsDueMs = askedMs + slotsCheckMs
      if ((await masters.nameAt(connection)) !== feed.master.name) {
        this.#slotsDueMs = 0
        return feed.disconnect()
      }
    }
    if (this.#samples.length >= samplesMax) this.#samples = this.#samples.filter((_, i) => i % 2 === 0)
    this.#samples.push({ askedMs, offset: Number(info.get('master_repl_offset')) })
  }
}
