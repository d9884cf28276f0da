// Site: a server or a cluster with the production code on disks in memory. Its time passes only in `tick`.
import { setImmediate as nextTurn } from 'node:timers/promises'
import native from '#native'
import { openIn } from '../../../../lib/database/open.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { EngineTime } from '../../../../server/simulation/production/engine-time.ts'
import { diskOperations } from '../../../../server/simulation/production/host.ts'
import { SlowSyncs } from '../../../../server/simulation/production/slow-syncs.ts'
import { SteppedDisk } from '../../../../server/simulation/production/stepped-disk.ts'
import { Scheduler } from '../../../../server/simulation/scheduler.ts'
import type { Server } from '../../../../server/start/server.ts'
import { randomOf } from '../../../support/random.mjs'
import { ids, ServedMembers, TickClock, tickMs } from '../../cluster/support/served-members.ts'
import { atEnd, served } from '../served.ts'
import type { Plan } from './plan.ts'

export interface Site {
  readonly servers: readonly Server[]
  readonly stores: readonly Pick<DatabaseStore, 'databases' | 'reads'>[]
  readonly cluster?: ServedMembers
  /** Moves the clocks, and runs all work that needs no further time. */
  tick(): Promise<void>
}

/** The duration of a sync that the server with this index begins. */
type SyncMs = (index: number) => number

const quietTurns = 4

const optionsOf = ({ seed, connectionsMax }: Plan) => ({ random: randomOf(seed), limits: { connectionsMax } })

async function server(plan: Plan, syncMs: SyncMs): Promise<Site> {
  const [scheduler, disk, clock] = [new Scheduler(), new SteppedDisk(), new TickClock()]
  const time = new EngineTime({ scheduler })
  atEnd(() => {
    time.end()
    native.release(disk.fs)
  })
  native.memoryFaults(disk.fs, { atCall: 0, operations: diskOperations.sync })
  const syncs = new SlowSyncs(disk, scheduler, () => {})
  const tick = async (): Promise<void> => {
    time.pass(tickMs)
    clock.tick()
    syncs.syncMs = syncMs(0)
    for (let idle = 0; idle < quietTurns; idle = syncs.step() ? 0 : idle + 1) await nextTurn()
  }
  const { durability } = plan
  const options = { keyEncoding: 'buffer', valueEncoding: 'buffer', durability, clock: clock.dateMs } as const
  const environment = () => disk.environment(0, () => 1)
  const database = await ticking(tick, openIn('/data', options, environment))
  // `DatabaseStore.open` would use the real disk.
  const store: DatabaseStore = Reflect.construct(DatabaseStore, [database, durability === 'sync'])
  atEnd(() => ticking(tick, store.close()))
  return { servers: [await served({ ...optionsOf(plan), store, clock })], stores: [store], tick }
}

async function cluster(plan: Plan, syncMs: SyncMs): Promise<Site> {
  const options = { hasManualTicks: true, version: 7, syncMs: (id: number) => syncMs(id - 1) }
  const cluster = await ServedMembers.start(plan.seed, options, optionsOf(plan))
  const { members } = cluster
  const tick = (): Promise<void> => {
    if (members.failures.length > 0) throw members.failures[0]
    members.tick()
    return members.quiet()
  }
  return { servers: ids.map((id) => cluster.server(id)), stores: ids.map((id) => members.store(id)), cluster, tick }
}

export const sites = { server, cluster }

/** Lets time pass until the work has ended. */
export async function ticking<Result>(tick: Site['tick'], work: Promise<Result>): Promise<Result> {
  let isOver = false
  void Promise.allSettled([work]).then(() => (isOver = true))
  for (let ms = 0; !isOver; ms += tickMs) {
    if (ms > 600_000) throw new Error('A start or a stop has not ended after ten minutes.')
    await tick()
  }
  return work
}
