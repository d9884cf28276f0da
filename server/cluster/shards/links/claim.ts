// The operator's answers to guard.ts: a claim makes a copy the shard, and a fork makes it part of another cluster.
import { createHash } from 'node:crypto'
import { mergeMaps, type Shard, shardOf, slotsOfShard } from '../../../base/topology/shards/map.ts'
import { abortedIn } from '../../../base/topology/shards/move-steps.ts'
import type { ShardRecord } from '../../../base/topology/shards/record.ts'
import { slotsText, without } from '../../../base/topology/shards/slot-set.ts'
import { type Joined, notSharded, refusal } from '../../../base/topology/shards/status.ts'
import { cleaningOutdated, outdatedAdvice, suspensionAdvice } from '../../../base/topology/shards/suspension.ts'
import type { Claim } from '../../../base/topology/shards/view.ts'
import { memberOf } from '../../../base/topology/view.ts'
import type { LinksContext } from './context.ts'
import type { LiveMap } from './live-map.ts'
import type { MapProbe } from './map-probe.ts'

const cleanupBytesPerSecond = 32 * 2 ** 20

/** Every description by a leader replaces this one. */
export const undescribed = ({ id, name }: Shard): Shard => ({
  id,
  name,
  members: [],
  leaderId: undefined,
  stamp: [0, 0, 0]
})

async function decide(
  { state }: LinksContext,
  live: LiveMap,
  isDryRun: boolean,
  change: (record: ShardRecord, nowMs: number) => ShardRecord
): Promise<Joined> {
  let result = { name: '', isNew: false }
  await state.change((record, { nowMs }) => {
    if (record === undefined) throw refusal(notSharded)
    if (record.suspension === undefined && live.muted !== undefined) throw refusal(live.muted, true)
    const next = change(record, nowMs)
    result = { name: shardOf(record.map, record.shardId)?.name ?? record.shardId, isNew: next !== record }
    return isDryRun ? record : next
  })
  return result
}

export async function claim(context: LinksContext, live: LiveMap, mapProbe: MapProbe, request: Claim): Promise<Joined> {
  const { view, state } = context
  const isSuspended = state.record?.suspension !== undefined
  if (isSuspended) await refuseBesideOriginal(context, live, mapProbe)
  return decide(context, live, request.isDryRun, (record, nowMs) => {
    const { own, map } = live
    if (record.suspension === undefined) return withoutOutdated(record, request, nowMs)
    if (!isSuspended) throw refusal('The group has only just been suspended.', true)
    if (own === undefined || map === undefined) throw refusal(suspensionAdvice('removed', record))
    const cause = live.isReplaced ? 'replaced' : record.suspension.cause
    if (cause !== 'copy') throw refusal(suspensionAdvice(cause, record))
    // The next generation suspends the original if it returns.
    const stamp = [own.stamp[0] + 1, view.term, 0] as const
    const shards = [...map.shards, { ...own, members: context.members(), leaderId: view.ownId, stamp }]
    return { ...record, suspension: undefined, map: mergeMaps(record.map, { ...map, shards }) }
  })
}

async function refuseBesideOriginal({ view }: LinksContext, live: LiveMap, mapProbe: MapProbe): Promise<void> {
  await mapProbe.askOthers()
  const { name, members = [] } = live.own ?? {}
  const former = members.filter(
    ({ id, peer }) => id === view.ownId || String(memberOf(view, id)?.peer) !== String(peer)
  )
  const answers = await Promise.all(former.map((member) => mapProbe.isRunning(member)))
  const running = former[answers.indexOf(true)]
  if (running !== undefined)
    throw refusal(`The original of shard ${name} is running at ${running.peer}. Stop all of its members first.`)
}

function withoutOutdated(record: ShardRecord, { acceptsLoss }: Claim, nowMs: number): ShardRecord {
  const { outdated, map, shardId, move } = record
  if (outdated === undefined) return record
  if (!acceptsLoss) throw refusal(`${outdatedAdvice(record)} It deletes the old keys of these slots.`)
  const given = without(outdated, slotsOfShard(map, shardId))
  if (given.length === 0)
    throw refusal(`The slots ${slotsText(outdated)} have returned to this shard since. Use "varve shards rejoin".`)
  if (move !== undefined) throw refusal('The shard has to finish a move first.', true)
  return cleaningOutdated(record, given, cleanupBytesPerSecond, nowMs)
}

const hashOf = (text: string): string => createHash('sha256').update(text).digest('hex').slice(0, 16)

/** The copies of all shards derive the same id from the name, and find each other through etcd. */
export const fork = (context: LinksContext, live: LiveMap, name: string, isDryRun: boolean): Promise<Joined> =>
  decide(context, live, isDryRun, (record, nowMs) => {
    const { map, move, suspension } = record
    if (suspension === undefined && record.fork === name) return record
    if (suspension === undefined)
      throw refusal('This group serves its shard. Only a copy that was started on other addresses can be forked.')
    return {
      ...(move?.step === 'fenced' ? record : abortedIn(record, 'The cluster was forked.', nowMs)),
      suspension: undefined,
      operation: undefined,
      fork: name,
      map: { ...map, id: hashOf(`${map.id} ${name}`), shards: map.shards.map(undescribed) }
    }
  })
