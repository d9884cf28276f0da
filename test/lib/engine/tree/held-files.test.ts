import { beforeAll, expect, test } from 'vitest'
import { tableName } from '../../../../lib/disk/files.ts'
import { startTask, type Task } from '../../../../lib/disk/tasks.ts'
import { HeldFiles, type HeldFilesContext } from '../../../../lib/engine/tree/held-files.ts'
import { Machine, useMachineTime } from '../../support/machine.ts'

beforeAll(useMachineTime)

/** A disk on which a removal returns no space by itself. */
function watched() {
  const space = { freeBytes: 0 }
  const files = new Map<string, number>()
  const stat = async (path: string) => ({ links: 1, allocatedBytes: files.get(path.slice('/data/'.length)) })
  const disk = {
    freeBytes: async () => space.freeBytes,
    list: async () => [...files.keys()],
    storedBytes: (bytes: number) => bytes,
    stored: { stat }
  }
  const tree = { version: { levels: [] }, obsolete: new Map() }
  const context = { disk, directory: '/data', tree, isWatching: () => true, toleratedBytes: () => 0 }
  const held = new HeldFiles(context as unknown as HeldFilesContext)
  function* removal(): Task<void> {
    yield Promise.resolve(files.clear())
  }
  const remove = (bytes: number): Promise<void> => {
    files.set(tableName(1), bytes)
    space.freeBytes -= bytes
    return startTask(held.watch([1], removal()))
  }
  return { held, space, remove }
}

test('a holder that only a measurement shows is forgotten, and later each time', async () => {
  const machine = new Machine(1)
  const { held, space, remove } = watched()
  const minutesRemembered = async (): Promise<number> => {
    await remove(100)
    let minutes = 0
    for (; held.hasHolder && minutes < 100; minutes++) {
      await machine.sleep(60_000)
      await startTask(held.renew())
    }
    return minutes
  }
  expect([await minutesRemembered(), await minutesRemembered(), await minutesRemembered()]).toEqual([5, 20, 80])
  await remove(100)
  space.freeBytes += 100
  await startTask(held.renew())
  expect(await minutesRemembered()).toBe(5)
})

test('space that returns bit by bit between further removals leaves no holder', async () => {
  const { held, space, remove } = watched()
  await remove(1000)
  for (let i = 0; i < 10; i++) {
    space.freeBytes += 100
    await remove(100)
  }
  expect(held.bytes).toBe(1000)
  space.freeBytes += 1000
  await startTask(held.renew())
  expect(held.hasHolder).toBe(false)
})
