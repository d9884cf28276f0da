// Operator: acts as the operator of a simulation. It adds, removes and replaces members, restores old copies, and
// recovers the cluster. It does one thing at a time and repeats it until it is done, while other faults continue.
import { Survivor } from '../../../lib/internal/member.ts'
import type { MembershipChanges } from '../../cluster/member/membership/changes.ts'
import { storedOf } from '../../cluster/member/membership/member-list.ts'
import {
  isBehind,
  recoveredMemberList,
  type SurvivingLog,
  survivingLogOf
} from '../../cluster/member/recovery/surviving-log.ts'
import { isVoter } from '../../cluster/raft/membership.ts'
import type { FaultEffect } from '../timetable.ts'
import { Violation } from '../violation.ts'
import type { ProductionCluster } from './cluster.ts'
import { copyDirectory, restoreDirectory } from './directory-copy.ts'
import { directory, type ProductionNode } from './node.ts'
import { memberInfoOf } from './peers.ts'

const pollMs = 40
/** For how many polls a cloned disk runs among the original members. */
const clonePolls = 25
const nodesMax = 6
const yearMs = 365 * 24 * 3_600_000

export class Operator {
  readonly #cluster: ProductionCluster
  #lastId: number
  #isBusy = false

  constructor(cluster: ProductionCluster) {
    this.#cluster = cluster
    this.#lastId = cluster.nodes.length
  }

  get isBusy(): boolean {
    return this.#isBusy
  }

  /** Promotes the replica if there is one, and otherwise adds a node. */
  grow(as: 'voter' | 'replica'): FaultEffect {
    const cluster = this.#cluster
    const replica = () => cluster.memberList.members.find(({ standing }) => standing === 'replica')?.name
    const name = replica() ?? String(this.#lastId + 1)
    if (replica() !== undefined)
      return this.#begin(() =>
        this.#ask(
          (changes) => changes.promote(name),
          () => replica() === undefined
        )
      )
    if (cluster.nodes.length >= nodesMax) return 'nothing'
    return this.#begin(async () => {
      const invitation = { name, as, token: `token ${name}`, validMs: 100 * yearMs }
      await this.#ask(
        (changes) => changes.invite(invitation),
        () => cluster.memberList.invitations.some((one) => one.name === name)
      )
      await this.#join(name, invitation.token)
    })
  }

  shrink(target: ProductionNode): FaultEffect {
    const cluster = this.#cluster
    const others = cluster.memberList.members.filter(({ id, standing }) => id !== target.id && standing === undefined)
    if (others.length < 3) return 'nothing'
    const name = this.#memberName(target)
    const remove = (changes: MembershipChanges): Promise<void> => {
      if (target.isLeader) target.operate((store) => store.transferLeader(others[0]?.id ?? 0))
      return changes.remove(name)
    }
    const isLeaving = (): boolean =>
      !cluster.memberList.members.some(({ id, standing }) => id === target.id && standing !== 'leaving')
    return this.#begin(() => this.#ask(remove, isLeaving))
  }

  wipe(target: ProductionNode): FaultEffect {
    return this.#begin(() => this.#replace(target))
  }

  /** The copy is put back once all other nodes have saved that the target has acknowledged more than it holds. */
  oldCopy(target: ProductionNode): FaultEffect {
    const cluster = this.#cluster
    const lastIndex = target.member?.log.lastIndex
    if (lastIndex === undefined) return 'nothing'
    return this.#begin(async () => {
      const copy = await this.#whileStopped([target], () => copyDirectory(target.host))
      const knowsMore = ({ peers }: ProductionNode): boolean =>
        peers.saved.some(({ id, index }) => id === target.id && index > lastIndex)
      await this.#until(() => cluster.nodes.every(knowsMore))
      await this.#whileStopped([target], async () => {
        await restoreDirectory(target.host, copy)
        target.peers.save([], [])
        target.sent.isOldCopy = true
      })
      await this.#until(() => !cluster.nodes.includes(target))
      cluster.counts.oldCopies++
      await this.#replace(target)
    })
  }

  /**
   * `isStopped`: the original stops for the copy, so both sides may elect their next leader in the same term. The target
   * then stays down. Otherwise it would get ahead of its clone, which would be recognized as an old copy.
   */
  clone(target: ProductionNode, isStopped: boolean): FaultEffect {
    const cluster = this.#cluster
    return this.#begin(async () => {
      const copy = cluster.emptyCopy()
      await this.#until(() => cluster.leader !== undefined && cluster.nodes.every(({ store }) => store !== undefined))
      const lastTerm = Math.max(...cluster.nodes.map(({ term }) => term))
      await this.#whileStopped(isStopped ? cluster.nodes : [], async () => {
        for (const original of cluster.nodes) {
          const node = copy.addNode(original.id)
          await node.bootstrap()
          await copyDisk(original, node)
          node.start()
        }
      })
      if (isStopped) cluster.retire(target)
      const clone = copy.node(target.id) as ProductionNode
      const rangeAfter = ({ peers }: ProductionNode, term: number, index: number) =>
        peers.savedHistory.find((one) => one.term > term && one.last > index && one.leader !== undefined)
      await this.#until(() => rangeAfter(clone, lastTerm, 0) !== undefined)
      for (const node of copy.nodes) copy.kill(node)
      // The original may commit nothing that the copy lacks for a while. Until then, the copy looks like its future.
      const { last = 0, term = 0 } = rangeAfter(clone, lastTerm, 0) ?? {}
      await this.#until(() => cluster.nodes.every((node) => rangeAfter(node, 0, last) !== undefined))
      const knowsOtherEntry = ({ peers }: ProductionNode): boolean =>
        peers.savedHistory.some((one) => one.first <= last && one.last >= last && (one.term !== term || one.leader))
      if (cluster.nodes.every(knowsOtherEntry)) await this.#intrude(clone, target)
      else if (isStopped) await this.#replace(target)
    })
  }

  async #intrude(clone: ProductionNode, original: ProductionNode): Promise<void> {
    const cluster = this.#cluster
    const target = cluster.node(original.id) ?? cluster.addNode(original.id)
    await this.#whileStopped([target], async () => {
      if (target !== original) await target.bootstrap()
      await copyDisk(clone, target)
      target.sent.isOldCopy = true
    })
    let polls = 0
    await this.#until(() => ++polls > clonePolls || !cluster.nodes.includes(target))
    cluster.counts.clones++
    await this.#replace(target)
  }

  /** All voters count as survivors, so the recovered cluster must have every acknowledged write. */
  recover(): FaultEffect {
    const cluster = this.#cluster
    return this.#begin(async () => {
      await this.#whileStopped([...cluster.nodes], () => this.#refound())
      for (const { id, name } of cluster.memberList.members) if (cluster.node(id) === undefined) await this.#join(name)
    })
  }

  async #refound(): Promise<void> {
    const cluster = this.#cluster
    const all: SurvivingLog[] = []
    for (const node of cluster.nodes) all.push(await withSurvivor(node, async (survivor) => survivingLogOf(survivor)))
    const best = all.filter((one) => one.isVoter).reduce((one, other) => (isBehind(one, other) ? other : one))
    const { id, clusterId, commitIndex, lastIndex } = best
    const memberList = recoveredMemberList(best, {
      timeMs: 0,
      user: '',
      formerClusterId: clusterId,
      member: '',
      commitIndex,
      lastIndex
    })
    await withSurvivor(cluster.node(id) as ProductionNode, (survivor) =>
      survivor.refound(`${clusterId}+`, storedOf(memberList.founding, memberList))
    )
    cluster.recovered(memberList)
  }

  #begin(work: () => Promise<void>): FaultEffect {
    if (this.#isBusy) return 'nothing'
    this.#isBusy = true
    const run = async (): Promise<void> => {
      await work()
      await this.#until(() => this.#isStable())
      this.#isBusy = false
    }
    run().catch((error: unknown) => this.#cluster.beforeNextEvent(() => Promise.reject(error)))
    return undefined
  }

  /** Whether every node has applied the roles that the member list asks for. */
  #isStable(): boolean {
    const { nodes, memberList } = this.#cluster
    const voters = memberList.members
      .flatMap(({ id, standing }) => (standing === 'replica' ? [] : id))
      .sort((a, b) => a - b)
    return nodes.every(({ store, applied }) => {
      const membership = store?.raftStatus.membership
      return (
        applied >= memberList.index &&
        String(membership?.voters) === String(voters) &&
        membership?.votersOutgoing.length === 0
      )
    })
  }

  #memberName(node: ProductionNode): string {
    return this.#cluster.memberList.members.find(({ id }) => id === node.id)?.name ?? ''
  }

  #replace(node: ProductionNode): Promise<void> {
    this.#cluster.retire(node)
    return this.#join(this.#memberName(node))
  }

  async #join(name: string, token?: string): Promise<void> {
    const cluster = this.#cluster
    const id = ++this.#lastId
    const own = () => cluster.memberList.members.find((one) => one.id === id)
    await this.#ask(
      async (changes) => void changes.admit(memberInfoOf(id, name), token),
      () => own() !== undefined
    )
    const admittedIndex = cluster.memberList.index
    const node = cluster.addNode(id)
    await this.#whileStopped([node], () => node.bootstrap())
    cluster.counts.joins++
    if (own()?.standing === 'replica') return
    await this.#until(() =>
      cluster.nodes.some(({ store }) => store !== undefined && isVoter(store.raftStatus.membership, id))
    )
    if (node.sent.index >= admittedIndex) return
    throw new Violation(
      'learners catch up first',
      `Node ${id} votes with ${node.sent.index} of ${admittedIndex} entries.`
    )
  }

  #whileStopped<Result>(nodes: readonly ProductionNode[], work: () => Promise<Result>): Promise<Result> {
    const cluster = this.#cluster
    for (const node of nodes) cluster.kill(node)
    return new Promise((resolve) =>
      cluster.beforeNextEvent(async () => {
        const result = await work()
        for (const node of nodes) cluster.restart(node)
        cluster.scheduler.after(0, () => resolve(result))
      })
    )
  }

  /** Repeats a request at the leader, one at a time, until it has had its effect. */
  #ask(request: (changes: MembershipChanges) => Promise<void>, isDone: () => boolean): Promise<void> {
    let isOpen = false
    const end = (): void => {
      isOpen = false
    }
    return this.#until(() => {
      if (isOpen || isDone()) return !isOpen
      this.#cluster.leader?.operate(({ participation }) => {
        if (participation === undefined) return
        isOpen = true
        request(participation.changes).then(end, end)
      })
      return false
    })
  }

  async #until(holds: () => boolean): Promise<void> {
    while (!holds()) await new Promise<void>((resolve) => this.#cluster.scheduler.after(pollMs, resolve))
  }
}

async function copyDisk(from: ProductionNode, to: ProductionNode): Promise<void> {
  await restoreDirectory(to.host, await copyDirectory(from.host))
  to.peers.save(from.peers.saved, from.peers.savedHistory)
}

function withSurvivor<Result>(node: ProductionNode, work: (survivor: Survivor) => Promise<Result>): Promise<Result> {
  const run = async (): Promise<Result> => {
    const survivor = await Survivor.open(directory, node.options(), node.host.environment)
    return work(survivor).finally(() => survivor.member.close())
  }
  return node.host.drain(run())
}
