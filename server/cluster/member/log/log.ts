// MemberLog: the Raft log of a member on disk. It does the storage work of a Ready (`append`, `apply`; see README.md)
// and is the `LogStorage` of the core. The Raft log is the write-ahead log of the database (`lib/member/member.ts`).
//
// 1. `append` writes in the order of the calls and resolves once the write is durable. It writes at once unless a
//    snapshot is being installed, the directory has to get the data format that an entry needs, or a file of the log
//    could not be opened or read. Entries come before the hard state, so if a crash leaves only a part of the write, no
//    commit index refers to missing entries.
// 2. After a call has rejected, nothing may be acknowledged, and the node must stop.
// 3. `apply` resolves once the entries are visible. After a restart, `applied` is the last flushed entry. The core
//    hands out later entries again once it knows that they are committed.

import { isDeepStrictEqual } from 'node:util'
import { baseFormat, type DataFormat, laterFormat, newestFormat } from '../../../../lib/internal/base.ts'
import {
  type FlushedState,
  formatOfEntry,
  type IncomingSnapshot,
  type Member
} from '../../../../lib/internal/member.ts'
import { isTransientIoError } from '../../../../lib/internal/store.ts'
import { limitEntries } from '../../raft/entry.ts'
import { invariant } from '../../raft/invariant.ts'
import { emptyMembership, membersOf } from '../../raft/membership.ts'
import type {
  Entry,
  HardState,
  LogIndex,
  LogStorage,
  Membership,
  MembershipEntry,
  Snapshot,
  StorageAppend,
  Term
} from '../../raft/types.ts'
import { none } from '../../raft/types.ts'
import type { SyncTimes } from '../syncs/sync-times.ts'
import { isOfSystem, namesRecord, toEntry, toLogEntry } from './entries.ts'
import { RecentEntries } from './recent-entries.ts'

/** The membership as stored with the flushed state. `details` holds the caller's data as JSON: names and addresses. */
export interface StoredMembership {
  readonly membership: Membership
  readonly details?: unknown
}

/**
 * Applies a membership entry to the stored membership, usually through `RawNode.applyMembership`. The caller may reject
 * the change.
 */
export type ApplyMembership = (entry: MembershipEntry, stored: StoredMembership) => StoredMembership

/** Enough for a few values of the maximum size, or for the entries of half a second. */
const recentLimits = { bytesMax: 40 << 20, entriesMax: 16_384 }
/**
 * A changed commit index alone is written only once it is this far ahead of the last one written. Otherwise every batch
 * would cost an additional write.
 */
const unwrittenCommitsMax = 64
/** The maximum size of a record in the file in addition to `entryBytes`. */
const recordOverheadBytes = 64

export class MemberLog implements LogStorage {
  readonly #member: Member
  readonly #times: Pick<SyncTimes, 'measure'> | undefined
  readonly #recent = new RecentEntries(recentLimits)
  #applying: Promise<void> = Promise.resolve()
  /** True if a write must become durable and no sync that covers it has started. */
  #isUnsynced = false
  #synced: Promise<void> = Promise.resolve()
  /** The core's latest hard state. The log may contain one with a lower commit index. */
  #latestState: HardState
  /** Set while a snapshot or a later format is being installed, or a write is repeated. Later writes wait for it. */
  #installing: Promise<void> | undefined
  /** `call` runs once, while the entry that names the system record `key` is the last applied one. */
  marker: { readonly key: string; readonly call: () => void } | undefined

  constructor(member: Member, times?: Pick<SyncTimes, 'measure'>) {
    this.#member = member
    this.#times = times
    this.#latestState = member.log.hardState
  }

  /** The last applied entry, for `RaftConfig.applied`. */
  get applied(): LogIndex {
    return this.#member.applied.index
  }

  /** The membership after the last applied entry. */
  get storedMembership(): StoredMembership {
    return storedMembershipOf(this.#member.applied)
  }

  /** True while the files of a received snapshot, or a manifest of a later format, are not installed yet. */
  get isInstalling(): boolean {
    return this.#installing !== undefined
  }

  initialState(): { readonly hardState: HardState | undefined; readonly membership: Membership } {
    const { membership } = this.storedMembership
    const last = this.lastIndex()
    const lastTerm = this.term(last) ?? 0
    const { term, vote, commit } = this.#member.log.hardState
    if (term === 0 && lastTerm === 0) return { hardState: undefined, membership }
    const committed = Math.min(Math.max(commit, this.#member.flushed.index), last)
    // A crash has left only the entries of the last write, not its hard state. No message that depends on that write
    // was sent.
    if (lastTerm > term) return { hardState: { term: lastTerm, vote: none, commit: committed }, membership }
    return { hardState: { term, vote, commit: committed }, membership }
  }

  firstIndex(): LogIndex {
    return this.#member.log.firstIndex
  }

  lastIndex(): LogIndex {
    return this.#member.log.lastIndex
  }

  term(index: LogIndex): Term | undefined {
    return this.#member.log.term(index)
  }

  entries(first: LogIndex, end: LogIndex, bytesMax: number): readonly Entry[] | undefined {
    const recent = first < this.firstIndex() ? undefined : this.#recent.slice(first, end)
    if (recent !== undefined) return limitEntries(recent, bytesMax)
    const read = this.#member.log.tryRead(first, bytesMax + recordOverheadBytes)
    if (read === undefined) return undefined
    return limitEntries(read.slice(0, end - first).map(toEntry), bytesMax)
  }

  /**
   * Returns the state of the current tables; nothing is flushed for it. The sender pins the tables later
   * (`Member.pin`). They may be newer by then, and the message that it sends says so.
   */
  snapshot(): Snapshot | undefined {
    const { flushed } = this.#member
    if (flushed.index === 0) return undefined
    // A new learner would refuse tables from before its admission. The leader flushes for it.
    const named = membersOf(storedMembershipOf(flushed).membership)
    if (this.storedMembership.membership.learners.some((id) => !named.includes(id))) return undefined
    return {
      index: flushed.index,
      term: flushed.term,
      membership: storedMembershipOf(flushed).membership,
      ref: undefined
    }
  }

  /**
   * Does the storage work of a Ready. The `ref` of a snapshot is an IncomingSnapshot whose files were received.
   * Resolves once `responses` may be sent, in the order of the calls. A write without any need not be durable yet, and
   * may resolve earlier.
   */
  async append(append: StorageAppend): Promise<void> {
    const waits =
      this.#installing !== undefined || append.snapshot !== undefined || this.#missingFormat(append) !== undefined
    if (waits || !this.#tryWrite(append)) await this.#appendAfterInstalling(append)
    else await this.#durable(append)
  }

  #tryWrite(append: StorageAppend): boolean {
    try {
      this.#write(append)
      return true
    } catch (error) {
      if (isTransientIoError(error)) return false
      throw error
    }
  }

  #missingFormat({ entries }: StorageAppend): DataFormat | undefined {
    const { dataFormat } = this.#member.database
    if (dataFormat === newestFormat) return undefined
    let needed: DataFormat = dataFormat
    for (const entry of entries) {
      // Only the record of an index needs a later format than the first write.
      const mayHaveRecords = isOfSystem(entry)
      if (mayHaveRecords || needed < baseFormat)
        needed = laterFormat(needed, formatOfEntry(toLogEntry(entry), mayHaveRecords))
    }
    return needed > dataFormat ? needed : undefined
  }

  // Writes that arrive during the installation wait for its end.
  #appendAfterInstalling(append: StorageAppend): Promise<void> {
    const { snapshot } = append
    const before = this.#installing ?? Promise.resolve()
    const installed = before.then(async () => {
      if (snapshot !== undefined) await this.#install(snapshot)
      const format = this.#missingFormat(append)
      if (format !== undefined) await this.#member.withRetries(() => this.#member.database.prepareFormat(format))
      await this.#member.withRetries(() => this.#write(append))
    })
    // Continues before the write is durable, so that the next write can start.
    const written = installed.then(() => ({ synced: this.#durable(append) }))
    const installing = written.then(() => {
      if (this.#installing === installing) this.#installing = undefined
    })
    // A rejected promise stays in `#installing`, so that every later call rejects too.
    installing.catch(() => undefined)
    this.#installing = installing
    return written.then(({ synced }) => synced)
  }

  // Entries that were handed out before are applied first. The snapshot contains all others.
  async #install({ index, term, membership, ref }: Snapshot): Promise<void> {
    const incoming = ref as IncomingSnapshot
    const { flushed } = incoming
    invariant(
      flushed.index === index && flushed.term === term,
      `a snapshot at ${index} has tables up to ${flushed.index}`
    )
    invariant(isDeepStrictEqual(storedMembershipOf(flushed).membership, membership), 'a snapshot has two memberships')
    await this.#applying
    await this.#member.install(incoming)
    this.#recent.clear()
  }

  // A changed commit index alone is not synced, because the leader sends it again. This saves a sync for which the next
  // entries would have to wait.
  #write({ entries, hardState }: StorageAppend): void {
    const { log } = this.#member
    if (hardState !== undefined) this.#latestState = hardState
    if (entries.length > 0) {
      this.#appendEntries(entries)
      this.#recent.append(entries)
      this.#isUnsynced = true
    }
    if (hardState !== undefined) {
      const { term, vote, commit } = log.hardState
      const isOnlyCommit = term === hardState.term && vote === hardState.vote
      if (!isOnlyCommit) this.#isUnsynced = true
      if (!isOnlyCommit || hardState.commit - commit >= unwrittenCommitsMax) log.setHardState(hardState)
    }
  }

  async #durable({ responses }: StorageAppend): Promise<void> {
    if (responses.length === 0) return
    if (this.#isUnsynced) {
      this.#isUnsynced = false
      this.#synced = this.#sync()
    }
    await this.#synced
  }

  // A leader proposes a membership change only once the previous one is applied, and sends its commit index with the
  // entry. A node that stores the new entry must also know after a crash that the previous change is committed.
  // Otherwise it could campaign with an older membership, whose majority may not overlap with one of the newest
  // membership. The commit index is therefore written before a membership entry.
  #appendEntries(entries: readonly Entry[]): void {
    const { log } = this.#member
    for (const batch of splitAtMemberships(entries)) {
      const commit = Math.min(this.#latestState.commit, (batch[0]?.index ?? 0) - 1)
      const isMembership = batch.at(-1)?.kind === 'membership'
      if (isMembership && commit > log.hardState.commit) log.setHardState({ ...this.#latestState, commit })
      log.append(batch.map(toLogEntry))
    }
  }

  /** Resolves once every snapshot passed to `append` so far is installed, and rejects if one could not be. */
  async installed(): Promise<void> {
    await this.#installing
  }

  /** Applies the entries of a Ready, in the order of the calls. The call and later entries wait for `afterwards`. */
  apply(entries: readonly Entry[], applyMembership: ApplyMembership, afterwards?: () => Promise<void>): Promise<void> {
    const visible = this.#applying.then(() => this.#applyAroundMarker(entries, applyMembership))
    const applied = afterwards === undefined ? visible : visible.then(afterwards)
    this.#applying = applied.catch(() => undefined)
    return applied
  }

  #applyAroundMarker(entries: readonly Entry[], applyMembership: ApplyMembership): Promise<void> {
    const { marker } = this
    const at = marker === undefined ? -1 : entries.findIndex((entry) => namesRecord(entry, marker.key))
    if (at < 0) return this.#apply(entries, applyMembership)
    this.marker = undefined
    return this.#apply(entries.slice(0, at + 1), applyMembership).then(() => {
      // The repair of a table may have applied further entries.
      if (this.applied === entries[at]?.index) marker?.call()
      return this.#apply(entries.slice(at + 1), applyMembership)
    })
  }

  // Without this, a restart would bring back the previous membership, whose voters may be gone by then.
  async #saveCommit(commit: LogIndex): Promise<void> {
    const { log } = this.#member
    if (log.hardState.commit < commit) log.setHardState({ ...log.hardState, commit })
    await this.#sync()
  }

  #sync(): Promise<void> {
    const sync = this.#member.log.sync()
    return this.#times?.measure(sync) ?? sync
  }

  async #apply(entries: readonly Entry[], applyMembership: ApplyMembership): Promise<void> {
    for (const batch of splitAtMemberships(entries)) {
      const last = batch.at(-1)
      if (last?.kind === 'membership') await this.#saveCommit(last.index)
      const stored = last?.kind === 'membership' ? applyMembership(last, this.storedMembership) : undefined
      await this.#member.apply(batch.map(toLogEntry), stored)
    }
    this.#recent.applied(this.applied)
  }
}

function storedMembershipOf({ membership }: FlushedState): StoredMembership {
  return (membership as StoredMembership | undefined) ?? { membership: emptyMembership }
}

function splitAtMemberships(entries: readonly Entry[]): (readonly Entry[])[] {
  const batches: (readonly Entry[])[] = []
  let from = 0
  for (const [at, { kind }] of entries.entries()) {
    if (kind !== 'membership') continue
    batches.push(entries.slice(from, at + 1))
    from = at + 1
  }
  if (from < entries.length) batches.push(entries.slice(from))
  return batches
}
