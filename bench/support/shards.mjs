// A sharded cluster on this machine: etcd, and the nodes (nodes.mjs) of each shard.

import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { hasEtcd, startEtcd } from '../../scripts/support/servers.mjs'
import { varve, withNodes } from './nodes.mjs'
import { UsageError } from './request.mjs'

/**
 * Runs the work with `count` shards of `size` members, and ends all processes afterwards. The work gets the nodes of each
 * shard, and a function that runs `varve shards`. The first shard has all slots until the work runs `rebalance`.
 * `prepare` gets its nodes before they become a shard. A `count` of 0 gives one cluster with the same settings and no shards.
 */
export async function withShards(directory, { count, size, prepare }, work) {
  if (!hasEtcd()) throw new UsageError('This benchmark needs etcd. Install the Debian package etcd-server.')
  const etcd = await startEtcd(join(directory, 'etcd'))
  const config = { shards: { etcd_endpoints: etcd.endpoints } }
  const groups = []
  const shards = (...args) => varve('shards', ...args, '--port', groups[0].port(1))
  const startNext = () => {
    const root = join(directory, `shard${groups.length + 1}`)
    mkdirSync(root, { recursive: true })
    return withNodes(root, add, { size, config })
  }
  const add = async (nodes) => {
    if (count === 0) return work([nodes], shards)
    if (groups.length === 0) await prepare?.(nodes)
    await (groups.push(nodes) === 1 ? shards('init') : shards('add', `127.0.0.1:${nodes.port(1)}`))
    return groups.length < count ? startNext() : work(groups, shards)
  }
  try {
    return await startNext()
  } finally {
    await etcd.stop()
  }
}
