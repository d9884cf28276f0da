// vitest runs this module before each file that shares its process with others, before setup.ts. A later file may
// replace the timers of the engine. A database that an earlier file has left open would use them too, and change the
// order of events.
import { setImmediate as turn } from 'node:timers/promises'
import { afterAll, expect } from 'vitest'
import { takeOpenDatabases } from './open-databases.ts'

/** Whether something polls in every turn of the event loop. It would take a whole core during all later files. */
async function isPolling(): Promise<boolean> {
  for (let turns = 0; turns < 10_000; turns++) {
    if (!process.getActiveResourcesInfo().includes('Immediate')) return false
    await turn()
  }
  return true
}

const wasPolling = await isPolling()
const { timers } = await import('../../lib/base/timers.ts')
// These modules capture clocks. If a test loaded them under a fake one, the later files would depend on their order.
await import('../../lib/names/dialling.ts')
await import('../../server/base/net/clock.ts')
await import('../../server/client/clock.ts')
const before = { ...timers }
afterAll(async () => {
  expect(takeOpenDatabases(), 'the file must close its databases').toEqual([])
  expect({ ...timers }, 'the file must restore the timers of the engine').toEqual(before)
  if (!wasPolling) expect(await isPolling(), 'the file must end its polling loops').toBe(false)
})
