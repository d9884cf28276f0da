// Admin: simulates the operator of a cluster. It changes the membership one goal at a time, in the steps that an
// operator takes: add a learner, and promote it once it has caught up. It retries until the goal is reached.
//
// Every attempt has a higher order number than the earlier ones, and state machines ignore an order that arrives after
// a later one. So an abandoned attempt that appears in a log later changes nothing.
import { membersOf } from '../cluster/raft/membership.ts'
import type { Membership, MembershipChange, NodeId, PeerChange, RaftNode } from '../cluster/raft/types.ts'
import type { Cluster } from './cluster.ts'
import type { Random } from './random.ts'

export type Goal =
  | { readonly kind: 'add'; readonly id: NodeId }
  | { readonly kind: 'remove'; readonly id: NodeId }
  | { readonly kind: 'replace'; readonly id: NodeId; readonly former: NodeId }
  /** A voter is demoted to a learner and promoted again. */
  | { readonly kind: 'demote'; readonly id: NodeId }
  /** One voter replaces another in a joint membership that must be left by an explicit change. */
  | { readonly kind: 'reshape'; readonly id: NodeId; readonly former: NodeId }

interface Step {
  readonly changes: readonly PeerChange[]
  readonly transition: MembershipChange['transition']
}

const actEveryMs = 50
const attemptMs = 200
/**
 * A learner may be promoted if it lacks at most this many entries, or this share of the log. The share is needed in
 * clusters that send one entry per message: there a learner never catches up completely while clients write.
 */
const lagMax = 5
const lagShareMax = 0.1

export class Admin {
  readonly #cluster: Cluster
  readonly #random: Random
  readonly #goals: Goal[] = []
  /**
   * Removed nodes that keep running: other members may not have applied the removal yet and may still need their votes.
   */
  readonly #removed = new Set<NodeId>()
  #orders = 0
  #attemptedAtMs = 0
  #wasDemoted = false

  constructor(cluster: Cluster, random: Random) {
    this.#cluster = cluster
    this.#random = random
  }

  get isIdle(): boolean {
    return this.#goals.length === 0 && this.#removed.size === 0
  }

  start(): void {
    this.#cluster.scheduler.after(actEveryMs, () => {
      this.#act()
      this.start()
    })
  }

  want(goal: Goal): void {
    this.#goals.push(goal)
    this.#wasDemoted = false
  }

  #act(): void {
    for (const id of this.#removed) this.#maybeRetire(id)
    const [goal] = this.#goals
    const leader = this.#cluster.leader
    if (goal === undefined || leader?.raft === undefined) return
    const { membership } = leader.machine
    const step =
      membership.votersOutgoing.length > 0 ? leaving(membership) : this.#stepTo(goal, membership, leader.raft)
    if (step === 'done') this.#finish(goal)
    else if (step !== 'wait') leader.operate((raft) => this.#propose(raft, step))
  }

  #stepTo(goal: Goal, membership: Membership, raft: RaftNode): Step | 'done' | 'wait' {
    const { id } = goal
    const isVoter = membership.voters.includes(id)
    const isLearner = membership.learners.includes(id)
    if (goal.kind === 'remove') return isVoter || isLearner ? one('remove', id) : 'done'
    if (goal.kind === 'demote') {
      if (isVoter && !this.#wasDemoted) return one('learner', id)
      this.#wasDemoted = true
    }
    if (!isVoter && !isLearner) return one('learner', id)
    if (!isVoter && !hasCaughtUp(raft, id)) return 'wait'
    if (goal.kind !== 'replace' && goal.kind !== 'reshape') return isVoter ? 'done' : one('voter', id)
    const { former } = goal
    const isThere = membership.voters.includes(former) || membership.learners.includes(former)
    if (!isThere) return isVoter ? 'done' : one('voter', id)
    const changes = [...one('voter', id).changes, ...one('remove', former).changes]
    return { changes, transition: goal.kind === 'reshape' ? 'explicit' : this.#random.oneOf(['auto', 'implicit']) }
  }

  #propose(raft: RaftNode, { changes, transition }: Step): void {
    const { nowMs } = this.#cluster.scheduler
    if (nowMs < this.#attemptedAtMs + attemptMs) return
    this.#attemptedAtMs = nowMs
    this.#orders++
    this.#cluster.trace.note('order', this.#orders, changes.length)
    raft.proposeMembership({ version: 2, transition, changes, payload: { size: 0, ref: { order: this.#orders } } })
  }

  #finish(goal: Goal): void {
    this.#goals.shift()
    this.#attemptedAtMs = 0
    if (goal.kind === 'remove') this.#removed.add(goal.id)
    else if (goal.kind === 'replace' || goal.kind === 'reshape') this.#removed.add(goal.former)
  }

  #maybeRetire(id: NodeId): void {
    const others = this.#cluster.nodes.filter((node) => node.id !== id)
    if (!others.every(({ isRunning, machine }) => isRunning && !membersOf(machine.membership).includes(id))) return
    this.#removed.delete(id)
    this.#cluster.retire(id)
  }
}

function leaving({ autoLeave }: Membership): Step | 'wait' {
  return autoLeave ? 'wait' : { changes: [], transition: 'auto' }
}

function one(kind: PeerChange['kind'], id: NodeId): Step {
  return { changes: [{ kind, id }], transition: 'auto' }
}

function hasCaughtUp(raft: RaftNode, id: NodeId): boolean {
  const { commit, progress } = raft.status()
  const match = progress.find((peer) => peer.id === id)?.match ?? 0
  return match > 0 && match + Math.max(lagMax, commit * lagShareMax) >= commit
}
