// The steps on hashes whose fields expire. They have a space of their own, and the model has an entry for each field.
import type { Db } from './mirror.ts'
import { applied, type Entry, entryOf, liveIn, type Operation, sorted } from './model.ts'
import { check } from './promises.ts'
import type { World } from './world.ts'

export const hashSpace = 'hashes'
const keys = ['h0', 'h1', 'h2']

const hashOf = (db: Db, key: string) => db.space(hashSpace).hash(key, { valueEncoding: 'utf8' })
const someTime = (world: World): number | undefined =>
  world.below(5) === 0 ? undefined : Date.now() + 1 + world.below(8000)
const put = (key: string, entry: Entry): Operation => ({ type: 'put', space: hashSpace, key, entry })

/** Many fields make the hash large. */
export function setFields(world: World): Promise<void> {
  const [key, expiresAt, first] = [world.oneOf(keys), someTime(world), world.below(5)]
  const text = `${world.below(1e6)} `.repeat(20)
  const names = Array.from({ length: world.oneOf([1, 1, 2, 20]) }, (_, i) => `f${first + i}`)
  world.tell(`set ${names} of ${key} until ${expiresAt}`)
  const puts = names.map((name) => put(`${key} ${name}`, entryOf(text, expiresAt)))
  const fields = names.map((name) => [name, text] as const)
  return world.change(
    applied(world.state, puts),
    hashOf(world.db, key).setMany(fields, expiresAt === undefined ? {} : { expiresAt })
  )
}

export function changeField(world: World): Promise<void> {
  const found = world.oneOf(liveIn(world.state, hashSpace))
  if (found === undefined) return setFields(world)
  const [id, entry] = found
  const [key = '', name = ''] = id.split(' ')
  const [hash, verb] = [hashOf(world.db, key), world.oneOf(['touch', 'touch', 'persist', 'delete'] as const)]
  const expiresAt = Date.now() + 1 + world.below(8000)
  world.tell(`${verb} ${id}${verb === 'touch' ? ` until ${expiresAt}` : ''}`)
  const change = (operation: Operation, call: Promise<unknown>) => world.change(applied(world.state, [operation]), call)
  if (verb === 'delete') return change({ type: 'del', space: hashSpace, key: id }, hash.delete(name))
  if (verb === 'touch' || entry.expiresAt === undefined)
    return change(put(id, { ...entry, expiresAt }), hash.touch(name, { expiresAt }))
  return change(put(id, { ...entry, expiresAt: undefined }), hash.persist(name))
}

/** `liveIn` for the hashes of a database. */
export async function fieldsIn(db: Db): Promise<[string, Entry][]> {
  const entries = new Map<string, Entry>()
  for (const key of keys) {
    const hash = hashOf(db, key)
    const fields = await hash.toArray()
    const ttls = await Promise.all(fields.map(([name]) => hash.ttl(name)))
    const [size, exists] = [await hash.size(), await db.space(hashSpace).has(key)]
    const sentence = `${key} has ${fields.length} fields and the size ${size}, and \`has\` says ${exists}.`
    check('the database equals the model', size === fields.length && exists === size > 0, sentence)
    for (const [i, [name, text]] of fields.entries())
      entries.set(
        `${key} ${name}`,
        entryOf(text, ttls[i] === Number.POSITIVE_INFINITY ? undefined : Date.now() + Number(ttls[i]))
      )
  }
  return sorted(entries)
}
