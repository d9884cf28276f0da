// The steps that call every kind of write without awaiting it, with reads between them.
import { changeField, hashSpace, setFields } from './hashes.ts'
import { asText, spaceOf } from './mirror.ts'
import { applied, type Entry, entryOf, liveIn, type Operation } from './model.ts'
import { checkSame } from './promises.ts'
import type { World } from './world.ts'
import {
  changeExpiry,
  putOptionsOf,
  someEntry,
  someKey,
  someOperation,
  somePerson,
  someSpace,
  write
} from './writes.ts'

type Call = (world: World, space: string, key: string) => Promise<unknown>

const entryAt = (world: World, space: string, key: string): Entry | undefined =>
  new Map(liveIn(world.state, space)).get(key)

/** Notes a call that writes these operations, and resolves to `wanted`. */
function expecting(world: World, what: string, operations: Operation[], call: Promise<unknown>, wanted: unknown) {
  world.tell(`${what}: ${wanted}`)
  const checked = call.then((found) => checkSame('calls keep their order', what, [found], [wanted]))
  return world.change(applied(world.state, operations), checked)
}

function writeIf(type: 'put' | 'del'): Call {
  return (world, space, key) => {
    const [old, entry, from] = [entryAt(world, space, key), someEntry(world, space), spaceOf(world.db, space)]
    const holds = old === undefined ? type === 'put' : world.below(4) > 0
    const condition = holds === (old === undefined) ? ({ absent: true } as const) : { value: old?.text ?? '0' }
    const call =
      type === 'put' ? from.putIf(key, entry.text, condition, putOptionsOf(entry)) : from.delIf(key, condition, asText)
    return expecting(world, `${type}If '${space}' ${key}`, holds ? [{ type, space, key, entry }] : [], call, holds)
  }
}

/** Only `notes` has no index by function, and so may hold a number. */
const increment: Call = (world, space, key) => {
  if (space !== 'notes') return writeIf('put')(world, space, key)
  const old = entryAt(world, space, 'count')
  const sum = Number(old?.text ?? 0) + 1
  const put: Operation = { type: 'put', space, key: 'count', entry: entryOf(String(sum), old?.expiresAt) }
  world.count('an increment is not awaited')
  return expecting(world, 'increment', [put], spaceOf(world.db, space).increment('count'), sum)
}

/** It changes no unique key, because writes of other keys may overtake it in a sharing process. */
const decide: Call = (world, space, key) => {
  const old = entryAt(world, space, key)
  if (old !== undefined && old.person === undefined) return writeIf('del')(world, space, key)
  const person = old?.person ?? { ...somePerson(world), email: `of ${key}`, nick: `of ${key}` }
  const entry = entryOf(JSON.stringify({ ...person, text: `${world.below(1e6)}` }), undefined)
  const call = spaceOf(world.db, space).decide([key], ([found]) => ({
    result: found && JSON.stringify(found.value),
    operations: [{ type: 'put', key, value: JSON.parse(entry.text) }]
  }))
  return expecting(world, `decide '${space}' ${key}`, [{ type: 'put', space, key, entry }], call, old?.text)
}

const clearSome: Call = (world, space, key) => {
  const [limit, prefix] = [world.oneOf([1, 2, 2000]), key.slice(0, 1)]
  const keys = liveIn(world.state, space).filter(([one]) => one.startsWith(prefix))
  const dels = keys.slice(0, limit).map(([one]): Operation => ({ type: 'del', space, key: one }))
  const call = spaceOf(world.db, space).clear({ prefix, limit })
  return expecting(world, `clear ${limit} of '${space}' ${prefix}`, dels, call, undefined)
}

const get: Call = async (world, space, key) => {
  const wanted = entryAt(world, space, key)?.text
  const found = await spaceOf(world.db, space).get(key, asText)
  checkSame('calls keep their order', `get '${space}' ${key}`, [found], [wanted])
}

const calls: readonly Call[] = [
  (world, space) => write(world, [someOperation(world, space)]),
  (world, space) => changeExpiry(world, space),
  writeIf('put'),
  writeIf('del'),
  increment,
  decide,
  clearSome
]

/** A thread writes this batch, so the later calls have to wait. */
function writeLarge(world: World, space: string): Promise<void> {
  const person = { ...somePerson(world), email: 'large', nick: 'large', text: 'x'.repeat(270_000) }
  const entry = entryOf(JSON.stringify(person), undefined)
  return write(world, [
    { type: 'put', space, key: 'large', entry },
    { type: 'del', space, key: 'large' }
  ])
}

/** All calls concern one space, so they keep their order while they are blocked. */
export function leaveUnawaited(world: World, withReads = true): Promise<unknown> {
  const space = someSpace(world)
  const keys = [someKey(world), someKey(world)]
  const pending: Promise<unknown>[] = world.below(2) === 0 ? [writeLarge(world, space)] : []
  for (const cards = [...calls]; cards.length > 0;) {
    const [call] = cards.splice(world.below(cards.length), 1) as [Call]
    const key = world.oneOf(keys)
    pending.push(call(world, space, key))
    if (withReads) pending.push(get(world, space, key))
  }
  return Promise.all(pending)
}

export async function closeUnawaited(world: World): Promise<void> {
  const changesField = world.state.has(hashSpace) && world.below(2) === 0
  const pending = [leaveUnawaited(world, false), changesField ? changeField(world) : setFields(world)]
  await world.host.run(Promise.all([...pending, world.db.close()]))
  await world.close()
  await world.open()
}
