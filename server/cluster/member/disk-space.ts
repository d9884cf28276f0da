// DiskSpace: keeps a cluster running while disks are full. A disk counts as full while its database refuses puts, or
// less than its reserve is free.
//
// 1. A full leader hands over if a majority of the voters has room. Without such a majority it refuses puts. While it
//    hands over, the writes that it has accepted may use the reserve. Those that do not fit go to the next leader.
// 2. A follower ignores appends for which it has no room, because a failed write of the log would stop it. It keeps a
//    part of its room until the leader needs it to commit deletes. If the shortage lasts, it asks for a snapshot
//    (full-follower.ts).
// 3. Members report their state to each other in peer messages of the kind `disk`. No report means that there is room.
// 4. A record that makes the log file grow is checked against the free space of that moment. The leader refuses a long
//    record for which no majority has room, because all later writes would wait behind it.

import { VarveError } from '../../../lib/index.ts'
import type { Fields } from '../../../lib/internal/base.ts'
import type { Member } from '../../../lib/internal/member.ts'
import { encodePeerMessage } from '../../base/peers/messages.ts'
import { payloadBytes } from '../raft/entry.ts'
import { membersOf } from '../raft/membership.ts'
import { jointIndex } from '../raft/quorum.ts'
import {
  type Entry,
  type NodeId,
  none,
  type ProgressStatus,
  type PeerMessage as RaftMessage,
  type Status
} from '../raft/types.ts'
import type { Driver } from './driver.ts'
import type { Leadership } from './leadership.ts'

export interface DiskSpaceContext {
  readonly member: Member
  readonly driver: Driver
  readonly leadership: Leadership
  /** @see rankSuccessors */
  readonly successors: () => readonly ProgressStatus[]
  /** Begins a planned handover (writes/handover.ts). */
  readonly handOver: (to: NodeId) => void
  readonly send: (to: NodeId, message: Buffer) => void
  readonly freeBytes: (() => number) | undefined
  /** @see ClusterMemberOptions */
  readonly beginsWithSnapshot: boolean
}

interface Report {
  readonly isFull: boolean
  /** The follower has no room for the next append. */
  readonly isRefusing: boolean
  /** The leader has no majority with room. */
  readonly needsAll: boolean
  /** The longest record that the member can store. */
  readonly roomBytes: number
  /** @see Health.reserveRoomBytes. */
  readonly reserveRoomBytes: number
}

const reportTicks = 4
const measureTicks = 20
const longRecordBytes = 1 << 20
/** More than any record needs, so this much room is not reported. */
const ampleBytes = 2 ** 31
/** After this time a report is void, and a silent voter counts as down. */
const silentTicks = 40
/** Writes wait during a handover, so one that has failed is not repeated at once. */
const handOverTicks = 200
/** A full leader takes puts for this long while it looks for a successor. */
const searchTicks = 4
/** The most that a record takes in addition to its payload. */
const recordBytes = 128

export class DiskSpace {
  readonly #context: DiskSpaceContext
  readonly #reports = new Map<NodeId, Report & { readonly at: number }>()
  /** For each peer that the leader has not heard from lately, the tick in which that was noticed. */
  readonly #silentSince = new Map<NodeId, number>()
  #ticks = 0
  #handOverAt = 0
  /** The size of the append for which there is no room, and the state of this member when it arrived. */
  #refused: (Pick<Status, 'term' | 'lastIndex'> & { readonly bytes: number }) | undefined
  #roomBytes = ampleBytes
  /** The last measurement found less free space than the reserve, which the database may not have noticed yet. */
  #isBelowReserve = false
  /** For how long this member has led with a full disk. */
  #fullTicks = 0
  /** A write did not fit during a handover. Later ones are refused too, so that the next leader gets them in order. */
  #hasOverflowed = false
  #needsAll = false
  #hasReported = false
  #wasFull = false

  constructor(context: DiskSpaceContext) {
    this.#context = context
  }

  /** The error for puts while the leader refuses them. */
  get refusal(): Error | undefined {
    if (this.#isYielding) return undefined
    return this.#context.member.refusal ?? (this.#needsAll ? new VarveError('VARVE_DISK_FULL', othersFull) : undefined)
  }

  /** `refusal` for puts that may use a part of the reserve. The leader and a majority need room in that part. */
  reserveRefusalOf(bytes: number): Error | undefined {
    const { refusal } = this
    const { member, driver } = this.#context
    if (refusal === undefined || bytes > member.database.reserveRoomBytes) return refusal
    const { id: ownId, membership } = driver.status
    const hasRoom = (id: NodeId): boolean =>
      id === ownId || this.#isUpWithRoom(id) || bytes <= (this.#reports.get(id)?.reserveRoomBytes ?? 0)
    return jointIndex(membership, (id) => Number(hasRoom(id))) > 0 ? undefined : refusal
  }

  get isFull(): boolean {
    return this.#context.member.refusal !== undefined || this.#isBelowReserve || this.isRefusing
  }

  /** Whether this follower has no room for its next append. */
  get isRefusing(): boolean {
    return this.#refused !== undefined
  }

  /** Whether a peer has reported a full disk. */
  isFullAt(id: NodeId): boolean {
    return this.#reports.get(id)?.isFull === true
  }

  /** Whether this member leads with a full disk, and hands over or is about to. */
  get #isYielding(): boolean {
    if (!this.isFull) return false
    const { leadership, driver } = this.#context
    if (leadership.isHolding) return true
    const isSearching = leadership.isLeader && this.#fullTicks < searchTicks && this.#ticks >= this.#handOverAt
    return isSearching && this.#hasMajorityWithRoom(driver.status)
  }

  /**
   * Rejects with the error of a write. If the write found no room and another member takes over, it waits for that and
   * rejects with NOT_LEADER instead, so that the write is forwarded.
   */
  readonly refer = async (error: unknown): Promise<never> => {
    const { leadership, driver } = this.#context
    if (error instanceof VarveError && error.code === 'VARVE_DISK_FULL' && !driver.isStopped && this.#isYielding) {
      this.#handOver(driver.status, false)
      await leadership.whenReady()
    }
    throw error
  }

  /** Whether the leader may propose an entry of this size. */
  fits(bytes: number): boolean {
    this.#hasOverflowed &&= this.#isYielding
    if (this.#hasOverflowed || !this.#hasRoom(bytes + recordBytes, true)) {
      this.#hasOverflowed = this.#isYielding
      return false
    }
    if (bytes < longRecordBytes) return true
    const { membership } = this.#context.driver.status
    return (
      jointIndex(membership, (id) => (bytes + recordBytes > (this.#reports.get(id)?.roomBytes ?? ampleBytes) ? 0 : 1)) >
      0
    )
  }

  /** The error for an entry of this size; undefined if it fits. */
  refusalOf(bytes: number): Error | undefined {
    return this.fits(bytes) ? undefined : (this.refusal ?? new VarveError('VARVE_DISK_FULL', tooLong(bytes)))
  }

  checkFits(bytes: number): void {
    const refusal = this.refusalOf(bytes)
    if (refusal !== undefined) throw refusal
  }

  /** Returns the messages without the appends for which there is no room. */
  admit(messages: readonly RaftMessage[]): readonly RaftMessage[] {
    let totalBytes = 0
    return messages.filter((message) => {
      const bytes = message.kind === 'append' ? this.#newBytes(message.entries) : 0
      totalBytes += bytes
      // The rejection of later entries makes the leader look for the beginning of its log, or order a snapshot.
      const isFirst = message.kind === 'append' && message.index === 0
      if (bytes === 0 || (this.#awaitsSnapshot ? !isFirst : this.#hasRoom(totalBytes, this.isNeeded))) return true
      const { term, lastIndex } = this.#context.driver.status
      this.#refused ??= { bytes, term, lastIndex }
      return false
    })
  }

  get #awaitsSnapshot(): boolean {
    return this.#context.beginsWithSnapshot && this.#context.driver.status.lastIndex === 0
  }

  #newBytes(entries: readonly Entry[]): number {
    const { log } = this.#context.member
    let bytes = 0
    for (const entry of entries) if (log.term(entry.index) !== entry.term) bytes += payloadBytes(entry) + recordBytes
    return bytes
  }

  #hasRoom(bytes: number, usesReserve: boolean): boolean {
    const { member } = this.#context
    if (bytes > member.logRoomBytes(usesReserve)) return false
    if (bytes <= member.allocatedLogBytes || bytes <= this.#measure()) return true
    member.makeRoomForRecord(bytes - this.#roomBytes)
    return false
  }

  #measure(): number {
    const { member, freeBytes } = this.#context
    if (freeBytes === undefined) return this.#roomBytes
    const free = freeBytes()
    this.#roomBytes = Math.min(member.recordBytesMax(free), ampleBytes)
    this.#isBelowReserve = free < member.reserveBytes
    if (this.#isBelowReserve && member.refusal === undefined) member.checkSpace()
    return this.#roomBytes
  }

  receive(from: NodeId, { isFull, isRefusing, needsAll, roomBytes, reserveRoomBytes }: Fields): void {
    const report = {
      isFull: isFull === true,
      isRefusing: isRefusing === true,
      needsAll: needsAll === true,
      roomBytes: typeof roomBytes === 'number' ? roomBytes : ampleBytes,
      reserveRoomBytes: typeof reserveRoomBytes === 'number' ? reserveRoomBytes : 0
    }
    this.#reports.set(from, { ...report, at: this.#ticks })
    this.#context.driver.suspendAppends(from, report.isRefusing)
  }

  tick(): void {
    const { driver, leadership } = this.#context
    if (this.#ticks++ % measureTicks === 0) this.#measure()
    this.#reconsider()
    const isFull = this.isFull
    this.#fullTicks = isFull && leadership.isLeader ? this.#fullTicks + 1 : 0
    if (!leadership.isLeader) this.#handOverAt = 0
    if (!isFull && this.#roomBytes === ampleBytes && !this.#hasReported && this.#reports.size === 0) return
    for (const [id, { at }] of this.#reports) {
      if (this.#ticks - at <= silentTicks) continue
      this.#reports.delete(id)
      driver.suspendAppends(id, false)
    }
    const { status } = driver
    const isAnyFull = isFull || [...this.#reports.values()].some((report) => report.isFull)
    this.#needsAll = false
    if (status.role === 'leader' && isAnyFull) this.#lead(status)
    else this.#silentSince.clear()
    // Equal disks fill together, and a full leader hands over to any member that has not reported a full disk.
    if (this.#ticks % reportTicks === 0 || isFull !== this.#wasFull) this.#report(status, isFull)
    this.#wasFull = isFull
  }

  // In another term, or after a snapshot, the next append may be a different one.
  #reconsider(): void {
    const refused = this.#refused
    if (refused === undefined) return
    const { term, lastIndex } = this.#context.driver.status
    const isOutdated = term !== refused.term || lastIndex !== refused.lastIndex
    if (isOutdated || (!this.#awaitsSnapshot && this.#hasRoom(refused.bytes, this.isNeeded))) this.#refused = undefined
  }

  /** Whether the leader has no majority with room. */
  get isNeeded(): boolean {
    return this.#reports.size > 0 && [...this.#reports.values()].some(({ needsAll }) => needsAll)
  }

  #lead(status: Status): void {
    for (const { id, isActive } of status.progress) {
      if (isActive) this.#silentSince.delete(id)
      else if (!this.#silentSince.has(id)) this.#silentSince.set(id, this.#ticks)
    }
    this.#needsAll = !this.#hasMajorityWithRoom(status)
    if (this.isFull && !this.#needsAll) this.#handOver(status, true)
  }

  #isUpWithRoom(id: NodeId): boolean {
    const silentSince = this.#silentSince.get(id) ?? this.#ticks
    return this.#ticks - silentSince <= silentTicks && !this.isFullAt(id)
  }

  #hasMajorityWithRoom({ id: ownId, membership }: Status): boolean {
    return jointIndex(membership, (id) => Number(id === ownId ? !this.isFull : this.#isUpWithRoom(id))) > 0
  }

  /** All peers count as inactive for a moment in each election timeout. `mayWait`: the call is repeated after that. */
  #handOver({ transferee }: Status, mayWait: boolean): void {
    if (transferee !== none || this.#context.leadership.isHolding || this.#ticks < this.#handOverAt) return
    const successor = this.#context.successors().find(({ id }) => this.#isUpWithRoom(id))
    if (successor === undefined || (mayWait && !successor.isActive)) return
    this.#handOverAt = this.#ticks + handOverTicks
    this.#context.handOver(successor.id)
  }

  #report({ id: ownId, membership }: Status, isFull: boolean): void {
    const hasNews = isFull || this.#needsAll || this.#roomBytes < ampleBytes
    if (!hasNews && !this.#hasReported) return
    this.#hasReported = hasNews
    const report: Report = {
      isFull,
      isRefusing: this.isRefusing,
      needsAll: this.#needsAll,
      roomBytes: this.#roomBytes,
      reserveRoomBytes: Math.min(this.#context.member.database.reserveRoomBytes, this.#roomBytes)
    }
    const message = encodePeerMessage('disk', report)
    for (const id of membersOf(membership)) if (id !== ownId) this.#context.send(id, message)
  }
}

const tooLong = (bytes: number): string =>
  `The disks of the cluster have no room for a write of ${bytes} bytes. Nothing was written. Free some space, or write less at once.`

const othersFull =
  'Too many members have a full disk. Free some space on them; deletes still work, and writing goes on by itself.'
