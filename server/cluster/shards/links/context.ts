// What the parts of the links get from their member.

import type { Clock } from '../../../../lib/internal/base.ts'
import type { ShardMember } from '../../../base/topology/shards/map.ts'
import type { ClusterView } from '../../../base/topology/view.ts'

import type { Log } from '../../../core/logging/log.ts'
import type { ShardState } from '../../../core/store/shard-state.ts'
import type { Store } from '../../../core/store/store.ts'
import type { ShardConnection } from '../../transport/shards/connection.ts'
import type { ShardChannel } from '../../transport/shards/shard-channel.ts'

export type Dialled = Pick<ShardConnection, 'call' | 'close' | 'idleMs' | 'isEnded'>

export interface MemberDirectory {
  /** Whether its files were copied since it was last adopted. A snapshot of a whole disk does not show that. */
  readonly isCopy: boolean
  /** Notes that the shard runs in this very directory. */
  adopt(): void
}

export interface LinksContext {
  readonly directory: MemberDirectory
  readonly store: Store
  readonly state: ShardState
  readonly view: ClusterView
  readonly channel: Pick<ShardChannel, 'host' | 'close'> & { open(...to: Parameters<ShardChannel['open']>): Dialled }
  readonly clock: Clock
  readonly log: Pick<Log, 'debug' | 'info' | 'warn' | 'error'>
  /** The members of this group, as this one sees them. */
  readonly members: () => readonly ShardMember[]
}
