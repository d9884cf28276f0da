// ConsoleShards: what the console shows of a sharded cluster.

import { rangeOf, shardOf } from '../../base/topology/shards/map.ts'
import { titleOf } from '../../base/topology/shards/operation.ts'
import type { ShardsStatus } from '../../base/topology/shards/status.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { endpointOf } from '../../base/topology/view.ts'
import { type Access, readsAllKeys } from '../../core/auth/access.ts'
import { hasRole } from '../../core/auth/command-rules.ts'
import type { ServerView } from '../../core/commands/base/caller.ts'
import { fenceWaitMs } from '../../core/commands/base/slots.ts'
import { HttpError } from '../answer.ts'

/** A status asks the leaders of all shards, so all pages share it for this time. */
const statusKeptMs = 1_500
/** The counting of keys costs each leader more. */
const sizesKeptMs = 15_000

export class ConsoleShards {
  readonly #server: ServerView
  #status: Promise<ShardsStatus | undefined> | undefined
  #sized: ShardsStatus | undefined

  constructor(server: ServerView) {
    this.#server = server
  }

  /** It has only what /metrics and /clusterz show, too. */
  get state(): object | undefined {
    const figures = this.#server.cluster?.shards?.figures()
    return figures && { ...figures, move: undefined, operation: undefined, isFenceLong: figures.fenceMs > fenceWaitMs }
  }

  async statusFor(access: Access): Promise<object> {
    if (!hasRole(access, 'read')) throw new HttpError(403, 'Log in as a user that may read, to see all shards.')
    this.#status ??= this.#ask().finally(() => {
      setTimeout(() => (this.#status = undefined), statusKeptMs).unref()
    })
    const status = await this.#status
    if (status === undefined) throw new HttpError(404, 'This server belongs to no sharded cluster.')
    const { map, ownId, operation, controller, etcd } = status
    const shards = status.shards.map(({ move: _move, progress: _progress, keys, ...shard }) => {
      const members = shardOf(map, shard.id)?.members ?? []
      const online = members.filter(({ isOnline }) => isOnline).length
      return { ...shard, members: members.length, online, keys: readsAllKeys(access) ? keys : undefined }
    })
    return {
      ownId,
      shards,
      controller,
      operation: operation && { ...operation, title: titleOf(operation) },
      etcdError: hasRole(access, 'admin') ? etcd.error : undefined
    }
  }

  async #ask(): Promise<ShardsStatus | undefined> {
    const sized = this.#sized
    const status = await this.#server.cluster?.shards?.control.status(sized === undefined)
    if (status === undefined) return undefined
    if (sized === undefined) {
      this.#sized = status
      setTimeout(() => (this.#sized = undefined), sizesKeptMs).unref()
      return status
    }
    const sizes = new Map(sized.shards.map(({ id, keys, bytes }) => [id, { keys, bytes }]))
    return { ...status, shards: status.shards.map((shard) => ({ ...shard, ...sizes.get(shard.id) })) }
  }

  /** Says where a key is, if another shard has it. */
  checkOwns(key: Uint8Array): void {
    const { map, ownId } = this.#server.cluster?.shards ?? {}
    if (map === undefined) return
    const slot = slotOf(key)
    const owner = shardOf(map, rangeOf(map.ranges, slot)?.shardId)
    if (owner === undefined) throw new HttpError(503, `This key belongs to slot ${slot}, which has no owner.`)
    if (owner.id === ownId) return
    const leader = owner.members.find(({ id }) => id === owner.leaderId)
    const where = leader === undefined ? '' : ` Its leader serves clients at ${endpointOf(leader)}.`
    throw new HttpError(
      409,
      `This key belongs to the shard ${owner.name} (slot ${slot}). Use the console of a member of that shard.${where}`
    )
  }
}
