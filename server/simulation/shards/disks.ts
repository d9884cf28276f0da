// Disks: takes a snapshot of all disks of a group, and later starts a second group from it. An old disk takes the
// addresses of its original between the shards, and a clone gets others. The original keeps the clients and the moves,
// because no history would be linearizable after a return to old data.
import { type Clock, noop } from '../../../lib/internal/base.ts'
import { type OwnedRange, rangeOf, type Shard, shardOf } from '../../base/topology/shards/map.ts'
import type { ShardRecord } from '../../base/topology/shards/record.ts'
import type { ClusterMember } from '../../cluster/member/member.ts'
import type { Links } from '../../cluster/shards/links/links.ts'
import type { Fault } from '../plan.ts'
import type { ProductionCluster } from '../production/cluster.ts'
import { copyDirectory, type DirectoryCopy, restoreDirectory } from '../production/directory-copy.ts'
import type { NodeContext, ProductionNode } from '../production/node.ts'
import type { Random } from '../random.ts'
import type { Scheduler } from '../scheduler.ts'
import type { FaultEffect } from '../timetable.ts'
import { Violation } from '../violation.ts'
import { Channels, type Site } from './channels.ts'

interface Groups {
  readonly scheduler: Scheduler
  readonly shardIds: readonly string[]
  group(shardId: string): ProductionCluster
  /** Further machines with the settings of that shard. */
  newGroup(shardId: string, startShard: NodeContext['startShard']): ProductionCluster
}

export const peerOf = (memberId: string): string => `host-${memberId}:9100`

const clientPorts = { original: 6379, oldDisk: 6380, clone: 6381 }
const waitMsMax = 12_000
const news = Buffer.from('news')

/** A third of the clones can be recognized only by their hosts, by their files, and by the answer of their original. */
function cloneSite(variant: number): Site {
  const site: Site = {
    peerOf: (id) => (variant === 0 ? `clone-${id}:9100` : `host-${id}:9200`),
    clientPort: clientPorts.clone,
    hasCopiedFiles: variant === 1,
    isCut: false,
    onMissed: () => {
      site.isCut ||= variant === 2
    }
  }
  return site
}

export class Disks {
  readonly copies: ProductionCluster[] = []
  readonly counts = { outdated: 0, suspended: 0 }
  readonly #cluster: Groups
  readonly #channels: Channels
  readonly #sites: ReadonlyMap<string, Site>
  #isBusy = false

  constructor(cluster: Groups, random: Random) {
    this.#cluster = cluster
    this.#channels = new Channels(cluster.scheduler, random)
    const site = { peerOf, clientPort: clientPorts.original, hasCopiedFiles: false, isCut: false }
    this.#sites = new Map(cluster.shardIds.map((id) => [id, { ...site }]))
  }

  /** No copy runs, and all shards know the addresses of all originals. */
  get isAtRest(): boolean {
    return !this.#isBusy && this.#cluster.shardIds.every((id) => this.#isFoundAt(id, clientPorts.original))
  }

  /** For a process of an original. */
  startLinks(shardId: string, node: ProductionNode, store: ClusterMember, clock: Clock): Links {
    const links = this.#channels.start(this.#sites.get(shardId) as Site, node, store, clock)
    links.onChange(() => {
      if (links.map?.shards.some(({ members }) => members[0]?.port === clientPorts.clone))
        this.#cluster
          .group(shardId)
          .broken(new Violation('a copy changes nothing', `Node ${node.id} redirects to a clone.`))
    })
    return links
  }

  make(fault: Fault<string>, shardId: string): FaultEffect {
    const group = this.#cluster.group(shardId)
    // The copy could commit a takeover that its original never does.
    const isUnfit = ({ store }: ProductionNode): boolean =>
      !store?.shard.record || store.shard.record.move?.step === 'receiving'
    if (this.#isBusy || group.nodes.some(isUnfit)) return 'nothing'
    this.#isBusy = true
    this.#run(fault, shardId).then(
      () => {
        this.#isBusy = false
      },
      (violation: Violation) => group.broken(violation)
    )
    return undefined
  }

  async #run({ kind, forMs, second }: Fault<string>, shardId: string): Promise<void> {
    const disks = await this.#snapshot(this.#cluster.group(shardId))
    await this.#cluster.scheduler.pass(500 + forMs)
    if (kind === 'replacedDisk') await this.#replace(shardId)
    const original = this.#sites.get(shardId) as Site
    const site = kind === 'clone' ? cloneSite(second % 3) : { ...original, clientPort: clientPorts.oldDisk }
    original.isCut = kind !== 'clone' || (second % 3 !== 2 && second % 2 === 0)
    const known = this.#recordsOfOthers(shardId).flatMap((record) => record?.map.ranges ?? [])
    const copy = await this.#start(shardId, site, disks)
    if (kind === 'oldDisk') {
      await this.#until('An old disk serves slots with a later owner.', () => servesNoneOf(known, copy))
      await this.#until('The shards do not find an old disk.', () => this.#isFoundAt(shardId, site.clientPort))
      if (copy.leader?.store?.shard.record?.outdated !== undefined) this.counts.outdated++
    } else await this.#expectSuspension(copy, site)
    site.isCut = true
    for (const node of copy.nodes) copy.retire(node)
    original.isCut = false
  }

  async #expectSuspension(copy: ProductionCluster, site: Site): Promise<void> {
    await this.#until('A cloned or replaced group goes on serving.', () => {
      const { record, ownership } = copy.leader?.store?.shard ?? {}
      return site.isCut || (record?.suspension && !record.owned.some(({ first }) => ownership?.serves(first)))
    })
    if (!site.isCut) this.counts.suspended++
    for (const node of copy.nodes) this.#channels.processes.get(node)?.links.publish(news, news)
    await this.#cluster.scheduler.pass(50)
    if (this.#channels.delivered > 0) throw new Violation('a copy changes nothing', 'A copy has published to a shard.')
  }

  #snapshot(group: ProductionCluster): Promise<DirectoryCopy[]> {
    for (const node of group.nodes) group.kill(node)
    return new Promise((resolve) =>
      group.beforeNextEvent(async () => {
        const disks = []
        for (const { host } of group.nodes) disks.push(await copyDirectory(host))
        for (const node of group.nodes) group.restart(node)
        resolve(disks)
      })
    )
  }

  #start(shardId: string, site: Site, disks: readonly DirectoryCopy[]): Promise<ProductionCluster> {
    const copy = this.#cluster.newGroup(shardId, (node, store, clock) => {
      const links = this.#channels.start(site, node, store, clock)
      const { map, calls } = links
      return { map, calls, start: noop, publish: noop, isDisplaced: () => false, close: () => void links.close() }
    })
    this.copies.push(copy)
    return new Promise((resolve) =>
      copy.beforeNextEvent(async () => {
        for (const [at, node] of copy.nodes.entries()) {
          await node.bootstrap()
          await restoreDirectory(node.host, disks[at] as DirectoryCopy)
        }
        for (const node of copy.nodes) node.start()
        resolve(copy)
      })
    )
  }

  /** The running group takes a later generation, as a restored one does. */
  #replace(shardId: string): Promise<void> {
    const generation = this.copies.length + 1
    const isDone = (record: ShardRecord | undefined): boolean =>
      (record && shardOf(record.map, shardId))?.stamp[0] === generation
    const renew = (shard: Shard): Shard => (shard.id === shardId ? { ...shard, stamp: [generation, 0, 0] } : shard)
    const renewed = (record: ShardRecord | undefined): ShardRecord | undefined =>
      record && !isDone(record) ? { ...record, map: { ...record.map, shards: record.map.shards.map(renew) } } : record
    return this.#until('The shards do not learn of a new generation.', () => {
      this.#cluster.group(shardId).leader?.operate(({ shard }) => void shard.change(renewed).catch(noop))
      return this.#recordsOfOthers(shardId).every(isDone)
    })
  }

  #recordsOfOthers(shardId: string): (ShardRecord | undefined)[] {
    const others = this.#cluster.shardIds.filter((id) => id !== shardId)
    return others.flatMap((id) => this.#cluster.group(id).nodes.map(({ store }) => store?.shard.record))
  }

  #isFoundAt(shardId: string, port: number): boolean {
    return this.#recordsOfOthers(shardId).every(
      (record) => record && shardOf(record.map, shardId)?.members[0]?.port === port
    )
  }

  async #until(failure: string, isReached: () => unknown): Promise<void> {
    const { scheduler } = this.#cluster
    for (const endMs = scheduler.nowMs + waitMsMax; !isReached(); await scheduler.pass(50))
      if (scheduler.nowMs > endMs) throw new Violation('one owner a slot', failure)
  }
}

function servesNoneOf(later: readonly OwnedRange[], { leader }: ProductionCluster): boolean {
  const { record, ownership } = leader?.store?.shard ?? {}
  if (record === undefined || ownership === undefined) return false
  const isOutdated = (slot: number, epoch: number): boolean =>
    ownership.serves(slot) && (rangeOf(record.owned, slot)?.epoch ?? 0) < epoch
  return !later.some(({ first, last, epoch }) => isOutdated(first, epoch) || isOutdated(last, epoch))
}
