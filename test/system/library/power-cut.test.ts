// Cuts the power under real file systems. Every write that was acknowledged as synced must be there. Of the later
// writes, each writer's keys must have the state after one of them. No cut may make the database report corruption.
//
// There are two kinds of cuts: the kernel shuts the file system down, which leaves the disk unchanged; and simulated
// drives lose all or a part of their write cache.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { appendFileSync, existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { verify } from '../../../lib/repair/verify.ts'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { layoutAt } from '../../support/layouts.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { skipUnless } from '../../support/skip.ts'
import { tracked } from '../../support/varve.ts'
import { Drive, drivesNeed, hasDrives } from '../support/drive.ts'
import { diskKinds } from '../support/file-systems.ts'
import { hasPowerSwitch, PowerDisk, powerSwitchNeeds } from '../support/power.ts'
import { Expected, type Plan, WritingProcess } from '../support/rounds.ts'
import { collectionWriter } from '../support/workload.mjs'

const cuts = campaign('power cuts', { short: 4, long: 200, instrumented: 2 })
const seed = seedOf('power cuts')
const random = randomOf(seed)
const { below, oneOf } = drawsOf(random)

const newCounts = () => ({ cuts: 0, inRecovery: 0, acknowledged: 0, writersStopped: 0, valueFiles: 0 })
type Counts = ReturnType<typeof newCounts>

interface Disk {
  readonly directory: string
  cut(seed: number): void
  restore(): void
}

function planOf(directory: string, round: number): Plan {
  return {
    directory,
    seed,
    round,
    writers: 1 + below(4),
    window: oneOf([1, 4, 16]),
    syncShare: oneOf([0.05, 0.2, 0.5, 0.98, 1]),
    writes: 0,
    hasCollections: round > 1,
    options: {
      durability: oneOf(['interval', 'interval', 'sync', 'os'] as const),
      syncIntervalMs: oneOf([1, 10]),
      memtableBytes: oneOf([16 << 10, 64 << 10, 1 << 20]),
      tableBytes: 64 << 10,
      ...layoutAt(round)
    }
  }
}

/** Runs a plan until a number of acknowledgements, cuts the power, and restores it after the process has ended. */
async function cut(disk: Disk, counts: Counts, plan: Plan, acknowledgements: number): Promise<WritingProcess> {
  const child = new WritingProcess(plan)
  // Some processes are not killed at once: they see the disk fail and must acknowledge nothing more.
  const goesOn = plan.writers > 0 && below(2) === 0
  await child.listen(() => {
    const moment = plan.writers === 0 ? 'opening' : 'open'
    if (!child.isPowerOff && child.said.at(-1) === moment && child.acknowledged >= acknowledgements) {
      // An fdatasync that runs during the cut may report success; ext4 does that in a program of ten lines too. A
      // machine without power would report nothing, so later acknowledgements do not count.
      child.isPowerOff = true
      disk.cut(below(2 ** 31))
      if (!goesOn) child.kill()
    }
    if (/^(stopped|failed)/.test(child.said.at(-1) ?? '')) child.kill()
  })
  disk.restore()
  expect(child.isPowerOff).toBe(true)
  expect(child.said.filter((line) => line.startsWith('failed') && line !== 'failed VARVE_IO_ERROR')).toEqual([])
  // An operation on a collection reads before it writes.
  const errors = child.errors.filter(({ writer, code }) => writer !== collectionWriter || code !== 'VARVE_IO_ERROR')
  expect(errors.filter(({ code }) => code !== 'VARVE_POISONED')).toEqual([])
  if (child.errors.length > 0) counts.writersStopped++
  counts.cuts++
  counts.acknowledged += child.acknowledged
  return child
}

async function cutAgainAndAgain(name: string, disk: Disk): Promise<void> {
  mkdirSync(disk.directory)
  const counts = newCounts()
  const expected = new Expected()
  for (let round = 1; round <= cuts; round++) {
    const plan = planOf(disk.directory, round)
    const child = await cut(disk, counts, plan, below(300))
    while (below(4) === 0) {
      await cut(disk, counts, { ...plan, writers: 0 }, 0)
      counts.inRecovery++
    }
    await using db = await open(disk.directory)
    expect(await expected.look(db, 'durable', child)).toEqual([])
    counts.valueFiles += db.stats().values.files
    await db.close()
    expect(await verify(disk.directory)).toMatchObject({ ok: true })
  }
  const figures = { ...counts, lostUnsynced: expected.lost, collectionOperations: expected.collectionOperations }
  console.log(`${name}: ${JSON.stringify(figures)}`)
  report(name, figures)
  // Otherwise the cuts had no effect.
  if (isLong) expect(expected.lost).toBeGreaterThan(0)
  if (isLong) expect(counts.valueFiles).toBeGreaterThan(0)
}

const what = 'every write acknowledged as synced is there after a power cut'

test.runIf(skipUnless('power cuts', hasPowerSwitch, powerSwitchNeeds))(what, async () => {
  using disk = new PowerDisk()
  await cutAgainAndAgain('power cuts', disk)
})

test.runIf(skipUnless('power cuts of drives', hasDrives, drivesNeed)).each(diskKinds)(
  `${what} of a drive with %s`,
  { tags: 'long' },
  async (kind) => {
    await using disk = await Drive.start(kind)
    await cutAgainAndAgain(`power cuts of drives with ${kind}`, disk)
  }
)

const disks = [
  { name: 'a disk', needs: ['power cuts', hasPowerSwitch, powerSwitchNeeds], start: async () => new PowerDisk() },
  { name: 'a drive', needs: ['power cuts of drives', hasDrives, drivesNeed], start: () => Drive.start('ext4') }
] as const

// Other tests start processes in mount namespaces of their own, which begin with a copy of every mount.
for (const {
  name,
  needs: [skip, isThere, reason],
  start
} of disks) {
  const title = `${name} loses its power also if another mount namespace holds its file system`
  test.runIf(skipUnless(skip, isThere, reason))(title, async () => {
    await using disk = await start()
    const holder = tracked(spawn('unshare', ['--mount', 'sh', '-c', 'echo; cat']))
    await once(holder.stdout, 'data')
    disk.cut(seed)
    // This fails, or it changes only the kernel's cache.
    spawnSync('mkdir', [disk.directory])
    spawnSync('sync', ['--file-system', dirname(disk.directory)])
    disk.restore()
    expect(existsSync(disk.directory)).toBe(false)
    mkdirSync(disk.directory)
    holder.stdin.end()
    await once(holder, 'close')
  })
}

test.runIf(skipUnless('power cuts', hasPowerSwitch, powerSwitchNeeds))('a disk keeps only what was synced', () => {
  using disk = new PowerDisk()
  const file = `${disk.directory}.txt`
  writeFileSync(file, 'synced', { flush: true })
  appendFileSync(file, ' and cached')
  disk.cut()
  disk.restore()
  expect(readFileSync(file, 'utf8')).toBe('synced')
})
