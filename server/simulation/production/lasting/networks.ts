// Networks: the paths between members under lasting conditions, and the events that only such paths have.
import type { NodeId } from '../../../cluster/raft/types.ts'
import type { Link } from '../../network.ts'
import type { Random } from '../../random.ts'
import type { Phase } from '../../runner.ts'
import { Violation } from '../../violation.ts'
import type { ProductionCluster } from '../cluster.ts'
import { clearPath, type Links } from '../links.ts'
import type { ProductionNode } from '../node.ts'
import type { Load } from './load.ts'
import { electionMsUnder, type NetworkPlan } from './plan.ts'
import { type Availability, CatchUp, stalledLeadersMax, stalledTimeouts } from './progress.ts'

/** The parts of `Lasting` that the events need. Its phases check the progress. */
export interface NetworksContext {
  readonly cluster: ProductionCluster
  readonly load: Load
  readonly random: Random
  readonly availability: Availability
  checked(goal: string, isReached: () => boolean, withinMs?: number): Phase
  pass(ms: number): Phase
  nextWrite(): Phase
}

/** A member knows its distance from the others after four questions about their clocks. */
const measuringMs = 2_500
const failovers = 4
/** Without a backoff, three or five members would give way more often in this time than `stalledLeadersMax` allows. */
const droppingEverywhereMs = 60_000

export class Networks {
  /** The members that are not in the zone of the first leader. */
  readonly far = new Set<NodeId>()
  readonly #context: NetworksContext
  readonly #plan: NetworkPlan
  readonly #links: Links
  readonly #electionMs: number
  #drops: (link: Link) => boolean = () => false

  constructor(context: NetworksContext, plan: NetworkPlan) {
    this.#context = context
    this.#plan = plan
    this.#links = context.cluster.links as Links
    this.#electionMs = electionMsUnder(plan)
  }

  /** REQUIRES: there is a leader. */
  *begin(): Generator<Phase> {
    const { cluster, random, pass } = this.#context
    const { farMembers, delayMs, bytesPerSecond } = this.#plan
    const far = farMembers === 'all' ? cluster.nodes : this.#followers(cluster.nodes.length >>> 1)
    for (const { id } of far) this.far.add(id)
    // Each direction has between half and all of the delay, and between one and two times the rate.
    const percents = Array.from({ length: 64 }, () => random.between(50, 100))
    this.#links.pathOf = (link) => {
      const dropsLarge = this.#drops(link)
      if (!this.far.has(link.from) && !this.far.has(link.to)) return { ...clearPath, dropsLarge }
      const share = (percents[(8 * link.from + link.to) % percents.length] as number) / 100
      return { delayMs: Math.round(delayMs * share), bytesPerSecond: bytesPerSecond / share, dropsLarge }
    }
    yield pass(measuringMs)
  }

  end(): void {
    this.#links.pathOf = () => clearPath
  }

  /** One leader after the other is killed. The votes may be split at one of these elections, but not at each. */
  *failovers(): Generator<Phase> {
    const { cluster, availability, checked, pass, nextWrite } = this.#context
    availability.allowTerms(1)
    for (let done = 0; done < failovers; done++) {
      yield checked('a leader', () => cluster.leader !== undefined)
      const leader = cluster.leader as ProductionNode
      cluster.kill(leader)
      availability.allowElection(0, 1)
      yield checked('a successor', () => cluster.leader !== undefined)
      yield nextWrite()
      cluster.restart(leader)
      yield pass(measuringMs)
    }
  }

  /** A value takes longer to arrive than a stalled leader may stay. It causes no term, and each member gets it once. */
  *largeValue(writtenBytesPerSecond: number): Generator<Phase> {
    const { cluster, load, availability, checked, pass, nextWrite } = this.#context
    const { valueBytes, bytesPerSecond, outageMs } = this.#plan
    const travelMs = Math.ceil((1_000 * valueBytes) / bytesPerSecond)
    const { id: from } = cluster.leader as ProductionNode
    const followers = this.#followers(cluster.nodes.length)
    let isWritten = false
    const lostMs = outageMs > 0 ? Math.round(travelMs / 4) : 0
    // The writes that wait behind the value form one long entry, so the path stays busy until it has caught up with them.
    availability.allowPause(
      ((lostMs + outageMs + travelMs) * bytesPerSecond) / (bytesPerSecond - writtenBytesPerSecond)
    )
    void load.writeLarge(valueBytes).then((isAcknowledged) => {
      isWritten = isAcknowledged
    })
    if (outageMs > 0) {
      yield pass(lostMs)
      for (const { id: to } of followers) this.#links.close({ from, to }, outageMs)
    }
    const catchUps = followers.map((node) => new CatchUp(cluster, load, node, valueBytes))
    const economical = (isReached: () => boolean) => (): boolean => {
      for (const catchUp of catchUps) catchUp.check()
      return isReached()
    }
    const withinMs = outageMs + travelMs + availability.pauseMsMax
    yield checked(
      'an acknowledgement of the large value',
      economical(() => isWritten),
      withinMs
    )
    const { appliedLast } = cluster
    const isEverywhere = (): boolean => followers.every(({ applied }) => applied >= appliedLast)
    yield checked('a large value on all members', economical(isEverywhere), withinMs)
    yield nextWrite()
  }

  /** Some paths begin to drop large packets. Every write of the load needs one. */
  *drops(): Generator<Phase> {
    const { cluster, availability, checked, pass, nextWrite } = this.#context
    const { droppingPaths } = this.#plan
    const { id, term } = cluster.leader as ProductionNode
    const half = cluster.nodes.length >>> 1
    const some = this.#followers(droppingPaths === 'to a majority' ? half + 1 : half).map((node) => node.id)
    const stalledMs = stalledTimeouts * this.#electionMs
    this.#drops = ({ from, to }) =>
      ({
        'from the leader': from === id,
        'of the leader': from === id || to === id,
        'to a majority': from === id && some.includes(to),
        'of a minority': some.includes(from) || some.includes(to),
        all: true
      })[droppingPaths]
    if (droppingPaths === 'all') yield* this.#dropEverywhere()
    else if (droppingPaths !== 'of a minority') {
      availability.allowElection(stalledMs)
      yield checked('another leader', () => (cluster.leader?.term ?? 0) > term, Number.POSITIVE_INFINITY)
    }
    yield nextWrite()
    // The former leader must not take over again when it stops abstaining.
    yield pass(3 * stalledMs)
  }

  /** No leader can commit, so each has to stay longer than it did before. Writes go on once the paths are well. */
  *#dropEverywhere(): Generator<Phase> {
    const { cluster, availability, pass } = this.#context
    const before = cluster.counts.elections
    const leadersMax = stalledLeadersMax(cluster.nodes.length, droppingEverywhereMs / this.#electionMs)
    availability.allowElection(droppingEverywhereMs, 3 * (leadersMax + 1))
    yield pass(droppingEverywhereMs)
    const leaders = cluster.counts.elections - before
    if (leaders > leadersMax)
      throw new Violation('terms stay few', `There were ${leaders} new leaders, and a reason for ${leadersMax}.`)
    this.#drops = () => false
  }

  /** No snapshot has come from another zone, although the leader is near. */
  checkSources(): void {
    const source = [...this.#context.cluster.snapshotSources].find((id) => this.far.has(id))
    if (source !== undefined)
      throw new Violation('catching up is economical', `Node ${source} has sent a snapshot from another zone.`)
  }

  /** At most this many followers, by chance. */
  #followers(count: number): readonly ProductionNode[] {
    const { cluster, random } = this.#context
    const followers = cluster.nodes.filter((node) => node !== cluster.leader)
    const first = random.below(followers.length)
    return followers.filter((_, at) => (first + at) % followers.length < count)
  }
}
