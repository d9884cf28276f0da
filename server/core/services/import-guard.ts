// ImportGuard: refuses the writes of clients while an import follows a Redis (store/import-record.ts), as a replica
// does. The import may have to copy again, which would erase them.
import type { CommandDescription } from '../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../base/protocol/reply.ts'
import { type ImportPhase, phaseOf } from '../store/import-record.ts'
import type { Store } from '../store/store.ts'

/** It is not READONLY, after which clients look for another leader. */
export const importIsOpen: Reply = errorReply(
  'this write is refused while an import from Redis is open; end it with `varve import <url> --finish` or `--detach`'
)

/** The import sends FUNCTION as any client does. The request in VARVE.ONCE is admitted by itself. */
const passing = /^(VARVE\.(IMPORT|SESSION|ONCE)|FUNCTION)\b/
/** They could take a shifted expiry time to a key that the release has passed, which would then never expire. */
const movingExpiry: ReadonlySet<string> = new Set(['RENAME', 'RENAMENX', 'COPY', 'MOVE', 'SWAPDB'])

export class ImportGuard {
  readonly #store: Store
  #phase: ImportPhase | undefined
  #batch = 0
  /** While this is false, the record is not read. */
  #mayBeOpen = true

  constructor(store: Store) {
    this.#store = store
    store.records.onChange?.(() => this.invalidate())
    this.#read()
  }

  /** Undefined unless an import is open. */
  get phase(): ImportPhase | undefined {
    if (this.#mayBeOpen) this.#read()
    return this.#phase
  }

  /** The number of batches that the present process of an import has stored. It grows while that runs, also without writes. */
  get batches(): number {
    return this.phase === undefined ? 0 : this.#batch
  }

  /** An import may have begun. */
  invalidate(): void {
    this.#mayBeOpen = true
  }

  refuses({ name, flags }: CommandDescription): boolean {
    if (!this.#mayBeOpen || !flags.includes('write') || passing.test(name)) return false
    const { phase } = this
    return phase === 'ending' ? movingExpiry.has(name) : phase !== undefined
  }

  #read(): void {
    try {
      const record = this.#store.databases.importRecord()
      this.#phase = record && phaseOf(record)
      this.#batch = record?.batch ?? 0
      this.#mayBeOpen = record !== undefined
    } catch {
      // A store that cannot be read keeps its last phase, and reports its own errors.
    }
  }
}
