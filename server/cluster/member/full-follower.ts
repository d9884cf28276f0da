// FullFollower: brings back a follower that has no room for its next entry, once the leader's data fits on its disk. The
// deletes that would free the disk come after that entry, so only a snapshot can bring them.
//
//   refuses appends ─▶ asks the leader for tables ─▶ the offer names their sizes ─▶ do they fit? ─▶ snapshot-room.ts
//
// 1. A full member takes only a snapshot that leaves it room to work. A refused offer transfers nothing.
// 2. That room is an estimate. If a snapshot leaves the member full, the next one has to leave more.
// 3. The snapshot is installed by the rules of Raft, like one that the leader has ordered.

import type { Member, Version } from '../../../lib/internal/member.ts'
import type { MemberStates } from '../../base/topology/member-states.ts'
import { type LogIndex, type NodeId, none, type Status } from '../raft/types.ts'
import { type Fit, logBytesFor } from '../snapshots/context.ts'
import { type Offer, offerOf } from '../snapshots/staging.ts'
import type { DiskSpace } from './disk-space.ts'

export interface FullFollowerContext {
  readonly member: Member
  readonly disks: Pick<DiskSpace, 'isRefusing' | 'isNeeded'>
  readonly states: MemberStates
  readonly status: () => Status
  readonly nowMs: () => number
  /** @see TableRepairContext.request */
  readonly request: (from: NodeId, index: LogIndex) => void
}

/** A member that refuses appends, for as long as it has this log and these tables. */
interface Stuck {
  readonly lastIndex: LogIndex
  readonly version: Version
  askAtMs: number
  /** The entry that the snapshot has to contain. It stays the same, because each newer one costs the leader a flush. */
  index?: LogIndex | undefined
  /** Whether the last offer would leave it room to work. */
  fits?: boolean
}

/** The member first waits this long for its own compactions to make room. */
const patienceMs = 3_000
const askMs = 1_000
/** After this time, the measured free space includes the installation of a snapshot. */
const settleMs = 500
/** For how long a snapshot that has not helped rules out similar ones. */
const rememberedMs = 3_600_000
/** The next snapshot has to leave this share of its size, or of the reserve, in addition. */
const gainShare = 1 / 8

export class FullFollower {
  readonly #context: FullFollowerContext
  #stuck: Stuck | undefined
  /** The free space that the last offered snapshot would leave. */
  #offeredLeftBytes = 0
  /** The last snapshot, until the member has room for puts. */
  #unhelpful: { readonly leftBytes: number; readonly atMs: number } | undefined

  constructor(context: FullFollowerContext) {
    this.#context = context
  }

  get #isFull(): boolean {
    const { member, disks } = this.#context
    return disks.isRefusing || member.refusal?.code === 'VARVE_DISK_FULL'
  }

  tick(): void {
    const { member, disks, nowMs } = this.#context
    if (this.#unhelpful !== undefined && nowMs() - this.#unhelpful.atMs >= (this.#isFull ? rememberedMs : settleMs))
      this.#unhelpful = undefined
    const { log, version } = member
    if (!disks.isRefusing) this.#stuck = undefined
    else if (this.#stuck?.lastIndex !== log.lastIndex || this.#stuck.version !== version)
      this.#stuck = { lastIndex: log.lastIndex, version, askAtMs: nowMs() + patienceMs }
    else if (nowMs() >= this.#stuck.askAtMs && !member.isCompacting) this.#ask(this.#stuck)
  }

  /** @see SnapshotStore.fullFollower */
  async fitOf(offer: Offer, plain: Fit): Promise<Fit> {
    const { member, disks } = this.#context
    const { snapshotBytes, heldBytes, missingBytes } = plain
    let emptyBytes = heldBytes + (await member.emptyBytes())
    // The tables that the snapshot shares with this member are among the held ones too.
    for (const [name, bytes] of offerOf(member.version)) if (offer.has(name)) emptyBytes -= bytes
    const leftBytes = emptyBytes - snapshotBytes
    this.#offeredLeftBytes = leftBytes
    // A member loses nothing by a snapshot that fits beside its tables, and the others may need it to commit deletes.
    const takesAny = missingBytes <= 0 && (!disks.isRefusing || disks.isNeeded || member.damage !== undefined)
    if (!this.#isFull || takesAny) return plain
    const { reserveBytes, segmentBytes } = member
    const largestBytes = [...offer.values()].reduce((most, bytes) => Math.max(most, bytes), 0)
    // Puts need room for a merge, and for two more segments than the log has.
    const logBytes = Math.max(4 * segmentBytes, 2 * logBytesFor(emptyBytes))
    const workBytes = reserveBytes + Math.min(largestBytes, reserveBytes) + logBytes
    const gainBytes = gainShare * Math.max(snapshotBytes, reserveBytes)
    const wantedBytes = Math.max(workBytes, this.#unhelpful === undefined ? 0 : this.#unhelpful.leftBytes + gainBytes)
    this.#noteOffer(wantedBytes <= leftBytes)
    // The installation begins a new segment before it removes the old files.
    return { ...plain, missingBytes: missingBytes + segmentBytes, excessBytes: Math.ceil(wantedBytes - leftBytes) }
  }

  /** The last offered snapshot has been installed. */
  noteInstalled(): void {
    const { member, nowMs } = this.#context
    this.#unhelpful = { leftBytes: this.#offeredLeftBytes, atMs: nowMs() }
    member.checkSpace()
  }

  #noteOffer(fits: boolean): void {
    const stuck = this.#stuck
    if (stuck === undefined) return
    // A leader whose log has moved on repeats its own offers.
    stuck.askAtMs = Math.max(stuck.askAtMs, this.#context.nowMs() + askMs)
    // The data may have grown since the leader's last flush, so newer tables have to confirm that it fits.
    if (fits && stuck.fits !== true) stuck.index = undefined
    stuck.fits = fits
  }

  #ask(stuck: Stuck): void {
    const { member, states, status, nowMs, request } = this.#context
    const { id, leader, commit } = status()
    stuck.askAtMs = nowMs() + askMs
    // A damaged member asks anyway (table-repair.ts).
    if (leader === none || leader === id || member.damage !== undefined) return
    const index = stuck.index ?? states.of(leader, 'position')?.applied ?? 0
    if (index <= commit) return
    stuck.index = index
    request(leader, index)
  }
}
