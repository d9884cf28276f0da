// Tests the puts that belong to a removal on full disks, and that the subkeys of collections get no special treatment.
import { expect, test, vi } from 'vitest'
import native from '#native'
import { freedBytesMin } from '../../../../lib/base/memory.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { type Ask, connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'
import { table } from './support/commands.ts'

async function expectOnlyRemovals(ask: Ask): Promise<void> {
  expect(await ask('GROW k')).toMatch(/^-MISCONF/)
  expect([await ask('SHRINK k'), await ask('SLOWSHRINK k')]).toEqual([':-1', ':-2'])
  expect(await ask('EVAL', "return redis.call('shrink', 'k')", 0)).toBe(':-3')
  for (const line of ['MULTI', 'SHRINK k', 'GROW k']) await ask(line)
  expect(await ask('EXEC')).toMatch(/^-MISCONF/)
  expect(await ask('GET k')).toBe('$2 -3')
}

test('a single server with a full disk accepts removals, and tells a session to go on without its record', async () => {
  const path = scratch()
  const roomy = await DatabaseStore.open(path)
  const first = await served({ store: roomy })
  const id = /\d+-[0-9a-f]{16}/.exec(await (await connectTo(first.address))('VARVE.SESSION OPEN'))?.[0]
  await first.stop(0)
  await roomy.close()
  const store = await databaseStore(path, { diskReserveBytes: 2 ** 52 })
  await expect.poll(() => store.database.health, { timeout: 30_000, interval: 5 }).toBe('stopped')
  const ask = await connectTo((await served({ store, commands: table })).address)
  expect(await ask(`VARVE.ONCE ${id} 1 1 SHRINK k`)).toBe('-NOSESSION the disk has no room for the session')
  await expectOnlyRemovals(ask)
})

test.each([1, 2])('a cluster with full disks accepts removals at member %i', async (id) => {
  let freeBytes: number | undefined
  const engine = { memtableBytes: 256 << 10, tableBytes: 256 << 10, limits: { diskReserveBytes: 256 << 10 } }
  const cluster = await ServedMembers.start(
    seedOf('removals'),
    { engine, freeBytes: () => freeBytes },
    { commands: table }
  )
  freeBytes = 0
  for (const { fs, member } of cluster.members.nodes) {
    native.memoryCapacity(fs, 1)
    member?.checkSpace()
  }
  await cluster.pass(2)
  const ask = await cluster.connect(id)
  await expectOnlyRemovals(ask)
  expect(await ask('SHRINK k 5000000')).toMatch(/^-MISCONF/)
  expect([await ask('SHRINK k'), cluster.members.failures]).toEqual([':-4', []])
})

test('an entry that begins with a part is no change of the system records, and reports only its key', async () => {
  const cluster = await ServedMembers.start(seedOf('parts'), {}, { commands: table })
  const [ask, store] = [await cluster.connect(1), cluster.members.store(1)]
  const [recordsChanged, changed, written] = [vi.fn(), vi.fn(), vi.fn()]
  store.records.onChange?.(recordsChanged)
  store.changes.listen((changes) => changed(changes.length))
  store.writeObservers.add({ written: (writes) => written((writes as unknown[]).length) })
  await ask('GROW k')
  expect([recordsChanged, changed, written].map(({ mock }) => mock.calls)).toEqual([[], [[1]], [[1]]])
})

test('a long argument is not freed while its request goes on', async () => {
  const ask = await connectTo((await served({ store: await databaseStore(), commands: table })).address)
  expect(await ask('TWICE k', 'v'.repeat(freedBytesMin))).toBe('+OK')
  expect(await ask('STRLEN again')).toBe(`:${freedBytesMin}`)
})
