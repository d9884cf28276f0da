// The server as the commands on an I/O thread see it: its own attachment to the database, and no state of other clients.
import { performance } from 'node:perf_hooks'
import type { Database } from '../../../lib/index.ts'
import type { Access } from '../auth/access.ts'
import { Caller, type Link, type ServerView } from '../commands/base/caller.ts'
import { resolveAll } from '../commands/base/resolved.ts'
import { commands } from '../commands/table.ts'
import { defaultLimits } from '../connection/limits.ts'
import type { Activity } from '../services/activity.ts'
import { Observers } from '../services/observers.ts'
import { Statistics } from '../services/statistics/statistics.ts'
import type { Databases } from '../store/databases.ts'
import { readsOf } from '../store/stand-alone.ts'
import type { Store } from '../store/store.ts'

const lacking = new Proxy(
  {},
  {
    get(_, name): never {
      throw new Error(`An I/O thread has no ${String(name)}.`)
    }
  }
)

/** Any other member throws. So a command that needs more is left to the main thread, and cannot take a wrong value. */
const partOf = <Whole>(members: Partial<Whole>): Whole => Object.setPrototypeOf(members, lacking)

export function threadViewOf(database: Database<Buffer, Buffer>, databases: Databases): ServerView {
  const reads = readsOf(databases)
  const { time } = database.history.context
  return partOf<ServerView>({
    commands: resolveAll(commands),
    limits: defaultLimits,
    observers: new Observers([]),
    statistics: new Statistics(),
    reads,
    store: partOf<Store>({
      reads,
      databases,
      expiryTime: time,
      cluster: undefined,
      shard: undefined,
      library: undefined
    }),
    cluster: undefined,
    forwarding: undefined,
    loadingMs: undefined,
    // The main thread gives no lease while one of these would concern a read.
    activity: partOf<Activity>({
      quota: partOf<Activity['quota']>({ refusalOf: () => undefined }),
      importGuard: partOf<Activity['importGuard']>({ refuses: () => false }),
      crossSlots: partOf<Activity['crossSlots']>({ begin: () => undefined })
    }),
    scripts: partOf<ServerView['scripts']>({ isBusy: false }),
    monotonicMs: () => performance.now(),
    random: Math.random
  })
}

export function threadCallerOf(server: ServerView, access: Access, database: number, version: 2 | 3): Caller {
  const link = partOf<Link>({ language: 'resp', version, isOnClusterPort: false, isDraining: false })
  Object.defineProperty(link, 'reservation', { value: undefined })
  return Object.assign(new Caller(0, server, link, { name: '', access }), { database })
}
