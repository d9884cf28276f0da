// LinkedComponents: the components of a database that reads by itself, and sends its writes and the calls of its feeds to an owner.

import native from '#native'
import type { ChangeSource } from '../../changes/source.ts'
import { Components } from '../../components/components.ts'
import type { Recovered } from '../../components/recovery.ts'
import type { Disk } from '../../disk/fs.ts'
import { emptyVersion } from '../../engine/tree/version.ts'
import { Transactions } from '../../engine/write/transactions/transactions.ts'
import type { Environment, Settings } from '../../options/options.ts'
import { unlocked } from '../readers/live-recovery.ts'
import { type Carrier, Link } from './link.ts'
import { RemoteCollectionCalls } from './remote-collections.ts'
import { commitRemotely, RemoteConditional } from './remote-decisions.ts'
import { RemoteSource } from './remote-source.ts'
import { RemoteSpaces, RemoteWriter } from './remote-writes.ts'

export abstract class LinkedComponents extends Components {
  override readonly writer: RemoteWriter
  override readonly spaces: RemoteSpaces
  override readonly conditional: RemoteConditional
  override readonly transactions: Transactions
  protected readonly link: Link
  protected readonly source: RemoteSource

  constructor(directory: string, settings: Settings, environment: Environment, empty: Recovered, carrier: Carrier) {
    super(directory, settings, environment, empty)
    this.link = new Link({
      carrier,
      isDurable: settings.durability === 'sync',
      onReplies: (timeMs) => {
        this.time.reach(timeMs)
        this.noteReplies()
      }
    })
    this.source = new RemoteSource(this.link, this)
    this.writer = new RemoteWriter(this.writerContext(), this.link, () => this.checkView())
    this.spaces = new RemoteSpaces(this.spacesContext(), this.link)
    this.conditional = new RemoteConditional(this)
    this.transactions = new Transactions({
      ...this.transactionsContext(),
      withCommitLease: (attempt) => this.withCommitLease(attempt),
      commit: (attempt, sync, prepared) => commitRemotely(this.spaces, attempt, sync, prepared)
    })
  }

  /** Runs the attempt of a transaction or decision that has had several conflicts. */
  withCommitLease<Result>(attempt: () => Promise<Result>): Promise<Result> {
    return attempt()
  }

  /** The owner has answered writes, whose callers continue next. */
  protected abstract noteReplies(): void

  /** Precedes the reads that have waited for writes. Throws if the engine cannot show these. */
  protected abstract checkView(): void

  protected override makeCollections(): RemoteCollectionCalls {
    return new RemoteCollectionCalls(this)
  }

  protected override changeSource(): ChangeSource {
    return this.source
  }
}

export function emptyState(disk: Disk, engine: native.Engine): Recovered {
  const position = { ...emptyVersion.flushed, hardTerm: 0, hardVote: 0, hardCommit: 0, syncedIndex: 0 }
  native.openWal(engine, position, new Uint8Array(0))
  const memtable = native.createMemtable(engine, 16 << 10)
  return unlocked({ disk, engine, memtable, version: emptyVersion, tables: new Map(), cut: null })
}
