// Every public method of collections, with the selections of spaces and of other stores. Collections refuse what they do
// not know.
import { describe, expect, test } from 'vitest'
import { conditions } from './forms.ts'
import { type Loose, outcomeOf, publicMethodsIn, siteOf } from './harness.ts'

const invoke = (host: Loose, name: string, ...args: unknown[]) => (host[name] as Loose[string])(...args)

/** Stands for another collection of the same type. */
const other = Symbol('other')
/** Groups of methods with the arguments before their options. */
type Rows = Record<string, unknown[]>

const kinds: Record<string, { source: string; of(host: Loose): Loose; rows: Rows }> = {
  hash: {
    source: 'hash',
    of: (host) => invoke(host, 'hash', 'hash'),
    rows: {
      'size random toArray entries keys values clear': [],
      'get has ttl touch persist delete': ['a'],
      'getMany deleteMany': [['a']],
      'set increment': ['a', 1],
      setMany: [[['a', 1]]],
      randomMany: [1]
    }
  },
  list: {
    source: 'list',
    of: (host) => invoke(host, 'list', 'list'),
    rows: {
      'size pop shift toArray values clear': [],
      'push unshift indexOf lastIndexOf includes delete popMany shiftMany at': [1],
      'pushMany unshiftMany': [[1]],
      'set slice trim insertBefore insertAfter': [1, 2],
      moveTo: [other]
    }
  },
  set: {
    source: 'set',
    of: (host) => invoke(host, 'set', 'set'),
    rows: {
      'size pop random toArray values clear': [],
      'has add delete': ['a'],
      'hasMany addMany deleteMany': [['a']],
      'popMany randomMany': [1],
      'union intersection difference': [other]
    }
  },
  sortedSet: {
    source: 'sorted-set',
    of: (host) => invoke(host, 'sortedSet', 'sorted'),
    rows: {
      'size deleteRange popMin popMax count range random toArray entries values clear': [],
      'has score rank delete': ['a'],
      'scoreMany deleteMany': [['a']],
      'at popMinMany popMaxMany randomMany': [1],
      'add increment': ['a', 9],
      addMany: [[['a', 9]]],
      'union intersection difference': [other]
    }
  },
  stream: {
    source: 'streams/stream',
    of: (host) => invoke(host, 'stream', 'stream'),
    rows: {
      'size range entries toArray read follow trim info groups clear': [],
      'get delete': ['1-1'],
      deleteMany: [['1-1']],
      add: [{ n: 1 }]
    }
  },
  group: {
    source: 'streams/group',
    of: (host) => invoke(invoke(host, 'stream', 'stream'), 'group', 'g'),
    rows: { 'create consumers pending delete': [], 'seek acknowledge': ['1-1'], acknowledgeMany: [['1-1']] }
  },
  consumer: {
    source: 'streams/consumer',
    of: (host) => invoke(invoke(invoke(host, 'stream', 'stream'), 'group', 'g'), 'consumer', 'c'),
    rows: { 'read readPending claimIdle follow delete': [], claim: [['1-1']] }
  }
}

/** These only return another object. */
const others = ['group', 'consumer']
const forms = [
  'where',
  'range',
  'filter',
  'a string',
  'an array',
  'a function',
  'lmdb-js: start and end',
  'Deno KV: prefix and end'
]

test.each(Object.entries(kinds))('every public method of a %s has a row', (_, { source, rows }) => {
  const methods = publicMethodsIn(`lib/collections/api/${source}.ts`).filter((name) => !others.includes(name))
  expect(Object.keys(rows).join(' ').split(' ').sort()).toEqual(methods)
})

describe.each(['database', 'transaction', 'client'] as const)('%s', (hostName) => {
  async function filled() {
    const site = await siteOf(hostName)
    const { db } = site
    const [stream, sorted] = [db.stream('stream'), db.sortedSet('sorted')]
    await Promise.all([db.hash('hash').set('a', 1), db.list('list').pushMany([1, 2, 3]), db.set('set').add('a')])
    await sorted.addMany(Object.entries({ a: 1, b: 2, c: 3 }))
    for (const id of ['1-1', '2-1']) await stream.add({ n: 1 }, { id })
    await stream.group('g').create()
    await stream.group('g').consumer('c').read({ limit: 1 })
    const sequence = (): number => {
      using snapshot = db.snapshot()
      return snapshot.sequence
    }
    const contents = () =>
      Promise.all([db.hash('hash'), db.list('list'), db.set('set'), sorted, stream].map((one) => one.toArray()))
    return {
      ...site,
      state: async () => [await contents(), await stream.groups(), hostName === 'client' || sequence()]
    }
  }

  test('a method refuses a condition that it does not know, before any change', async () => {
    const { use, state } = await filled()
    const before = await state()
    const accepted: string[] = []
    for (const [kind, { of, rows }] of Object.entries(kinds))
      for (const [names, args] of Object.entries(rows))
        for (const name of names.split(' '))
          for (const form of forms) {
            const call = (host: Loose) =>
              invoke(of(host), name, ...args.map((one) => (one === other ? of(host) : one)), conditions[form]?.args[0])
            if ((await outcomeOf(() => use(call))).refusal === undefined) accepted.push(`${kind}.${name}: ${form}`)
          }
    expect(accepted).toEqual([])
    expect(await state()).toEqual(before)
  })

  test('the removal of a range needs a bound, and takes no condition in a second argument', async () => {
    const { use, state } = await filled()
    const before = await state()
    const on = (kind: string, name: string, ...args: unknown[]) =>
      outcomeOf(() => use((host) => invoke(kinds[kind]?.of(host) as Loose, name, ...args)))
    for (const selection of [
      { score: { lt: undefined } },
      { score: { gte: 1, lt: undefined } },
      { rank: { start: 1, end: undefined } },
      { member: { gt: undefined } }
    ])
      expect((await on('sortedSet', 'deleteRange', selection)).refusal).toContain('is undefined')
    for (const selection of [{}, { score: null }, { score: undefined }])
      expect((await on('sortedSet', 'deleteRange', selection)).refusal).toContain('with a bound')
    for (const kind of ['hash', 'list', 'set', 'sortedSet', 'stream'])
      expect((await on(kind, 'clear', { prefix: undefined })).refusal, kind).toContain("'prefix'")
    expect((await on('sortedSet', 'deleteRange', { score: {}, limit: undefined })).refusal).toContain("'limit'")
    expect((await on('list', 'delete', 1, { limit: undefined })).refusal).toContain('is undefined')
    expect((await on('stream', 'group', 'g', { after: '1-1' })).refusal).toContain('after its options')
    expect((await on('sortedSet', 'deleteRange', { score: { gt: 0 } }, { limit: 1 })).refusal).toContain('one object')
    expect((await on('stream', 'trim', { maxSize: 0 }, { limit: 1 })).refusal).toContain('one object')
    expect(await state()).toEqual(before)
    const reads = {
      sortedSet: ['range', 'count', 'entries', 'values'],
      stream: ['range', 'entries'],
      group: ['pending']
    }
    for (const [kind, names] of Object.entries(reads))
      for (const name of names) expect((await on(kind, name, {}, { limit: 1 })).refusal, name).toContain('one object')
    expect(await on('sortedSet', 'deleteRange', { score: { gt: 2 } })).toMatchObject({ result: 1 })
    expect(await on('sortedSet', 'deleteRange', { score: {} })).toMatchObject({ result: 2 })
  })
})
