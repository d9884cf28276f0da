// Events and their listeners. Their types are checked by types.test.ts and published-types.test.ts.
import { expect, test, vi } from 'vitest'
import { type Events, open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'

test('listeners receive the details of their event until they are removed', async () => {
  await using db = await open(scratch())
  const flushes: Events['flush'][] = []
  const listener = (flush: Events['flush']): void => {
    flushes.push(flush)
  }
  expect(db.on('flush', listener)).toBe(db)
  await db.put('a', '1')
  await db.flush()
  db.off('flush', listener)
  await db.put('b', '2')
  await db.flush()
  expect(flushes).toEqual([{ tables: 1, bytes: expect.any(Number) }])
})

test('an unknown event name causes one warning, but no error', async () => {
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  await using db = await open(scratch(), { events: { flsh: () => {} } as never })
  const name: string = 'compacton'
  db.on(name, () => {}).on(name, () => {})
  db.on('error' as string, () => {}).on('stall', () => {})
  const said = warn.mock.calls.map(([text]) => text)
  warn.mockRestore()
  expect(said).toEqual([
    expect.stringContaining("varve has no event 'flsh'. Did you mean 'flush'? Events: stall, recovered, health,"),
    expect.stringContaining("varve has no event 'compacton'. Did you mean 'compaction'?"),
    expect.stringContaining("varve has no event 'error'")
  ])
  expect(said.join()).not.toContain('time-wanted')
})

test('a listener must be a function', async () => {
  await using db = await open(scratch())
  expect(() => db.on('flush', 'x' as never)).toThrow("The listener of 'flush' must be a function.")
  await expect(open(scratch(), { events: { flush: 5 } as never })).rejects.toMatchObject({
    code: 'VARVE_INVALID_ARGUMENT'
  })
})
