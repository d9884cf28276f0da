// Tests caches on a simulated disk with virtual time: the size of their files, and closing.
import { expect, test } from 'vitest'
import { mixed } from '../../../lib/base/hash.ts'
import { atEnd } from '../../support/cleanup.ts'
import { keyAt, keysFrom, putAll } from '../support/caches.ts'
import { Machine, useMachineTime } from '../support/machine.ts'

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
