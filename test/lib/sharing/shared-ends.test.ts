// A shared database whose snapshots or processes close early, or whose owner meets a limit.
import { expect, test, vi } from 'vitest'
import { timers } from '../../../lib/base/timers.ts'
import { Disk } from '../../../lib/disk/fs.ts'
import { Channel } from '../../../lib/sharing/processes/channel.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { archiveWorld } from '../support/archives.ts'
import { codeOf, join, pair } from '../support/sharers.ts'

const restoreAtEnd = (spy: { mockRestore(): void }) => atEnd(() => spy.mockRestore())

test('a snapshot may be closed before its reads have resolved', async () => {
  const { owner, db } = await pair()
  await db.put('a', 'old')
  const at = { snapshot: db.snapshot() }
  await owner.del('a')
  await db.compact()
  void db.put('b', '')
  const reads = [db.get('a', at), db.has('a', at), db.count(at), db.getMany(['a', 'b'], at), db.getEntry('a', at)]
  const long = codeOf(() => db.getMany(Array(10_000).fill('a'), at))
  at.snapshot.close()
  expect(await Promise.all(reads)).toMatchObject(['old', true, 1, ['old', undefined], { value: 'old' }])
  expect(await long).toBe('VARVE_CLOSED')
})

test('closing syncs the writes of a process that is not the owner', async () => {
  const { owner, db } = await pair({ durability: 'os' })
  await db.put('a', '1')
  await db.close()
  expect(owner.stats().log).toMatchObject({ lastIndex: 1, syncedIndex: 1 })
})

test('an answer that is too long for a message fails only its call', async () => {
  const { owner, db } = await pair()
  const { send } = Channel.prototype
  function limited(this: Channel, text: string, bytes: Uint8Array): void {
    if (text.length > 40_000) throw new RangeError('Invalid string length')
    send.call(this, text, bytes)
  }
  restoreAtEnd(vi.spyOn(Channel.prototype, 'send').mockImplementation(limited))
  for (const bytes of [20_000, 50_000, 50_000]) await owner.list('jobs').push('\0'.repeat(bytes))
  const jobs = db.list('jobs')
  expect(await jobs.shift()).toHaveLength(20_000)
  const calls = [codeOf(() => jobs.shift()), codeOf(() => jobs.shift({ waitMs: 1 })), db.increment('n')]
  expect(await Promise.all(calls)).toEqual(['VARVE_OUTCOME_UNKNOWN', 'VARVE_OUTCOME_UNKNOWN', 1])
})

test('an owner that cannot list its directory at a greeting goes on', async () => {
  const refuse = (): never => {
    throw new Error('Too many open files')
  }
  restoreAtEnd(vi.spyOn(Disk.prototype, 'listNow').mockImplementationOnce(refuse))
  expect(await (await join(scratch())).increment('n')).toBe(1)
})

test('a failing archive causes a warning if nothing listens', async () => {
  const world = await archiveWorld({ closeTimeoutMs: 1 })
  const warn = vi.spyOn(process, 'emitWarning').mockImplementation(() => undefined)
  restoreAtEnd(warn)
  world.s3.fault = 'hang'
  await (await join(scratch(), { archive: world.options().archive })).close()
  expect(warn.mock.calls).toEqual([[expect.stringContaining('took more than 1 ms')]])
})

test('when all close together, a slow bucket gets the last writes of the others', async () => {
  const world = await archiveWorld()
  const path = scratch()
  await (await world.open(path)).close()
  const [owner, db] = [await join(path, world.options()), await join(path, world.options())]
  await world.write(db, 'a')
  await db.put('b', '')
  world.s3.fault = async ({ method }) => {
    if (method !== 'PUT') return undefined
    world.s3.fault = undefined
    await db.put('c', '')
    await db.close()
    // The short limit of a handover passes at once.
    const { after } = timers
    const early: typeof after = (ms, call, keepsAlive) => {
      if (ms === 300) queueMicrotask(call)
      return after(ms, call, keepsAlive)
    }
    restoreAtEnd(vi.spyOn(timers, 'after').mockImplementation(early))
    return undefined
  }
  await owner.close()
  expect([await world.keysAt(), world.errors]).toEqual([['a', 'b', 'c'], []])
})
