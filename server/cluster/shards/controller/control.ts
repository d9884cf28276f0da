// Control: ShardControl on any member. It sends changes on to the controller.
import type { Fields } from '../../../../lib/internal/base.ts'
import { type Shard, slotsIn, slotsOfShard } from '../../../base/topology/shards/map.ts'
import { isActive, type ShardOperation } from '../../../base/topology/shards/operation.ts'
import { type Slots, sizeOf, unionOf, without } from '../../../base/topology/shards/slot-set.ts'
import {
  type ControlFigures,
  isRefusal,
  type Joined,
  type JoinRequest,
  type Migration,
  refusal,
  type ShardChange,
  type ShardControl,
  type ShardRefusal,
  type ShardStatus,
  type ShardsStatus
} from '../../../base/topology/shards/status.ts'
import { endpointOf } from '../../../base/topology/view.ts'
import { blameOf } from '../etcd/errors.ts'
import { Etcd } from '../etcd/etcd.ts'
import { Agent } from './agent.ts'
import { type ControlContext, isLeader, joinedMapOf, mapOf } from './context.ts'
import { joinCluster } from './join.ts'
import { controllerKey, holderIn } from './layout.ts'
import { byName } from './plan.ts'
import { type Poll, pollShards } from './poll.ts'
import { migrationsIn, statusOfOperation } from './progress.ts'
import { Registration } from './registration.ts'

/** How long the release of the office may go on in the background after `close`. */
const resignMsMax = 200
const noController = 'The shards are electing their controller.'
const transientCodes = ['NOT_LEADER', 'NO_LEADER', 'OUTCOME_UNKNOWN', 'BUSY']

function refusalOf(error: unknown): ShardRefusal {
  if (isRefusal(error)) return error
  const { message, code = '' } = error as NodeJS.ErrnoException
  const blame = blameOf(error)
  if (blame === undefined) return refusal(message, transientCodes.includes(code))
  return refusal(`The shards cannot be changed without etcd. ${message}`, blame === 'member')
}

function statusOfShard({ id, name, members, leaderId }: Shard, { map, reports, errors }: Poll): ShardStatus {
  const slots = slotsOfShard(map, id)
  const leader = members.find((member) => member.id === leaderId)
  const known = { id, name, slots, slotCount: sizeOf(slots), leader: leader && endpointOf(leader) }
  const report = reports.get(id)
  if (report === undefined) return { ...known, isReachable: false, error: errors.get(id) }
  const { keys, bytes, move, progress, owned, health, assessment } = report
  // The map may already show the end of the move that the shard has reported, so only the shard judges those slots.
  const resting = (some: Slots): Slots => without(some, move?.slots ?? [])
  const faults = {
    missingSlots: unionOf(resting(without(slots, slotsIn(owned))), health?.missing ?? []),
    contestedSlots: unionOf(resting(without(slotsIn(owned), slots)), health?.contested ?? []),
    reason: health?.reason,
    unreachableIds: health?.unreachable
  }
  return { ...known, isReachable: true, ...faults, health: assessment, keys, bytes, move, progress }
}

export class Control implements ShardControl {
  readonly #context: ControlContext
  readonly #etcd: Etcd
  readonly #stops: readonly ((() => void) | undefined)[]
  #registration: Registration | undefined

  constructor(context: ControlContext) {
    const { shards, store, config, clock } = context
    this.#context = context
    this.#etcd = new Etcd(config.etcd, clock)
    new Agent(context).listen()
    shards.calls.handle('control.change', async ({ fields }) => ({ fields: await this.#answer(fields as ShardChange) }))
    this.#stops = [shards.onChange(() => this.#follow()), store.cluster?.onChange(() => this.#follow())]
    this.#follow()
  }

  get figures(): ControlFigures {
    const registration = this.#registration
    const operation = this.#context.store.shard?.record?.operation
    return {
      isEtcdAvailable: registration !== undefined && registration.error === undefined,
      hasController: registration?.holder !== undefined,
      isController: registration?.controller !== undefined,
      operation: isActive(operation) ? operation : undefined
    }
  }

  get migrations(): readonly Migration[] {
    const { store, shards } = this.#context
    const record = store.shard?.record
    return record === undefined ? [] : migrationsIn(record, shards.moves.progress?.obstacle)
  }

  async status(hasSizes = true): Promise<ShardsStatus | undefined> {
    const { shards, store, config } = this.#context
    // A follower may not have applied the record yet when `varve shards init` returns.
    if (shards.ownId === undefined && config.etcd.endpoints.length > 0) await store.reads.barrier()?.catch(() => {})
    const { ownId } = shards
    if (ownId === undefined) return undefined
    const poll = await pollShards(this.#context, hasSizes)
    const operation = poll.operation && statusOfOperation(poll.operation, poll)
    const { holder, error } = this.#registration ?? { error: 'This group has been removed from the cluster.' }
    return {
      ownId,
      map: poll.map,
      shards: poll.map.shards.toSorted(byName).map((shard) => statusOfShard(shard, poll)),
      ...(isActive(operation) ? { operation } : { lastOperation: operation }),
      controller: holder && { shardId: holder.shardId, shard: holder.shard, member: holder.member },
      etcd: { endpoints: config.etcd.endpoints, prefix: config.etcd.prefix, isAvailable: error === undefined, error }
    }
  }

  joinCluster(joinRequest: JoinRequest): Promise<Joined> {
    if (!isLeader(this.#context)) return Promise.reject(refusal('This member does not lead its group.', true))
    return joinCluster(this.#context, this.#etcd, joinRequest).catch((error) => Promise.reject(refusalOf(error)))
  }

  async change(change: ShardChange): Promise<ShardOperation | undefined> {
    const { shards, store } = this.#context
    if (shards.muted !== undefined) throw refusal(shards.muted, store.shard?.record?.suspension === undefined)
    const key = controllerKey(mapOf(this.#context).id)
    const holder = holderIn(await this.#etcd.get(key).catch((error) => Promise.reject(refusalOf(error))))
    if (holder === undefined) throw refusal(this.#registration?.error ?? noController, true)
    const { fields } = await shards.calls
      .call(holder.shardId, 'control.change', { fields: change, involvesAll: true })
      .catch(({ message }: Error) => {
        throw refusal(`The controller in the shard ${holder.shard} does not answer: ${message}`, true)
      })
    const { operation, refused, isTemporary } = fields
    if (typeof refused === 'string') throw refusal(refused, isTemporary === true)
    return operation as ShardOperation | undefined
  }

  close(): void {
    for (const stop of this.#stops) stop?.()
    const cancel = this.#context.clock.after(resignMsMax, () => this.#etcd.close())
    void Promise.resolve(this.#registration?.close()).then(() => {
      cancel()
      this.#etcd.close()
    })
    this.#registration = undefined
  }

  async #answer(change: ShardChange): Promise<Fields> {
    try {
      const controller = this.#registration?.controller
      if (controller === undefined) throw refusal(noController, true)
      return { operation: await controller.change(change) }
    } catch (error) {
      const { message, isTemporary } = refusalOf(error)
      return { refused: message, isTemporary }
    }
  }

  #follow(): void {
    const id = joinedMapOf(this.#context)?.id
    if (id !== this.#registration?.clusterId) {
      void this.#registration?.close()
      this.#registration = id === undefined ? undefined : new Registration(this.#context, this.#etcd, id)
    }
    this.#registration?.wake()
  }
}
