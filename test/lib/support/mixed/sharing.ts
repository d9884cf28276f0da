// The steps in which several processes share the database. They need a socket, so they run on real files.
import { keyOption } from '../../../../lib/options/values.ts'
import { isSuspension, openRelease, whenRestored } from '../releases.ts'
import { changeField, fieldsIn, hashSpace, setFields } from './hashes.ts'
import { checkIndex, transact } from './indexes.ts'
import { asText, type Db, spaceOf } from './mirror.ts'
import { entryOf, fieldIndexes, functionIndexes, type Index, liveIn, type Person, spaceIn, withSpace } from './model.ts'
import { check, checkSame, codeOf } from './promises.ts'
import { leaveUnawaited } from './unawaited.ts'
import type { World } from './world.ts'
import { burst, changeExpiry, clear, somePerson, write } from './writes.ts'

/** Closes the database, lets two processes share it, and opens it again. The first of them is the owner. */
async function withProcesses(world: World, use: (processes: [Db, Db]) => Promise<void>): Promise<void> {
  const { host } = world
  // The processes declare only one index, and any other unique one by function would refuse their puts.
  for (const [space, indexes] of [...world.declared]) {
    for (const index of indexes.filter(({ unique }) => unique)) {
      await host.run(spaceOf(world.db, space).dropIndex(index.name))
      setMaintained(world, space, index, false)
    }
  }
  await world.close()
  const directory = host.realPath(await host.imageOf(world.path))
  await host.really(async () => {
    const processes: Db[] = []
    try {
      for (let i = 0; i < 2; i++)
        processes.push(await openRelease(directory, { logger: world.logger, ...keyOption(world.encryptionKey) }))
      await use(processes as [Db, Db])
    } finally {
      await Promise.all(processes.map((db) => db.close()))
    }
  })
  const { state } = world
  world.declared.clear()
  Object.assign(world, { state, path: await host.takeBack(directory) })
  await world.open()
}

/** Tells the model whether writes maintain an index. */
function setMaintained(world: World, space: string, index: Index, isMaintained: boolean): void {
  const others = spaceIn(world.state, space).indexes.filter((name) => name !== index.name)
  world.assume(withSpace(world.state, space, { indexes: isMaintained ? [...others, index.name] : others }))
  world.declared.set(space, isMaintained && typeof index.source === 'function' ? [index] : [])
}

async function declareIn(world: World, db: Db, space: string, index: Index): Promise<void> {
  world.tell(`declare '${space}' ${index.name} as ${index.source}`)
  const { ready } = spaceOf(db, space).index(index.name, index.source as never, { unique: index.unique })
  await ready.catch((error) => check('no call fails', codeOf(error) === 'VARVE_DUPLICATE_KEY', String(error)))
  setMaintained(world, space, index, true)
}

async function checkProcess(world: World, db: Db): Promise<void> {
  for (const name of world.state.keys()) {
    const found =
      name === hashSpace
        ? (await fieldsIn(db)).map(([key, { text }]) => [key, text])
        : await spaceOf(db, name).iterator(asText).all()
    const wanted = liveIn(world.state, name).map(([key, { text }]) => [key, text])
    checkSame('the database equals the model', `The space '${name}' in a process`, found.flat(), wanted.flat())
    for (const index of world.indexesOf(name)) await checkIndex(world, db, name, index)
  }
}

/** Two processes of one release write in turns, and then the owner ends during the writes of the other. */
export function shareProcesses(world: World): Promise<void> {
  return withProcesses(world, async (processes) => {
    const [owner, other] = processes
    const [space, index] = [world.oneOf(['', 'people']), world.oneOf(functionIndexes)]
    for (const db of processes) await declareIn(world, db, space, index)
    for (let turn = 0; turn < 6; turn++) {
      const db = world.oneOf(processes)
      world.tell(db === owner ? 'in the owner:' : 'in the other process:')
      await world.through(
        db,
        world.oneOf([burst, burst, burst, transact, transact, changeExpiry, clear, setFields, changeField])
      )
    }
    await world.through(world.oneOf(processes), leaveUnawaited)
    await checkProcess(world, other)
    world.tell('the owner ends')
    await Promise.all([owner.close(), world.through(other, burst)])
    await checkProcess(world, other)
  })
}

/** A new release replaces or drops a unique index of the old one, writes without it, and is rolled back. */
export function overlapReleases(world: World): Promise<void> {
  return withProcesses(world, async ([first, second]) => {
    const [old, next] = world.below(2) === 0 ? [first, second] : [second, first]
    const space = world.oneOf(['', 'people'])
    const index = world.oneOf([...fieldIndexes, ...functionIndexes].filter(({ unique }) => unique))
    const { name } = index
    const entry = entryOf(JSON.stringify(somePerson(world)), undefined)
    const put = (key: string) => world.through(old, () => write(world, [{ type: 'put', space, key, entry }]))
    await declareIn(world, old, space, index)
    await put('a0')
    const source = world.oneOf([undefined, 'born', (person: Person) => person.born])
    world.tell(`the ${next === first ? 'first' : 'second'} process changes it to ${source ?? 'none'}`)
    const changed = spaceOf(next, space)
    await (source === undefined ? changed.dropIndex(name) : changed.index(name, source as never).ready)
    setMaintained(world, space, index, false)
    const query = () => spaceOf(old, space).query({ orderBy: name })
    for (const call of [() => spaceOf(old, space).put('a1', entry.text, asText), query]) {
      const outcome = await call().then(
        () => 'no error',
        (error) => error
      )
      check('a declared index holds or rejects', isSuspension(outcome, name), `The old release gets: ${outcome}`)
    }
    await world.through(next, () => burst(world, space))
    world.tell('the new release ends')
    await next.close()
    await whenRestored(name, query)
    setMaintained(world, space, index, true)
    await put('a1')
    await world.through(old, () => burst(world, space))
    await checkProcess(world, old)
  })
}
