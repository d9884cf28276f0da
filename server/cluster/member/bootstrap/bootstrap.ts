// The bootstrap of a cluster: nodes that expect each other agree on one cluster id and one membership. This is a pure
// state machine: statements of other nodes change its state, `toPersist` returns the record to persist, and its own
// statement contains only what was persisted.
//
//   1. Every node states its identity, whether it holds data, and the plan that it has accepted.
//   2. If all expected nodes are present, none belongs to a cluster and at most one holds data, the node with the
//      lowest name creates a plan.
//   3. The other nodes accept the plan.
//   4. Once all have accepted it, the plan is formed. Nodes that learn this form it too.
//
// Invariants:
// - Each step is persisted before it is stated, so a restarted node continues where it stopped.
// - A plan is formed only once every member has accepted it. A node that has accepted a plan accepts another one only
//   in a higher round, and a node that has formed a plan accepts no other. Of two plans of the same nodes, at most one
//   can therefore be formed by enough nodes to elect a leader.
// - A node whose name is in a plan with another id has lost its directory. It is refused.
// - The node that creates a plan knows every earlier plan that a reachable node has accepted, and uses a higher round.

import { firstClusterVersion } from '../../../../lib/internal/base.ts'
import { type NodeId, none } from '../../raft/types.ts'
import type { MemberInfo } from '../../transport/identity.ts'

export interface Candidate extends MemberInfo {
  /** The node's directory held a database before the cluster existed. The other nodes receive this data. */
  readonly holdsData: boolean
  /** Set by `role: leader`: the node campaigns first if no node holds data. */
  readonly wantsToLead: boolean
  /** The highest cluster version that the node supports; missing for 1. */
  readonly version?: number
}

export interface Plan {
  readonly clusterId: string
  readonly round: number
  /** In ascending order of names. */
  readonly members: readonly MemberInfo[]
  readonly firstCampaigner: NodeId
  /** The node whose data the others receive; 0 if there is none. */
  readonly dataHolder: NodeId
  /** The cluster version, which is the lowest of the nodes; missing for 1. */
  readonly version?: number
}

/** The state that a node persists. */
export interface BootstrapRecord {
  readonly plan: Plan
  /** False while the plan is only accepted. */
  readonly isFormed: boolean
}

/** The information that a node sends to the other nodes. */
export interface Statement {
  readonly candidate: Candidate
  /** The number of members that the node expects, including itself. */
  readonly count: number
  readonly record: BootstrapRecord | undefined
  /** The reason why the cluster cannot be formed. */
  readonly fault: string | undefined
}

export interface BootstrapOptions {
  readonly self: Candidate
  /** One item for each peer: the name that it must have, or undefined for any name. */
  readonly expected: readonly (string | undefined)[]
  /** The last record that was persisted. */
  readonly record?: BootstrapRecord | undefined
  readonly mintClusterId: () => string
}

export type BootstrapOutcome =
  | { readonly kind: 'formed'; readonly plan: Plan }
  | { readonly kind: 'refused'; readonly sentence: string }
  | { readonly kind: 'waiting'; readonly sentence: string }

interface ExpectedPeer {
  readonly expectedName: string | undefined
  heard: Statement | undefined
}

export class Bootstrap {
  readonly #self: Candidate
  readonly #peers: readonly ExpectedPeer[]
  readonly #mintClusterId: () => string
  #record: BootstrapRecord | undefined
  #wanted: BootstrapRecord | undefined
  #fault: string | undefined
  /** The fault concerns only this node, so the other nodes are not told. */
  #isOwnFault = false

  constructor({ self, expected, record, mintClusterId }: BootstrapOptions) {
    this.#self = self
    this.#peers = expected.map((expectedName) => ({ expectedName, heard: undefined }))
    this.#record = record
    this.#mintClusterId = mintClusterId
    this.#advance()
  }

  statement(): Statement {
    return {
      candidate: this.#self,
      count: this.#peers.length + 1,
      record: this.#record,
      fault: this.#isOwnFault ? undefined : this.#fault
    }
  }

  outcome(): BootstrapOutcome {
    if (this.#record?.isFormed === true) return { kind: 'formed', plan: this.#record.plan }
    if (this.#fault !== undefined) return { kind: 'refused', sentence: this.#fault }
    return { kind: 'waiting', sentence: this.#waitingFor() }
  }

  /** Handles the statement of the expected peer number `peer`. */
  hear(peer: number, statement: Statement): void {
    const expected = this.#peers[peer]
    if (expected === undefined) return
    expected.heard = statement
    this.#advance()
  }

  /** Handles a statement that this node has not requested. It counts if it comes from an expected peer. */
  overhear(statement: Statement): void {
    const { name } = statement.candidate
    const expected = this.#peers.find(({ heard, expectedName }) => (heard?.candidate.name ?? expectedName) === name)
    if (expected !== undefined) {
      expected.heard = statement
      this.#advance()
    } else if (this.#peers.some(({ heard, expectedName }) => heard === undefined && expectedName === undefined)) {
      // The sender may be an expected peer without a configured name, and may stop before this node asks it.
      if (statement.fault !== undefined) this.#fault ??= statement.fault
    }
  }

  /** Returns the record that must be persisted next, or undefined. */
  toPersist(): BootstrapRecord | undefined {
    return this.#wanted
  }

  /** Reports that the record is durable. */
  persisted(record: BootstrapRecord): void {
    this.#record = record
    this.#wanted = undefined
    this.#advance()
  }

  /** Reports that the record must not be persisted. The other nodes are told why. */
  rejected(sentence: string): void {
    this.#wanted = undefined
    this.#fault = sentence
  }

  #advance(): void {
    if (this.#wanted !== undefined || this.#fault !== undefined || this.#record?.isFormed === true) return
    const statements = this.#peers.flatMap(({ heard }) => heard ?? [])
    for (const statement of statements) {
      if (statement.record?.isFormed === true) {
        this.#hearFormed(statement.candidate, statement.record.plan)
        if (this.#wanted !== undefined || this.#fault !== undefined) return
      }
    }
    this.#fault = faultAmong(this.#self, this.#peers.length + 1, statements)
    if (this.#fault !== undefined || statements.length < this.#peers.length) return
    const all = [this.#self, ...statements.map(({ candidate }) => candidate)].sort(byName)
    if (all[0]?.name === this.#self.name) this.#lead(all, statements)
    else this.#follow(all, statements)
  }

  /** Another node belongs to a formed cluster. This node joins it if it has accepted that plan. */
  #hearFormed(informer: Candidate, plan: Plan): void {
    const { name, id } = this.#self
    const own = plan.members.find((member) => member.name === name)
    const place = `Node "${informer.name}" belongs to cluster ${plan.clusterId} already`
    if (own === undefined) {
      this.#refuse(`${place}, and node "${name}" is none of its first members. Nothing was begun.`)
    } else if (own.id !== id) {
      this.#refuse(
        `${place}, in which "${name}" is member ${own.id}; this directory is of ${id}: it is not the one that it had. ` +
          'Start this node again once the other members run, so that it can join under a new id.'
      )
    } else if (this.#record === undefined) {
      this.#refuse(`${place}, and node "${name}" is one of its members but has not kept that it agreed.`)
    } else if (isSamePlan(this.#record.plan, plan) || hasMember(this.#record.plan, informer)) {
      // If this node has accepted another plan that includes the informer, that plan can never be formed, because the
      // informer has formed this one.
      this.#wanted = { plan, isFormed: true }
    } else {
      this.#refuse(`${place}, and node "${name}" has agreed to begin cluster ${this.#record.plan.clusterId}.`)
    }
  }

  /** This node has the lowest name, so it creates the plan and decides when it is formed. */
  #lead(all: readonly Candidate[], statements: readonly Statement[]): void {
    const roles = rolesOf(all)
    const own = this.#record?.plan
    const others = statements.flatMap(({ record }) => record?.plan ?? [])
    const isOvertaken = others.some((plan) => own !== undefined && !isSamePlan(plan, own) && plan.round >= own.round)
    if (own === undefined || isOvertaken || !fits(own, all, roles)) {
      const round = 1 + Math.max(0, own?.round ?? 0, ...others.map((plan) => plan.round))
      const plan = {
        clusterId: this.#mintClusterId(),
        round,
        members: all.map(memberOf),
        ...roles,
        ...versionField(lowestVersion(all))
      }
      this.#wanted = { plan, isFormed: false }
      // `persisted` calls `#advance` again, which forms the plan at once if no other node is expected.
      return
    }
    if (statements.every(({ record }) => record !== undefined && isSamePlan(record.plan, own))) {
      this.#wanted = { plan: own, isFormed: true }
    }
  }

  /** Accepts the plan of the node with the lowest name if it matches what this node knows. */
  #follow(all: readonly Candidate[], statements: readonly Statement[]): void {
    const lowest = statements.find(({ candidate }) => candidate.name === all[0]?.name)
    const plan = lowest?.record?.plan
    if (plan === undefined || lowest?.record?.isFormed === true) return
    if (plan.round <= (this.#record?.plan.round ?? 0)) return
    const strangers = plan.members.filter(({ name }) => all.every((candidate) => candidate.name !== name))
    if (strangers.length > 0 || plan.members.length !== all.length) {
      this.#fault =
        `Node "${lowest?.candidate.name}" begins a cluster of ${listed(plan.members)}; node "${this.#self.name}" expects ` +
        `${listed(all)}. All have to be given the same peers.`
      return
    }
    // If the plan does not match, for example because a node has a new id, the next plan will.
    if (fits(plan, all, rolesOf(all))) this.#wanted = { plan, isFormed: false }
  }

  /** This node cannot take part, but the others can. */
  #refuse(sentence: string): void {
    this.#fault = sentence
    this.#isOwnFault = true
  }

  #waitingFor(): string {
    const missing = this.#peers.flatMap(({ heard, expectedName }, number) =>
      heard === undefined ? (expectedName ?? `peer ${number + 1}`) : []
    )
    if (missing.length > 0) return `Waiting for ${missing.join(', ')} to be there.`
    return this.#record === undefined ? 'Waiting for a plan.' : 'Waiting for all to agree.'
  }
}

/** Returns the reason why these nodes cannot form a cluster. */
function faultAmong(self: Candidate, count: number, statements: readonly Statement[]): string | undefined {
  const all = [self, ...statements.map(({ candidate }) => candidate)].sort(byName)
  const twice = all.find((candidate, i) => all.some((other, j) => j > i && isAlike(candidate, other)))
  if (twice !== undefined) return `Two of the expected nodes are called "${twice.name}", or are member ${twice.id}.`
  const other = statements.find((statement) => statement.count !== count)
  if (other !== undefined && other.record?.isFormed !== true) {
    return (
      `Node "${other.candidate.name}" expects ${other.count} members, and node "${self.name}" ${count}. ` +
      'All have to be given the same peers.'
    )
  }
  const holders = all.filter(({ holdsData }) => holdsData)
  if (holders.length > 1) {
    return (
      `${holders.map(({ name }) => `Node "${name}"`).join(' and ')} hold data. A cluster begins with the data of one node at ` +
      'most: empty the directories of the others, or start them elsewhere.'
    )
  }
  return statements.find(({ fault }) => fault !== undefined)?.fault
}

interface Roles {
  readonly firstCampaigner: NodeId
  readonly dataHolder: NodeId
}

/** `all` must be sorted by name. */
function rolesOf(all: readonly Candidate[]): Roles {
  const holder = all.find(({ holdsData }) => holdsData)
  const first = holder ?? all.find(({ wantsToLead }) => wantsToLead) ?? all[0]
  return { firstCampaigner: first?.id ?? none, dataHolder: holder?.id ?? none }
}

/** Tells whether the plan matches the current state of these nodes. */
function fits(plan: Plan, all: readonly Candidate[], { firstCampaigner, dataHolder }: Roles): boolean {
  return (
    plan.members.length === all.length &&
    all.every((candidate) => hasMember(plan, candidate)) &&
    (plan.version ?? 1) <= lowestVersion(all) &&
    plan.dataHolder === dataHolder &&
    plan.firstCampaigner === firstCampaigner
  )
}

export const versionField = (version: number): { readonly version?: number } =>
  version > firstClusterVersion ? { version } : {}
const lowestVersion = (all: readonly Candidate[]): number => Math.min(...all.map(({ version = 1 }) => version))
const hasMember = ({ members }: Plan, { name, id }: MemberInfo): boolean =>
  members.some((member) => member.name === name && member.id === id)
const isSamePlan = (a: Plan, b: Plan): boolean => a.clusterId === b.clusterId && a.round === b.round
const isAlike = (a: MemberInfo, b: MemberInfo): boolean => a.name === b.name || a.id === b.id
const memberOf = ({ id, name, addresses }: MemberInfo): MemberInfo => ({ id, name, addresses })
const byName = (a: MemberInfo, b: MemberInfo): number => (a.name < b.name ? -1 : a.name > b.name ? 1 : 0)
const listed = (members: readonly MemberInfo[]): string => members.map(({ name }) => `"${name}"`).join(', ')
