// Tests caches on a simulated disk with virtual time: the size of their files, faults, and closing.
import { expect, test } from 'vitest'
import native from '#native'
import { mixed } from '../../../lib/base/hash.ts'
import { atEnd } from '../../support/cleanup.ts'
import { keyAt, keysFrom, putAll, valueFor } from '../support/caches.ts'
import { directory, filesOf, Machine, useMachineTime } from '../support/machine.ts'

useMachineTime()

function newMachine(): Machine {
  const machine = new Machine(1)
  atEnd(() => machine.release())
  return machine
}

test.each([
  ['ascending', (number: number) => number],
  ['random', (number: number) => (mixed(number) >>> 0) % 1e7]
])('with %s keys, the inputs and outputs of compactions stay within twice the bound', async (_, place) => {
  const [machine, maxBytes] = [newMachine(), 16 << 20]
  const db = await machine.run(machine.open({ compression: 'none' }))
  const cache = db.space('cache', { maxBytes })
  let peakBytes = 0
  db.on('compaction', ({ bytesRead }) => {
    peakBytes = Math.max(
      peakBytes,
      db.stats().levels.reduce((sum, { bytes }) => sum + bytes, bytesRead)
    )
  })
  for (let start = 0; start < 16_000; start += 100) {
    const keys = Array.from({ length: 100 }, (_, at) => keyAt(place(start + at)))
    await machine.run(putAll(cache, keys, 3000))
  }
  await machine.run(db.close())
  expect(peakBytes / maxBytes).toBeGreaterThan(1)
  expect(peakBytes / maxBytes).toBeLessThan(2)
})

test('with lists that expire, the inputs and outputs of compactions stay within twice the bound', async () => {
  const [machine, maxBytes] = [newMachine(), 16 << 20]
  let [nowMs, peakBytes] = [1e12, 0]
  const db = await machine.run(machine.open({ compression: 'none', clock: () => nowMs }))
  const cache = db.space('cache', { maxBytes })
  db.on('compaction', ({ bytesRead }) => {
    peakBytes = Math.max(
      peakBytes,
      db.stats().levels.reduce((sum, { bytes }) => sum + bytes, bytesRead)
    )
  })
  const elements = Array<string>(50).fill(valueFor(4000))
  for (const key of keysFrom(0, 160)) {
    await machine.run(Promise.all([cache.list(key).pushMany(elements), cache.touch(key, { ttl: 70 })]))
    nowMs++
  }
  await machine.run(db.close())
  expect(peakBytes / maxBytes).toBeGreaterThan(1)
  expect(peakBytes / maxBytes).toBeLessThan(2)
})

test('a process that writes once and closes evicts too', async () => {
  const machine = newMachine()
  for (const [options, keys] of [
    [{}, keysFrom(0, 300)],
    [{ maxBytes: 100_500 }, [keyAt(300)]]
  ] as const) {
    const db = await machine.run(machine.open({}))
    await machine.run(Promise.all([putAll(db.space('cache', options), keys), db.close()]))
  }
  const db = await machine.run(machine.open({}))
  expect(await machine.run(db.space('cache').keys().all())).toEqual(keysFrom(201, 301))
  await machine.run(db.close())
})

test('the collections of other spaces do not count as garbage of a cache', async () => {
  const machine = newMachine()
  const db = await machine.run(machine.open({ compression: 'none' }))
  const fields = new Map(keysFrom(0, 200).map((field) => [field, valueFor(100)]))
  await machine.run(db.space('cache', { maxBytes: 100_500 }).hash('hash').setMany(fields))
  for (const start of [0, 25]) {
    for (const key of keysFrom(start, start + 25)) await machine.run(db.hash(key).setMany(fields))
    await machine.run(db.flush().then(() => db.drain()))
  }
  const [level0, ...deeper] = db.stats().levels
  await machine.run(db.close())
  expect(level0?.bytes).toBeGreaterThan(500_000)
  expect(deeper.filter(({ bytes }) => bytes > 0)).toEqual([])
})

test('a damaged table is reported, and holds up neither puts nor close', async () => {
  const machine = newMachine()
  const first = await machine.run(machine.open({ compression: 'none' }))
  await machine.run(putAll(first.space('cache'), keysFrom(0, 300)).then(() => first.flush()))
  await machine.run(first.close())
  for (const [name, bytes] of await filesOf(machine))
    if (bytes.length > 200_000 && !name.endsWith('.wal'))
      native.memoryOverwrite(machine.fs, `${directory}/${name}`, bytes.fill(0, 150_000, 150_100))
  const db = await machine.run(machine.open({}))
  const errors: unknown[] = []
  db.on('background-error', (event) => errors.push(event))
  const cache = db.space('cache', { maxBytes: 100_500 })
  for (const start of [300, 400, 500]) await machine.run(putAll(cache, keysFrom(start, start + 100)), 0)
  await machine.run(db.drain().then(() => db.close()))
  expect(errors[0]).toMatchObject({ what: 'eviction', error: { code: 'VARVE_CORRUPTION' } })
})

test('an eviction that meets a full disk is repeated when there is room', async () => {
  const machine = newMachine()
  const db = await machine.run(machine.open({}))
  const errors: unknown[] = []
  db.on('background-error', (event) => errors.push(event))
  await machine.run(putAll(db.space('cache'), keysFrom(0, 300)))
  native.memoryFaults(machine.fs, { atCall: 1, forever: true, errno: 28 })
  const cache = db.space('cache', { maxBytes: 100_500 })
  await machine.run(db.drain())
  expect(errors[0]).toMatchObject({ what: 'eviction', error: { code: 'VARVE_DISK_FULL' } })
  native.memoryFaults(machine.fs, null)
  await machine.sleep(10_000)
  expect(db.stats().caches?.[0]?.evictedKeys).toBe(200)
  expect(await machine.run(cache.keys().all())).toEqual(keysFrom(200, 300))
  await machine.run(db.close())
})
