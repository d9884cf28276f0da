// The disturbances of the recovery campaign. Each begins with its call, and is over when its promise resolves.
import { ok } from '../../../../server/base/protocol/reply.ts'
import type { Lua } from '../../../../server/core/lua/lua.ts'
import type { Server } from '../../../../server/start/server.ts'
import type { drawsOf } from '../../../support/random.mjs'
import { ids, type ServedMembers, tickMs } from '../../cluster/support/served-members.ts'
import { Client, encode } from '../../core/execute/support/client.ts'
import { ColdKeys } from '../../core/execute/support/cold-keys.ts'
import type { Load } from './load.ts'
import type { Disturbance, Plan } from './plan.ts'
import type { Site } from './sites.ts'

export interface Scene extends ReturnType<typeof drawsOf> {
  readonly plan: Plan
  readonly site: Site
  readonly load: Load
  /** Resolves when the length of the disturbance has passed. */
  readonly ended: Promise<void>
  /** The syncs of the servers with these indexes last until then. */
  readonly stalledSyncs: Set<number>
  sleep(ms: number): Promise<void>
}

/** The indexes of the servers whose disks are affected. */
const victimsOf = ({ site, oneOf }: Scene): number[] =>
  site.cluster === undefined ? [0] : oneOf([[0], [1], [1, 2], [0, 1, 2], [0, 1, 2]])

const connect = ({ site, plan, oneOf }: Scene): Client => new Client(site.servers[oneOf(plan.targets)] as Server)

async function slowSync(scene: Scene): Promise<void> {
  for (const index of victimsOf(scene)) scene.stalledSyncs.add(index)
  await scene.ended
}

async function stalledRead(scene: Scene): Promise<void> {
  const { site, plan, ended, oneOf } = scene
  const victims = victimsOf(scene)
  for (const store of site.stores.filter((_, index) => victims.includes(index))) {
    const cold = new ColdKeys(store)
    cold.stall = ended
    cold.cool(oneOf([30, 100, 100]), plan.seed)
  }
  await ended
}

/** The worker thread runs in real time. So this takes its place for the script with an argument: it writes, and computes. */
function replaceWorker(lua: Lua, ended: Promise<void>): void {
  const [runLong, stop] = [lua.runLong.bind(lua), lua.stop.bind(lua)]
  lua.runLong = function* (user, invocation) {
    if (invocation.args.length === 0) return yield* runLong(user, invocation)
    let stopReason: unknown
    yield { type: 'call', name: { buffer: Buffer.from('INCR') }, args: [...invocation.keys], version: 2 }
    yield new Promise<void>((resolve) => {
      void ended.then(resolve)
      lua.stop = (reason) => {
        stopReason = reason
        resolve()
      }
    })
    lua.stop = stop
    if (stopReason !== undefined) throw stopReason
    return ok
  }
}

async function longScript(scene: Scene): Promise<void> {
  const { site, plan, ended, below, sleep } = scene
  for (const { view } of site.servers) replaceWorker(view.scripts.lua, ended)
  const client = connect(scene)
  client.send(encode(['EVAL', "redis.call('INCR', KEYS[1]) while true do end", '1', 'count0', 'long']))
  await sleep(plan.timeoutMsMin)
  if (!site.servers.some(({ view }) => view.scripts.running)) throw new Error('The long script does not run.')
  if (below(2) === 0) client.close()
  await ended
  client.close()
}

/**
 * The connections come in one tick or over two seconds, and each sends the first pipeline of a job. Some close in the next
 * tick, and the others stay to the end.
 */
async function burstOfConnections(scene: Scene): Promise<void> {
  const { load, ended, below, oneOf, sleep } = scene
  const [count, ticks, closingPercent] = [oneOf([160, 320, 320, 1_120]), oneOf([1, 80]), oneOf([0, 50, 100])]
  const all: Client[] = []
  for (let tick = 0; tick < ticks; tick++) {
    const clients = Array.from({ length: count / ticks }, () => connect(scene))
    for (const client of clients) client.send(load.drawJob().pipelines[0]?.join('') ?? '')
    all.push(...clients)
    await sleep(tickMs)
    for (const client of clients) if (below(100) < closingPercent) client.close()
  }
  await ended
  for (const client of all) client.close()
}

async function changeOfLeader({ site, ended, oneOf }: Scene): Promise<void> {
  const cluster = site.cluster as ServedMembers
  const { members } = cluster
  const { term } = members.store(1).raftStatus
  const way = oneOf(['handover', 'isolation', 'pause', 'no quorum'] as const)
  if (way === 'handover') members.store(1).handover.begin(oneOf([2, 3]))
  else if (way === 'pause') members.pause(1)
  else for (const id of way === 'isolation' ? [1] : ids) members.isolate(id)
  for (const id of ids) cluster.view(id).changed()
  await ended
  if (way !== 'no quorum' && members.store(2).raftStatus.term === term) throw new Error('No election has begun.')
  members.resume(1)
  for (const id of ids) cluster.view(id).changed()
}

export const disturbances: Record<Disturbance, (scene: Scene) => Promise<void>> = {
  'slow sync': slowSync,
  'stalled read': stalledRead,
  'long script': longScript,
  'burst of connections': burstOfConnections,
  'change of leader': changeOfLeader
}
