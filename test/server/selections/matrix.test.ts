// Every public method of spaces, transactions, indexes and the client, with every form of a selection. Each call does what
// was meant, is refused before any change, or warns and deletes nothing else.
import { describe, expect, test } from 'vitest'
import { all, conditions, type Form, guards, harmless, jobs, ranges } from './forms.ts'
import { type HostName, hostNames, type Loose, outcomeOf, publicMethodsIn, siteOf } from './harness.ts'

type Call = (host: Loose, args: readonly unknown[]) => unknown
type Entries = readonly (readonly [string, unknown])[]

interface Read {
  readonly call: Call
  /** The result for the keys that are meant; undefined if the result does not show them. */
  readonly resultOf?: (keys: readonly string[]) => unknown
  /** Whether it has always refused unknown options. The others must not begin to. */
  readonly isStrict?: boolean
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
const ofQuery = { isStrict: true, place: (range: unknown) => ({ range }) }

const reads: Record<string, Read> = {
  iterator: read('iterator', (iterator) => listed(iterator).then(keysOf), { resultOf: same }),
  keys: read('keys', listed, { resultOf: same }),
  values: read('values', async (values) => (await listed(values)).map((one) => (one as { key: string }).key), {
    resultOf: same
  }),
  first: read('first', keyOfEntry, { resultOf: (keys) => keys[0] }),
  last: read('last', keyOfEntry, { resultOf: (keys) => keys.at(-1) }),
  // With the conditions of a query, and in a transaction, it checks its options like a query.
  count: read('count', itself, { resultOf: length, isStrict: true }),
  estimateCount: read('estimateCount', itself, { resultOf: length }),
  approximateSize: read('approximateSize', itself),
  compact: read('compact', itself),
  query: read('query', keysOf, { resultOf: same, ...ofQuery }),
  page: read('page', (page: { entries: Entries }) => keysOf(page.entries), { resultOf: same, ...ofQuery }),
  explain: read('explain', (plan: { results: number }) => plan.results, { resultOf: length, ...ofQuery }),
  changes: read('changes', (feed: { close(): unknown }) => feed.close(), { isStrict: true })
}

/** The index has the keys of the entries as its own keys. */
const indexReads: Record<string, Read> = {
  iterator: { ...(reads['iterator'] as Read), isStrict: true },
  count: reads['count'] as Read
}

const inBatch = (name: string, operationOf: (args: readonly unknown[]) => object): Call => {
  // The operation before it shows whether a refused batch has changed anything.
  const operationsOf = (args: readonly unknown[]) => [{ type: 'del', key: 'marker' }, operationOf(args)]
  if (name !== 'decide') return (host, args) => invoke(host, name, [operationsOf(args)])
  return (host, args) => invoke(host, name, [[], () => ({ operations: operationsOf(args), result: 1 })])
}
const beside = (options: unknown) => (typeof options === 'object' ? options : { version: options })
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
  transaction: [() => 1]
}

/** These have always refused an unknown option. `touch` needs an expiry, which no guard has. */
const strictKeyCalls: Record<string, unknown[]> = {
  ...Object.fromEntries(['touch', 'type', 'hash', 'list', 'set', 'sortedSet', 'stream'].map((name) => [name, [key]])),
  load: [[[key, value]]],
  index: ['other', 'n']
}

/** These select no entries. */
const others =
  `backup backupToArchive call checkpoint close connect describe drain dropIndex flush flushArchive indexes off
  on ping refresh resume snapshot space spaces stats status verify withIndexes`.split(/\s+/)

const ofSpace = ['lib/database/space.ts', 'lib/collections/calls/collections.ts']
const methods: Record<HostName, string[]> = {
  database: publicMethodsIn('lib/database/database.ts', ...ofSpace),
  space: publicMethodsIn(...ofSpace),
  transaction: publicMethodsIn('lib/database/transaction.ts', 'lib/collections/calls/collections.ts'),
  client: publicMethodsIn('server/client/client.ts')
}

test('every public method has a row', () => {
  const rows = [reads, rangeDeletes, keyDeletes, keyCalls, strictKeyCalls].flatMap(Object.keys).concat(others)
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
  for (const [name, form] of Object.entries(ranges)) {
    // The strict methods refuse an unknown name even without a value.
    if (row.isStrict && name === 'undefined conditions') continue
    const { result, refusal, warnings } = await outcomeOf(() => run(form.args.map(row.place ?? itself)))
    if (refusal !== undefined || warnings.length > 0 || (row.resultOf && !isMeant(result, form))) wrong.push(name)
  }
  for (const [name, form] of Object.entries(conditions)) {
    const { result, refusal, warnings } = await outcomeOf(() => run(form.args))
    if (refusal !== undefined ? !row.isStrict : warnings.length === 0 && !(row.resultOf && isMeant(result, form)))
      wrong.push(name)
  }
  return wrong
}

describe.each(hostNames)('%s', (hostName) => {
  const rowsOf = <Row>(rows: Record<string, Row>) =>
    Object.entries(rows).filter(([name]) => methods[hostName].includes(name))

  test('a read does what was meant, or warns', async () => {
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
      const extended = harmless.map((options) => ({ args: [{ prefix: 'job:', ...options }], means: jobs }))
      const accepted: Form[] = [
        ...Object.values(ranges),
        ...extended,
        { args: [{ prefix: 'job:', unheard: 1 }], means: jobs }
      ]
      for (const form of [...accepted, ...Object.values(conditions)]) {
        await site.space.put('marker', 1)
        const { refusal, warnings } = await outcomeOf(() => site.use((host) => call(host, form.args)))
        const [deleted, marks] = [await site.deleted(), await site.space.keys({ prefix: 'marker' }).all()]
        const isRight =
          refusal === undefined
            ? deleted.join() === form.means.join()
            : !accepted.includes(form) && deleted.length + warnings.length === 0 && marks.length === 1
        if (!isRight) wrong.push(`${name}(${JSON.stringify(form.args)}): ${refusal ?? deleted}`)
      }
    }
    expect(wrong).toEqual([])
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
        if (name.startsWith('del in') && /^(value|another space)/.test(form)) continue
        if (!name.startsWith('del in') && typeof guard !== 'object') continue
        const { refusal } = await outcomeOf(() => site.use((host) => call(host, [guard])))
        expect([refusal, await site.deleted()], `${name}: ${form}`).toEqual([expect.any(String), []])
      }
      // An operation may be made from a record, and a callback gets an index or a value.
      const others = name.startsWith('del in')
        ? [{ lastName: 'a' }, { score: 1 }, { tags: ['a'] }]
        : [0, 7, 'expired', () => {}]
      for (const other of [{ id: 1 }, ...others]) {
        const { warnings } = await outcomeOf(() => site.use((host) => call(host, [other])))
        expect([warnings.length, await site.deleted()], name).toEqual([1, name === 'dropSpace' ? [] : [key]])
      }
    }
  })

  test('any other call on keys warns of a condition, unless it has always refused one', async () => {
    const site = await siteOf(hostName)
    for (const [form, guard] of Object.entries(guards)) {
      const run = (name: string, args: unknown[]) =>
        outcomeOf(() => site.use((host) => invoke(host, name, [...args, guard])))
      for (const [name, args] of rowsOf(keyCalls)) {
        const { refusal, warnings } = await run(name, args)
        const isIndexOfMap = typeof guard === 'number' && /^(get|has|ttl)/.test(name)
        expect([refusal, warnings.length > 0], `${name}: ${form}`).toEqual([undefined, !isIndexOfMap])
      }
      // The method index of a transaction declares nothing.
      for (const [name, args] of rowsOf(strictKeyCalls).filter(([name]) => hostName + name !== 'transactionindex'))
        expect((await run(name, args)).refusal, `${name}: ${form}`).toBeDefined()
      if (typeof guard !== 'object') continue
      const lookup = await outcomeOf(() =>
        site.use((host) => invoke(invoke(host, 'index', ['byKey']), 'get', [key, guard]))
      )
      expect(lookup.result, `index.get: ${form}`).toBeUndefined()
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

test('reads at a snapshot follow the same rules, and a call that cannot use one says so', async () => {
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
  expect((await outcomeOf(() => db.clear(options))).refusal).toContain('keys(range)')
  for (const hostName of ['transaction', 'client'] as const) {
    const site = await siteOf(hostName)
    for (const call of [
      (host: Loose) => invoke(host, 'get', [key, { snapshot }]),
      (host: Loose) => listed(invoke(host, 'keys', [options]))
    ])
      expect((await outcomeOf(() => site.use(call))).warnings).toEqual([expect.stringContaining("'snapshot'")])
  }
})
