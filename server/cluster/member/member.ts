// ClusterMember: a member of a cluster as a Store. It connects the parts of a member, and passes messages, ticks and
// applied entries to each of them in a fixed order. Every member answers linearizable reads; only the leader accepts
// writes.
//
//   write, decide ─▶ LeaderWrites ─▶ Driver (RawNode) ─▶ log and peers ─▶ applied ─▶ answered
//   reads         ─▶ MemberReads ─▶ ReadIndex (the leader's commit index) ─▶ applied ─▶ database
//
// For example, the leader of three members answers a SET when two of them have it on disk, and it has applied it. If the
// client then sends a GET to the third member, that asks the leader for its commit index, and answers once it has applied
// the entries up to there. So the GET sees the SET.

import type { Stats } from '../../../lib/index.ts'
import { fieldsOf, type Spans } from '../../../lib/internal/base.ts'
import { emptyBody, type IncomingSnapshot, type LogEntry, type Member } from '../../../lib/internal/member.ts'
import { isTransientIoError, type Retry } from '../../../lib/internal/store.ts'
import { PeerDispatcher } from '../../base/peers/dispatcher.ts'
import { MemberStates } from '../../base/topology/member-states.ts'
import { positionOf } from '../../base/topology/position.ts'
import type { ClusterView } from '../../base/topology/view.ts'
import { ChangeLog } from '../../core/store/change-log.ts'
import type { Changes } from '../../core/store/changes.ts'
import { writeDecision } from '../../core/store/decisions.ts'
import { StoreIndexes } from '../../core/store/indexes/store-indexes.ts'
import { PinnedDatabase, readEntries, readValues } from '../../core/store/reading.ts'
import { MemberShard } from '../../core/store/shard-state.ts'
import type {
  Decision,
  Entry,
  Key,
  Pinned,
  ReadConsistency,
  Reads,
  Store,
  StoreOperation,
  StoreStatus,
  WriteObserver
} from '../../core/store/store.ts'
import { StoreError, type SystemRecords } from '../../core/store/store.ts'
import { Watches } from '../../core/store/watches.ts'
import { totalPayloadBytes } from '../raft/entry.ts'
import { membersOf } from '../raft/membership.ts'
import { RawNode } from '../raft/node.ts'
import {
  type Append,
  type InstallSnapshot,
  type LogIndex,
  type NodeId,
  none,
  type ProgressStatus,
  type Entry as RaftEntry,
  type PeerMessage as RaftMessage,
  type SoftState
} from '../raft/types.ts'
import { CatchUps } from './catch-up/catch-ups.ts'
import { MemberDatabases } from './databases.ts'
import { DiskSpace } from './disk-space.ts'
import { Driver } from './driver.ts'
import { FullFollower } from './full-follower.ts'
import { Inbox } from './inbox.ts'
import { Leadership } from './leadership.ts'
import { eachPart, isLong, isOfSystem, toEntry } from './log/entries.ts'
import { MemberLog } from './log/log.ts'
import { MemberWatchedLog } from './log/watched-log.ts'
import { Maintenance } from './maintenance.ts'
import type { ClusterMemberOptions } from './member-options.ts'
import { Participation } from './membership/participation.ts'
import { LeaseClock } from './reads/lease-clock.ts'
import { ReadIndex } from './reads/read-index.ts'
import { MemberReads } from './reads/reads.ts'
import { StalledLeader } from './stalled-leader.ts'
import { rankSuccessors } from './successors.ts'
import { SlowLeader } from './syncs/slow-leader.ts'
import { SyncReports } from './syncs/sync-reports.ts'
import { SyncTimes } from './syncs/sync-times.ts'
import { Voting } from './syncs/voting.ts'
import { type MemberRecords, memberRecords } from './system-records.ts'
import { TableRepair } from './table-repair.ts'
import { LogTime } from './time/log-time.ts'
import { Handover } from './writes/handover.ts'
import { LeaderExpiries } from './writes/leader-expiries.ts'
import { LeaderOrphanGc } from './writes/leader-orphan-gc.ts'
import { LeaderWrites, stopping } from './writes/writes.ts'

const defaultTickMs = 25

export class ClusterMember implements Store {
  /** The state of the cluster as this member sees it. The owner of the member sets it. */
  cluster: ClusterView | undefined
  readonly isAlwaysSynced = true
  readonly reads: Reads
  readonly changes: Changes
  readonly changeLog: ChangeLog
  readonly writeObservers = new Set<WriteObserver>()
  readonly #expiries: LeaderExpiries | undefined
  readonly #orphanGc: LeaderOrphanGc = new LeaderOrphanGc(this)
  readonly databases: MemberDatabases
  readonly indexes: StoreIndexes
  readonly shard: MemberShard
  readonly watches: Watches
  readonly time: LogTime
  readonly handover: Handover
  readonly states = new MemberStates()
  readonly catchUps: CatchUps
  readonly fullFollower: FullFollower
  readonly syncs: SyncReports
  readonly peerDispatcher = new PeerDispatcher<NodeId>()
  readonly participation: Participation | undefined
  readonly #options: ClusterMemberOptions
  readonly #member: Member
  readonly #log: MemberLog
  readonly #watchedLog: MemberWatchedLog
  readonly #inbox: Inbox
  readonly #driver: Driver
  readonly #leadership: Leadership
  readonly #readIndex: ReadIndex
  readonly #writes: LeaderWrites
  readonly #records: MemberRecords
  readonly #maintenance: Maintenance
  readonly #repair: TableRepair
  readonly #disks: DiskSpace
  readonly #syncTimes: SyncTimes
  readonly #slowLeader: SlowLeader
  readonly #stalledLeader: StalledLeader
  /** Undefined unless the cluster uses lease reads. */
  readonly #leaseClock: LeaseClock | undefined
  #applied: LogIndex
  #rereading: Retry | undefined
  #closed: Promise<void> | undefined

  constructor(options: ClusterMemberOptions) {
    const { member, config, nowMs, atEnd, tickMs = defaultTickMs } = options
    this.#syncTimes = new SyncTimes(nowMs)
    const log = new MemberLog(member, this.#syncTimes)
    this.#options = options
    this.syncs = this.#makeSyncReports()
    this.#member = member
    this.#log = log
    this.#inbox = new Inbox((messages) => this.#handle(messages), atEnd)
    this.#applied = log.applied
    const databases = new MemberDatabases(
      member,
      () => log.isInstalling,
      () => this.time.leadMs
    )
    this.databases = databases
    this.indexes = new StoreIndexes({ databases, hasApplied: (name) => databases.hasIndexes(name), member: this })
    this.shard = new MemberShard(this, () => this.#readKept(() => databases.ownership))
    this.#watchedLog = new MemberWatchedLog(log, databases, () => this.#applied)
    this.watches = new Watches(this.#watchedLog)
    this.writeObservers.add(this.watches)
    const leadership = new Leadership({ ...options, id: member.identity.memberId, syncMs: this.#syncMs })
    this.#leadership = leadership
    this.#leaseClock = config.reads === 'lease' ? new LeaseClock(nowMs, tickMs) : undefined
    this.#readIndex = new ReadIndex({ ask: () => this.#requestIndex(), nowMs, atEnd, syncMs: this.#syncMs }, 0)
    const driver = this.#makeDriver()
    this.#driver = driver
    const time = this.#makeTime()
    this.time = time
    const disks = this.#makeDiskSpace()
    this.#disks = disks
    this.#writes = new LeaderWrites({
      member,
      observers: this.writeObservers,
      indexes: this.indexes,
      databases,
      driver,
      leadership,
      reads: this.#readIndex,
      time,
      disks,
      applied: log.applied,
      nowMs,
      syncMs: this.#syncMs,
      atEnd
    })
    this.handover = new Handover(driver, leadership, this.#writes, this.#syncTicks)
    this.#slowLeader = this.#makeSlowLeader()
    this.#stalledLeader = this.#makeStalledLeader()
    this.#records = memberRecords({
      readKept: (read) => this.#readKept(read),
      database: member.database,
      readBarrier: () => this.refresh(),
      write: (operation) => this.#writes.writeSystem(operation)
    })
    this.#repair = this.#makeRepair()
    driver.mayLead(!this.#repair.isDamaged)
    this.catchUps = this.#makeCatchUps()
    this.fullFollower = this.#makeFullFollower()
    this.#maintenance = this.#makeMaintenance()
    this.participation = this.#makeParticipation()
    this.#releaseReads()
    this.#handlePeerMessages()
    this.reads = this.#makeReads()
    this.changes = databases.changes
    const { history, dispatcher } = member.database
    this.changeLog = new ChangeLog({ history, dispatcher, databases, refresh: () => this.refresh() })
    this.#expiries = member.logsExpiries ? new LeaderExpiries(this) : undefined
    this.#connectStorage()
  }

  #makeDiskSpace(): DiskSpace {
    return new DiskSpace({
      member: this.#member,
      driver: this.#driver,
      leadership: this.#leadership,
      send: this.#options.sendPeerMessage,
      freeBytes: this.#options.freeBytes,
      beginsWithSnapshot: this.#options.beginsWithSnapshot === true,
      successors: this.successors,
      handOver: (to) => this.#handOverTo(to)
    })
  }

  #makeFullFollower(): FullFollower {
    const { member, nowMs, requestTables: request = () => {} } = this.#options
    const status = () => this.#driver.status
    return new FullFollower({ member, disks: this.#disks, states: this.states, status, nowMs, request })
  }

  #connectStorage(): void {
    const member = this.#member
    const { time } = this
    // With an empty entry, all members can remove expired data although nothing is written.
    member.database.on('time-wanted', () => time.advance(time.nowMs()))
    member.archiver?.useClock(() => (time.isSet ? time.clientMs() : undefined))
    member.archiver?.useCluster({
      addresses: () => this.#options.peers?.members().flatMap(({ addresses }) => addresses.peer) ?? [],
      catchUp: () => this.refresh()
    })
  }

  #handlePeerMessages(): void {
    const { peerDispatcher, time, participation } = this
    peerDispatcher.on('clock', fieldsOf, (from, body) => time.receive(from, body))
    peerDispatcher.on('disk', fieldsOf, (from, body) => this.#disks.receive(from, body))
    peerDispatcher.on('syncs', fieldsOf, (from, body) => this.syncs.receive(from, body))
    peerDispatcher.on('acknowledged', fieldsOf, (from, body) => participation?.acknowledgements.receive(from, body))
  }

  #makeDriver(): Driver {
    const { member, config, send, sendSnapshot, atEnd } = this.#options
    const log = this.#log
    const node = new RawNode({ ...config, id: member.identity.memberId, applied: log.applied }, log)
    const voting = new Voting({ nowMs: this.#syncTimes.nowMs, voteMs: () => this.syncs.voteMs })
    return new Driver(node, log, voting, {
      send,
      sendSnapshot: (message) => {
        // The peer will need the entries after the snapshot.
        this.catchUps.updateRetention()
        return sendSnapshot(message)
      },
      onApplying: (entries) => this.databases.applying(entries),
      onLongApplied: (entries) => this.#reportInParts(entries),
      onApplied: (entries) => this.#onApplied(entries),
      onInstalled: (index) => {
        this.databases.replaced()
        this.watches.reset()
        this.#appliedUpTo(index, true, [])
      },
      onReads: (states) => this.#readIndex.answered(states),
      onRole: (state) => this.#onRole(state),
      onFailure: (error) => this.fail(error),
      atEnd
    })
  }

  #makeCatchUps(): CatchUps {
    const { member, nowMs, sendPeerMessage, logBytesMax, onObstacle = () => {} } = this.#options
    member.logBytesMax = logBytesMax
    const catchUps = new CatchUps({
      member,
      states: this.states,
      status: () => this.#driver.status,
      nowMs,
      send: sendPeerMessage,
      onObstacle
    })
    this.peerDispatcher.on('position', positionOf, (from, position) => catchUps.receive(from, position))
    return catchUps
  }

  #makeMaintenance(): Maintenance {
    return new Maintenance({
      driver: this.#driver,
      leadership: this.#leadership,
      electionTicks: this.#options.config.electionTicks,
      isDamaged: () => this.#repair.isDamaged,
      successors: this.successors
    })
  }

  #makeSyncReports(): SyncReports {
    const { member, config, sendPeerMessage } = this.#options
    const id = member.identity.memberId
    return new SyncReports({
      id,
      times: this.#syncTimes,
      heartbeatTicks: config.heartbeatTicks,
      membership: () => this.#driver.status.membership,
      mayLead: () => !this.isDamaged && !this.#disks.isFull && !this.#isDrained(id),
      receivedBytes: () =>
        this.#driver.writingTicks > 0 || this.isInstalling
          ? undefined
          : this.#options.receivedBytes?.(this.#leadership.leader),
      send: sendPeerMessage
    })
  }

  #makeSlowLeader(): SlowLeader {
    const { member, config, tickMs = defaultTickMs, onSlowHandover = () => {} } = this.#options
    return new SlowLeader({
      id: member.identity.memberId,
      driver: this.#driver,
      leadership: this.#leadership,
      reports: this.syncs,
      electionMs: config.electionTicks * tickMs,
      tickMs,
      nowMs: this.#syncTimes.nowMs,
      proposeEmpty: () => this.#leadership.isReady && this.time.isSet && this.#proposeEmpty(this.time.nowMs()),
      successors: this.successors,
      handOver: (to) => this.#handOverTo(to),
      onHandover: onSlowHandover
    })
  }

  #makeStalledLeader(): StalledLeader {
    const { config, onStalled: onStepDown = () => {} } = this.#options
    const parts = { driver: this.#driver, leadership: this.#leadership, reports: this.syncs }
    return new StalledLeader({ ...parts, electionTicks: config.electionTicks, onStepDown })
  }

  #proposeEmpty(timeMs: number): boolean {
    return this.#disks.fits(0) && this.#driver.propose({ ...emptyBody, timeMs })?.status === 'appended'
  }

  /** The time of the syncs that a commit waits for: those of a majority, and on the leader its own. */
  readonly #syncMs = (): number => (this.#leadership.isLeader ? this.syncs.leaderSyncMs : this.syncs.quorumSyncMs)

  readonly #syncTicks = (): number => Math.ceil(this.#syncMs() / (this.#options.tickMs ?? defaultTickMs))

  #makeRepair(): TableRepair {
    const leadership = this.#leadership
    return new TableRepair({
      member: this.#member,
      nowMs: this.#options.nowMs,
      otherLeader: () => (leadership.isLeader ? none : leadership.leader),
      request: (leader, index) => this.#options.requestTables?.(leader, index),
      hasIntactVoter: async () => (await this.#options.hasIntactVoter?.()) === true,
      onChange: (damage, isReplaced) => this.#onDamage(damage, isReplaced)
    })
  }

  #makeReads(stalenessMsMax?: number): Reads {
    const parts = { member: this.#member, databases: this.databases, time: this.time, leadership: this.#leadership }
    const state = { applied: () => this.#applied, stalenessMs: () => this.stalenessMs, refresh: () => this.refresh() }
    const hasUnmaintainedIndexes = (): boolean =>
      this.participation?.raise.mayHaveUnmaintainedIndexes === true && this.databases.hasIndexes()
    return new MemberReads({ ...parts, ...state, hasUnmaintainedIndexes }, stalenessMsMax)
  }

  #makeParticipation(): Participation | undefined {
    const { member, peers, config } = this.#options
    const parts = {
      member,
      driver: this.#driver,
      leadership: this.#leadership,
      time: this.time,
      syncTicks: this.#syncTicks,
      markUnmaintained: () => this.#markUnmaintained()
    }
    return peers && new Participation({ ...config, ...parts, peers, onOutdated: (error) => this.fail(error) })
  }

  async #markUnmaintained(): Promise<void> {
    if (!this.databases.hasIndexes()) return
    const isShard = this.databases.ownership !== undefined
    await this.#writes.decideFirst({
      keys: [],
      decide: ({ workspace }) => this.indexes.markUnmaintained(workspace, isShard)
    })
  }

  #makeTime(): LogTime {
    const { member, nowMs, sendPeerMessage, onClock = () => {} } = this.#options
    return new LogTime({
      id: member.identity.memberId,
      storage: member,
      leadership: this.#leadership,
      monotonicMs: nowMs,
      voters: () => this.#driver.status.membership,
      send: sendPeerMessage,
      propose: (timeMs) => this.#proposeEmpty(timeMs),
      syncMs: this.#syncMs,
      onClock
    })
  }

  // ── the store ────────────────────────────────────────────────────────────────────────────────────────────────

  /** `lease` is a setting of the whole cluster (`config.reads`). */
  readsAt({ reads, maxStalenessMs = Number.POSITIVE_INFINITY }: ReadConsistency): Reads {
    return reads === 'local' ? this.#makeReads(maxStalenessMs) : this.reads
  }

  getMany(keys: readonly Key[]): Promise<readonly (Uint8Array | undefined)[]> {
    return readValues(this.reads, keys)
  }

  getEntries(keys: readonly Key[], database = 0): Promise<readonly (Entry | undefined)[]> {
    return readEntries(this.reads, keys, database)
  }

  pin(database = 0): Pinned {
    return new PinnedDatabase(this.reads, database)
  }

  keepUpWithOrphans(): Promise<void> | undefined {
    return this.#orphanGc.keepUp()
  }

  get isLocked(): boolean {
    return this.#writes.isLocked
  }

  hurry(): () => void {
    return this.#writes.hurry()
  }

  putZeroCopy(puts: Spans): Promise<void> {
    return this.#writes.putZeroCopy(puts).catch(this.#disks.refer)
  }

  write(operations: readonly StoreOperation[]): Promise<void> {
    return this.decide(writeDecision(operations))
  }

  decide<Result>(decision: Decision<Result>): Promise<Result> {
    return this.#writes.decide(decision).catch(this.#disks.refer)
  }

  discard(bytes: Uint8Array): void {
    this.database.discard(bytes)
  }

  status(): StoreStatus {
    return {
      role: this.#leadership.isLeader ? 'LEADER' : 'FOLLOWER',
      term: this.raftStatus.term,
      commitIndex: this.#applied
    }
  }

  engineStats(): Stats {
    return this.database.stats()
  }

  /** The maximum age of the applied state, in milliseconds. */
  get stalenessMs(): number {
    return this.#readIndex.stalenessMs
  }

  get records(): SystemRecords {
    return this.#records
  }

  // ── the Raft group ───────────────────────────────────────────────────────────────────────────────────────────

  /** Advances time by one tick. Call it after the sockets were read, and never twice to make up for a missed tick. */
  tick(): void {
    this.#inbox.flush()
    this.#addMissedTicks()
    this.#leaseClock?.tick()
    const members = membersOf(this.#driver.status.membership)
    this.states.tick(this.#options.nowMs(), (id) => members.includes(id))
    this.syncs.tick()
    this.#driver.tick()
    this.handover.tick()
    this.#leadership.tick()
    this.#repair.tick()
    this.#maintenance.tick()
    this.#readIndex.tick()
    if (this.#driver.isStopped) return
    this.time.tick()
    this.#disks.tick()
    this.fullFollower.tick()
    this.catchUps.tick()
    this.#slowLeader.tick()
    this.#stalledLeader.tick()
    this.#writes.tick()
    this.participation?.tick()
    this.#expiries?.tick()
    this.#orphanGc.tick()
  }

  receive(messages: readonly RaftMessage[]): void {
    this.#inbox.add(messages)
  }

  /** Handles an append whose entries are those of another member's log. */
  receiveLogged(append: Omit<Append, 'entries'>, entries: readonly LogEntry[]): void {
    this.receive([{ ...append, entries: entries.map(toEntry), isStored: true }])
  }

  #handle(messages: readonly RaftMessage[]): void {
    this.#addMissedTicks()
    const admitted = messages.filter(this.#admits)
    if (!this.#driver.isStopped) this.#driver.receive(this.#disks.admit(admitted))
  }

  readonly #admits = (message: RaftMessage): boolean => this.participation?.admits(message) ?? true

  /** True while received tables are not installed yet. Another snapshot must not replace their files. */
  get isInstalling(): boolean {
    return this.#log.isInstalling || this.#inbox.hasSnapshot
  }

  /**
   * Handles a snapshot whose tables were received. Resolves once they are installed or rejected; their files must stay
   * until then.
   */
  install(message: InstallSnapshot): Promise<void> {
    // Earlier messages of the same peer come first.
    this.#inbox.flush()
    this.#addMissedTicks()
    return this.#admits(message) ? this.#driver.install(message) : Promise.resolve()
  }

  /** @see MemberLog.marker */
  atMarker(key: string, call: () => void): void {
    this.#log.marker = { key, call }
  }

  /** A snapshot has begun to arrive (true), or its transfer has ended (false). */
  receiving(isReceiving: boolean): void {
    this.#repair.receiving(isReceiving)
  }

  /** Replaces damaged tables by received ones. Returns false if `install` has to handle the snapshot. */
  takeTables(incoming: IncomingSnapshot): Promise<boolean> {
    return this.#repair.take(incoming)
  }

  /** Whether a table is damaged, so that this member neither leads nor answers reads. */
  get isDamaged(): boolean {
    return this.#repair.isDamaged
  }

  /** Resolves once `isDamaged` considers the errors of all earlier reads. */
  damageChecked(): Promise<void> {
    return this.#member.damageChecked()
  }

  /** The connections to a member have ended, probably because its process has ended. */
  lost(peer: NodeId): void {
    // Earlier messages of the same peer come first.
    this.#inbox.flush()
    this.peerDispatcher.lost(peer)
    this.syncs.lost(peer)
    const roundTripMs = this.time.roundTrips.longestMs(this.#driver.status.membership.voters)
    this.#driver.lost(peer, Math.ceil(roundTripMs / (this.#options.tickMs ?? defaultTickMs)))
    this.time.lost(peer)
  }

  /** Recent messages to a peer may be lost. */
  unreachable(peer: NodeId): void {
    this.#driver.unreachable(peer)
  }

  /** In a new cluster: campaigns until the cluster has a leader. */
  campaignFirst(): void {
    this.#maintenance.campaignFirst()
  }

  /** In a new cluster: leaves the first campaign to another member for this many ticks. */
  waitForFirst(ticks: number): void {
    this.#driver.setElectionTimeout(ticks)
  }

  transferLeader(to: NodeId): void {
    this.#driver.transferLeader(to)
  }

  /** @see rankSuccessors */
  readonly successors = (): ProgressStatus[] =>
    rankSuccessors(this.#driver.status, {
      isConnected: (id) => this.cluster?.peers.find((peer) => peer.id === String(id))?.isConnected ?? true,
      // The leader knows of a drain and of a full disk before the next report of the syncs arrives.
      mayLead: (id) => this.syncs.of(id)?.mayLead !== false && !this.#disks.isFullAt(id) && !this.#isDrained(id),
      isFarther: (id, other) => this.time.roundTrips.isFarther(id, other)
    })

  #isDrained(id: NodeId): boolean {
    return this.cluster?.drains?.member?.id === String(id)
  }

  /** The server keeps the connections of its clients only in a handover that the view knows of. */
  #handOverTo(to: NodeId): void {
    if (this.cluster === undefined) this.handover.begin(to)
    else this.cluster.transferLeadership(String(to)).catch(() => undefined)
  }

  get raftStatus(): ReturnType<RawNode['status']> {
    return this.#driver.status
  }

  get database(): Member['database'] {
    return this.#member.database
  }

  get leadership(): Leadership {
    return this.#leadership
  }

  /** Resolves once every entry committed before the call is applied here. */
  refresh(): Promise<LogIndex> {
    return this.#repair.whenWhole()?.then(() => this.refresh()) ?? this.#readIndex.wait()
  }

  /**
   * Answers the accepted calls as far as the group allows, then closes the directory. Ticks must continue until it
   * resolves.
   */
  async close(): Promise<void> {
    this.#closed ??= this.#close()
    await this.#closed
  }

  async #close(): Promise<void> {
    await this.#writes.finish()
    this.halt()
    this.participation?.acknowledgements.save()
    await this.#member.close()
  }

  /** Stops taking part in the group at once and rejects all pending calls. `close` still has to close the directory. */
  halt(): void {
    this.#end(new StoreError('NO_LEADER', stopping))
  }

  /** @see Member.spaceBytes */
  spaceBytes(): Promise<number> {
    return this.#member.spaceBytes()
  }

  get isHalted(): boolean {
    return this.#driver.isStopped
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.close()
  }

  #requestIndex(): number | undefined {
    this.#addMissedTicks()
    return this.#driver.readIndex()
  }

  /** The lease may have expired while this process was blocked, so the core learns the time before anything else. */
  #addMissedTicks(): void {
    const missed = this.#leaseClock?.takeMissed() ?? 0
    if (missed > 0) this.#driver.addMissedTicks(missed)
  }

  /** Like `halt`, and reports the error to the owner. */
  fail(error: Error): void {
    this.#end(error)
    this.#options.onFailure(error)
  }

  #onDamage(damage: Error | undefined, isReplaced: boolean): void {
    this.#driver.mayLead(damage === undefined)
    this.databases.invalidate()
    if (damage === undefined) {
      this.databases.replaced()
      this.watches.reset()
      this.#readRecords()
    }
    this.#options.onDamage?.(damage, isReplaced)
  }

  /** Renews what is kept in memory of the system records, such as the users and the slots of a shard. */
  #readRecords(): void {
    this.shard.update()
    this.#records.changed()
    this.#rereading?.reset()
  }

  #readKept<Result>(read: () => Result): Result {
    try {
      return read()
    } catch (error) {
      this.#rereading ??= this.#member.retryOf(() => this.isHalted || this.#readRecords())
      if (isTransientIoError(error)) this.#rereading.schedule()
      throw error
    }
  }

  #end(error: Error): void {
    this.#driver.stop()
    this.#repair.close(error)
    this.#leadership.close(error)
    this.#readIndex.close(error)
    this.time.close(error)
    this.#writes.close()
    this.participation?.changes.leadershipLost()
  }

  #onRole(state: SoftState): void {
    this.#leadership.roleChanged(state)
    this.#writes.roleChanged(state.role)
    if (state.role !== 'leader') this.participation?.changes.leadershipLost()
    this.#readIndex.leaderChanged()
    this.time.leaderChanged()
    this.#options.onRole?.(state)
  }

  #onApplied(entries: readonly RaftEntry[]): void {
    const last = entries.at(-1)
    if (last === undefined) return
    this.databases.applied(entries)
    this.catchUps.noteApplied(totalPayloadBytes(entries))
    if (!entries.some(isLong)) this.#report(entries)
    if (!this.#leadership.isReady && last.term === this.#driver.status.term) this.#leadership.ready()
    this.#writes.entriesApplied(entries)
    this.#appliedUpTo(last.index, entries.some(isOfSystem), entries)
  }

  #report(entries: readonly RaftEntry[]): void {
    this.databases.report(entries)
    this.#watchedLog.report(entries, this.watches)
  }

  async #reportInParts(entries: readonly RaftEntry[]): Promise<void> {
    if (this.changes.hasListeners || this.watches.needsPuts || entries.some(isOfSystem))
      await eachPart(entries, (entry) => this.#driver.isStopped || this.#report([entry]))
  }

  /** The database holds every entry up to `index`, applied one by one or installed with a snapshot. */
  #appliedUpTo(index: LogIndex, changesSystem: boolean, entries: readonly RaftEntry[]): void {
    this.#applied = index
    this.#writes.appliedUpTo(index)
    if (changesSystem) this.#readRecords()
    this.participation?.applied(entries)
    this.#releaseReads()
    this.time.answerWaiting()
  }

  /** No entry counts as applied for the reads until the cluster version is raised. */
  #releaseReads(): void {
    if (this.participation?.raise.isDue !== true) this.#readIndex.applied(this.#applied)
  }
}
