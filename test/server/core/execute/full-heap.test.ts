// A request that is refused at a pause because the heap is full has written nothing.
import { expect, onTestFinished, test, vi } from 'vitest'
import { Workspace } from '../../../../lib/engine/write/workspace/workspace.ts'
import { databaseStore } from '../../support/served.ts'
import { searching } from '../commands/search/support/searching.ts'

/** Lets a request seem to fill the heap whenever `isFull` says so. */
function fillHeap(isFull: () => boolean): void {
  const v8 = process.getBuiltinModule('node:v8')
  const statistics = { ...v8.getHeapStatistics(), used_heap_size: 2 ** 50 }
  const spies = [
    vi.spyOn(v8, 'getHeapStatistics').mockReturnValue(statistics),
    vi.spyOn(Workspace.prototype, 'heapBytes', 'get').mockImplementation(() => (isFull() ? 2 ** 50 : 0))
  ]
  onTestFinished(() => {
    for (const spy of spies) spy.mockRestore()
  })
}

test('a refusal during a query ends its whole transaction', async () => {
  const { send } = await searching()
  await send('VARVE.INDEX CREATE f')
  await send('SET k', JSON.stringify({ f: Array.from({ length: 20_000 }, (_, i) => i) }))
  for (const line of ['MULTI', 'SET other 1', 'VARVE.QUERY WHERE f = 1 KEYS']) await send(line)
  let pauses = 0
  fillHeap(() => ++pauses === 2)
  expect(String(await send('EXEC'))).toContain('fills the heap')
  expect(await send('EXISTS other')).toBe(0)
})

test('a request is not refused while its writes are being stored', async () => {
  const store = await databaseStore()
  const { send } = await searching({ store })
  await send('FT.CREATE i SCHEMA tag TAG')
  await Promise.all(Array.from({ length: 1_200 }, (_, i) => send(`HSET k${i} tag a`)))
  const decide = store.decide.bind(store)
  let [isStoring, commits] = [false, 0]
  vi.spyOn(store, 'decide').mockImplementation((decision, options) => {
    if (decision.workspace === undefined) return decide(decision, options)
    isStoring = true
    commits++
    return decide(decision, options).finally(() => {
      isStoring = false
    })
  })
  fillHeap(() => isStoring)
  expect([await send('FT.DROPINDEX i DD'), await send('DBSIZE')]).toEqual(['OK', 0])
  expect(commits).toBeGreaterThan(1)
})

test('a refusal after a part is stored says so', async () => {
  const store = await databaseStore()
  const { send } = await searching({ store })
  await send('FT.CREATE i SCHEMA tag TAG')
  await Promise.all(Array.from({ length: 1_200 }, (_, i) => send(`HSET k${i} tag a`)))
  const decide = vi.spyOn(store, 'decide')
  fillHeap(() => decide.mock.calls.some(([{ workspace }]) => workspace?.writes.some(({ space }) => space === 0)))
  expect(String(await send('FT.DROPINDEX i DD'))).toMatch(/ERR The \w+ fills the heap .* A part of it is written/)
  expect(await send('DBSIZE')).toBeLessThan(1_200)
})
