// SnapshotRoom: decides what a member does if a snapshot does not fit on its disk, and tells the other members.
//
//   no room ─▶ does it fit without the files of a former id? ─▶ delete those
//           ─▶ without the own database? ─▶ is a majority up to date? ─▶ stop, and ask for a new id
//
// 1. The database of a voter backs its votes and acknowledgements. It is deleted only after the cluster has committed
//    the member's replacement by a learner (membership/join.ts), which takes a majority without this member.
// 2. Until then the member can continue under its id. It does so if it is not admitted soon.
// 3. A member that needs a snapshot is never up to date, so members that lack room together do not take away a majority.
import { type Clock, type Fields, isCount, noop } from '../../../lib/internal/base.ts'
import type { Member } from '../../../lib/internal/member.ts'
import type { PeerCalls } from '../../base/peers/calls.ts'
import { type Shortage, shortageStates } from '../../base/topology/shortage.ts'
import { type ClusterView, othersOf, ownOf } from '../../base/topology/view.ts'
import type { NodeId } from '../raft/types.ts'
import { type Fit, logBytesFor } from '../snapshots/context.ts'
import type { ClusterMember } from './member.ts'
import { Excluded } from './membership/exclusion.ts'
import { deleteExpendable, reclaimableAt } from './membership/former-files.ts'
import type { NodeMetadata } from './node-metadata.ts'

export interface SnapshotRoomContext {
  readonly member: Member
  readonly store: Pick<ClusterMember, 'states' | 'isDamaged' | 'isHalted' | 'refresh' | 'fail'>
  readonly view: ClusterView
  readonly calls: PeerCalls
  readonly clock: Clock
  readonly directory: string
  readonly metadata: NodeMetadata
  readonly freeBytes: () => number
  /** The last attempt to return under a new id has failed. */
  readonly wasNotAdmitted: boolean
}

/** A compaction takes space for a moment, so a shortage has to last this long. */
const lastingMs = 1_000
/** The same for a full disk. Another program may have filled it for a moment, and the log then still serves. */
const fullLastingMs = 15_000
/** The pause after a failed return, in which the member votes. */
const retryMs = 20_000
const reportMs = 500
/** The numbers in the explanation are renewed this often, because each change of it is logged. */
const explainMs = 60_000
/** Encryption and partly used blocks make the files this much larger than the tables. */
const fileOverhead = 1 + 1 / 128

const mebibytes = (bytes: number): string => `${Math.ceil(bytes / 2 ** 20)} MiB`

/** Rejects unless the other member is up to date and has no damaged table. */
export const checkUpToDate = (calls: PeerCalls, id: string): Promise<unknown> => calls.call(Number(id), 'up-to-date')

export class SnapshotRoom {
  readonly #context: SnapshotRoomContext
  #own: { readonly shortage: Shortage; readonly sinceMs: number; readonly lastIndex: number } | undefined
  #explained: { readonly key: string; readonly sentence: string; readonly atMs: number } | undefined
  /** Why the last attempt to return has not begun, or has failed. */
  #obstacle: string | undefined
  #attemptAtMs: number
  #isAttempting = false
  #cancelReport: () => void = noop
  #isClosed = false

  constructor(context: SnapshotRoomContext) {
    const { store, calls, clock, wasNotAdmitted } = context
    this.#context = context
    this.#attemptAtMs = clock.monotonicMs() + (wasNotAdmitted ? retryMs : 0)
    if (wasNotAdmitted) this.#obstacle = 'The cluster has not admitted its new id.'
    calls.handle('up-to-date', async () => {
      if (store.isDamaged || context.member.isUnreadable) throw new Error('A table of the member is damaged.')
      await store.refresh()
      return {}
    })
    calls.handle('snapshot.shortage', (fields, from) => {
      store.states.note(from, 'shortage', shortageIn(fields))
      return {}
    })
  }

  shortageOf(id: NodeId): Shortage | undefined {
    const { member, store } = this.#context
    return id === member.identity.memberId ? this.#own?.shortage : store.states.of(id, 'shortage')
  }

  /** @see SnapshotContext.room */
  async consider({ snapshotBytes, missingBytes, excessBytes }: Fit): Promise<string | undefined> {
    const { member, directory, metadata, freeBytes, clock } = this.#context
    const isFull = excessBytes !== undefined
    if (missingBytes <= 0 && !isFull) return this.#endShortage()
    const { formerBytes, allBytes, linkedBytes } = await reclaimableAt(directory, metadata)
    if (isFull ? formerBytes > 0 : formerBytes >= missingBytes) {
      await deleteExpendable(directory, metadata)
      return 'This member has deleted the files of its former id to make room.'
    }
    if (isFull && excessBytes + linkedBytes > 0)
      return this.#note({ state: 'too-small', snapshotBytes, missingBytes: excessBytes + linkedBytes, linkedBytes })
    if (missingBytes <= 0) return this.#endShortage()
    const emptyBytes = freeBytes() + allBytes
    const lackingBytes = Math.ceil(snapshotBytes * fileOverhead + logBytesFor(emptyBytes) - emptyBytes)
    // Another id would gain nothing for a member that has applied no entry.
    if (lackingBytes > 0 || member.applied.index === 0) {
      const least = lackingBytes > 0 ? Math.min(missingBytes, lackingBytes) : missingBytes
      return this.#note({ state: 'too-small', snapshotBytes, missingBytes: least, linkedBytes })
    }
    const state = this.#obstacle === undefined ? 'returning' : 'blocked'
    const sentence = this.#note({ state, snapshotBytes, missingBytes, linkedBytes })
    const dueMs = Math.max(this.#attemptAtMs, (this.#own?.sinceMs ?? 0) + (isFull ? fullLastingMs : lastingMs))
    // The old tables have to go if they have filled the disk, also if the snapshot turns out to fit beside them.
    const neededBytes = isFull ? emptyBytes : freeBytes() + missingBytes
    if (!this.#isAttempting && clock.monotonicMs() >= dueMs) void this.#attempt(neededBytes)
    return sentence
  }

  close(): void {
    this.#isClosed = true
    this.#cancelReport()
  }

  #endShortage(): undefined {
    this.#own = undefined
    this.#obstacle = undefined
  }

  #note(shortage: Shortage): string {
    const { member, clock } = this.#context
    const nowMs = clock.monotonicMs()
    const isNews = this.#own?.shortage.state !== shortage.state
    this.#own = { shortage, sinceMs: this.#own?.sinceMs ?? nowMs, lastIndex: member.log.lastIndex }
    if (isNews) this.#report()
    const key = `${shortage.state} ${this.#obstacle}`
    if (isNews || this.#explained?.key !== key || nowMs - this.#explained.atMs >= explainMs)
      this.#explained = { key, sentence: explanationOf(shortage, this.#obstacle), atMs: nowMs }
    return this.#explained.sentence
  }

  /** Repeats itself until it has reported the end of the shortage. */
  #report(): void {
    const { member, view, calls, clock } = this.#context
    this.#cancelReport()
    if (this.#isClosed) return
    // A new leader may still have the missing entries in its log.
    if (member.damage === undefined && member.log.lastIndex !== this.#own?.lastIndex) this.#own = undefined
    for (const { id } of othersOf(view))
      calls.call(Number(id), 'snapshot.shortage', { ...this.#own?.shortage }).catch(noop)
    if (this.#own !== undefined) this.#cancelReport = clock.after(reportMs, () => this.#report())
  }

  async #attempt(neededBytes: number): Promise<void> {
    const { metadata, clock, store } = this.#context
    const isWanted = (): boolean => !this.#isClosed && (this.#own?.shortage.state ?? 'too-small') !== 'too-small'
    this.#isAttempting = true
    try {
      this.#obstacle = await this.#obstacleToReturn()
      if (this.#obstacle !== undefined || !isWanted()) return
      await metadata.save({ lackOfRoom: { neededBytes }, beginsWithSnapshot: true })
      if (!store.isHalted) store.fail(new Excluded('MUST_REJOIN', 'The disk has no room for a snapshot.', 'intact'))
    } catch (error) {
      this.#obstacle = `It cannot write cluster.json: ${(error as Error).message}.`
      await metadata.save({ lackOfRoom: undefined }).catch(noop)
    } finally {
      this.#isAttempting = false
      this.#attemptAtMs = clock.monotonicMs() + lastingMs
    }
  }

  async #obstacleToReturn(): Promise<string | undefined> {
    const { member, view, calls } = this.#context
    if (member.isUnreadable)
      return 'Its disk fails to read a table, so it keeps all of them until it has verified others.'
    if (ownOf(view).standing === 'leaving') return 'It is being removed.'
    // The roles that this member has applied are old. A learner that is up to date has been promoted, or soon will be.
    const others = othersOf(view).filter(({ standing }) => standing !== 'replica' && standing !== 'leaving')
    const current = new Set<string>()
    const voters = () => view.members.filter(({ id, role }) => role !== 'learner' || current.has(id))
    const hasMajority = (): boolean => 2 * current.size > voters().length
    await new Promise<void>((resolve) => {
      const answers = others.map(async (other) => {
        await checkUpToDate(calls, other.id)
        current.add(other.id)
        if (hasMajority()) resolve()
      })
      void Promise.allSettled(answers).then(() => resolve())
    })
    if (hasMajority()) return undefined
    return `Only ${current.size} of ${voters().length} voters are up to date, which is no majority.`
  }
}

function shortageIn({ state, snapshotBytes, missingBytes, linkedBytes }: Fields): Shortage | undefined {
  const known = shortageStates.find((one) => one === state)
  const isValid = known !== undefined && isCount(snapshotBytes) && isCount(missingBytes) && isCount(linkedBytes)
  return isValid ? { state: known, snapshotBytes, missingBytes, linkedBytes } : undefined
}

function explanationOf({ state, snapshotBytes, missingBytes, linkedBytes }: Shortage, obstacle = ''): string {
  const lack = `The snapshot has ${mebibytes(snapshotBytes)}, and ${mebibytes(missingBytes)} are missing`
  if (state === 'returning')
    return `${lack} beside the old tables. This member returns under a new id, and deletes them once it is admitted.`
  const links =
    linkedBytes === 0 ? '' : ` Checkpoints or backups keep ${mebibytes(linkedBytes)} of old tables by hard links.`
  const remedy = 'Nothing is deleted. Free that much space, or enlarge the disk.'
  return state === 'too-small'
    ? `${lack}, even if this member gave up its tables. ${remedy} Deleting that much data in the cluster helps too.${links}`
    : `${lack} beside the old tables, and this member cannot return under a new id yet. ${obstacle} ${remedy}${links}`
}
