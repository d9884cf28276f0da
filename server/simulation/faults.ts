// Faults: executes the faults of a plan on a cluster of the model.
//
// The permanent loss of a majority is avoided: no second disk is lost, and no voter is removed, until the
// membership has replaced the last lost one. All other faults may overlap.
import type { NodeId } from '../cluster/raft/types.ts'
import type { Admin } from './admin.ts'
import type { Cluster } from './cluster.ts'
import { isOfLinks, type LinkFaultKind, linkFaults } from './link-faults.ts'
import { split } from './network.ts'
import type { SimulatedNode } from './node.ts'
import type { Fault, FaultKind } from './plan.ts'
import { isQuorum } from './quorums.ts'
import { pickOf } from './random.ts'
import { type FaultEffect, Timetable } from './timetable.ts'

const votersMin = 3
const votersMax = 5

export class Faults {
  readonly #cluster: Cluster
  readonly #admin: Admin
  readonly #timetable: Timetable<FaultKind, SimulatedNode>

  constructor(cluster: Cluster, admin: Admin, plan: readonly Fault[]) {
    this.#cluster = cluster
    this.#admin = admin
    const links = linkFaults(cluster)
    this.#timetable = new Timetable<FaultKind, SimulatedNode>(plan, {
      scheduler: cluster.scheduler,
      trace: cluster.trace,
      targetOf: (fault) => this.#targetOf(fault),
      make: (fault, target) => {
        const { kind } = fault
        return isOfLinks(kind) ? links[kind](fault, target.id) : this.#makers[kind](fault, target)
      }
    })
  }

  /** The faults that have started. A simulation with this plan is identical. */
  get begun(): readonly Fault[] {
    return this.#timetable.begun
  }

  /** The number of faults that had an effect. */
  get happened(): number {
    return this.#timetable.happened
  }

  /** Ends all faults and starts no new ones. */
  end(): void {
    this.#timetable.end()
    this.#cluster.network.endStorm()
    for (const { id } of this.#cluster.nodes) this.#cluster.restart(id)
  }

  // Half of the faults hit the leader, if there is one.
  #targetOf({ pick, second }: Fault): SimulatedNode | undefined {
    const leader = pick % 2 === 0 ? this.#cluster.leader : undefined
    return leader ?? pickOf(this.#cluster.nodes, second)
  }

  readonly #makers: Readonly<
    Record<Exclude<FaultKind, LinkFaultKind>, (fault: Fault, target: SimulatedNode) => FaultEffect>
  > = {
    crash: (_fault, target) => this.#crash([target]),
    crashMany: ({ second }) =>
      this.#crash(this.#cluster.nodes.filter((_, at) => second % 3 === 0 || (second >>> at) % 2 === 0)),
    pause: (_fault, target) => {
      if (!target.isRunning || target.isPaused) return 'nothing'
      target.pause()
      return () => target.resume()
    },
    slowDisk: ({ second }, target) => {
      target.diskSlowness = 5 + (second % 40)
      return () => {
        target.diskSlowness = 1
      }
    },
    failDisk: (_fault, target) => {
      target.isDiskFailing = true
      return () => {
        target.isDiskFailing = false
        this.#cluster.restart(target.id)
      }
    },
    wipe: (_fault, target) => this.#wipe(target),
    transfer: ({ second }, target) => {
      const to = pickOf(this.#cluster.ids, second) ?? 0
      target.operate((raft) => raft.transferLeader(to))
      return undefined
    },
    handover: (fault, target) => this.#handOver(fault, target),
    campaign: (_fault, target) => {
      target.operate((raft) => raft.campaign())
      return undefined
    },
    add: () => {
      const { length } = this.#stableVoters()
      if (length === 0 || length >= votersMax) return 'nothing'
      this.#admin.want({ kind: 'add', id: this.#cluster.join() })
      return undefined
    },
    remove: (_fault, target) => this.#remove(target),
    replace: (_fault, target) => this.#exchange('replace', target),
    reshape: (_fault, target) => this.#exchange('reshape', target),
    demote: (_fault, target) => {
      const voters = this.#stableVoters()
      if (voters.length < votersMin || !voters.includes(target.id)) return 'nothing'
      this.#admin.want({ kind: 'demote', id: target.id })
      return undefined
    }
  }

  #crash(nodes: readonly SimulatedNode[]): FaultEffect {
    const running = nodes.filter(({ isRunning }) => isRunning)
    if (running.length === 0) return 'nothing'
    for (const node of running) this.#cluster.crash(node)
    return () => {
      for (const { id } of running) this.#cluster.restart(id)
    }
  }

  // Transfers leadership and isolates the old leader soon afterwards, so that it does not learn the outcome.
  #handOver({ pick, second }: Fault, target: SimulatedNode): FaultEffect {
    const { network, scheduler, ids } = this.#cluster
    const to = pickOf(
      ids.filter((id) => id !== target.id),
      second
    )
    if (!target.isLeader || to === undefined) return 'nothing'
    const links = split(ids, new Set([target.id]))
    let cut: boolean | undefined
    target.operate((raft) => raft.transferLeader(to))
    scheduler.after((pick >>> 1) % 40, () => {
      if (cut !== undefined) return
      cut = true
      network.cut(links)
    })
    return () => {
      if (cut) network.heal(links)
      cut = false
    }
  }

  // The voters, or none while a membership change is in progress or a voter is lost.
  #stableVoters(): readonly NodeId[] {
    const { leader, dead } = this.#cluster
    if (!this.#admin.isIdle || leader === undefined || dead.size > 0) return []
    const { voters, votersOutgoing } = leader.machine.membership
    return votersOutgoing.length > 0 ? [] : voters
  }

  #wipe(target: SimulatedNode): FaultEffect {
    const voters = this.#stableVoters()
    if (voters.length < votersMin || !voters.includes(target.id)) return 'nothing'
    // Until another node has applied the promotion of a third voter, an election needs both earlier voters.
    const survives = (id: NodeId): boolean => id !== target.id
    if (!this.#cluster.nodes.some(({ id, machine }) => survives(id) && isQuorum(machine.membership, survives)))
      return 'nothing'
    const id = this.#cluster.wipe(target)
    if (id !== target.id) this.#admin.want({ kind: 'replace', id, former: target.id })
    return undefined
  }

  #remove(target: SimulatedNode): FaultEffect {
    if (this.#stableVoters().length <= votersMin) return 'nothing'
    this.#admin.want({ kind: 'remove', id: target.id })
    return undefined
  }

  #exchange(kind: 'replace' | 'reshape', target: SimulatedNode): FaultEffect {
    if (!this.#stableVoters().includes(target.id)) return 'nothing'
    this.#admin.want({ kind, id: this.#cluster.join(), former: target.id })
    return undefined
  }
}
