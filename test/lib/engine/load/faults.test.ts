// A bulk load meets a crash, a fault of the disk or another call, at each of its steps.
import { constants } from 'node:os'
import { expect, test } from 'vitest'
import native from '#native'
import { noop } from '../../../../lib/base/empty.ts'
import type { Database } from '../../../../lib/index.ts'
import { contentOf, entriesOf, loggedBy, small } from '../../support/loads.ts'
import { filesOf, Machine, useMachineTime } from '../../support/machine.ts'

useMachineTime()

const entries = entriesOf('new', 400)

interface Scene {
  readonly machine: Machine
  readonly db: Database
  /** Resolves to whether the work has succeeded. */
  readonly ended: Promise<boolean>
  readonly isOver: boolean
  readonly steps: number
}

/** Calls `meet` after no step of the work, after one, and so on. It has to close the database. */
async function atEachStep(
  meet: (scene: Scene) => Promise<void>,
  work: (db: Database) => Promise<unknown> = (db) => db.load(entries)
): Promise<void> {
  for (let steps = 0, isLast = false; !isLast; steps++) {
    const machine = new Machine(1)
    const db = await machine.run(machine.open(small))
    await machine.run(db.put('k0', 'old', { sync: true }))
    let isOver = false
    const ended = work(db).then(
      () => (isOver = true),
      () => false
    )
    for (let left = steps; left > 0; left--) await machine.advance()
    expect(steps).toBeLessThan(500)
    isLast = isOver
    await meet({ machine, db, ended, isOver, steps })
    machine.release()
  }
}

/** Returns the content after the crash, without the loaded entries, of which it has all or none. */
async function crash({ machine, db, ended, steps }: Scene, kind = 'power cut') {
  native.memoryFaults(machine.fs, { atCall: 1, forever: true })
  if (kind === 'kill') native.memoryKill(machine.fs)
  else native.memoryCrash(machine.fs, steps % 2 === 0 ? 0 : steps)
  await machine.run(Promise.allSettled([db.close(), ended]))
  native.memoryFaults(machine.fs, null)
  const again = await machine.run(machine.open(small))
  const content = await machine.run(contentOf(again))
  await machine.run(again.put('k1', 'later').then(() => again.compact()))
  expect(await machine.run(again.get('k1'))).toBe('later')
  await machine.run(again.close())
  expect([...(await filesOf(machine)).keys()].join()).not.toContain('LOAD')
  const loaded = entries.filter(([key, value]) => content.get(key) === value && content.delete(key)).length
  expect([loaded, content.get('k0')]).toEqual(loaded > 0 ? [entries.length, undefined] : [0, 'old'])
  return { isLoaded: loaded > 0, content }
}

test.each(['power cut', 'kill'])('after a %s, a load that was visible is complete', (kind) =>
  atEachStep(async (scene) => {
    const wasVisible = scene.isOver || (scene.steps % 3 === 0 && scene.db.getSync('k1') !== undefined)
    expect((await crash(scene, kind)).isLoaded || !wasVisible).toBe(true)
  })
)

test.each([
  ['EIO', false],
  ['EIO', true],
  ['ENOSPC', false],
  ['ENOSPC', true]
] as const)('%s loses no acknowledged write (with a synchronous read: %s)', (name, reads) =>
  atEachStep(async (scene) => {
    const { machine, db, ended } = scene
    native.memoryFaults(machine.fs, { atCall: reads ? 1 : 2, errno: constants.errno[name] })
    const put = db.put('other', 'value', { sync: true }).then(
      () => true,
      () => false
    )
    if (reads) db.snapshot().close()
    const [isAcknowledged, isPut] = await machine.run(Promise.all([ended, put]))
    native.memoryFaults(machine.fs, null)
    // A compaction that has met the fault reports it after it has removed its files.
    while (await machine.advance());
    if (db.stats().health !== 'poisoned') await machine.run(db.resume().then(() => db.put('next', '')))
    const { isLoaded, content } = await crash(scene, 'kill')
    expect([isLoaded || !isAcknowledged, content.has('other') || !isPut]).toEqual([true, true])
  })
)

test.each(['waits', 'is forced'])('a write that %s comes before the whole load or after it', (how) =>
  atEachStep(async ({ machine, db, ended }) => {
    const put = db.put('k0', 'put')
    const isAfter = how === 'waits' ? await machine.run(db.has('k1')) : db.getSync('k1') !== undefined
    const snapshot = db.snapshot()
    const before = await machine.run(db.getMany(['k0', 'k1'], { snapshot }))
    expect(await machine.run(put.then(() => ended))).toBe(true)
    expect(await machine.run(db.getMany(['k0', 'k1'], { snapshot }))).toEqual(before)
    expect([db.getSync('k0') === 'put', loggedBy(db)]).toEqual([isAfter, 2])
    await machine.run(db.compact())
    expect(db.getSync('k0') === 'put').toBe(isAfter)
    await machine.run(db.close())
  })
)

test('a feed gets the load, or begins after it', () =>
  atEachStep(async ({ machine, db, ended }) => {
    const feed = db.changes({ prefix: 'k399' })
    const isAfter = db.getSync('k1') !== undefined
    await machine.run(ended.then(() => db.del('k399')))
    expect(await machine.run(feed.next())).toMatchObject({ type: isAfter ? 'del' : 'put' })
    await machine.run(db.close())
  }))

test('closing ends a load, and removes its temporary files', () =>
  atEachStep(async (scene) => {
    const [isAcknowledged] = await scene.machine.run(Promise.all([scene.ended, scene.db.close()]))
    expect([...(await filesOf(scene.machine)).keys()].join()).not.toContain('LOAD')
    expect((await crash(scene)).isLoaded || !isAcknowledged).toBe(true)
  }))

test('an index is right after a write during its build', () => {
  const fill = entries.slice(0, 260).map(([key]) => ({ type: 'put' as const, key, value: key }))
  return atEachStep(
    async ({ machine, db, ended }) => {
      await machine.run(Promise.all([db.put('k0', 'changed'), db.del('k1'), ended]))
      expect(await machine.run(db.index('value').verify())).toMatchObject({ ok: true })
      await machine.run(db.close())
    },
    (db) => Promise.all([db.batch(fill), db.index('value', (value) => value).ready])
  )
})

test('a load that does not fit on the disk is refused, and succeeds when there is room', async () => {
  const machine = new Machine(1)
  native.memoryCapacity(machine.fs, 1 << 20)
  const db = await machine.run(machine.open({ ...small, compression: 'none', events: { 'background-error': noop } }))
  const many = entriesOf('new', 12_000)
  await expect(machine.run(db.load(many))).rejects.toMatchObject({ code: 'VARVE_DISK_FULL' })
  expect([...(await filesOf(machine)).keys()].join()).not.toContain('LOAD')
  // There is still no room for the runs and the tables of all entries at once.
  native.memoryCapacity(machine.fs, 4 << 20)
  await machine.run(db.resume().then(() => db.load(many)))
  expect(await machine.run(db.count())).toBe(many.length)
  await machine.run(db.close())
  expect((await machine.run(machine.verify())).ok).toBe(true)
  machine.release()
})
