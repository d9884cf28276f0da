// The steps that write: puts, deletes, batches, and what is done to whole spaces.
import type { BatchOperation, VarveError } from '../../../../lib/index.ts'
import { asText, spaceOf } from './mirror.ts'
import {
  applied,
  type Entry,
  entryOf,
  liveIn,
  type Operation,
  type Person,
  spaceIn,
  spaceNames,
  withSpace
} from './model.ts'
import { checkSame } from './promises.ts'
import type { World } from './world.ts'

export const tags = ['red', 'green', 'blue'] as const

export const someSpace = (world: World): string => world.oneOf(spaceNames)
export const someKey = (world: World): string => `${world.oneOf(['a', 'b', 'c'])}${world.below(10)}`

/** Emails and nicks are few enough to collide. */
export function somePerson({ below, oneOf }: World): Person {
  return {
    email: `e${below(50)}`,
    nick: `n${below(50)}`,
    born: 1900 + below(4),
    tags: tags.filter(() => below(2) === 0),
    ...(below(4) > 0 && { address: { city: oneOf(['bern', 'oslo']) } }),
    text: `${below(1e6)} `.repeat(oneOf([1, 1, 1, 1, 40, 700]))
  }
}

/** Of a put. */
export const ttlMsMax = 8000

export function someEntry(world: World, space: string): Entry {
  const isJson = space !== 'notes' || world.below(5) > 0
  const expiresAt = world.below(4) === 0 ? Date.now() + 1 + world.below(ttlMsMax) : undefined
  return entryOf(isJson ? JSON.stringify(somePerson(world)) : `note ${world.below(1e6)}`, expiresAt)
}

export function someOperation(world: World, space: string): Operation {
  const [key, kind] = [someKey(world), world.below(16)]
  if (kind < 13) return { type: 'put', space, key, entry: someEntry(world, space) }
  if (kind < 15) return { type: 'del', space, key }
  return { type: 'deleteRange', space, gte: key, lt: `${key[0]}${world.oneOf([`${key[1]}~`, '~'])}` }
}

export function textOf(operation: Operation): string {
  const { type, space } = operation
  if (type === 'deleteRange') return `deleteRange '${space}' ${operation.gte}..${operation.lt}`
  if (type === 'del') return `del '${space}' ${operation.key}`
  const { person, expiresAt } = operation.entry
  const expiry = expiresAt === undefined ? '' : ` for ${expiresAt - Date.now()} ms`
  return `put '${space}' ${operation.key} ${person ? `${person.email} ${person.nick}` : 'not JSON'}${expiry}`
}

export const putOptionsOf = ({ expiresAt }: Entry) => ({ ...asText, ...(expiresAt !== undefined && { expiresAt }) })

/** Makes a share of the writes synchronously, unless these would block. */
async function call(world: World, operations: readonly Operation[], sync: boolean): Promise<void> {
  const [first] = operations
  try {
    if (first !== undefined && first.type !== 'deleteRange' && /[037]$/.test(first.key))
      return world.db.batchSync(batchOf(world, operations), { sync })
  } catch (error) {
    if ((error as VarveError).code !== 'VARVE_WOULD_BLOCK') throw error
  }
  return callAsynchronously(world, operations, sync)
}

function callAsynchronously(world: World, operations: readonly Operation[], sync: boolean): Promise<void> {
  const { db } = world
  const [only] = operations
  if (operations.length === 1 && only !== undefined) {
    const space = spaceOf(db, only.space)
    if (only.type === 'put') return space.put(only.key, only.entry.text, { ...putOptionsOf(only.entry), sync })
    return only.type === 'del'
      ? space.del(only.key, { sync })
      : space.deleteRange({ gte: only.gte, lt: only.lt }, { sync })
  }
  return db.batch(batchOf(world, operations), { sync })
}

function batchOf({ db }: World, operations: readonly Operation[]): BatchOperation<string, unknown>[] {
  const batch = operations.map((one) => {
    const space = spaceOf(db, one.space)
    if (one.type === 'put')
      return { type: 'put', space, key: one.key, value: one.entry.text, ...putOptionsOf(one.entry) }
    return one.type === 'del' ? { ...one, space } : { type: one.type, space, range: { gte: one.gte, lt: one.lt } }
  })
  return batch as BatchOperation<string, unknown>[]
}

export function write(world: World, operations: readonly Operation[], sync = world.below(8) === 0): Promise<void> {
  const more = operations.length > 4 ? ` and ${operations.length - 4} more` : ''
  world.tell(`${operations.slice(0, 4).map(textOf).join(', ')}${more}${sync ? ', sync' : ''}`)
  return world.change(applied(world.state, operations), call(world, operations, sync), sync)
}

/** Calls several writes at once. All of them touch one space, so they keep their order while they wait for an index. */
export function burst(world: World, space: string = someSpace(world)): Promise<unknown> {
  const writes = Array.from({ length: 1 + world.below(8) }, () => {
    const others = Array.from({ length: world.oneOf([0, 0, 1, 3]) }, () => someOperation(world, someSpace(world)))
    return write(world, [someOperation(world, space), ...others])
  })
  return Promise.all(writes)
}

/** Adds a step that writes. The recorded ones must not run again. */
export async function migrate(world: World): Promise<void> {
  const { migrations: recorded = [] } = spaceIn(world.state, '')
  const migrations = [...recorded, `step ${recorded.length}`]
  const run = async (): Promise<void> => {
    await burst(world)
    world.assume(withSpace(world.state, '', { migrations }))
  }
  const names = await world.db.migrate(migrations.map((name) => ({ name, run })))
  checkSame('the database equals the model', 'The steps that have run', names, migrations.slice(-1))
}

/** Deletes a range with so many entries that indexes remove theirs in the background. */
export async function deleteLargeRange(world: World): Promise<void> {
  const space = someSpace(world)
  const puts = Array.from({ length: 270 }, (_, i): Operation => {
    const person = { ...somePerson(world), email: `e${i}`, nick: `n${i}`, text: '' }
    return { type: 'put', space, key: `c${100 + i}`, entry: entryOf(JSON.stringify(person), undefined) }
  })
  await Promise.all([
    write(world, [{ type: 'deleteRange', space, gte: 'a', lt: 'd' }, ...puts]),
    write(world, [{ type: 'deleteRange', space, gte: 'c1', lt: 'c367' }]),
    burst(world, space)
  ])
}

/** Loads more than a small memtable holds. A refused load may be stored in part, so no unique key is repeated. */
export async function load(world: World): Promise<void> {
  const { db } = world
  const space =
    spaceNames.find((name) => world.below(4) > 0 && spaceOf(db, name).indexes().length === 0) ?? someSpace(world)
  const puts = Array.from({ length: 40 }, () => {
    const key = someKey(world)
    const person = {
      ...somePerson(world),
      email: `of ${key}`,
      nick: `of ${key}`,
      text: `${world.below(1e6)} `.repeat(250)
    }
    return { type: 'put', space, key, entry: entryOf(JSON.stringify(person), undefined) } as const
  })
  world.tell(`load into '${space}'`)
  const logged = db.stats().writes.operations
  const loaded = spaceOf(db, space).load(
    puts.map(({ key, entry }) => [key, entry.text] as const),
    asText
  )
  await world.host.run(world.change(applied(world.state, puts), loaded, true))
  if (db.stats().writes.operations - logged < puts.length / 2) world.count('a load bypasses the log')
}

export function clear(world: World): Promise<void> {
  const space = someSpace(world)
  world.tell(`clear '${space}'`)
  const next = applied(world.state, [{ type: 'deleteRange', space, gte: '', lt: '~' }])
  return world.change(next, spaceOf(world.db, space).clear())
}

export async function changeExpiry(world: World, space: string = someSpace(world)): Promise<void> {
  const found = world.oneOf(liveIn(world.state, space))
  if (found === undefined) return
  const [key, entry] = found
  const expiresAt =
    entry.expiresAt !== undefined && world.below(2) === 0 ? undefined : Date.now() + 1 + world.below(9000)
  const operation: Operation = { type: 'put', space, key, entry: { ...entry, expiresAt } }
  world.tell(`as touch or persist: ${textOf(operation)}`)
  const from = spaceOf(world.db, space)
  await world.change(
    applied(world.state, [operation]),
    expiresAt === undefined ? from.persist(key) : from.touch(key, { expiresAt })
  )
}

export async function dropSpace(world: World): Promise<void> {
  const name = world.oneOf(['people', 'notes'])
  world.tell(`drop '${name}'`)
  const next = new Map(world.state)
  next.delete(name)
  const { db } = world
  const ended = world.mirrors.filter(({ plan }) => plan.space === name).map((mirror) => mirror.leave(true))
  world.declared.delete(name)
  await Promise.all([world.change(next, db.dropSpace(name)), ...ended])
}

export async function compressSpace(world: World): Promise<void> {
  const name = world.oneOf(['people', 'notes'])
  const compression = world.oneOf(['none', 'lz4', 'zstd'] as const)
  await world.host.run(write(world, [{ type: 'del', space: name, key: 'absent' }], true))
  world.tell(`compress '${name}' with ${compression}`)
  world.db.space(name, { compression })
  // The choice is stored in the background.
  await world.host.sleep(1)
  await world.change(withSpace(world.state, name, { compression }), Promise.resolve(), true)
}
