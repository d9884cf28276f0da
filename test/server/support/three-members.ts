// ThreeMembers: a cluster of three members in memory as one store. A record is committed when two members have it.
// Messages and replies are delayed by a random number of turns, so calls complete in a different order than they were
// made. When the test removes the leader, records that were not committed may or may not survive, and their calls
// reject with OUTCOME_UNKNOWN. The same seed and the same calls reproduce a run.
//
// Calls of this store go to the present leader. member-store.ts makes a store of each member, for servers that share
// the cluster.
import { Workspace } from '../../../lib/engine/write/workspace/workspace.ts'
import type { Write } from '../../../lib/engine/write/workspace/write-set.ts'
import { type DecisionOutcome, runDecision } from '../../../server/store/decisions.ts'
import { type Decision, type Snapshot, StoreError, type StoreStatus } from '../../../server/store/store.ts'
import { type Batch, Entries } from './entries.ts'
import { Member } from './member.ts'
import { MockStore } from './mock-store.ts'
import { type Random, randomOf } from './random.ts'

interface Proposal {
  /** The outcome may be reported when the log is committed up to this index. */
  readonly index: number
  readonly isWritten: boolean
  readonly tell: () => void
  readonly reject: (error: Error) => void
}

/** A call that waits for a leader. */
interface Held {
  readonly sinceTurn: number
  readonly make: () => void
  readonly reject: (error: Error) => void
}

const heldTurnsMax = 40
const delayTurnsMax = 6

export class ThreeMembers extends MockStore {
  readonly #random: Random
  readonly #nowMs: () => number
  readonly members: readonly Member[] = [new Member(), new Member(), new Member()]
  #term = 1
  #leader: Member | undefined
  /** The last leader. Local reads see its applied entries. */
  #lastLeader: Member
  /** The leader's entries with its whole log applied, which decisions see. */
  #ahead = new Entries()
  #commit = 0
  #proposals: Proposal[] = []
  #held: Held[] = []
  #actions: { readonly turn: number; readonly run: () => void }[] = []
  #turn = 0
  #isTurning = false
  #onQuiet: (() => void)[] = []
  readonly #listeners = new Set<() => void>()
  readonly #stopped = new Set<Member>()

  constructor(seed: number, nowMs: () => number = Date.now) {
    super()
    this.#random = randomOf(seed)
    this.#nowMs = nowMs
    this.#lastLeader = this.members[0] as Member
    this.#lead(this.#lastLeader)
  }

  decide<Result>(decision: Decision<Result>): Promise<Result> {
    return this.#onLeader((resolve, reject) => {
      const workspace = new Workspace(this.#ahead.source(this.#nowMs()))
      const outcome = runDecision(workspace, decision) as DecisionOutcome
      const tell = () => {
        workspace.written()
        return 'error' in outcome ? reject(outcome.error as Error) : resolve(outcome.result)
      }
      this.#propose(workspace, tell, reject)
    }) as Promise<Result>
  }

  /** One round of messages during which the leader did not change. */
  protected barrier(): Promise<unknown> {
    return this.#onLeader((resolve, reject) => {
      const term = this.#term
      this.later(() => {
        if (this.#leader !== undefined && term === this.#term) resolve(undefined)
        else reject(new StoreError('NO_LEADER', 'the leader was lost while it was asked'))
      })
    })
  }

  protected source(isSnapshot: boolean): Snapshot {
    const { entries } = this.#lastLeader
    return (isSnapshot ? entries.copy() : entries).source(this.#nowMs())
  }

  status(): StoreStatus {
    const role = this.#leader === undefined ? 'FOLLOWER' : 'LEADER'
    return { role, term: this.#term, commitIndex: this.#commit }
  }

  async close(): Promise<void> {
    await this.quiet()
  }

  get leaderAt(): number | undefined {
    return this.#leader && this.members.indexOf(this.#leader)
  }

  get term(): number {
    return this.#term
  }

  get commitIndex(): number {
    return this.#commit
  }

  isStopped(at: number): boolean {
    return this.#stopped.has(this.#memberAt(at))
  }

  /** Calls the listener, within the turn, when a member begins or ceases to lead or is stopped. */
  onChange(listener: () => void): void {
    this.#listeners.add(listener)
  }

  /** Ends the process of a member: no message reaches it. If it was the leader, there is none until `elect`. */
  stop(at: number): void {
    this.#stopped.add(this.#memberAt(at))
    if (this.leaderAt === at) this.loseLeader({ keepsNone: true })
    this.#tellChange()
  }

  start(at: number): void {
    this.#stopped.delete(this.#memberAt(at))
    this.#tellChange()
  }

  /** Transfers the leadership to a member, which receives the leader's whole log first. */
  transfer(to: number): void {
    const leader = this.#leader
    const target = this.#memberAt(to)
    if (leader === undefined || this.#stopped.has(target)) throw new StoreError('NO_LEADER', 'it cannot be handed over')
    target.log = leader.log
    this.loseLeader({ keepsNone: true })
    this.#lead(target)
  }

  /** Resolves when a member has applied everything that was committed at the time of the call. */
  confirmRead(at: number): Promise<void> {
    const term = this.#term
    return new Promise((resolve, reject) => {
      this.later(() => {
        const leader = this.#leader
        const member = this.#memberAt(at)
        if (leader === undefined || term !== this.#term || !this.isReady || this.#stopped.has(member)) {
          reject(new StoreError('NO_LEADER', 'the leader was lost while it was asked'))
          return
        }
        member.log = leader.log
        member.applyTo(this.#commit)
        resolve()
      })
    })
  }

  /** Calls `run` some turns later, like the arrival of a message. */
  later(run: () => void): void {
    this.#actions.push({ turn: this.#turn + 1 + this.#random.below(delayTurnsMax), run })
    this.#keepTurning()
  }

  #memberAt(at: number): Member {
    const member = this.members[at]
    if (member === undefined) throw new Error(`there is no member ${at}`)
    return member
  }

  #tellChange(): void {
    for (const listener of this.#listeners) listener()
  }

  /** Removes the leader. Another member leads some turns later, unless `keepsNone` is set. */
  loseLeader({ keepsNone = false } = {}): void {
    if (this.#leader === undefined) return
    this.#leader = undefined
    this.#term++
    const lost = this.#proposals
    this.#proposals = []
    for (const { isWritten, reject } of lost) {
      const error = isWritten
        ? new StoreError('OUTCOME_UNKNOWN', 'the leader was lost before it was committed')
        : new StoreError('NO_LEADER', 'the leader was lost')
      this.later(() => reject(error))
    }
    this.#tellChange()
    if (!keepsNone) this.later(() => this.elect())
  }

  /** Elects a random member, or only member `at`, if its log is at least as new as those of a majority. */
  elect(at?: number): void {
    if (this.#leader !== undefined) return
    const there = this.members.filter((member) => !this.#stopped.has(member))
    const fit = there.filter((member) => there.filter((other) => member.isUpToDateWith(other)).length >= 2)
    const named = at === undefined ? fit : fit.filter((member) => member === this.members[at])
    if (named.length > 0) this.#lead(this.#random.pick(named))
  }

  /** Resolves when no message is in flight and no call waits. */
  quiet(): Promise<void> {
    return new Promise((resolve) => {
      this.#onQuiet.push(resolve)
      this.#keepTurning()
    })
  }

  #lead(member: Member): void {
    this.#leader = member
    this.#lastLeader = member
    this.#ahead = new Entries()
    for (const record of member.log) this.#ahead.apply(record)
    // Records of earlier terms are committed with the first record of this term.
    this.#propose(
      { writes: [] },
      () => this.#makeHeld(),
      () => {},
      true
    )
    this.#tellChange()
  }

  #makeHeld(): void {
    if (!this.isReady) return
    this.#tellChange()
    const held = this.#held
    this.#held = []
    for (const { make } of held) make()
  }

  /** Makes a call when there is a leader that has committed a record of its term. Calls keep their order. */
  #onLeader(make: (resolve: (result: unknown) => void, reject: (error: Error) => void) => void): Promise<unknown> {
    return new Promise((resolve, reject) => {
      const run = () => {
        try {
          make(resolve, reject)
        } catch (error) {
          reject(error as Error)
        }
      }
      if (this.isReady && this.#held.length === 0) run()
      else {
        this.#held.push({ sinceTurn: this.#turn, make: run, reject })
        this.#keepTurning()
      }
    })
  }

  /** There is a leader that has committed a record of its term, and so knows the last committed record. */
  get isReady(): boolean {
    return this.#leader !== undefined && this.#leader.log[this.#commit - 1]?.term === this.#term
  }

  /** `tell` is called when everything on which the outcome depends is committed. */
  #propose({ writes, order }: Batch, tell: () => void, reject: (error: Error) => void, always = false): void {
    const leader = this.#leader as Member
    const isWritten = writes.length > 0 || order !== undefined || always
    if (isWritten) {
      const record = { term: this.#term, writes: writes.map(taken), order }
      leader.log = [...leader.log, record]
      this.#ahead.apply(record)
    }
    this.#proposals.push({ index: leader.log.length, isWritten, tell, reject })
    if (!isWritten) this.#tellCommitted()
    for (const follower of isWritten ? this.members : []) if (follower !== leader) this.#send(leader, follower)
  }

  /** Sends the leader's present log. If messages overtake each other, an older log changes nothing. */
  #send(leader: Member, follower: Member): void {
    const term = this.#term
    const { log } = leader
    this.later(() => {
      if (term !== this.#term || this.#stopped.has(follower)) return
      if (follower.lastTerm < term || follower.log.length < log.length) follower.log = log
      follower.applyTo(Math.min(this.#commit, follower.log.length))
      const held = follower.log.length
      this.later(() => {
        if (term === this.#term) this.#commitTo(held)
      })
    })
  }

  #commitTo(index: number): void {
    const leader = this.#leader
    if (leader === undefined || index <= this.#commit) return
    this.#commit = index
    leader.applyTo(index)
    this.#tellCommitted()
  }

  #tellCommitted(): void {
    const committed = this.#proposals.filter(({ index }) => index <= this.#commit)
    this.#proposals = this.#proposals.filter(({ index }) => index > this.#commit)
    for (const { tell } of committed) this.later(tell)
  }

  #keepTurning(): void {
    if (this.#isTurning) return
    this.#isTurning = true
    setImmediate(() => this.#next())
  }

  #next(): void {
    this.#isTurning = false
    this.#turn++
    const due = this.#actions.filter(({ turn }) => turn <= this.#turn)
    this.#actions = this.#actions.filter(({ turn }) => turn > this.#turn)
    for (const { run } of due) run()
    const late = this.#held.filter(({ sinceTurn }) => this.#turn - sinceTurn > heldTurnsMax)
    this.#held = this.#held.filter(({ sinceTurn }) => this.#turn - sinceTurn <= heldTurnsMax)
    for (const { reject } of late) reject(new StoreError('NO_LEADER', 'nobody leads'))
    if (this.#actions.length + this.#held.length > 0) this.#keepTurning()
    else for (const resolve of this.#onQuiet.splice(0)) resolve()
  }
}

/** Copies the bytes, because the caller may change them later. */
const taken = (write: Write): Write => (write.type === 'put' ? { ...write, value: Buffer.from(write.value) } : write)
