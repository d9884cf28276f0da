// The shapes of the library's calls. The arguments of each fit a heap of 128 MiB, and so does its result.

import { filled, MiB, most, terms, times } from './shape.mjs'

const many = 300_000
const keyOf = (i) => `k${i}`
const keys = () => times(many, keyOf)
const puts = (count, value) => times(count, (i) => ({ type: 'put', key: keyOf(i), value }))
const repeat = async (count, call) => {
  for (let i = 0; i < count; i++) await call(i)
}
const inParts = (add) => repeat(many / 1_000, (i) => add(times(1_000, (j) => keyOf(1_000 * i + j))))
const stored = (db) => inParts((some) => db.batch(some.map((key) => ({ type: 'put', key, value: '1' }))))
const long = () => filled(100 * MiB)
const asBytes = { valueEncoding: 'buffer' }
const tags = (count) => JSON.stringify({ tags: terms(count, ',').split(',') })
const byTags = (db, name = 'tags') => db.index(name, 'tags').ready
const none = () => undefined

/** By the name of a collection's method of `db`: the call that adds elements, and those that take or pass many. */
const collections = {
  hash: [(one, some) => one.setMany(some.map((field) => [field, '1'])), 'getMany', 'deleteMany'],
  list: [(one, some) => one.pushMany(some)],
  set: [(one, some) => one.addMany(some), 'hasMany', 'deleteMany'],
  sortedSet: [(one, some) => one.addMany(some.map((member) => [member, 1])), 'scoreMany', 'deleteMany']
}

/** @type {Record<string, [prepare: (db: any) => unknown, call: (db: any) => unknown]>} */
export const libraryShapes = {
  'put: a long value': [none, (db) => db.put('k', long(), asBytes)],
  'put: too long a key': [none, (db) => db.put('k'.repeat(most.keyBytes + 1), '1')],
  'put: many calls at once': [none, (db) => Promise.all(times(100_000, (i) => db.put(keyOf(i), '1')))],
  'get: a long value': [(db) => db.put('k', long(), asBytes), (db) => db.get('k', asBytes)],
  'batch: many operations': [none, (db) => db.batch(puts(many, '1'))],
  'batch: many × long values': [none, (db) => db.batch(puts(2_000, 'x'.repeat(100_000)))],
  'load: many entries': [none, (db) => db.load(keys().map((key) => [key, '1']))],
  'getMany: many keys': [stored, (db) => db.getMany(keys())],
  'hasMany: many keys': [stored, (db) => db.hasMany(keys())],
  'decide: many keys': [stored, (db) => db.decide(keys(), () => ({ result: 1 }))],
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
      [`${type}: adding many elements`, [none, (db) => add(db[type]('k'), keys())]],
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
        [(db) => inParts((some) => add(db[type]('k'), some)), (db) => db[type]('k')[method](keys())]
      ])
    ])
  ),
  'index entries: many terms': [byTags, (db) => db.put('k', tags(500_000))],
  'index entries: indexes × terms': [(db) => repeat(50, (i) => byTags(db, `i${i}`)), (db) => db.put('k', tags(20_000))],
  'index entries: a batch × terms': [byTags, (db) => db.batch(puts(2_000, tags(400)))],
  'index entries: a build of many entries': [stored, (db) => db.index('length', (text) => text.length).ready]
}

/** The shapes that CI runs. */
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
