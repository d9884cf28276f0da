// Creates the components of a database that reads by itself, but sends its writes and the calls of its feeds to an
// owner. Attached threads and sharing processes use the same ones.

import native from '#native'
import type { Components } from '../../components/components.ts'
import { localFactories } from '../../components/local-mode.ts'
import type { Factories } from '../../components/open-mode.ts'
import { type Recovered, unlocked } from '../../components/recovery.ts'
import type { Disk } from '../../disk/fs.ts'
import { emptyVersion } from '../../engine/tree/version.ts'
import { Transactions } from '../../engine/write/transactions/transactions.ts'
import type { OptimisticWrites } from './decision-rounds.ts'
import type { Link } from './link.ts'
import type { RemoteCaches } from './remote-caches.ts'
import { RemoteCollectionCalls } from './remote-collections.ts'
import { commitRemotely, RemoteConditional } from './remote-decisions.ts'
import type { RemoteSource } from './remote-source.ts'
import { RemoteSpaces, RemoteWriter } from './remote-writes.ts'

interface OwnerConnection extends OptimisticWrites {
  readonly link: Link
  readonly source: RemoteSource
  readonly caches: RemoteCaches
}

export function remoteFactories(components: Components, connection: OwnerConnection): Factories {
  const { link, source, checkView, withCommitLease } = connection
  const spaces = (): RemoteSpaces => components.spaces as RemoteSpaces
  return {
    ...localFactories(components),
    writer: (context) => new RemoteWriter(context, link, checkView),
    spaces: (context) => new RemoteSpaces(context, link),
    conditional: (context) =>
      new RemoteConditional({
        ...context,
        spaces: spaces(),
        checkView,
        withCommitLease
      }),
    transactions: (context) =>
      new Transactions({
        ...context,
        checkView,
        withCommitLease,
        commit: (attempt, sync, prepared) => commitRemotely(spaces(), attempt, sync, prepared)
      }),
    collections: () => new RemoteCollectionCalls(components, connection),
    caches: () => connection.caches,
    changeSource: () => source
  }
}

/** Such a database recovers nothing. It begins without tables and log, and then catches up with its owner. */
export function emptyState(disk: Disk, engine: native.Engine): Recovered {
  const position = { ...emptyVersion.flushed, hardTerm: 0, hardVote: 0, hardCommit: 0, syncedIndex: 0 }
  native.openWal(engine, position, new Uint8Array(0))
  const memtable = native.createMemtable(engine, 16 << 10)
  return unlocked({ disk, engine, memtable, version: emptyVersion, tables: new Map(), cut: null })
}
