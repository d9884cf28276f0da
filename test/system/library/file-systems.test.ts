// Checks with strace that the bytes of every synced write are synced before its acknowledgement, on each file system.
// For a FUSE file system the calls of its server process are checked, because only they determine what reaches the
// disk. Further tests check the free space and the counts of reads on unusual file systems.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { inspectSyncs } from '../../../lib/repair/inspect.ts'
import { withTinyCache } from '../../lib/support/databases.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { tracked } from '../../support/varve.ts'
import { diskKinds, fileSystemsNeed, hasFileSystems, Mounts } from '../support/file-systems.ts'
import { accountOf, traceSyncs } from '../support/traced-syncs.ts'

const program = fileURLToPath(new URL('../support/synced-puts.mjs', import.meta.url))
const canTrace = hasCommand('strace') && spawnSync('strace', ['-o', '/dev/null', 'true']).status === 0
const isTraced = hasFileSystems && canTrace
const hasFuse = isTraced && hasCommand('fuse-overlayfs') && existsSync('/dev/fuse')
const needs = `${fileSystemsNeed}, and strace`

/** Sequential and concurrent writes. */
const loads = [
  { puts: 60, inFlight: 1 },
  { puts: 1600, inFlight: 32 }
] as const

async function trace(
  path: string,
  directory: string,
  { puts, inFlight }: (typeof loads)[number],
  [command = '', ...args]: readonly string[] = traceSyncs
): Promise<string> {
  const child = tracked(
    spawn(command, [...args, '-o', path, process.execPath, program, directory, String(puts), String(inFlight)], {
      stdio: ['ignore', 'ignore', 'inherit']
    })
  )
  expect(await once(child, 'close')).toEqual([0, null])
  return readFileSync(path, 'latin1')
}

function overlayOptions(mounts: Mounts): string {
  // The file system of the host may itself be an overlay, which cannot carry another one.
  const base = mounts.disk('ext4')
  const [lower, upper, work] = ['lower', 'upper', 'work'].map((name) => join(base, name)) as [string, string, string]
  for (const path of [lower, upper, work]) mkdirSync(path)
  return `lowerdir=${lower},upperdir=${upper},workdir=${work}`
}

function mountOf(kind: string, mounts: Mounts): string {
  if (kind === 'tmpfs') return mounts.mount(kind, '-t', kind, 'none')
  if (kind === 'overlay') return mounts.mount(kind, '-t', kind, '-o', overlayOptions(mounts), 'none')
  return mounts.disk(kind as 'ext4')
}

test.runIf(skipUnless('file systems', isTraced, needs)).each([...diskKinds, 'tmpfs', 'overlay'])(
  'on %s',
  async (kind) => {
    using mounts = new Mounts()
    const place = mountOf(kind, mounts)
    const isDirect = kind === 'ext4' || kind === 'xfs'
    expect((await inspectSyncs(place)).isDirect).toBe(isDirect)
    for (const load of loads) {
      const directory = join(place, `${load.inFlight}`)
      const { acknowledged, unsynced, direct } = accountOf(await trace(join(mounts.path, 'trace'), directory, load))
      expect({ acknowledged, unsynced }).toEqual({ acknowledged: load.puts, unsynced: [] })
      // Direct writes are used only on file systems where they are known to be safe.
      if (isDirect) expect(direct).toBeGreaterThan(load.puts / load.inFlight / 2)
      else expect(direct).toBe(0)
    }
  }
)

// Since Linux 6.13, querying the times of a file gives it a precise new time with its next write. Without a journal,
// the sync of that write must then write the inode too, which costs a third of the speed.
test.runIf(skipUnless('file systems', isTraced, needs))('syncing the log does not query its file times', async () => {
  using mounts = new Mounts()
  const calls = ['strace', '-f', '-qq', '--seccomp-bpf', '-e', 'trace=%stat,%lstat,%fstat,statx']
  const text = await trace(join(mounts.path, 'trace'), mounts.directory('data'), { puts: 60, inFlight: 1 }, calls)
  const ofLogs = text.split('\n').filter((line) => line.includes('.wal"'))
  expect(ofLogs.length).toBeGreaterThan(60)
  expect(ofLogs.filter((line) => !/statx\(.* STATX_INO, /.test(line)).length).toBeLessThan(10)
})

async function untilMounted(path: string, server: ChildProcess): Promise<void> {
  while (server.exitCode === null && spawnSync('mountpoint', ['-q', path]).status !== 0) await sleep(20)
  expect(server.exitCode).toBeNull()
}

test.runIf(skipUnless('fuse-overlayfs', hasFuse, `fuse-overlayfs, and ${needs}`))('on fuse-overlayfs', async () => {
  for (const load of loads) {
    using mounts = new Mounts()
    const place = mounts.directory('fuse')
    const ofFiles = join(mounts.path, 'trace-of-files')
    const [command = '', ...args] = traceSyncs
    const server = tracked(
      spawn(command, [...args, '-o', ofFiles, 'fuse-overlayfs', '-f', '-o', overlayOptions(mounts), place], {
        stdio: 'ignore'
      })
    )
    const ended = once(server, 'close')
    await untilMounted(place, server)
    mounts.note(place)
    const own = await trace(join(mounts.path, 'trace'), join(place, 'data'), load)
    mounts.unmount(place)
    await ended
    const { acknowledged, unsynced } = accountOf(own, readFileSync(ofFiles, 'latin1'))
    expect({ acknowledged, unsynced }).toEqual({ acknowledged: load.puts, unsynced: [] })
  }
})

test.runIf(skipUnless('file systems', isTraced, needs))(
  'a file system without a size limit never counts as full',
  async () => {
    using mounts = new Mounts()
    const directory = join(mounts.mount('tmpfs', '-t', 'tmpfs', '-o', 'size=0', 'none'), 'data')
    for (let round = 0; round < 3; round++) {
      await using db = await open(directory, { memtableBytes: 64 << 10 })
      for (let i = 0; i < 200; i++) await db.put(`key ${round} ${i}`, 'v'.repeat(1_000), { sync: i % 10 === 0 })
      await db.flush()
      expect([db.health, await db.count()]).toEqual(['ok', 200 * (round + 1)])
    }
  }
)

/** Reads a database in each way, and checks which source the blocks are counted for. */
async function checkBlockSources(place: string, canEvict: boolean): Promise<void> {
  const keys = Array.from({ length: 2000 }, (_, i) => `key ${1000 + i}`)
  const distant = keys.filter((_, i) => i % 100 === 50)
  for (const [name, options] of Object.entries({ plain: {}, encrypted: { encryptionKey: Buffer.alloc(32, 1) } })) {
    const directory = join(place, name)
    await using db = await open(directory, withTinyCache({ ...options, compression: 'none' }, 0))
    await db.batch(keys.map((key) => ({ type: 'put', key, value: 'v'.repeat(1000) })))
    await db.compact()
    const tables = readdirSync(directory).flatMap((file) => (file.endsWith('.sst') ? [join(directory, file)] : []))
    const sourcesOf = async (read: () => unknown) => {
      const before = db.stats().reads
      await read()
      const { blocksFromDisk, blocksFromPageCache } = db.stats().reads
      return { disk: blocksFromDisk - before.blocksFromDisk, cache: blocksFromPageCache - before.blocksFromPageCache }
    }
    const gets = [() => db.getMany(distant), () => distant.map((key) => db.getSync(key))]
    for (const read of canEvict ? gets : []) {
      for (const table of tables) expect(spawnSync('dd', [`if=${table}`, 'iflag=nocache', 'count=0']).status).toBe(0)
      expect(await sourcesOf(read)).toEqual({ disk: distant.length, cache: 0 })
    }
    for (const table of tables) readFileSync(table)
    for (const read of gets) expect(await sourcesOf(read)).toEqual({ disk: 0, cache: distant.length })
    expect((await sourcesOf(() => db.values().all())).disk).toBe(0)
  }
}

test.runIf(skipUnless('file systems', isTraced, needs)).each(['tmpfs', 'overlay'])(
  'cached pages do not count as reads from the disk on %s',
  async (kind) => {
    using mounts = new Mounts()
    await checkBlockSources(mountOf(kind, mounts), kind !== 'tmpfs')
  }
)

test.runIf(skipUnless('fuse-overlayfs', hasFuse, `fuse-overlayfs, and ${needs}`))(
  'cached pages do not count as reads from the disk on FUSE',
  async () => {
    using mounts = new Mounts()
    const place = mounts.directory('fuse')
    const server = tracked(spawn('fuse-overlayfs', ['-f', '-o', overlayOptions(mounts), place], { stdio: 'ignore' }))
    const ended = once(server, 'close')
    await untilMounted(place, server)
    mounts.note(place)
    await checkBlockSources(place, true)
    mounts.unmount(place)
    await ended
  }
)
