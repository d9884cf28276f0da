// The shapes of the library's calls. The arguments of each fit a heap of 128 MiB, and so does its result.

import { filled, MiB, most, times } from './shape.mjs'

const many = 300_000
const keyOf = (i) => `k${i}`
const keys = () => times(many, keyOf)
const puts = (count, value) => times(count, (i) => ({ type: 'put', key: keyOf(i), value }))
const repeat = async (count, call) => {
  for (let i = 0; i < count; i++) await call(i)
}
const inParts = (add) => repeat(many / 1_000, (i) => add(times(1_000, (j) => keyOf(1_000 * i + j))))
const stored = (db) => inParts((some) => db.batch(some.map((key) => ({ type: 'put', key, value: '1' }))))
const storedKeys = (db) => stored(db).then(keys)
const long = () => filled(100 * MiB)
const asBytes = { valueEncoding: 'buffer' }
const tags = (count) => ({ tags: times(count, (i) => `w${i}`) })
const documents = (db) => db.space('documents', { valueEncoding: 'json' })
const byTags = (db, name = 'tags') => documents(db).index(name, 'tags').ready
const none = () => undefined

/** By the name of a collection's method of `db`: the call that adds elements, and those that take or pass many. */
const collections = {
  hash: [(one, some) => one.setMany(some.map((field) => [field, '1'])), 'getMany', 'deleteMany'],
  list: [(one, some) => one.pushMany(some)],
  set: [(one, some) => one.addMany(some), 'hasMany', 'deleteMany'],
  sortedSet: [(one, some) => one.addMany(some.map((member) => [member, 1])), 'scoreMany', 'deleteMany']
}

/**
 * `call` gets the result of `prepare`, so that making a large argument is not a part of its turn.
 *
 * @type {Record<string, [prepare: (db: any) => unknown, call: (db: any, prepared: any) => unknown]>}
 */
export const libraryShapes = {
  'put: a long value': [long, (db, value) => db.put('k', value, asBytes)],
  'put: too long a key': [none, (db) => db.put('k'.repeat(most.keyBytes + 1), '1')],
  'put: many calls at once': [none, (db) => Promise.all(times(100_000, (i) => db.put(keyOf(i), '1')))],
  'get: a long value': [(db) => db.put('k', long(), asBytes), (db) => db.get('k', asBytes)],
  'batch: many operations': [() => puts(many, '1'), (db, operations) => db.batch(operations)],
  'batch: many × long values': [none, (db) => db.batch(puts(2_000, 'x'.repeat(100_000)))],
  'load: many entries': [() => keys().map((key) => [key, '1']), (db, entries) => db.load(entries)],
  'getMany: many keys': [storedKeys, (db, all) => db.getMany(all)],
  'hasMany: many keys': [storedKeys, (db, all) => db.hasMany(all)],
  'decide: many keys': [storedKeys, (db, all) => db.decide(all, () => ({ result: 1 }))],
  'clear: a large limit': [stored, (db) => db.clear({ limit: many })],
  'count: many keys': [stored, (db) => db.count({})],
  'page: a large limit': [stored, (db) => db.page({ limit: many })],
  'transaction: many writes': [none, (db) => db.transaction((tx) => repeat(many, (i) => tx.put(keyOf(i), '1')))],
  'transaction: many reads': [stored, (db) => db.transaction((tx) => repeat(many, (i) => tx.get(keyOf(i))))],
  'transaction: writes × long values': [
    none,
    (db) => db.transaction((tx) => repeat(1_500, (i) => tx.put(keyOf(i), 'x'.repeat(100_000))))
  ],
  ...Object.fromEntries(
    Object.entries(collections).flatMap(([type, [add, ...methods]]) => [
      [`${type}: adding many elements`, [keys, (db, all) => add(db[type]('k'), all)]],
      [
        `${type}: adding many × long elements`,
        [
          none,
          (db) =>
            add(
              db[type]('k'),
              times(2_000, (i) => `${i}`.padEnd(20_000))
            )
        ]
      ],
      ...methods.map((method) => [
        `${type}: ${method} of many elements`,
        [(db) => inParts((some) => add(db[type]('k'), some)).then(keys), (db, all) => db[type]('k')[method](all)]
      ])
    ])
  ),
  'index entries: many terms': [(db) => byTags(db).then(() => tags(500_000)), (db, one) => documents(db).put('k', one)],
  'index entries: indexes × terms': [
    (db) => repeat(50, (i) => byTags(db, `i${i}`)),
    (db) => documents(db).put('k', tags(20_000))
  ],
  'index entries: a batch × terms': [byTags, (db) => documents(db).batch(puts(2_000, tags(400)))],
  'index entries: a build of many entries': [stored, (db) => db.index('length', (text) => text.length).ready]
}

/** The shapes that the release check runs. */
export const shortLibraryNames = ['put: too long a key', 'transaction: writes × long values']

/** @type {(work: () => unknown) => Promise<string>} Resolves to 'answered', or to the code of varve's refusal. */
export async function outcomeOf(work) {
  try {
    await work()
    return 'answered'
  } catch (error) {
    if (!String(error?.code).startsWith('VARVE_')) throw error
    return error.code
  }
}
