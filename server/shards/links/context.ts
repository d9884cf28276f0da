// What the parts of the links get from their member.

import type { Clock } from '../../../lib/internal/base.ts'
import type { ShardChannel } from '../../cluster/transport/shards/shard-channel.ts'

import type { Log } from '../../logging/log.ts'
import type { ShardState } from '../../store/shard-state.ts'
import type { Store } from '../../store/store.ts'
import type { ShardMember } from '../../topology/shards/map.ts'
import type { ClusterView } from '../../topology/view.ts'

export interface LinksContext {
  readonly store: Store
  readonly state: ShardState
  readonly view: ClusterView
  readonly channel: ShardChannel
  readonly clock: Clock
  readonly log: Log
  /** The members of this group, as this one sees them. */
  readonly members: () => readonly ShardMember[]
}
