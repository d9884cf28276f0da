// Counts what an export has written.
import { TypeCounts } from '../../tooling/connection/collections.ts'
import type { PageEntry } from '../../tooling/connection/range.ts'

export class Counts {
  entries = 0
  expiring = 0
  readonly types = new TypeCounts()

  /** The caller counts the elements. */
  add({ collection, expiresAt }: PageEntry): void {
    this.entries++
    this.types.add(collection?.type ?? 'string')
    if (expiresAt !== undefined) this.expiring++
  }
}
