// A failed assertion in background work stops the writes, and leaves a directory that opens with all its data.
import { expect, test, vi } from 'vitest'
import { assert } from '../../../../lib/base/assert.ts'
import { Database } from '../../../../lib/database/database.ts'
import { Machine, useMachineTime } from '../../support/machine.ts'

test.each(['flush', 'compaction'] as const)('a failed assertion in a %s poisons the database', async (work) => {
  useMachineTime()
  const machine = new Machine(1)
  const onPoison = vi.fn()
  const db = await machine.run(machine.open({ events: { poisoned: onPoison, 'background-error': () => {} } }))
  await machine.run(db.put('a', '1').then(() => db.flush()))
  await machine.run(db.put('a', '2'))
  if (work === 'compaction') await machine.run(db.flush())
  vi.spyOn(Database.componentsOf(db).tree, 'open').mockImplementationOnce(async () => assert(false, 'a rule holds'))

  const poisoned = { code: 'VARVE_POISONED', message: expect.stringContaining('Internal error in varve: a rule holds') }
  await expect(machine.run(work === 'flush' ? db.flush() : db.compact())).rejects.toMatchObject(poisoned)
  expect(onPoison).toHaveBeenCalledOnce()
  await expect(machine.run(db.put('b', '1'))).rejects.toMatchObject(poisoned)
  expect(await machine.run(db.get('a'))).toBe('2')
  await machine.run(Promise.allSettled([db.close()]))

  const again = await machine.run(machine.open({}))
  expect(await machine.run(again.iterator().all())).toEqual([['a', '2']])
  await machine.run(again.close())
})
