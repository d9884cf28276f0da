// Sharding: the links, the moves and the control of one member. Every member has it, because its cluster can become a
// shard while it runs.

import type { SecureContextOptions } from 'node:tls'
import type { ShardsConfig } from '../../base/config/config.ts'
import { systemClock as clock } from '../../base/net/clock.ts'
import { FenceAge, figuresOf } from '../../base/topology/shards/figures.ts'
import { moveMarkerKey } from '../../base/topology/shards/moves.ts'
import { formerShardKey, shardRecordKey } from '../../base/topology/shards/record.ts'
import type { ServedShards } from '../../base/topology/shards/view.ts'
import { memberOf } from '../../base/topology/view.ts'
import type { Log } from '../../core/logging/log.ts'
import type { ClusterNode } from '../member/node.ts'
import { Displacements } from './addresses/displacements.ts'
import { probeIdentity } from './addresses/identity-probe.ts'
import { Control } from './controller/control.ts'
import { LossCheck } from './controller/loss-check.ts'
import { notedLoss, noteLoss, openDirectory } from './directory-marks.ts'
import { DeclarationCopier } from './indexes/declaration-copier.ts'
import { findsKey } from './links/join.ts'
import { Links } from './links/links.ts'
import { Moves } from './moves/moves.ts'

export interface ShardingOptions {
  readonly node: ClusterNode
  readonly config: ShardsConfig
  /** Only a configured one, because the default gives way to a server that has the port. */
  readonly clusterPort: number | undefined
  readonly certificates: () => SecureContextOptions | undefined
  readonly log: Log
  readonly isOverQuota: () => boolean
  /** The member has to stop, because its group has taken the place of a shard without having its data. */
  readonly onLoss: (message: string) => void
}

export interface Sharding {
  readonly shards: ServedShards
  /** Clients must not be served before it resolves. */
  readonly ready: Promise<unknown>
  /** Has to follow the stop of the server, and to precede that of the node. */
  close(): Promise<void>
}

async function checkForLoss(options: ShardingOptions): Promise<LossCheck | undefined> {
  const { node, config, clusterPort, onLoss } = options
  const { store, shardChannel } = node
  const isShard = (): boolean => store.shard.ownership !== undefined
  if (config.etcd.endpoints.length === 0 || isShard()) return undefined
  const hadKeys = await findsKey(store).catch(() => true)
  const { path, systemBytes } = store.database
  const noted = await notedLoss(path)
  // Version 0.3.0 has left only the marker of its last move.
  const traces = [formerShardKey, moveMarkerKey].map((key) => systemBytes.get(Buffer.from(key)).catch(() => true))
  const wasShard = (await Promise.all(traces)).some(Boolean)
  if (isShard()) return undefined
  if (noted !== undefined) return void onLoss(noted)
  const end = async (message: string, isOldDisk: boolean): Promise<void> => {
    if (isOldDisk) await noteLoss(path, message)
    onLoss(message)
  }
  const hasRecord = async (): Promise<boolean> => {
    await store.refresh()
    return (await store.database.systemBytes.get(Buffer.from(shardRecordKey))) !== undefined
  }
  const check = new LossCheck({ store, config, clusterPort, clock, hadKeys, wasShard, hasRecord, onLoss: end })
  shardChannel.onDialled = ({ memberId }) => check.called(memberId)
  const stop = store.shard.onChange(() => {
    stop()
    shardChannel.onDialled = undefined
    check.close()
  })
  return check
}

export async function openSharding(options: ShardingOptions): Promise<Sharding> {
  const { node, config, log, isOverQuota } = options
  const directory = await openDirectory(node.store.database.path)
  const lossCheck = await checkForLoss(options)
  const { store, view, shardChannel: channel } = node
  const links = new Links({ store, state: store.shard, view, channel, clock, log, directory })
  const moves = new Moves({ store, calls: links.calls, clock, log, isOverQuota })
  const copier = new DeclarationCopier({ store, links, clock })
  const shards = Object.assign(links, { moves })
  const control = new Control({ store, shards, config, clock, log })
  const controlled = Object.assign(shards, { control })
  const displacements = new Displacements({
    links,
    own: () => memberOf(view, view.ownId),
    probe: (address, signal) => probeIdentity(address, { certificates: options.certificates(), signal }),
    clock,
    log
  })
  const fence = new FenceAge()
  const fenceMs = (): number => fence.measure(store.shard.record, clock.monotonicMs())
  const stopMeasuring = store.shard.onChange(fenceMs)
  return {
    shards: Object.assign(controlled, {
      figures: () => figuresOf(controlled, store.shard.record, fenceMs()),
      isDisplaced: (memberId: string) => displacements.has(memberId),
      belongsTo: (mapId: string, shardId: string) => {
        lossCheck?.probed()
        return links.map?.id === mapId && links.ownId === shardId
      }
    }),
    ready: Promise.all([lossCheck?.ready, links.ready]),
    close: async () => {
      lossCheck?.close()
      displacements.close()
      stopMeasuring()
      control.close()
      copier.close()
      moves.close()
      await Promise.all([links.close(), directory.close()])
    }
  }
}
