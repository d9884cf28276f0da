// The commands of `varve` on a directory whose shared owner keeps writing.
import { closeSync, openSync, readdirSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { type Database, open } from '../../../lib/index.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { varve } from '../../support/varve.ts'
import { patient } from './support/peers.ts'

async function busyOwner(): Promise<Database> {
  const db = await open(scratch(), { ...patient, memtableBytes: 64 << 10 })
  await db.hash('lake').set('depth', '12')
  let isOver = false
  const write = async () => {
    for (let i = 0; !isOver; i++) await db.put(`busy:${i % 100}`, 'v'.repeat(2000)).then(() => sleep(2))
  }
  const writing = write()
  atEnd(() => {
    isOver = true
    return writing.finally(() => db.close())
  })
  return db
}

async function run(args: readonly string[], cwd = scratch()): Promise<string> {
  const { code, stdout, stderr } = await varve(args, { cwd })
  expect(code, stdout + stderr).toBe(0)
  return stdout
}

test('backup and checkpoint copy to a path that is relative to the command', async () => {
  const [{ path }, cwd] = [await busyOwner(), scratch()]
  await run(['checkpoint', path, 'copy'], cwd)
  await run(['backup', path, 'backups', '--keep', '1'], cwd)
  await run(['restore', 'backups', 'restored'], cwd)
  for (const name of ['copy', 'restored']) {
    await using copy = await open(join(cwd, name))
    expect(await copy.hash('lake').get('depth')).toBe('12')
  }
})

test('verify, doctor and inspect find no damage', async () => {
  const db = await busyOwner()
  await db.flush()
  expect(await run(['verify', db.path])).toMatch(/\.sst.*files are well\nthe only collection is well/s)
  expect((await varve(['doctor', db.path])).stdout).toMatch(/option shared(.*well as far as checked){3}/s)
  expect(await run(['inspect', 'wal', db.path])).toContain('.wal')
})

test('compact merges the tables of the owner, and verify finds damage in them', async () => {
  await using db = await open(scratch(), patient)
  for (const value of ['old', 'new']) await db.put('key', value.repeat(100)).then(() => db.flush())
  expect(JSON.parse(await run(['compact', db.path, '--json']))).toMatchObject({ tablesBefore: 2, tables: 1 })
  const table = readdirSync(db.path).findLast((name) => name.endsWith('.sst')) as string
  const file = openSync(join(db.path, table), 'r+')
  writeSync(file, 'damage', 8)
  closeSync(file)
  expect(await varve(['verify', db.path])).toMatchObject({
    code: 1,
    stdout: expect.stringContaining(`DAMAGED  ${table}`)
  })
})

test.each(['all.jsonl', 'all.rdb'])(
  'export and import of %s keep a long list that is popped meanwhile',
  async (file) => {
    const [source, target, cwd] = [await busyOwner(), await busyOwner(), scratch()]
    const jobs = Array.from({ length: 3000 }, (_, i) => `${i}`.padEnd(1000))
    await Promise.all(jobs.map((job) => source.list('jobs').push(job)))
    await source.put('plain', 'value')
    await run(['export', file, '--dir', source.path], cwd)
    const first = target.list('jobs').shift({ waitMs: Number.POSITIVE_INFINITY })
    await run(['import', file, '--dir', target.path], cwd)
    expect([await first, ...(await target.list('jobs').slice())].map(Number)).toEqual(jobs.map(Number))
    expect(await target.get('plain')).toBe('value')
  }
)

test.each([
  [['repair'], 3, /stop all processes that share it/],
  [['serve', '--port', '0', '--data-dir'], 3, /stop all processes that share it/],
  [['compact', '--compression', 'zstd'], 2, /choose its compression/]
])('%j says why it cannot run', async (args, code, message) => {
  await using db = await open(scratch(), patient)
  expect(await varve([...args, db.path])).toMatchObject({ code, stderr: expect.stringMatching(message) })
})
