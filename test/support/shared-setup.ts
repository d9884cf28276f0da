// vitest runs this module before each file that shares its process with others, before setup.ts. A later file may
// replace the timers of the engine. A database that an earlier file has left open would use them too, and change the
// order of events.
import { afterAll, expect } from 'vitest'
import { takeOpenDatabases } from './open-databases.ts'

const { timers } = await import('../../lib/base/timers.ts')
const before = { ...timers }
afterAll(() => {
  expect(takeOpenDatabases(), 'the file must close its databases').toEqual([])
  expect({ ...timers }, 'the file must restore the timers of the engine').toEqual(before)
})
