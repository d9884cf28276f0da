// BaseRequests: the base backups of the archive that clients have requested. A base can take hours, so a client gets the
// number of its request, and polls for the outcome.
import type { Backup } from '../../../lib/index.ts'
import { messageOf } from '../../../lib/internal/base.ts'

export interface BaseOutcome {
  readonly run: number
  readonly backup?: Backup
  readonly error?: string
}

/** `full` uploads all tables again, and `take-over` first ends a conflict. */
export type BaseKind = 'incremental' | 'full' | 'take-over'

export class BaseRequests {
  /** The outcome of the latest request that has ended. */
  last: BaseOutcome | undefined
  readonly #make: (kind: BaseKind) => Promise<Backup>
  #runs = 0

  constructor(make: (kind: BaseKind) => Promise<Backup>) {
    this.#make = make
  }

  start(kind: BaseKind): number {
    const run = ++this.#runs
    const end = (result: Omit<BaseOutcome, 'run'>): void => {
      if (run > (this.last?.run ?? 0)) this.last = { run, ...result }
    }
    this.#make(kind).then(
      (backup) => end({ backup }),
      (error: unknown) => end({ error: messageOf(error) })
    )
    return run
  }
}
