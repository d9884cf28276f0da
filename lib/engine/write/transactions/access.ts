// Access: the functions of a space that a transaction uses: its encodings, and reads at the snapshot of the
// transaction.

import type { Encoding } from '../../../bytes/codec.ts'
import type { Bounds } from '../../read/bounds.ts'
import type { StoredEntry } from '../../read/entry.ts'
import type { EntryIterator } from '../../read/iterator.ts'
import type { Snapshot } from '../../read/snapshot.ts'
import type { KnownSpace } from '../spaces/spaces.ts'

export interface Access {
  readonly space: KnownSpace
  readonly keyEncoding: Encoding
  readonly valueEncoding: Encoding
  entry(key: string | Uint8Array): Promise<StoredEntry | undefined>
  /** Scans keys and values as Buffers. */
  scan(bounds: Bounds, isReverse: boolean, withHeads: boolean): EntryIterator
}

/** Implemented by Space, for transactions. */
export interface Accessible {
  access(snapshot: Snapshot): Access
}
