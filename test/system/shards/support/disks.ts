// Snapshots from the history of two shards, and groups that start from copies of them. A test file runs the history only
// once for each size of shard b. In the end a has the key x, which b had before, and b has y.
import { cpSync, rmSync } from 'node:fs'
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import { systemClock } from '../../../../server/base/net/clock.ts'
import { deadlines, msOf } from '../../../../server/base/topology/deadlines.ts'
import { leaderOf, leads, memberOf } from '../../../../server/base/topology/view.ts'
import { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { aloneMs } from '../../../../server/cluster/member/membership/join.ts'
import { startMsMax } from '../../../../server/cluster/shards/controller/loss-check.ts'
import { electionMsMax } from '../../../../server/cluster/shards/links/guard.ts'
import { LeaderCalls } from '../../../../server/cluster/shards/links/leader-calls.ts'
import { mapProbeMsMax } from '../../../../server/cluster/shards/links/map-probe.ts'
import type { Config } from '../../../../server/start/options.ts'
import { ServedMember, ServedShards, until } from '../../../server/cluster/shards/support/served-shards.ts'
import { connectTo } from '../../../server/support/ask.ts'
import { atEnd, atEndOfFile } from '../../../support/cleanup.ts'
import { scratchInMemory } from '../../../support/directory.ts'

export type Group = readonly [ServedMember, ...ServedMember[]]

export const ages = ['empty', 'before add', 'before a move', 'before elections', 'current'] as const
export const slotOfX = [[16_287, 16_287]] as const

export const ask = async ({ port }: ServedMember, line: string): Promise<string> => (await connectTo({ port }))(line)
export const stop = (group: readonly ServedMember[]): Promise<unknown> => Promise.all(group.map((one) => one.stop()))

export function configure(group: readonly ServedMember[], config: Config): void {
  for (const member of group) member.config = { ...member.config, ...config }
}

/** Until the end of the file, a start has no pauses and waits a minute for answers, and member 1 campaigns at once. */
export function startWithoutTimeouts(): void {
  const [{ after }, { tick }] = [systemClock, ClusterMember.prototype]
  const pauses = [aloneMs, startMsMax]
  const limits = [mapProbeMsMax, msOf(deadlines.shardCall), electionMsMax]
  systemClock.after = (ms, call) => after(pauses.includes(ms) ? 0 : limits.includes(ms) ? 60_000 : ms, call)
  // A slow sync would change the limit of a call, which would then not be recognized.
  const { syncMsOf } = LeaderCalls.prototype
  LeaderCalls.prototype.syncMsOf = () => 0
  const started = new WeakSet<ClusterMember>()
  ClusterMember.prototype.tick = function (this: ClusterMember): void {
    const view = this.cluster
    if (!started.has(this) && view && !leaderOf(view) && memberOf(view, view.ownId)?.name === '1') this.campaignFirst()
    started.add(this)
    tick.call(this)
  }
  atEndOfFile(() => {
    systemClock.after = after
    LeaderCalls.prototype.syncMsOf = syncMsOf
    ClusterMember.prototype.tick = tick
  })
}

/** Resolves with the leader. */
export async function start(group: Group): Promise<ServedMember> {
  await Promise.all(group.map((member) => member.start()))
  await until(() => group.some(({ view }) => leads(view)))
  return group.find(({ view }) => leads(view)) as ServedMember
}

function copyOf(directory: string | undefined): string {
  const copy = scratchInMemory()
  if (directory !== undefined) cpSync(directory, copy, { recursive: true })
  return copy
}

/** Gives the members copies of these disks, or empty ones, until the end of the test. */
export function onDisks(group: Group, disks: readonly string[]): Group {
  for (const [at, member] of group.entries()) {
    const directory = copyOf(disks[at])
    configure([member], { storage: { data_dir: directory } })
    atEnd(() => rmSync(directory, { recursive: true }))
  }
  atEnd(() => stop(group))
  return group
}

/** Further members with the same settings and directories. The first `count` of them get new ports. */
export async function onNewPorts(group: Group, count = group.length): Promise<Group> {
  const members: ServedMember[] = []
  for (const [at, { group: name, id, port, peerPort }] of group.entries())
    members.push(new ServedMember(name, id, at < count ? await steadyPorts(2) : [port, peerPort]))
  const peers = members.map(({ peerPort }) => ({ host: '127.0.0.1', port: peerPort }))
  for (const [at, member] of members.entries())
    member.config = { ...group[at]?.config, replication: { port: member.peerPort }, peers }
  atEnd(() => stop(members))
  return members as unknown as Group
}

const disksOf = (group: Group): string[] => group.map(({ config }) => copyOf(config.storage?.data_dir))

async function snapshot(group: Group): Promise<string[]> {
  await stop(group)
  const disks = disksOf(group)
  await start(group)
  return disks
}

async function runHistory(size: number) {
  const site = await ServedShards.unsharded({ a: 1, b: size }, () => ({
    storage: { data_dir: scratchInMemory() },
    cluster: { election_timeout_ms: 60_000 }
  }))
  const [a, b] = [site.member('a'), site.group('b') as Group]
  await ask(a, 'MSET x old {x}gone old y old')
  const [beforeInit, beforeAdd] = await Promise.all([snapshot([a]), snapshot(b)])
  await a.shards.found('a')
  await site.add('b', 'a')
  await site.move('a', 'b', [[8_192, 16_383]])
  const beforeMove = await snapshot(b)
  await site.move('b', 'a', slotOfX)
  for (const line of ['SET x new', 'DEL {x}gone']) await ask(a, line)
  const beforeElections = await snapshot(b)
  // The snapshot reaches the next term by its own election, so it takes two elections to leave it behind.
  await stop(b).then(() => start(b))
  await site.agreed()
  const { map } = a
  await stop(site.members)
  const old = { 'before add': beforeAdd, 'before a move': beforeMove, 'before elections': beforeElections }
  const disks = { empty: [], ...old, current: disksOf(b) }
  return { site, a, b, map, disks, disksOfA: { beforeInit, current: disksOf([a]) } }
}

const histories = new Map<number, ReturnType<typeof runHistory>>()

/** Both shards are stopped, have their current disks, and use no etcd. */
export async function afterHistory(size = 1): ReturnType<typeof runHistory> {
  const running = histories.get(size) ?? runHistory(size)
  histories.set(size, running)
  const history = await running
  configure(history.site.members, { shards: {} })
  onDisks([history.a], history.disksOfA.current)
  onDisks(history.b, history.disks.current)
  return history
}
