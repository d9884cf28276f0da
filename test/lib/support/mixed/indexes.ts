// The steps with indexes and transactions, and the comparison of indexes with a scan of the model.
import { asText, type Db, spaceOf } from './mirror.ts'
import {
  applied,
  duplicatesOf,
  entryOf,
  fieldIndexes,
  functionIndexes,
  type Index,
  liveIn,
  type Operation,
  rowsOf,
  type State,
  spaceIn,
  type Term,
  textOfTerm,
  withSpace
} from './model.ts'
import { check, checkSame, codeOf } from './promises.ts'
import type { World } from './world.ts'
import { burst, putOptionsOf, someKey, someOperation, somePerson, someSpace, textOf, write } from './writes.ts'

const keysOf = (entries: readonly [string, unknown][]): string[] => entries.map(([key]) => key)

const keysWith = (state: State, space: string, index: Index, term: Term): string[] =>
  rowsOf(state, space, index).flatMap((row) => (textOfTerm(row.term) === textOfTerm(term) ? [row.key] : []))

/** Declares an index, and writes while it is built. */
export function declare(world: World, kind: 'field' | 'function'): Promise<void> {
  const space = kind === 'field' ? someSpace(world) : world.oneOf(['', 'people'])
  const index = world.oneOf(kind === 'field' ? fieldIndexes : functionIndexes)
  return declareIn(world, space, index)
}

/** Two consecutive starts declare different functions with the same source text, and no write lies between them. */
export async function changeFunction(world: World): Promise<void> {
  for (const index of functionIndexes.filter(({ name }) => name === 'year')) {
    await world.open()
    await world.host.run(declareIn(world, '', index))
    await world.host.run(checkIndex(world, world.db, '', index))
    await world.close()
  }
}

async function declareIn(world: World, space: string, index: Index): Promise<void> {
  const kind = typeof index.source === 'function' ? 'function' : 'field'
  const { name, source, unique } = index
  const version = kind === 'field' ? { version: world.below(2) } : {}
  world.tell(`declare '${space}' ${name} as ${source} ${JSON.stringify(version)}`)
  const { indexes } = spaceIn(world.state, space)
  const others = (world.declared.get(space) ?? []).filter((one) => one.name !== name)
  if (indexes.includes(name)) world.count(`an index by ${kind} is declared again`)
  const { ready } = spaceOf(world.db, space).index(name, source as never, { unique, ...version })
  if (kind === 'function') world.declared.set(space, [...others, index])
  world.assume(withSpace(world.state, space, { indexes: [...new Set([...indexes, name])] }))
  const hasDuplicates = (): boolean => unique && duplicatesOf(world.state, space, index).length > 0
  const hadDuplicates = hasDuplicates()
  const [error] = await Promise.all([ready.catch((error) => error), world.below(3) > 0 && burst(world, space)])
  if (error !== undefined && codeOf(error) !== 'VARVE_DUPLICATE_KEY' && !hadDuplicates) throw error
  // The writes may have removed the duplicates before or after the index has looked for them.
  const isRight = error === undefined ? !hasDuplicates() : hadDuplicates && codeOf(error) === 'VARVE_DUPLICATE_KEY'
  check('a unique index refuses exactly the duplicates', isRight, `ready of '${name}' ends with: ${error}`)
  if (error !== undefined) world.count('a build reports old duplicates')
}

export function dropIndex(world: World): Promise<void> {
  const space = someSpace(world)
  const { indexes } = spaceIn(world.state, space)
  const name = world.oneOf(indexes)
  if (name === undefined) return Promise.resolve()
  world.tell(`drop the index '${space}' ${name}`)
  world.declared.set(space, world.declared.get(space)?.filter((one) => one.name !== name) ?? [])
  const next = withSpace(world.state, space, { indexes: indexes.filter((one) => one !== name) })
  return world.change(next, spaceOf(world.db, space).dropIndex(name))
}

export async function checkIndex(world: World, db: Db, name: string, index: Index): Promise<void> {
  const { state } = world
  const space = spaceOf(db, name)
  const same = (what: string, found: unknown[], wanted: unknown[]): void =>
    checkSame('an index equals a scan', `${what} of '${name}' ${index.name}`, found, wanted)
  const rows = rowsOf(state, name, index)
  const keys = rows.map(({ key }) => key)
  const stored = space.index(index.name)
  same('The iterator', keysOf(await stored.iterator(asText).all()), keys)
  const { missing, extra } = await stored.verify()
  same('verify', [missing, extra].map(String), ['0', '0'])
  const term = index.termsOf(somePerson(world))[0] as string | undefined
  if (term !== undefined) {
    const where = { [index.name]: term }
    const wanted = keysWith(state, name, index, term)
    same(`The query for ${term}`, keysOf(await space.query({ where, ...asText })), wanted)
    same(`The count of ${term}`, [await space.count({ where })], [wanted.length])
  }
  const query = { where: { [index.name]: {} }, orderBy: index.name, limit: 2 + world.below(6), ...asText }
  const paged: string[] = []
  for (let page = await space.page(query); ; page = await space.page({ ...query, cursor: page.cursor })) {
    paged.push(...keysOf(page.entries))
    if (page.cursor === undefined || paged.length > keys.length) break
  }
  same('The pages', paged, [...new Set(keys)])
  world.count('an index is compared with a scan')
}

/**
 * A transaction writes and then looks up a term, and another write interferes with its first attempt. The last attempt
 * must have read what it would read if it ran alone after that write.
 */
export async function transact(world: World): Promise<void> {
  const name = world.oneOf([...world.state.keys()].filter((one) => world.indexesOf(one).length > 0)) ?? ''
  const index = world.oneOf(world.indexesOf(name))
  const person = somePerson(world)
  const term = index?.termsOf(person)[0] as string | undefined
  const way = world.oneOf(['query', 'count', 'index'] as const)
  const own = [someOperation(world, name), someOperation(world, someSpace(world))]
  const entry = entryOf(JSON.stringify(person), undefined)
  const rival: Operation = { type: 'put', space: name, key: someKey(world), entry }
  world.tell(`transaction: ${own.map(textOf).join(', ')}, then ${way} of '${name}' ${index?.name} ${term}`)
  let [attempts, found]: [number, unknown[]] = [0, []]
  const done = world.db.transaction(async (root) => {
    const within = (space: string) => root.space(spaceOf(world.db, space))
    for (const one of own) {
      if (one.type === 'put') within(one.space).put(one.key, one.entry.text, putOptionsOf(one.entry))
      else if (one.type === 'del') within(one.space).del(one.key)
      else within(one.space).deleteRange({ gte: one.gte, lt: one.lt })
    }
    const tx = within(name)
    if (index === undefined || term === undefined) found = await tx.keys().all()
    else if (way === 'count') found = [await tx.count({ where: { [index.name]: term } })]
    else if (way === 'query') found = keysOf(await tx.query({ where: { [index.name]: term }, ...asText }))
    else
      found = keysOf(
        await tx
          .index(index.name)
          .iterator({ eq: term, ...asText })
          .all()
      )
    if (++attempts === 1) await write(world, [rival])
  })
  await done.catch(() => undefined)
  const next = applied(world.state, own)
  const isScan = index === undefined || term === undefined
  const keys = isScan ? keysOf(liveIn(next, name)) : keysWith(next, name, index, term)
  await world.change(next, done)
  checkSame('a transaction is serializable', 'Its read', found, way === 'count' && !isScan ? [keys.length] : keys)
  if (attempts > 1) world.count(`a transaction that reads ${isScan ? 'a range' : 'an index'} runs again`)
}
