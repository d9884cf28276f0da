// Lasting: the phases of a simulation under lasting conditions, which take the place of its faults. The cluster gets its
// data, the conditions begin, one event happens under constant writes, and progress is checked all the time.
import { isVoter } from '../../../cluster/raft/membership.ts'
import { pickOf, type Random } from '../../random.ts'
import { type Phase, until } from '../../runner.ts'
import { Violation } from '../../violation.ts'
import type { ProductionCluster } from '../cluster.ts'
import type { ProductionNode } from '../node.ts'
import type { Operator } from '../operator.ts'
import { Load } from './load.ts'
import { Lookups } from './lookups.ts'
import { Networks } from './networks.ts'
import { type Conditions, electionMsUnder, type NetworkPlan } from './plan.ts'
import { Availability, CatchUp } from './progress.ts'

const restartMs = 300
/** A leader with such syncs has to hand over to a member with quick ones. */
const clearlySlowMs = 400
/** A member has caught up when it lacks no more entries than this. */
const lagMax = 8

export class Lasting {
  /** The bytes that the member which caught up has needed, and that were sent to it; the connections that have stalled. */
  readonly counts = { neededBytes: 0, sentBytes: 0, stalls: 0 }
  readonly #cluster: ProductionCluster
  readonly #operator: Operator
  readonly #conditions: Conditions
  readonly #random: Random
  readonly #load: Load
  #availability: Availability
  #catchUp: CatchUp | undefined

  constructor(cluster: ProductionCluster, operator: Operator, conditions: Conditions, random: Random) {
    this.#cluster = cluster
    this.#operator = operator
    this.#conditions = conditions
    this.#random = random
    this.#load = new Load(cluster, random.stream('load'), conditions.dataBytes)
    this.#availability = new Availability(cluster, this.#load, 0, 0)
  }

  *phases(): Generator<Phase> {
    const cluster = this.#cluster
    const load = this.#load
    const { event, writtenBytesPerSecond, linkBytesPerSecond, syncMs, network } = this.#conditions
    void load.fill()
    yield until('the first data', () => load.isFilled && cluster.leader !== undefined)
    this.#availability = new Availability(cluster, load, syncMs, electionMsUnder(network))
    cluster.bandwidth.bytesPerSecond = linkBytesPerSecond
    load.start(writtenBytesPerSecond)
    this.#slowDown()
    yield this.#pass(this.#random.between(200, 1_000 + 2 * syncMs))
    if (network !== undefined) yield* this.#onPaths(network)
    else if (event === 'join') yield* this.#join(this.#follower())
    else if (event === 'absence' || event === 'full') yield* this.#absence()
    else if (event === 'deletes') yield* this.#deletes()
    else if (event === 'restart') yield* this.#restart()
    else yield* this.#endure()
    load.isStopped = true
    cluster.bandwidth.bytesPerSecond = Number.POSITIVE_INFINITY
    for (const { host } of cluster.nodes) host.syncs.syncMs = 0
  }

  get #followers(): readonly ProductionNode[] {
    return this.#cluster.nodes.filter((node) => node !== this.#cluster.leader)
  }

  #follower(): ProductionNode {
    return pickOf(this.#followers, this.#random.next()) as ProductionNode
  }

  #slowDown(): void {
    const { nodes, leader } = this.#cluster
    const { slowMembers, syncMs } = this.#conditions
    const first = this.#random.below(nodes.length)
    const slow = {
      leader: [leader],
      follower: [this.#follower()],
      majority: nodes.filter((_, at) => (first + at) % nodes.length < nodes.length / 2),
      all: nodes
    }[slowMembers]
    for (const node of nodes) if (slow.includes(node)) node.host.syncs.syncMs = syncMs
    // A slow leader may hand over, but only to a better disk.
    if (slowMembers !== 'all' && slow.some((node) => node === leader)) this.#availability.allowElection()
  }

  *#onPaths(plan: NetworkPlan): Generator<Phase> {
    const { event, writtenBytesPerSecond } = this.#conditions
    const parts = { cluster: this.#cluster, load: this.#load, random: this.#random, availability: this.#availability }
    const phases = {
      checked: this.#checked.bind(this),
      pass: this.#pass.bind(this),
      nextWrite: () => this.#nextWrite()
    }
    const networks = new Networks({ ...parts, ...phases }, plan)
    yield* networks.begin()
    if (event === 'failovers') yield* networks.failovers()
    else if (event === 'value') yield* networks.largeValue(writtenBytesPerSecond)
    else if (event === 'drops') yield* networks.drops()
    else {
      yield* this.#join(this.#followers.find(({ id }) => !networks.far.has(id)) as ProductionNode)
      networks.checkSources()
    }
    networks.end()
    this.counts.stalls = this.#cluster.links?.stalls ?? 0
  }

  *#endure(): Generator<Phase> {
    const cluster = this.#cluster
    const { event, syncMs, slowMembers } = this.#conditions
    if (event !== 'nothing') {
      yield this.#checked('a leader', () => cluster.leader !== undefined)
      const ended = cluster.nodes.filter((node) => event === 'outage' || node === cluster.leader)
      for (const node of ended) cluster.kill(node)
      if (event === 'outage') {
        yield this.#pass(restartMs)
        for (const node of ended) cluster.restart(node)
        // Opening a directory takes many syncs.
        yield until('open directories', () => ended.every(({ store }) => store !== undefined), 30_000 + 30 * syncMs)
      }
      this.#availability.allowElection()
      if (slowMembers !== 'all') this.#availability.allowTerms(1)
      yield this.#nextWrite()
    }
    if (event === 'nothing' && syncMs >= clearlySlowMs && slowMembers !== 'all')
      yield this.#checked('a leader with a quick disk', () => cluster.leader?.host.syncs.syncMs === 0)
    yield this.#pass(this.#availability.pauseMsMax + 3_000)
  }

  *#restart(): Generator<Phase> {
    const cluster = this.#cluster
    const { lookupMs } = this.#conditions
    const lookups = new Lookups(cluster, lookupMs)
    for (const node of this.#followers.slice(0, cluster.nodes.length >>> 1)) cluster.kill(node)
    const running = cluster.nodes.filter(({ isRunning }) => isRunning)
    const node = pickOf(running, this.#random.next()) as ProductionNode
    cluster.kill(node)
    this.#availability.allowElection(restartMs + lookupMs)
    yield this.#pass(restartMs)
    cluster.restart(node)
    lookups.connect(node)
    yield this.#nextWrite()
    yield this.#pass(3_000)
    lookups.end()
  }

  #nextWrite(): Phase {
    const { nowMs } = this.#cluster.scheduler
    return this.#checked('a write', () => this.#load.acknowledgedAtMs > nowMs, Number.POSITIVE_INFINITY)
  }

  *#join(wiped: ProductionNode): Generator<Phase> {
    const cluster = this.#cluster
    const known = cluster.nodes
    const joiner = (): ProductionNode | undefined => cluster.nodes.find((node) => !known.includes(node))
    this.#operator.wipe(wiped)
    yield this.#checked('an admission', () => joiner() !== undefined)
    yield* this.#return(joiner() as ProductionNode, this.#tableBytes)
  }

  *#absence(): Generator<Phase> {
    const cluster = this.#cluster
    const load = this.#load
    const { event, missedBytes, diskBytes } = this.#conditions
    // Half of the reserve is left.
    const node = event === 'full' ? this.#fillDisk(diskBytes / 16) : this.#follower()
    const before = load.writtenBytes
    if (event === 'absence') cluster.kill(node)
    // Half of what the log keeps by the manual, because the free space varies.
    const keptBytes = Math.min(...cluster.nodes.flatMap((one) => (one === node ? [] : one.host.freeBytes))) / 16
    yield this.#checked('the missed writes', () => load.writtenBytes >= before + missedBytes)
    yield* this.#changeLeader(node)
    node.host.resize(diskBytes)
    cluster.restart(node)
    const lackedBytes = load.writtenBytes - before
    yield* this.#return(node, missedBytes <= keptBytes ? lackedBytes : Math.max(lackedBytes, this.#tableBytes))
  }

  /** Leaves this much space on the disk of the leader or of a follower. */
  #fillDisk(freeBytes: number): ProductionNode {
    const { leader } = this.#cluster
    const { diskBytes } = this.#conditions
    const node = (this.#random.chance(50) && leader) || this.#follower()
    node.host.resize(diskBytes - node.host.freeBytes + Math.round(freeBytes))
    if (node === leader) this.#availability.allowElection()
    return node
  }

  *#deletes(): Generator<Phase> {
    const cluster = this.#cluster
    const load = this.#load
    const { missedBytes, interruptions, diskBytes } = this.#conditions
    // The reserve is left, and the member uses half of it.
    const node = this.#fillDisk(diskBytes / 8)
    // On larger disks, the log keeps all that the member misses.
    const othersBytes = this.#random.oneOf([1, 32, 32]) * diskBytes
    for (const other of cluster.nodes) if (other !== node) other.host.resize(othersBytes)
    load.isGrowing = true
    const endBytes = load.writtenBytes + diskBytes / 16 + missedBytes
    const snapshotBytes = (): number => cluster.bandwidth.bytesTo(node.id).snapshots
    const before = snapshotBytes()
    yield this.#checked('the missed writes', () => load.writtenBytes >= endBytes, 60_000)
    yield* this.#changeLeader(node)
    if (interruptions > 0) {
      cluster.kill(node)
      yield this.#pass(restartMs)
      cluster.restart(node)
    }
    yield this.#pass(5_000)
    if (snapshotBytes() > before)
      throw new Violation('catching up is economical', `Node ${node.id} got tables for which it has no room.`)
    void load.shrink()
    // The leader has to compact first, and may flush for that only after half a minute.
    const hasRecovered = (): boolean => this.#hasCaughtUp(node) && node.member?.refusal === undefined
    yield this.#checked(`an end of the full disk of node ${node.id}`, hasRecovered, 60_000)
    node.host.resize(diskBytes)
  }

  #hasCaughtUp(node: ProductionNode): boolean {
    const status = this.#cluster.leader?.store?.raftStatus
    return status !== undefined && isVoter(status.membership, node.id) && node.applied >= status.commit - lagMax
  }

  get #tableBytes(): number {
    const sizes = this.#cluster.nodes.map(({ member }) => {
      const pinned = member?.pin()
      pinned?.unpin()
      return pinned?.version.levels.flat().reduce((sum, { fileBytes }) => sum + fileBytes, 0) ?? 0
    })
    return Math.max(...sizes)
  }

  *#return(node: ProductionNode, lackedBytes: number): Generator<Phase> {
    const cluster = this.#cluster
    const { interruptions, linkBytesPerSecond, snapshotBytesPerSecond, writtenBytesPerSecond } = this.#conditions
    const catchUp = new CatchUp(cluster, this.#load, node, lackedBytes)
    this.#catchUp = catchUp
    const gainedPerMs = (Math.min(linkBytesPerSecond, snapshotBytesPerSecond) - writtenBytesPerSecond) / 1_000
    // A call to a process that has ended takes 5 s to fail.
    const withinMs = Math.round(10_000 + (3 * lackedBytes) / gainedPerMs)
    const hasCaughtUp = (): boolean => this.#hasCaughtUp(node)
    for (let done = 1; done <= interruptions; done++) {
      const bytes = (0.8 * lackedBytes * done) / interruptions
      yield this.#checked('a part of the snapshot', () => catchUp.snapshotBytes >= bytes || hasCaughtUp(), withinMs)
      if (done === 2) yield* this.#changeLeader(node)
      catchUp.noteKill()
      cluster.kill(node)
      yield this.#pass(restartMs)
      cluster.restart(node)
    }
    yield this.#checked(`an end of the catching up of node ${node.id}`, hasCaughtUp, withinMs)
    this.counts.neededBytes = catchUp.neededBytes
    this.counts.sentBytes = catchUp.sentBytes
    this.#catchUp = undefined
  }

  *#changeLeader(behind: ProductionNode): Generator<Phase> {
    const cluster = this.#cluster
    const { leaderChange } = this.#conditions
    const { leader } = cluster
    if (leaderChange === 'none' || leader === undefined) return
    const { term } = leader
    this.#availability.allowElection()
    if (leaderChange === 'transfer') {
      const successor = this.#followers.find((node) => node !== behind)
      leader.operate((store) => store.transferLeader(successor?.id ?? 0))
    } else {
      // It may be the sender, and another one has other tables.
      if (this.#catchUp !== undefined) this.#catchUp.snapshotsMax = 2
      cluster.kill(leader)
      yield this.#pass(restartMs)
      cluster.restart(leader)
    }
    yield this.#checked('another term', () => (cluster.leader?.term ?? 0) > term)
  }

  #pass(ms: number): Phase {
    const { scheduler } = this.#cluster
    const endMs = scheduler.nowMs + ms
    return this.#checked('an end of the wait', () => scheduler.nowMs >= endMs, Number.POSITIVE_INFINITY)
  }

  /** A phase in which progress is checked. */
  #checked(goal: string, isReached: () => boolean, withinMs?: number): Phase {
    const check = (): boolean => {
      this.#availability.check()
      this.#catchUp?.check()
      return isReached()
    }
    return until(goal, check, withinMs)
  }
}
