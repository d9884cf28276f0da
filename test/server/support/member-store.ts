// MemberStore: the store of one of three members in memory. Like a member of a cluster, it writes only while it leads
// and otherwise names the leader, it reads committed entries on every member, and calls wait while no leader is known.
// Other members learn of a new leader a few turns later.

import { PeerDispatcher } from '../../../server/peers/dispatcher.ts'
import { LeaderQueue } from '../../../server/store/leader-queue.ts'
import { type Decision, type Snapshot, StoreError, type StoreStatus } from '../../../server/store/store.ts'
import type {
  ClusterMember,
  ClusterView,
  MemberRole,
  PeerMessages,
  PeerProgress
} from '../../../server/topology/view.ts'
import { endpointOf } from '../../../server/topology/view.ts'
import type { Member } from './member.ts'
import { MockStore } from './mock-store.ts'
import type { ThreeMembers } from './three-members.ts'

export interface Endpoint {
  readonly host: string
  readonly port: number
  readonly tls: boolean
}

/** The state that all members share. Endpoints are added when the servers listen. */
export interface Group {
  readonly members: ThreeMembers
  readonly endpoints: Endpoint[]
  /** The listeners for messages between members, by the id of the receiver. */
  readonly dispatchers: Map<string, PeerDispatcher<string>>
  /** Connections that lose all messages, as "from to". */
  readonly cutMessages: Set<string>
}

export interface MemberClock {
  readonly dateMs: () => number
  readonly after: (ms: number, call: () => void) => () => void
}

/** Calls wait for a leader without a time limit, so that a slow machine fails none of them. */
const patientClock: MemberClock = { dateMs: Date.now, after: () => () => {} }

const readTriesMax = 1_000

export class MemberStore extends MockStore implements ClusterView {
  readonly clusterId = 'c0ffee00c0ffee00c0ffee00c0ffee00'
  readonly #group: Group
  readonly #at: number
  readonly #clock: MemberClock
  readonly #leaderQueue: LeaderQueue
  readonly #listeners = new Set<() => void>()
  /** The index of the known leader. */
  #known: number | undefined
  #last: number | undefined
  #epoch = 0

  constructor(group: Group, at: number, clock: MemberClock = patientClock) {
    super()
    this.#group = group
    this.#at = at
    this.#clock = clock
    this.#leaderQueue = new LeaderQueue({ nowMs: clock.dateMs, after: clock.after, isReady: () => this.#isReady })
    this.#learn(group.members.leaderAt)
    group.members.onChange(() => this.#hear())
  }

  override get cluster(): ClusterView {
    return this
  }

  // The view of the cluster.

  get ownId(): string {
    return idOf(this.#at)
  }

  get members(): readonly ClusterMember[] {
    return this.#group.endpoints.map((endpoint, at) => ({
      ...endpoint,
      id: idOf(at),
      name: `node${at + 1}`,
      role: this.#roleOf(at)
    }))
  }

  get lastLeaderId(): string | undefined {
    return this.#last === undefined ? undefined : idOf(this.#last)
  }

  get term(): number {
    return this.#group.members.term
  }

  get epoch(): number {
    return this.#epoch
  }

  get lastIndex(): number {
    return this.#member.log.length
  }

  get commitIndex(): number {
    return Math.min(this.#group.members.commitIndex, this.lastIndex)
  }

  get appliedIndex(): number {
    return this.#member.applied
  }

  get peers(): readonly PeerProgress[] {
    const { members } = this.#group
    return members.members.flatMap(({ log }, at) => {
      if (at === this.#at) return []
      const matchIndex = this.#leads ? log.length : undefined
      return [{ id: idOf(at), isConnected: !members.isStopped(at), matchIndex }]
    })
  }

  readonly peerMessages: PeerMessages = {
    send: (to, note) => {
      const { members, dispatchers, cutMessages } = this.#group
      if (cutMessages.has(`${this.ownId} ${to}`)) return false
      const bytes = Buffer.from(note)
      members.later(() => {
        dispatchers.get(to)?.dispatch(this.ownId, bytes)
      })
      return true
    },
    on: (kind, parse, handle) => {
      const { dispatchers } = this.#group
      const dispatcher = dispatchers.get(this.ownId) ?? new PeerDispatcher<string>()
      dispatchers.set(this.ownId, dispatcher)
      return dispatcher.on(kind, parse, handle)
    }
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener)
    return () => this.#listeners.delete(listener)
  }

  async transferLeadership(to?: string): Promise<string> {
    const others = [0, 1, 2].filter((at) => at !== this.#at && !this.#group.members.isStopped(at))
    const target = to === undefined ? others[0] : others.find((at) => idOf(at) === to)
    if (target === undefined || !this.#leads) throw new StoreError('NO_LEADER', 'it cannot be handed over')
    this.#group.members.transfer(target)
    return idOf(target)
  }

  // The store.

  decide<Result>(decision: Decision<Result>): Promise<Result> {
    return this.#asLeader(() => this.#group.members.decide(decision))
  }

  protected source(isSnapshot: boolean): Snapshot {
    const { entries } = this.#member
    return (isSnapshot ? entries.copy() : entries).source(this.#clock.dateMs())
  }

  /** A follower has to ask for the commit index first. */
  protected override async pinned(): Promise<Snapshot> {
    if (!this.#leads) await this.barrier()
    return this.source(true)
  }

  /** The number of calls that wait for a leader. */
  get held(): number {
    return this.#leaderQueue.count
  }

  status(): StoreStatus {
    return { role: this.#leads ? 'LEADER' : 'FOLLOWER', term: this.term, commitIndex: this.commitIndex }
  }

  async close(): Promise<void> {
    if (this.#leads) await this.#group.members.quiet()
    this.#leaderQueue.close()
  }

  get #member(): Member {
    const member = this.#group.members.members[this.#at]
    if (member === undefined) throw new Error(`there is no member ${this.#at}`)
    return member
  }

  get #leads(): boolean {
    return this.#group.members.leaderAt === this.#at
  }

  get #isReady(): boolean {
    return this.#known !== undefined && (this.#known !== this.#at || this.#group.members.isReady)
  }

  #roleOf(at: number): MemberRole {
    return this.#known === at ? 'leader' : 'follower'
  }

  /** A member learns of its own leadership at once, and of other leaders by a message. */
  #hear(): void {
    const { members } = this.#group
    if (this.#leads !== (this.#known === this.#at)) this.#learn(members.leaderAt)
    else if (this.#leads) this.#leaderQueue.release()
    else members.later(() => this.#learn(members.leaderAt))
  }

  #learn(leaderAt: number | undefined): void {
    if (this.#group.members.isStopped(this.#at)) return
    if (this.#known !== leaderAt) {
      this.#known = leaderAt
      if (leaderAt !== undefined) {
        this.#last = leaderAt
        this.#epoch = this.term
      }
      for (const listener of this.#listeners) listener()
    }
    this.#leaderQueue.release()
  }

  #asLeader<T>(call: () => Promise<T>): Promise<T> {
    return this.#leaderQueue.run(() => {
      if (this.#leads) return call()
      const leader = this.#group.endpoints[this.#known ?? -1]
      return Promise.reject(new StoreError('NOT_LEADER', 'another member leads', leader && endpointOf(leader)))
    })
  }

  /** Repeats the read barrier if the leader was lost in the meantime, which is safe for reads. */
  protected async barrier(): Promise<void> {
    for (let tries = 1; ; tries++) {
      try {
        return await this.#leaderQueue.run(() => this.#group.members.confirmRead(this.#at))
      } catch (error) {
        if (tries === readTriesMax || this.#known === undefined) throw error
      }
    }
  }
}

const idOf = (at: number): string => `member-${at + 1}`
