// Four processes of an application share a database under a process manager, while their owner is killed again and again.
import { spawn } from 'node:child_process'
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { open, verify } from '../../../lib/index.ts'
import { fetchTools } from '../../../scripts/support/tools.mjs'
import { campaign, report } from '../../support/campaign.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { isWindows, skipUnless } from '../../support/skip.ts'
import { runNode } from '../../support/varve.ts'

const kills = campaign('kills of a shared owner', { short: 3, long: 50 })
const application = join(import.meta.dirname, 'support/application.mjs')

test('under node:cluster, no acknowledged write is lost or doubled', async () => {
  const folder = scratch()
  const args = [join(import.meta.dirname, 'support/primary.mjs'), application]
  const primary = spawn(process.execPath, args, {
    env: { ...process.env, APPLICATION_FOLDER: folder },
    stdio: 'inherit'
  })
  atEnd(() => primary.kill('SIGKILL'))
  await check('node:cluster', folder, await killOwners(folder))
})

test.runIf(skipUnless('Unix sockets', !isWindows, 'on Windows, PM2 has one daemon for all homes'))(
  'under PM2, no acknowledged write is lost or doubled',
  { tags: 'long' },
  async () => {
    const program = join(fetchTools('pm2', ['pm2@7.1.5']), 'node_modules/pm2/bin/pm2')
    const [folder, home] = [scratch(), scratch()]
    // Without this file and these variables, PM2 asks its makers for the latest version, or reports to them.
    writeFileSync(join(home, 'touch'), '')
    const offline = { PM2_DISABLE_VERSION_CHECK: 'true', PM2_DISCRETE_MODE: 'true', PM2_NO_INTERACTION: 'true' }
    const env = { ...offline, PM2_HOME: home, APPLICATION_FOLDER: folder }
    const pm2 = (...args: string[]) => runNode([program, ...args], { env, cwd: home })
    atEnd(() => pm2('kill'))
    const app = { script: application, instances: 4, exec_mode: 'cluster', max_restarts: 1000, vizion: false }
    writeFileSync(join(home, 'apps.json'), JSON.stringify({ apps: [app] }))
    expect(await pm2('start', 'apps.json')).toMatchObject({ code: 0 })
    await check('PM2', folder, await killOwners(folder))
  }
)

interface Journal {
  readonly pid: number
  readonly text: string
}

const valuesOf = (journals: readonly Journal[], word: string): string[] =>
  journals.flatMap(({ text }) =>
    [...text.matchAll(new RegExp(`^${word} (.*)\n`, 'gm'))].map((line) => line[1] as string)
  )

async function killOwners(folder: string): Promise<Journal[]> {
  const killed = new Set<number>()
  const pids = () =>
    readdirSync(folder).flatMap((name) => (name.endsWith('.journal') ? [Number.parseInt(name, 10)] : []))
  const read = (pid: number): Journal => ({ pid, text: readFileSync(join(folder, `${pid}.journal`), 'latin1') })
  const untilAll = async (holds: (journal: Journal) => boolean): Promise<Journal[]> => {
    for (; ; await sleep(20)) {
      const living = pids().flatMap((pid) => (killed.has(pid) ? [] : [read(pid)]))
      expect(valuesOf(living, 'failed')).toEqual([])
      expect(living.length, 'a process has ended by itself').toBeLessThanOrEqual(4)
      if (living.length === 4 && living.every(holds)) return living
    }
  }
  for (;;) {
    const before = await untilAll(() => true)
    const living = await untilAll(({ pid, text }) => {
      const since = [{ pid, text: text.slice(before.find((one) => one.pid === pid)?.text.length) }]
      return ['counted', 'pushed', 'took'].every((word) => valuesOf(since, word).length >= 10)
    })
    const owners = living.filter((journal) => valuesOf([journal], 'owns').length > 0).map(({ pid }) => pid)
    expect(owners).toHaveLength(1)
    if (killed.size === kills) break
    killed.add(owners[0] as number)
    process.kill(owners[0] as number, 'SIGKILL')
  }
  writeFileSync(join(folder, 'stop'), '')
  await untilAll(({ text }) => text.includes('closed'))
  return pids().map(read)
}

async function check(manager: string, folder: string, journals: readonly Journal[]): Promise<void> {
  const noted = (word: string): string[] => valuesOf(journals, word)
  const doubled = (values: readonly string[]): number => values.length - new Set(values).size
  const lost = (word: string, stored: ReadonlySet<string>): string[] => noted(word).filter((one) => !stored.has(one))
  expect((await verify(join(folder, 'data'))).ok).toBe(true)
  await using db = await open(join(folder, 'data'))

  const counter = Number(await db.get('counter'))
  const [counts, attempts] = [noted('counted'), noted('counting').length]
  expect(doubled(counts)).toBe(0)
  expect(counts.filter((count) => Number(count) > counter)).toEqual([])
  expect(counter).toBeLessThanOrEqual(attempts)
  // Each process has one increment in flight when an owner dies.
  expect(attempts - counts.length).toBeLessThanOrEqual(4 * kills)

  const done = await db.list('done').slice()
  const jobs = [...done, ...(await db.list('jobs').slice())]
  expect([doubled(jobs), doubled(noted('took'))]).toEqual([0, 0])
  expect([lost('pushed', new Set(jobs)), lost('took', new Set(done))]).toEqual([[], []])
  expect(done.length - noted('took').length).toBeLessThanOrEqual(4 * kills)

  const receipts = (await db.keys({ prefix: 'receipt:' }).all()).map((key) => key.slice('receipt:'.length))
  expect(Number(await db.get('booked'))).toBe(receipts.length)
  expect(lost('booked', new Set(receipts))).toEqual([])

  const [unknown, conflicts] = [noted('unknown').length, noted('conflict').length]
  const figures = { kills, counter, acknowledged: counts.length, jobs: jobs.length, commits: receipts.length }
  report(`shared under ${manager}`, { ...figures, unknown, conflicts })
}
