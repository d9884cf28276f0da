// Every public method of spaces, transactions, indexes and the client, with every form of a selection. Each call does what
// was meant, or is refused before any change.
import { describe, expect, test } from 'vitest'
import { all, conditions, type Form, guards, jobs, ranges, unset } from './forms.ts'
import { codeOf, type HostName, hostNames, type Loose, outcomeOf, publicMethodsIn, siteOf } from './harness.ts'

type Call = (host: Loose, args: readonly unknown[]) => unknown
type Entries = readonly (readonly [string, unknown])[]

interface Read {
  readonly call: Call
  /** The result for the keys that are meant; undefined if the result does not show them. */
  readonly resultOf?: (keys: readonly string[]) => unknown
  /** Puts a range where the method takes one. */
  readonly place?: (range: unknown) => unknown
}

const keysOf = (entries: unknown): string[] => (entries as Entries).map(([key]) => key)
const same = (keys: readonly string[]) => keys
const length = (keys: readonly string[]) => keys.length
const invoke = (host: Loose, name: string, args: readonly unknown[]) => (host[name] as Loose[string])(...args)
const listed = async (iterator: unknown): Promise<unknown[]> => {
  const items: unknown[] = []
  for await (const item of iterator as AsyncIterable<unknown>) items.push(item)
  return items
}
const read = (name: string, shown: (result: never) => unknown, rest: Omit<Read, 'call'> = {}): Read => ({
  call: async (host, args) => shown((await invoke(host, name, args)) as never),
  ...rest
})
const itself = (result: unknown) => result
const keyOfEntry = (entry?: Entries[number]) => entry?.[0]
const ofQuery = { place: (range: unknown) => ({ range }) }

const reads: Record<string, Read> = {
  iterator: read('iterator', (iterator) => listed(iterator).then(keysOf), { resultOf: same }),
  keys: read('keys', listed, { resultOf: same }),
  values: read('values', async (values) => (await listed(values)).map((one) => (one as { key: string }).key), {
    resultOf: same
  }),
  first: read('first', keyOfEntry, { resultOf: (keys) => keys[0] }),
  last: read('last', keyOfEntry, { resultOf: (keys) => keys.at(-1) }),
  count: read('count', itself, { resultOf: length }),
  estimateCount: read('estimateCount', itself, { resultOf: length }),
  approximateSize: read('approximateSize', itself),
  compact: read('compact', itself),
  query: read('query', keysOf, { resultOf: same, ...ofQuery }),
  page: read('page', (page: { entries: Entries }) => keysOf(page.entries), { resultOf: same, ...ofQuery }),
  explain: read('explain', (plan: { results: number }) => plan.results, { resultOf: length, ...ofQuery }),
  changes: read('changes', (feed: { close(): unknown }) => feed.close())
}

/** The index has the keys of the entries as its own keys. */
const indexReads: Record<string, Read> = {
  iterator: reads['iterator'] as Read,
  count: reads['count'] as Read
}

const inBatch = (name: string, operationOf: (args: readonly unknown[]) => object): Call => {
  // The operation before it shows whether a refused batch has changed anything.
  const operationsOf = (args: readonly unknown[]) => [{ type: 'del', key: 'marker' }, operationOf(args)]
  if (name !== 'decide') return (host, args) => invoke(host, name, [operationsOf(args)])
  return (host, args) => invoke(host, name, [[], () => ({ operations: operationsOf(args), result: 1 })])
}
const beside = (options: unknown) =>
  typeof options === 'object' || options === undefined ? (options as object) : { version: options }
const rangeOperation = ([range, options]: readonly unknown[]) => ({ ...beside(options), type: 'deleteRange', range })

const rangeDeletes: Record<string, Call> = {
  clear: (host, args) => invoke(host, 'clear', args),
  deleteRange: (host, args) => invoke(host, 'deleteRange', args),
  batch: inBatch('batch', rangeOperation),
  batchSync: inBatch('batchSync', rangeOperation),
  decide: inBatch('decide', rangeOperation)
}

const key = 'job:1'
const value = { state: 'done', n: 1, key }
const delOperation = { type: 'del', key }

/** The arguments before the options. */
const keyDeletes: Record<string, unknown[]> = {
  del: [key],
  delSync: [key],
  delIf: [key, { value }],
  batch: [[delOperation]],
  batchSync: [[delOperation]],
  dropSpace: ['absent']
}

const keyCalls: Record<string, unknown[]> = {
  ...Object.fromEntries(['get', 'getSync', 'getEntry', 'has', 'ttl', 'persist'].map((name) => [name, [key]])),
  ...Object.fromEntries(['getMany', 'hasMany', 'getEntries'].map((name) => [name, [[key]]])),
  getInto: [key, Buffer.alloc(100)],
  getIntoSync: [key, Buffer.alloc(100)],
  put: [key, value],
  putSync: [key, value],
  putIf: [key, value, { value }],
  increment: ['counter', 1],
  update: [key, () => value],
  batch: [[{ type: 'put', key, value }]],
  decide: [[key], () => ({ result: 1 })],
  transaction: [() => 1],
  ...Object.fromEntries(['touch', 'type', 'hash', 'list', 'set', 'sortedSet', 'stream'].map((name) => [name, [key]])),
  load: [[[key, value]]],
  index: ['other', 'n'],
  dropIndex: ['absent'],
  call: [['PING']],
  ping: [],
  status: []
}

/** `Array.from` passes an index to these in place of their options. */
const takesIndex = /^(get(?!Into)|has|ttl|del(Sync)?$|batch|persist|drop|transaction|call)/

/** These select no entries. */
const others = `backup backupToArchive checkpoint close connect describe drain flush flushArchive indexes migrate
  off on refresh resume snapshot space spaces stats takeOverArchive verify withIndexes`.split(/\s+/)

const ofSpace = ['lib/database/space.ts', 'lib/collections/calls/collections.ts']
const methods: Record<HostName, string[]> = {
  database: publicMethodsIn('lib/database/database.ts', ...ofSpace),
  space: publicMethodsIn(...ofSpace),
  transaction: publicMethodsIn('lib/database/transaction.ts', 'lib/collections/calls/collections.ts'),
  client: publicMethodsIn('server/client/client.ts')
}

test('every public method has a row', () => {
  const rows = [reads, rangeDeletes, keyDeletes, keyCalls].flatMap(Object.keys).concat(others)
  const everywhere = Object.values(methods).flat()
  expect(everywhere.filter((name) => !rows.includes(name))).toEqual([])
  expect(rows.filter((name) => !everywhere.includes(name))).toEqual(['verify'])
  const ofIterators = ['all', 'close', 'next', 'nextv', 'toArray']
  const ofIndexes = [...Object.keys(indexReads), 'get', 'verify'].sort()
  expect(publicMethodsIn('lib/indexes/local/secondary-index.ts')).toEqual([...ofIndexes, ...ofIterators].sort())
  expect(publicMethodsIn('server/client/indexes/remote-index.ts')).toEqual(ofIndexes)
  // A snapshot is an option of the reads above.
  expect(publicMethodsIn('lib/engine/read/snapshot.ts')).toEqual(['close'])
})

/** Returns the names of the forms for which a read is wrong. */
async function wrongReads(row: Read, run: (args: readonly unknown[]) => unknown): Promise<string[]> {
  const wrong: string[] = []
  const isMeant = (result: unknown, { means }: Form) => JSON.stringify(result) === JSON.stringify(row.resultOf?.(means))
  const unsetForms = unset.map((range, at) => [`unset ${at}`, { args: [range], means: jobs }] as const)
  for (const [name, form] of [...Object.entries(ranges), ...unsetForms]) {
    const { result, refusal } = await outcomeOf(() => run(form.args.map(row.place ?? itself)))
    if (refusal !== undefined || (row.resultOf && !isMeant(result, form))) wrong.push(name)
  }
  for (const [name, form] of Object.entries(conditions)) {
    const { result, refusal } = await outcomeOf(() => run(form.args))
    if (refusal === undefined && !(row.resultOf && isMeant(result, form))) wrong.push(name)
  }
  return wrong
}

describe.each(hostNames)('%s', (hostName) => {
  const rowsOf = <Row>(rows: Record<string, Row>) =>
    Object.entries(rows).filter(([name]) => methods[hostName].includes(name))

  test('a read does what was meant, or is refused', async () => {
    const site = await siteOf(hostName)
    const wrong: Record<string, string[]> = {}
    for (const [name, row] of rowsOf(reads))
      wrong[name] = await wrongReads(row, (args) => site.use((host) => row.call(host, args)))
    for (const [name, row] of Object.entries(indexReads)) {
      const run = (args: readonly unknown[]) => site.use((host) => row.call(invoke(host, 'index', ['byKey']), args))
      // These two forms are meant for the index of states, and find nothing in this one.
      wrong[`index.${name}`] = (await wrongReads(row, run)).filter((form) => !form.endsWith(' of an index'))
    }
    expect(Object.entries(wrong).filter(([, forms]) => forms.length > 0)).toEqual([])
    expect(await site.deleted()).toEqual([])
  })

  test('a deletion of a range does what was meant, or is refused before any change', async () => {
    const site = await siteOf(hostName)
    const wrong: string[] = []
    for (const [name, call] of rowsOf(rangeDeletes)) {
      const accepted = Object.values(ranges)
      for (const form of [...accepted, ...Object.values(conditions)]) {
        await site.space.put('marker', 1)
        const { refusal } = await outcomeOf(() => site.use((host) => call(host, form.args)))
        const [deleted, marks] = [await site.deleted(), await site.space.keys({ prefix: 'marker' }).all()]
        const isRight =
          refusal === undefined
            ? deleted.join() === form.means.join()
            : !accepted.includes(form) && deleted.length === 0 && marks.length === 1
        if (!isRight) wrong.push(`${name}(${JSON.stringify(form.args)}): ${refusal ?? deleted}`)
      }
    }
    expect(wrong).toEqual([])
  })

  test('a deletion refuses a bound that is undefined', async () => {
    const site = await siteOf(hostName)
    for (const [name, call] of rowsOf(rangeDeletes))
      for (const range of [...unset, { prefix: undefined }, { lt: undefined }, { limit: undefined }]) {
        const { code } = await outcomeOf(() => site.use((host) => call(host, [range])))
        expect([code, await site.deleted()], name).toEqual([codeOf(hostName), []])
      }
  })

  test('a range of deleteRange needs a bound', async () => {
    const site = await siteOf(hostName)
    for (const [name, call] of rowsOf(rangeDeletes).filter(([name]) => name !== 'clear')) {
      // A transaction has no `clear`, and takes {} for its whole space.
      const isTransaction = hostName === 'transaction'
      for (const range of [...(isTransaction ? [] : [{}]), { prefix: undefined }, undefined, null])
        expect((await outcomeOf(() => site.use((host) => call(host, [range])))).refusal, name).toContain('prefix')
      expect(await site.deleted()).toEqual([])
      for (const range of [...(isTransaction ? [{}] : []), { prefix: '' }]) {
        await site.use((host) => call(host, [range]))
        expect(await site.deleted()).toEqual(all)
      }
    }
  })

  test('a deletion of a key refuses a condition', async () => {
    const site = await siteOf(hostName)
    const calls = rowsOf(keyDeletes).map(([name, args]): [string, Call] => [
      name,
      (host, options) => invoke(host, name, [...args, ...options])
    ])
    const operationOf = ([options]: readonly unknown[]) => ({ ...beside(options), ...delOperation })
    for (const name of ['batch', 'batchSync', 'decide'])
      if (methods[hostName].includes(name)) calls.push([`del in ${name}`, inBatch(name, operationOf)])
    for (const [name, call] of calls) {
      for (const [form, guard] of Object.entries(guards)) {
        // As in Level, the operation 'del' may have a value. The library's operations take a space.
        if (name.startsWith('del in') && /^(value|another space|a Map)/.test(form)) continue
        if (takesIndex.test(name) && !name.includes(' in ') && typeof guard === 'number') continue
        const { refusal } = await outcomeOf(() => site.use((host) => call(host, [guard])))
        expect([refusal, await site.deleted()], `${name}: ${form}`).toEqual([expect.any(String), []])
      }
    }
  })

  test('any other call on keys refuses a condition, or an option of another store', async () => {
    const site = await siteOf(hostName)
    for (const [form, guard] of Object.entries(guards)) {
      for (const [name, args] of rowsOf(keyCalls)) {
        const { code } = await outcomeOf(() => site.use((host) => invoke(host, name, [...args, guard])))
        const isIndex = typeof guard === 'number' && takesIndex.test(name) && name !== 'hash'
        expect(code, `${name}: ${form}`).toBe(isIndex ? undefined : codeOf(hostName))
      }
      if (typeof guard === 'number') continue
      const lookup = await outcomeOf(() =>
        site.use((host) => invoke(invoke(host, 'index', ['byKey']), 'get', [key, guard]))
      )
      expect(lookup.code, `index.get: ${form}`).toBe(codeOf(hostName))
    }
    expect(await site.deleted()).toEqual([])
  })

  test('a write refuses an argument after its options', async () => {
    const site = await siteOf(hostName)
    const writes = rowsOf({ ...keyCalls, ...keyDeletes }).filter(([name]) =>
      /^(put|del|batch|incr|upd|pers|dec)/.test(name)
    )
    for (const [name, args] of writes)
      for (const options of [undefined, {}]) {
        const { refusal } = await outcomeOf(() =>
          site.use((host) => invoke(host, name, [...args, options, { ttl: 1 }]))
        )
        expect(refusal, name).toContain('in one object')
      }
    expect(await site.deleted()).toEqual([])
  })
})

// The two encodings of the client's keys give the same bytes.
test.each(['database', 'transaction'] as const)(
  '%s: the keyEncoding in a range applies to its bounds',
  async (host) => {
    const { db, use, deleted } = await siteOf(host)
    for (const [name, call] of Object.entries(rangeDeletes).filter(([name]) => methods[host].includes(name))) {
      await db.put('b', 1, { keyEncoding: 'ordered' })
      await use((given) => call(given, [{ gte: 'a', lt: 'z', keyEncoding: 'ordered' }]))
      expect([await deleted(), await db.keys().all()], name).toEqual([[], all])
    }
  }
)

test('reads at a snapshot follow the same rules, and a call that cannot use one refuses it', async () => {
  const { db, use, deleted } = await siteOf('database')
  using snapshot = db.snapshot()
  await db.clear()
  const atSnapshot = ([first, ...rest]: readonly unknown[]) => [
    Object.prototype.toString.call(first) === '[object Object]'
      ? Object.assign(Object.create(Object.getPrototypeOf(first)), first, { snapshot })
      : first,
    ...rest
  ]
  for (const name of ['iterator', 'keys', 'values', 'first', 'last', 'count', 'query', 'page', 'explain']) {
    const row = reads[name] as Read
    expect(await wrongReads(row, (args) => use((host) => row.call(host, atSnapshot(args)))), name).toEqual([])
  }
  await deleted()
  const options = { prefix: 'job:', snapshot }
  expect((await outcomeOf(() => db.clear(options))).refusal).toContain("'snapshot'")
  for (const hostName of ['transaction', 'client'] as const) {
    const site = await siteOf(hostName)
    for (const call of [
      (host: Loose) => invoke(host, 'get', [key, { snapshot }]),
      (host: Loose) => listed(invoke(host, 'keys', [options]))
    ])
      expect((await outcomeOf(() => site.use(call))).refusal).toContain("'snapshot'")
  }
})
