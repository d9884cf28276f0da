// LossCheck: finds out whether a member without a record has the address of a shard. That happens when all members of the
// shard start with empty directories, and their new group would serve every slot to the clients of the shard.
//
// Any address of a member counts: that for replication, and those for clients.
//
// It asks etcd at the start, and when a shard calls or probes. A call proves little, because it cannot be authenticated
// without a map, and etcd may list a cluster that is gone. So the evidence that is needed depends on the group at the start:
//
//   without keys   etcd lists the address; or a shard calls, and etcd has never answered
//   with keys      etcd lists the address in a cluster that has a controller
//
// The disks may also be from before the group became the shard. The cluster then knows this member by its id: etcd lists
// it beside other shards at its address, or a call names it. A group that has been a shard is exempt,
// because old disks of its former cluster and of etcd know it too.
import { mergeMaps, type ShardMap, type ShardMember } from '../../../base/topology/shards/map.ts'
import { endpointOf, memberOf } from '../../../base/topology/view.ts'
import { blameOf } from '../etcd/errors.ts'
import { Etcd, type EtcdEntry } from '../etcd/etcd.ts'
import { refusedRetryMs } from '../etcd/mirror.ts'
import { Rounds } from '../etcd/rounds.ts'
import type { ControlContext } from './context.ts'
import { clusterOfShardKey, controllerKey, ifGone, mapIn } from './layout.ts'

export interface LossContext extends Pick<ControlContext, 'store' | 'config' | 'clock'> {
  readonly clusterPort: number | undefined
  readonly hadKeys: boolean
  readonly wasShard: boolean
  /** A linearizable read, because a follower may only be behind. It rejects without a leader. */
  readonly hasRecord: () => Promise<boolean>
  /** The member has to stop. `isOldDisk` says that its directory is from before its group became the shard. */
  readonly onLoss: (message: string, isOldDisk: boolean) => unknown
}

/** The other shards call once a second. It also outlasts the failover from a member of etcd that hangs. */
export const startMsMax = 2_500
const retryMs = 1_000
const electionMs = 200
const untilCalled = Number.POSITIVE_INFINITY

const lossMessage = (shard: string, otherwise: string): string =>
  `This member has the address of ${shard}, but its group does not have the data of that shard. Start the members with ` +
  `their former directories. If those are lost, delete the new ones and use "varve shards rejoin". ${otherwise}`

const oldDiskMessage =
  'The disks of this group are from before it became a shard, so it would serve the slots of the other shards. Start the ' +
  'members with their current disks. If those are lost, use "varve shards rejoin". To read the old keys, start it ' +
  'on other addresses and without shards.etcd_endpoints.'

export class LossCheck {
  /** Resolves when the member may begin to serve. The check goes on after that. */
  readonly ready: Promise<void>
  readonly #context: LossContext
  readonly #etcd: Etcd
  readonly #rounds: Rounds
  #pass = (): void => {}
  #wasCalled = false
  #wasNamed = false
  #hasAnswered = false

  constructor(context: LossContext) {
    const { config, clock } = context
    this.#context = context
    this.#etcd = new Etcd(config.etcd, clock)
    this.#rounds = new Rounds(clock, () => this.#round())
    this.ready = new Promise((resolve) => {
      this.#pass = resolve
    })
    void this.ready.then(clock.after(startMsMax, this.#pass))
  }

  /** A node has dialled this member as a member of a shard. */
  called(memberId: string | undefined): void {
    this.#wasNamed ||= memberId === this.#context.store.cluster?.ownId
    this.#rounds.wake(this.#wasCalled ? retryMs : 0)
    this.#wasCalled = true
  }

  /** A client has asked whether this member belongs to a shard. Any client can ask that, so it is no evidence. */
  probed(): void {
    this.#rounds.wake(retryMs)
  }

  close(): void {
    this.#rounds.close()
    this.#etcd.close()
    this.#pass()
  }

  async #round(): Promise<number> {
    const { store, hadKeys, wasShard, hasRecord, onLoss } = this.#context
    let loss: string | undefined
    let isKnown = this.#wasNamed
    try {
      const { entries } = await this.#etcd.list('')
      loss = this.#lossIn(entries)
      isKnown ||= this.#isListedIn(entries)
      this.#hasAnswered = true
    } catch (error) {
      if (hadKeys && !wasShard && !this.#wasCalled) return untilCalled
      if (!hadKeys && !this.#hasAnswered) {
        if (!this.#wasCalled) return blameOf(error) === 'member' ? retryMs : refusedRetryMs
        loss = lossMessage('a shard that other shards call', 'If this is a new group, give it other addresses.')
      }
    }
    if (loss === undefined && isKnown && !wasShard) {
      if (await hasRecord().catch(() => true)) return electionMs
      await onLoss(oldDiskMessage, true)
    } else if (loss !== undefined) {
      // A follower may not have applied the record yet. The barrier fails if the other members have stopped first.
      await store.reads.barrier()?.catch(() => {})
      if (store.shard?.ownership === undefined) await onLoss(loss, false)
    }
    this.#pass()
    return untilCalled
  }

  #isListedIn(entries: readonly EtcdEntry[]): boolean {
    const ownId = this.#context.store.cluster?.ownId
    const isOwn = (member: ShardMember): boolean => member.id === ownId && this.#hasAddressOf(member)
    return mapsIn(entries).some(({ shards }) => shards.length > 1 && shards.some(({ members }) => members.some(isOwn)))
  }

  #hasAddressOf(listed: ShardMember): boolean {
    const { store, clusterPort } = this.#context
    const own = store.cluster && memberOf(store.cluster, store.cluster.ownId)
    const addresses = own === undefined ? [] : addressesOf({ ...own, peer: own.peer ?? [], clusterPort })
    return addressesOf(listed).some((address) => addresses.includes(address))
  }

  #lossIn(entries: readonly EtcdEntry[]): string | undefined {
    const { store, config, hadKeys } = this.#context
    const view = store.cluster
    if (view === undefined) return undefined
    for (const { id, shards } of mapsIn(entries)) {
      if (hadKeys && !entries.some(({ key }) => key === controllerKey(id))) continue
      for (const { name, members } of shards) {
        // etcd may still list a group that has stopped being a shard.
        if (members.some((member) => memberOf(view, member.id) !== undefined)) continue
        if (members.some((member) => this.#hasAddressOf(member)))
          return lossMessage(`the shard ${name}`, ifGone(config.etcd.prefix, id))
      }
    }
    return undefined
  }
}

function addressesOf(member: Pick<ShardMember, 'host' | 'port' | 'clusterPort' | 'peer'>): string[] {
  const { host, port, clusterPort = port, peer } = member
  return [...peer, endpointOf({ host, port }), endpointOf({ host, port: clusterPort })]
}

/** The clusters in etcd, without their removed shards. */
function mapsIn(entries: readonly EtcdEntry[]): ShardMap[] {
  const ids = new Set(entries.flatMap(({ key }) => clusterOfShardKey(key) ?? []))
  return [...ids].map((id) => mapIn(id, entries)).map((listed) => mergeMaps(listed, listed))
}
