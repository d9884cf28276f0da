// A database with more files than its pool of descriptors, and one whose process can open no file for a while.
import { constants } from 'node:os'
import { beforeAll, expect, test } from 'vitest'
import native from '#native'
import { verifyBackupIn } from '../../../../lib/backup/copies/backups.ts'
import type { Database } from '../../../../lib/database/database.ts'
import { repairIn } from '../../../../lib/repair/repair.ts'
import { campaign } from '../../../support/campaign.ts'
import { directory, filesOf, Machine, useMachineTime } from '../../support/machine.ts'

beforeAll(useMachineTime)

const options = { memtableBytes: 16 << 10, tableBytes: 32 << 10, blockCacheBytes: 0, compression: 'none' } as const
const pooled = { ...options, limits: { openFilesMax: 2 } }
const shortage = { code: 'VARVE_IO_ERROR', message: expect.stringMatching(/open files.*ulimit -n/) }
const keys = Array.from({ length: 24 }, (_, i) => `key${10 + i}`)
const entriesOf = (round: string): [string, string][] => keys.map((key) => [key, (round + key).repeat(1000)])
const stride = campaign('descriptors', { short: 11, long: 1, instrumented: 11 })

/** From the given open on, no file can be opened. */
function starve({ fs }: Machine, atCall = 1): void {
  native.memoryFaults(fs, { atCall, forever: true, operations: 1, errno: constants.errno.EMFILE })
}

async function fill(db: Database, round: string): Promise<void> {
  for (const [key, value] of entriesOf(round)) await db.put(key, value)
  await db.flush()
}

test('an iterator and a snapshot read closed files that compactions have replaced', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(pooled))
  await machine.run(fill(db, 'a'))
  const [iterator, snapshot] = [db.iterator(), db.snapshot()]
  const first = await machine.run(iterator.next())
  await machine.run(fill(db, 'b').then(() => db.compact()))
  native.memoryFaults(machine.fs, { atCall: 0, operations: 1 })
  expect([first, ...(await machine.run(iterator.all()))]).toEqual(entriesOf('a'))
  expect(await machine.run(db.iterator({ snapshot }).all())).toEqual(entriesOf('a'))
  expect(keys.map((key) => [key, db.getSync(key)])).toEqual(entriesOf('b'))
  expect(native.memoryCalls(machine.fs)).toBeGreaterThan(10)
  await machine.run(db.close())
})

test('a get leaves the opening of a file to a thread', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(pooled))
  await machine.run(fill(db, 'a').then(() => db.compact()))
  native.memoryFaults(machine.fs, { atCall: 0, operations: 1 })
  const values = Promise.all(keys.map((key) => db.get(key)))
  await new Promise(setImmediate)
  expect(native.memoryCalls(machine.fs)).toBe(0)
  expect(await machine.run(values)).toEqual(entriesOf('a').map(([, value]) => value))
  expect(native.memoryCalls(machine.fs)).toBeGreaterThan(0)
  await machine.run(db.close())
})

test.each(['by itself', 'at resume'])('writes reject without descriptors, and go on %s', async (way) => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(options))
  const events: string[] = []
  for (const name of ['stall', 'recovered'] as const)
    db.on(name, ({ reason }) => void (reason === 'descriptors' && events.push(name)))
  starve(machine)
  await expect(machine.run(fill(db, 'a'))).rejects.toMatchObject(shortage)
  for (const call of [() => db.del('key10'), () => db.flush(), () => db.resume()])
    await expect(machine.run(call())).rejects.toMatchObject(shortage)
  expect([db.health, events]).toEqual(['stopped', ['stall']])
  native.memoryFaults(machine.fs, null)
  await (way === 'at resume' ? machine.run(db.resume()) : machine.sleep(1000))
  expect([db.health, events]).toEqual(['ok', ['stall', 'recovered']])
  await machine.run(fill(db, 'b'))
  expect(await machine.run(db.iterator().all())).toEqual(entriesOf('b'))
  await machine.run(db.close())
})

test('a shortage that begins at any open poisons nothing, and sets no table aside', async () => {
  for (let atCall = 1, hasFailed = true; hasFailed; atCall += stride) {
    const machine = new Machine(1)
    const db = await machine.run(machine.open(pooled))
    const work = (): Promise<void> => fill(db, 'a').then(() => db.compact())
    starve(machine, atCall)
    await machine.run(work().catch((error) => expect(error).toMatchObject(shortage)))
    hasFailed = native.memoryCalls(machine.fs) >= atCall
    native.memoryFaults(machine.fs, null)
    await machine.run(db.resume().then(work))
    starve(machine)
    await machine.run(db.close())
    native.memoryFaults(machine.fs, null)
    const again = await machine.run(machine.open(pooled))
    expect(await machine.run(again.iterator().all())).toEqual(entriesOf('a'))
    await machine.run(again.close())
    machine.release()
  }
})

test('verify and repair do not take a file that they cannot open for damaged', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(pooled))
  await machine.run(fill(db, 'a').then(() => db.close()))
  const before = await filesOf(machine)
  const repair = () => repairIn(directory, {}, machine.environment)
  for (const atCall of [3, 6, 9]) {
    for (const call of [() => machine.verify(), repair]) {
      starve(machine, atCall)
      await expect(machine.run<unknown>(call())).rejects.toMatchObject(shortage)
    }
  }
  native.memoryFaults(machine.fs, null)
  expect(await filesOf(machine)).toEqual(before)
})

test('verifyBackup does not take a file that it cannot open for damaged', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open(pooled))
  await machine.run(db.put('a', 'b').then(() => db.backup('/backups')))
  await machine.run(db.close())
  const verify = () => machine.run(verifyBackupIn('/backups', {}, machine.environment))
  native.memoryFaults(machine.fs, { atCall: 0, operations: 1 })
  expect((await verify()).ok).toBe(true)
  const opens = native.memoryCalls(machine.fs)
  expect(opens).toBeGreaterThan(1)
  for (let atCall = 1; atCall <= opens; atCall++) {
    // The catalogues are read again after a failure, so only this one open may fail.
    native.memoryFaults(machine.fs, { atCall, operations: 1, errno: constants.errno.EMFILE })
    await expect(verify()).rejects.toMatchObject(shortage)
  }
})

test('a write restarts the build of an index that has found no descriptor', async () => {
  const machine = new Machine(1)
  const db = await machine.run(machine.open({ ...pooled, valueEncoding: 'json' }))
  const put = (key: string, n: number) => machine.run(db.put(key, { n, text: key.repeat(1000) } as never))
  for (const [n, key] of keys.entries()) await put(key, n)
  await machine.run(db.compact())
  const { ready } = db.index('n', 'n', { unique: true })
  starve(machine)
  await expect(machine.run(ready)).rejects.toMatchObject(shortage)
  native.memoryFaults(machine.fs, null)
  await expect(put('new', 7)).rejects.toThrow("The unique index 'n' is not built")
  await expect(put('new', 7)).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
  await put('new', -1)
  await machine.run(db.close())
})
