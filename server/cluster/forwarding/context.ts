// What the parts that forward writes and waits need of their server.

import type { ShardLinks } from '../../base/topology/shards/view.ts'
import type { ClusterView } from '../../base/topology/view.ts'
import type { ServerView } from '../../core/commands/base/caller.ts'
import type { Store } from '../../core/store/store.ts'

export interface ForwarderContext {
  readonly view: ClusterView
  readonly store: Store
  readonly shards?: Pick<ShardLinks, 'map' | 'calls'> | undefined
  readonly server: () => ServerView
  /**
   * Whether this member forwards the writes of its clients. `auto`: those of RESP clients that have not asked for
   * redirects. It always executes writes that other members forward to it.
   */
  readonly forwards: boolean | 'auto'
  /** A monotonic clock. */
  readonly nowMs: () => number
  readonly after: (ms: number, call: () => void) => () => void
}
