// Join: makes a node that is not a member into one. It founds a cluster with its peers (bootstrap/bootstrapping.ts),
// unless it has been a member before, or finds that a peer belongs to a cluster already. Then it asks to join.
//
// A join token may be new, or left over in the configuration of a cluster that is being restored. So an empty node with
// a token asks to join, until a peer that founds a cluster turns to it, or it can restore an archive for peers that all
// belong to no cluster. No node with a token founds one without data.

import { randomUUID } from 'node:crypto'
import { type Clock, newestClusterVersion, sleep } from '../../../../lib/internal/base.ts'
import { becomeMember, type MemberOptions } from '../../../../lib/internal/member.ts'
import { lookupAdvice, lookupVerb } from '../../../../lib/internal/names.ts'
import { freeBytesAt } from '../../../base/files/free-bytes.ts'
import { oldestServedVersion } from '../../../base/peers/served-version.ts'
import { emptyMembership } from '../../raft/membership.ts'
import { none } from '../../raft/types.ts'
import type { OnStatement } from '../../transport/exchange.ts'
import { badBytes, type TransportFault } from '../../transport/fault.ts'
import type { ExpectedPeer, MemberInfo } from '../../transport/identity.ts'
import type { Transport } from '../../transport/transport.ts'
import type { Plan } from '../bootstrap/bootstrap.ts'
import { Bootstrapping } from '../bootstrap/bootstrapping.ts'
import { timeoutsOf } from '../timing.ts'
import { type Arrival, setAside } from './arrival.ts'
import type { Answered } from './discovery.ts'
import { DiscoveryRounds } from './discovery-rounds.ts'
import { checkedVersion } from './earlier-cluster.ts'
import { deleteExpendable } from './former-files.ts'
import { type MemberList, storedOf } from './member-list.ts'

export interface JoinOptions {
  readonly directory: string
  readonly wantsToLead: boolean
  readonly peers: readonly ExpectedPeer[]
  /** The token of `varve cluster add` or `replace`. A member ignores it. */
  readonly joinToken?: string | undefined
  readonly engine: MemberOptions
  /** May put a database into the directory. Only the node that plans a new cluster calls it, if no node holds data. */
  readonly seed?: (() => Promise<void>) | undefined
  /** Asked by the same node if it has no `seed`. Resolves with the reason why no cluster may begin without data. */
  readonly objectionToEmpty?: (() => Promise<string | undefined>) | undefined
  readonly clock: Clock
  readonly electionTimeoutMs?: number
  /** Measures the free space of the directory, in place of the file system. */
  readonly freeBytes?: () => number
  readonly onWaiting: (sentence: string) => void
  /** Receives events that an operator should know of. */
  readonly onWarning?: (sentence: string) => void
  /** Ends the wait for the other nodes. */
  readonly signal?: AbortSignal
}

const pollMs = 100
/** Each discovery request costs a handshake, in addition to those of the bootstrap. */
const watchMs = 1_000
/** The members of a cluster send a discovery request twice a second to the address of a member that they miss. */
export const aloneMs = 1_200
/** As many as a cluster has members. */
const addressesMax = 64
const alone = 'This node knows no other member. Name one in peers, or restore a backup if it was the only member.'
const withoutMajority =
  'If a majority has empty or old disks, stop all nodes and run "varve cluster recover" on the newest directory.'
const withoutCluster = 'To begin a new cluster instead, remove cluster.join_token.'
const nothingToJoin = (name: string): string =>
  `Node "${name}" has a join token, but none of its peers belongs to a cluster or holds data. Give one of them its data directory or a restored backup. To begin an empty cluster, remove cluster.join_token.`

/** Ends the join before any other node has seen a plan. The node has to call `seed`, and start again without it. */
export const mustSeed: Error = new Error('The new cluster has no data yet.')

/** Ends the join of an intact member. The node has to start again, and then has its former id. */
export const mustStay: Error = new Error('The cluster has not admitted the new id.')

export class Join {
  readonly #options: JoinOptions
  readonly #arrival: Arrival
  readonly #bootstrapping: Bootstrapping | undefined
  readonly #addresses: Set<string>
  readonly #name: string
  /** The node takes part in a bootstrap only once a peer has asked it to. */
  #awaitsFounder: boolean
  #isAskedToFound = false
  #lastReason = ''

  constructor(options: JoinOptions, arrival: Arrival, self: MemberInfo) {
    const { peers, clock, wantsToLead, onWaiting, joinToken } = options
    const { metadata, clusterId, holdsData, loss } = arrival
    const { bootstrap: record, known } = metadata.state
    this.#options = options
    this.#arrival = arrival
    this.#name = self.name
    this.#addresses = new Set(peers.flatMap(({ addresses }) => addresses))
    // Its `peers` may be outdated, and an intact member has just heard from these members.
    for (const { id, addresses } of (arrival.isIntact === true && known?.roster.members) || []) {
      if (id === metadata.memberId || metadata.state.unconfirmed?.includes(id)) continue
      for (const address of addresses.peer) this.#addresses.add(address)
    }
    const mayFound = clusterId === '' && known === undefined
    this.#awaitsFounder = joinToken !== undefined && record === undefined && !holdsData
    // A founder continues to answer: another node may have stopped before it learned that the cluster was formed.
    if (loss !== undefined || (record === undefined && !mayFound)) return
    this.#bootstrapping = new Bootstrapping({
      self: { ...self, holdsData, wantsToLead, version: newestClusterVersion },
      peers,
      record,
      persist: async (next) => {
        const isEmpty = !next.isFormed && next.plan.dataHolder === none
        const plansEmpty = isEmpty && next.plan.members[0]?.id === self.id
        if (plansEmpty && options.seed !== undefined) throw mustSeed
        if (isEmpty && joinToken !== undefined) return nothingToJoin(self.name)
        const objection = plansEmpty ? await options.objectionToEmpty?.() : undefined
        if (objection === undefined) await metadata.saveBootstrap(next)
        return objection
      },
      mintClusterId: randomUUID,
      clock,
      onWaiting
    })
  }

  readonly answer: OnStatement = (statement, peer, version) => {
    this.#isAskedToFound = true
    if (this.#bootstrapping === undefined || this.#awaitsFounder)
      throw badBytes('this node takes no part in a bootstrap')
    return this.#bootstrapping.answer(statement, peer, version)
  }

  /**
   * Another node has sent a discovery request. A node without peers has no other way to learn of a cluster that it
   * belongs to.
   */
  askedBy({ addresses }: MemberInfo): void {
    if (this.#options.peers.length > 0 || this.#addresses.size >= addressesMax) return
    for (const address of addresses.peer.slice(0, 1)) this.#addresses.add(address)
  }

  /** Resolves once the directory is that of a member: with the plan if the node has founded the cluster. */
  async run(transport: Transport): Promise<Plan | undefined> {
    if (this.#awaitsFounder && (await this.#join(transport))) return undefined
    this.#awaitsFounder = false
    const plan = this.#bootstrapping && (await this.#found(transport, this.#bootstrapping))
    if (plan === undefined) await this.#join(transport)
    else {
      const { clusterId, members, version = 1 } = plan
      const voters = members.map(({ id }) => id).sort((a, b) => a - b)
      await this.#become(clusterId, storedOf({ ...emptyMembership, voters }, { members, version }))
    }
    return plan
  }

  stop(): void {
    this.#bootstrapping?.stop()
  }

  /** Resolves with undefined if a peer belongs to a cluster that was founded without this node. */
  async #found(transport: Transport, bootstrapping: Bootstrapping): Promise<Plan | undefined> {
    let isOver = false
    let exists = false
    const look = async (): Promise<void> => {
      const answers = await new DiscoveryRounds(transport, this.#options.clock).ask([...this.#addresses], {})
      exists ||= answers.some(
        (one) => 'peer' in one && one.roster?.founding.voters.includes(this.#arrival.id) === false
      )
    }
    // Without peers, an empty directory may also be that of a founder whose cluster has grown since.
    if (this.#options.peers.length === 0 && !this.#arrival.holdsData) {
      await this.#sleep(aloneMs)
      await look()
      if (exists) return undefined
    }
    const watch = async (): Promise<void> => {
      for (await this.#sleep(watchMs); !isOver && !exists; await this.#sleep(watchMs)) await look()
    }
    const stop = (): void => bootstrapping.stop()
    watch().then(stop, stop)
    try {
      return await bootstrapping.run((...asked) => transport.exchange(...asked))
    } catch (error) {
      if (!exists) await look()
      if (exists) return undefined
      throw error
    } finally {
      isOver = true
    }
  }

  /** Resolves with false if the node has to take part in a bootstrap instead. */
  async #join(transport: Transport): Promise<boolean> {
    const { directory, onWarning, freeBytes = () => freeBytesAt(directory) } = this.#options
    const { metadata, holdsData, loss } = this.#arrival
    if (holdsData) {
      throw new Error(`${directory} holds a database. A node joins an existing cluster with an empty data directory.`)
    }
    if (loss !== undefined) onWarning?.(`${loss} This node asks to join its cluster under a new id.`)
    const known = await this.#admission(transport)
    if (known === undefined) return false
    const aside = loss === undefined ? undefined : await setAside(directory, this.#arrival, known.clusterId)
    if (metadata.state.expendableId !== undefined && freeBytes() < (metadata.state.lackOfRoom?.neededBytes ?? 0)) {
      await deleteExpendable(directory, metadata)
      onWarning?.('The cluster has admitted the new id. The old tables were deleted to make room for the snapshot.')
    } else if (aside !== undefined) onWarning?.(`The files of the former member are in ${aside}. They can be deleted.`)
    await metadata.save({ known, bootstrap: undefined, lackOfRoom: undefined })
    await this.#become(known.clusterId, storedOf(known.roster.founding, { members: [], version: known.roster.version }))
    return true
  }

  /** Asks all known members until one of them has this node in its member list, or there are none but founders. */
  async #admission(transport: Transport): Promise<{ clusterId: string; roster: MemberList } | undefined> {
    const { joinToken, clock, electionTimeoutMs } = this.#options
    const { metadata, id, loss, isIntact } = this.#arrival
    const token = isIntact ? undefined : joinToken
    const endMs = clock.monotonicMs() + timeoutsOf(electionTimeoutMs).admissionMs
    // Without a token, a former member gives up its files only for the cluster that they came from.
    let joins = token === undefined ? metadata.clusterId : undefined
    // A leader of an earlier release would admit this node to a cluster in which it cannot take part.
    let isServed = joins !== undefined && metadata.clusterVersion >= oldestServedVersion
    const rounds = new DiscoveryRounds(transport, this.#options.clock)
    for (; ; await this.#sleep()) {
      const request = isServed ? { joins, token } : {}
      const all = await rounds.ask([...this.#addresses], request)
      // A node that became a member after the handshake has sent its member list, but not the id of its cluster.
      const answers = all.filter(
        (one): one is Answered => 'peer' in one && one.roster !== undefined && one.peer.clusterId !== ''
      )
      joins ??= answers[0]?.peer.clusterId
      const known = answers.find(({ peer }) => peer.clusterId === joins)?.roster
      if (joins !== undefined && known !== undefined)
        isServed ||= checkedVersion(joins, known, all) >= oldestServedVersion
      const mayFound = joins === undefined && this.#awaitsFounder && this.#bootstrapping !== undefined
      if (mayFound && (this.#isAskedToFound || this.#isFirstToSeed(all))) return undefined
      let isFault = all.length === 0 || all.some((one) => 'code' in one && one.code === 'OUTDATED')
      let reason = all.flatMap((one) =>
        'peer' in one || !['REFUSED', 'OUTDATED', 'IDENTITY', 'INSECURE', 'TLS'].includes(one.code) ? [] : one.message
      )[0]
      for (const { peer, roster: memberList, verdict, reached = [] } of answers) {
        if (memberList === undefined || peer.clusterId !== joins) {
          reason ??= `Node "${peer.name}" belongs to another cluster. To join that one, empty the data directory.`
          continue
        }
        if (memberList.members.some((member) => member.id === id))
          return { clusterId: peer.clusterId, roster: memberList }
        if (verdict?.kind === 'refused' && isIntact) await this.#stay(verdict.sentence)
        if (verdict?.kind === 'refused') throw new Error(`${loss ?? ''} ${verdict.sentence}`.trim())
        if (verdict !== undefined) reason = verdict.sentence
        isFault ||= verdict?.kind === 'unreachable'
        const online = memberList.members.filter((member) => reached.includes(member.id))
        for (const address of online.flatMap(({ addresses }) => addresses.peer)) this.#addresses.add(address)
      }
      if (isIntact && clock.monotonicMs() >= endMs) await this.#stay(reason ?? 'No leader has admitted it.')
      if (all.length === 0) reason = alone
      const trouble = answers.length === 0 ? transport.lookupTroubleOf([...this.#addresses]) : undefined
      const usual = isIntact ? '' : ` ${mayFound ? withoutCluster : withoutMajority}`
      const advice =
        trouble === undefined ? usual : ` The lookup of ${trouble.host} ${lookupVerb(trouble)}. ${lookupAdvice}`
      reason ??= `Waiting for a leader among ${[...this.#addresses].join(', ')} to admit this node.${advice}`
      this.#wait(reason, isFault)
    }
  }

  /** Whether every peer has answered that it has no cluster, and this node would plan one and supply its data. */
  #isFirstToSeed(answers: readonly (Answered | TransportFault)[]): boolean {
    const { seed, peers } = this.#options
    if (seed === undefined || peers.length === 0 || answers.length < this.#addresses.size) return false
    return answers.every((one) => 'peer' in one && one.peer.clusterId === '' && this.#name < one.peer.name)
  }

  /** The others may need the vote of this member. If they still commit the new id, it learns that it was replaced. */
  async #stay(reason: string): Promise<never> {
    await this.#arrival.metadata.save({ lackOfRoom: undefined, successorId: undefined })
    this.#options.onWarning?.(`This member keeps its id and its tables, and tries again later. ${reason}`)
    throw mustStay
  }

  async #become(clusterId: string, membership: unknown): Promise<void> {
    const { directory, engine } = this.#options
    await becomeMember(directory, { clusterId, memberId: this.#arrival.id, membership }, engine)
  }

  #wait(reason: string, isFault: boolean): void {
    const { onWaiting, onWarning = onWaiting } = this.#options
    if (reason !== this.#lastReason) (isFault ? onWarning : onWaiting)(reason)
    this.#lastReason = reason
  }

  async #sleep(ms = pollMs): Promise<void> {
    await sleep(this.#options.clock, ms)
    this.#options.signal?.throwIfAborted()
  }
}
