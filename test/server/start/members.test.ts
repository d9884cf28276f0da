// Tests that a key of the configuration has the same effect on a member of a cluster as on a single server.
import { expect, test } from 'vitest'
import type { Components } from '../../../lib/components/components.ts'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { type Effective, loadConfig } from '../../../server/base/config/load.ts'
import { logToLogger } from '../../../server/core/logging/log.ts'
import { keysAsNames } from '../../../server/start/listen.ts'
import { runServer, type Serving } from '../../../server/start/run.ts'
import { validate } from '../../../server/start/validation.ts'
import { scratch } from '../../support/directory.ts'

/** Turns on the parts that have keys, and gives the database no default value. */
async function configured(isMember: boolean): Promise<Effective> {
  const [port] = await steadyPorts(1)
  const text = JSON.stringify({
    server: { port: 0, threads: 7 },
    ...(isMember && { replication: { port }, peers: [{ host: '127.0.0.1', port }] }),
    storage: {
      data_dir: scratch(),
      cache_size: '200MiB',
      compression: 'zstd',
      disk_reserve: '3MiB',
      open_files: 77,
      history: '5MiB',
      log_expiries: true,
      encryption_key: 'ab'.repeat(32)
    },
    archive: { url: `file://${scratch()}`, every: '3s', base_every: '2h', keep: '3d' },
    http: { port: 0, rest: true, rest_token: 'token' }
  })
  const loaded = loadConfig({ file: { name: 'varve.yaml', text } })
  if (!loaded.ok) throw new Error(loaded.faults.join('\n'))
  return loaded
}

async function whileServing<Result>(effective: Effective, look: (serving: Serving) => Result): Promise<Result> {
  let onServing: (serving: Serving) => void = () => {}
  const seen = new Promise<Result>((resolve) => (onServing = (serving) => resolve(look(serving))))
  const log = logToLogger('error', undefined)
  await runServer({ effective, log, names: keysAsNames, onListening: () => seen, onServing, onRejoin: () => {} })
  return seen
}

/** A copy that calls `onRead` with the path of each value that is read. */
function watched<T extends object>(object: T, onRead: (path: string) => void, prefix = ''): T {
  const copy = {}
  for (const [name, value] of Object.entries(object)) {
    const isSection = value?.constructor === Object
    const child = isSection ? watched(value, onRead, `${prefix}${name}.`) : value
    const get = (): unknown => {
      if (!isSection) onRead(prefix + name)
      return child
    }
    Object.defineProperty(copy, name, { get, enumerable: true })
  }
  return copy as T
}

/** The values that a member reads only to validate them, or never. */
async function unusedValues(): Promise<string[]> {
  const loaded = await configured(true)
  const counts = new Map<string, number>()
  let step = 0
  const config = watched(loaded.config, (path) => counts.set(path, (counts.get(path) ?? 0) + step))
  JSON.stringify(config)
  step = -1
  validate({ ...loaded, config })
  step = 1
  await whileServing({ ...loaded, config }, ({ server }) => server.view.consoleUrl?.())
  return [...counts].flatMap(([path, count]) => (count > 0 ? [] : path))
}

test('a member uses every value of the configuration, except those that this test explains', async () => {
  // Only a shard connects to etcd and moves slots.
  const ofShards = ['user', 'password', 'ca', 'cert', 'key'].map((name) => `etcd.${name}`).concat('moveBytesPerSecond')
  // The validation refuses every durability but that of a cluster.
  const fixed = ['storage.durability']
  // The program that runs the server opens the log.
  const ofLog = ['logging.level', 'logging.format']
  expect(await unusedValues()).toEqual([...ofShards.map((name) => `shards.${name}`), ...fixed, ...ofLog])
})

test('the database of a member has the settings of that of a single server', async () => {
  const settingsOf = async (isMember: boolean) =>
    whileServing(await configured(isMember), ({ served }) => {
      const { components } = served.database as unknown as { components: Components }
      // Only a single server listens for 'time-ahead', because a cluster keeps expiring.
      const { given: _, durability: __, events: ___, archive, ...settings } = components.settings
      return {
        ...settings,
        archive: { ...archive, url: undefined, onProgress: undefined, onWait: typeof archive?.onWait }
      }
    })
  const member = await settingsOf(true)
  expect(member).toEqual(await settingsOf(false))
  expect(member).toMatchObject({ readThreads: 7, blockCacheBytes: 200 * 2 ** 20, limits: { openFilesMax: 77 } })
})
