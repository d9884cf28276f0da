// Tests the calls of `varve console` beside a program that writes, and the directories that it refuses.
import { mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { Packr } from 'msgpackr'
import { expect, onTestFinished, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { decodedValue } from '../../../../server/http/console/directory/encodings.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { needsMovableDirectories, skipUnless } from '../../../support/skip.ts'
import { run } from '../../cli/support/in-process.ts'
import { startServer } from '../../cli/support/local-server.ts'
import { consoleOf } from './support/directory.ts'

function newPath(): string {
  const directory = temporaryDirectory()
  onTestFinished(() => directory[Symbol.dispose]())
  return join(directory.path, 'data')
}

async function newProgram() {
  const db = await open(newPath(), { valueEncoding: 'json' })
  onTestFinished(() => db.close())
  return db
}

const textsOf = ({ items }: { items: { key?: string; folder?: string }[] }): string[] =>
  items.map(({ key, folder }) => atob(key ?? folder ?? ''))

const filesOf = (path: string) => readdirSync(path).map((name) => [name, readFileSync(join(path, name), 'latin1')])

test('it follows the spaces, keys and collections of a program, and counts them', async () => {
  const db = await newProgram()
  await db.put('user:1', { name: 'Ada' })
  const { call, step } = await consoleOf(db.path)
  const before = await step()
  expect(before).toMatchObject({ spaces: [{ id: '0', name: 'Default space', keys: 1 }], keyCount: { keys: 1 } })
  for (const name of ['figures', 'connections', 'commands', 'tree.health']) expect(before).not.toHaveProperty(name)
  await db.space('jobs').batch(Array.from({ length: 1_500 }, (_, i) => ({ type: 'put', key: `${i}`, value: i })))
  await db.hash('settings').set('theme', 'dark')
  await db.flush()
  expect(await step()).toMatchObject({
    spaces: [{ keys: 2 }, { id: 'name:jobs', name: 'jobs', keys: 1_500, isExact: true }],
    keyCount: { keys: 1_502, isExact: true, spaces: 2 }
  })
  expect(textsOf(await call('list', { tree: 'true' }))).toEqual(['settings', 'user:'])
  expect(await call('value', { key: btoa('settings') })).toMatchObject({
    rows: [{ name: { bytes: btoa('theme') }, value: { bytes: btoa('"dark"') } }],
    edits: []
  })
  const { series } = await call('history')
  expect(Object.keys(series)).toEqual(['writes', 'keys', 'tableBytes', 'logBytes'])
  expect(series.writes[1]).toBeGreaterThanOrEqual(300)
  await db.dropSpace('jobs')
  expect((await step()).spaces).toHaveLength(1)
  expect((await call('list', { space: 'name:jobs' })).status).toBe(404)
})

test('it changes no file, refuses writes, and lets a writer open the directory', async () => {
  const db = await newProgram()
  await db.put('a', 1)
  await db.close()
  const files = filesOf(db.path)
  const { call, step } = await consoleOf(db.path)
  await step()
  for (const name of ['edit', 'command', 'action', 'login']) expect((await call(name)).status).toBe(404)
  expect(filesOf(db.path)).toEqual(files)
  await (await open(db.path)).close()
})

test('nothing is served without the token', async () => {
  const { url, call } = await consoleOf((await newProgram()).path)
  const { origin, pathname } = new URL(url)
  for (const base of [`${origin}/`, `${origin}/${'0'.repeat(32)}/`, `${origin}${pathname.slice(0, -2)}/`]) {
    expect(await call('state', {}, base)).toEqual({ status: 403, error: expect.stringContaining('whole URL') })
    for (const path of ['', 'metrics']) expect((await fetch(base + path)).status).toBe(403)
  }
  expect((await fetch(url.slice(0, -1))).url).toBe(url)
  expect(await (await fetch(`${url}console/uplot.js`)).text()).toContain('export default uPlot')
})

test('it decodes ordered keys and MessagePack, and leaves text alone', async () => {
  const db = await newProgram()
  const events = db.space('events', { keyEncoding: 'ordered', valueEncoding: 'msgpack' })
  await events.put(['a:b', 26], { at: new Date(0), raw: Buffer.of(1, 2), big: 2n ** 63n })
  await events.list(['queue']).push({ n: 1 })
  // As bytes, this key is also a number in the encoding 'ordered'.
  await db.put('000000001', 7)
  const { call } = await consoleOf(db.path)
  const list = async (search: string) =>
    (await call('list', { space: 'name:events', tree: 'true', pattern: btoa(search) })).items
  const [event, queue] = await list('')
  expect([event.decoded.text, queue.decoded.text]).toEqual(['["a:b", 26]', '["queue"]'])
  expect([await list('["a:b"]'), await list('queue')]).toEqual([[event], [queue]])
  expect((await call('value', { space: 'name:events', key: event.key })).decoded).toEqual({
    encoding: 'msgpack',
    text: '{"at":"1970-01-01T00:00:00.000Z","raw":"0x0102","big":"9223372036854775808"}'
  })
  expect((await call('value', { space: 'name:events', key: queue.key })).rows[0].value.decoded.text).toBe('{"n":1}')
  expect(JSON.stringify([await call('list'), await call('value', { key: btoa('000000001') })])).not.toContain('decoded')
})

test('a value that is both text and MessagePack is shown like those near it, and has the other form too', async () => {
  const db = await newProgram()
  const [counters, texts] = [
    db.space('counters', { valueEncoding: 'msgpack' }),
    db.space('texts', { valueEncoding: 'utf8' })
  ]
  const numbers = { a: 42, b: 97, c: 130, d: -100, e: 1_000 }
  for (const [key, number] of Object.entries(numbers)) await counters.increment(key, number)
  await counters.hash('h').set('x', 42)
  for (const text of ['*', 'a word']) await texts.put(text, text)
  const { call } = await consoleOf(db.path)
  const valueAt = (space: string, key: string) => call('value', { space: `name:${space}`, key: btoa(key) })
  for (const [key, number] of Object.entries(numbers))
    expect((await valueAt('counters', key)).decoded).toEqual({ encoding: 'msgpack', text: String(number) })
  const [{ name, value }] = (await valueAt('counters', 'h')).rows
  expect([name.decoded, value.decoded.text]).toEqual([undefined, '42'])
  const { decoded, alternative } = await valueAt('texts', '*')
  expect([decoded, alternative.text]).toEqual([undefined, '42'])
})

test('the search in an index also takes a query', async () => {
  const db = await newProgram()
  for (const name of ['zip', 'city']) await db.index(name, name).ready
  await db.put('a', { zip: '10115', city: 'Oslo' })
  await db.put('b', { zip: 10115, city: 'London' })
  const { call } = await consoleOf(db.path)
  const { space } = (await call('state')).directory.indexes[0]
  const find = async (search: string, after?: string) => {
    const { entries, next, error } = await call('index', { space, name: 'zip', search, after })
    return { keys: entries?.map(({ key }: { key: string }) => key), next, error }
  }
  for (const search of ['"10115"', 'WHERE zip = "10115"']) expect(await find(search)).toEqual({ keys: ['a'] })
  expect(await find('where city in ["Oslo","London"]')).toEqual({ keys: ['a', 'b'] })
  const paged = 'WHERE city IN ["Oslo", "London"] LIMIT 1'
  expect((await find(paged, (await find(paged)).next)).keys).toEqual(['b'])
  expect((await find('WHERE town = Oslo')).error).toContain('town')
})

test('MessagePack whose references stand for a huge value stays undecoded', () => {
  let value: unknown[] = []
  for (let i = 0; i < 40; i++) value = [value, value]
  expect(decodedValue(new Packr({ structuredClone: true }).pack(value))).toBeUndefined()
})

test('indexes have their states, and entries that lead to the objects', async () => {
  const db = await newProgram()
  const users = db.space<string, { email: string; city: string; age: number }>('users', { valueEncoding: 'json' })
  const userOf = (i: number) => ({ email: `${i}@a.de`, city: i < 60 ? 'Bonn' : 'Lima', age: i })
  await users.batch(Array.from({ length: 70 }, (_, i) => ({ type: 'put', key: `u${i}`, value: userOf(i) })))
  await users.index('email', 'email', { unique: true }).ready
  await users.index('place', ['city', 'age']).ready
  await users.index('age', (user) => user.age).ready
  const { call, step } = await consoleOf(db.path)
  const page = (name: string, fields: object) => call('index', { space: 'name:users', name, ...fields })
  const keysOf = ({ entries }: { entries: { key: string }[] }) => entries.map(({ key }) => key)
  expect((await step()).directory.indexes).toMatchObject([
    { name: 'email', fields: ['email'], isUnique: true, isComplete: true, keys: 70 },
    { name: 'place', fields: ['city', 'age'], space: 'name:users' },
    { name: 'age', isComplete: true, keys: 70 }
  ])
  expect((await page('email', { search: '7@' })).entries).toEqual([
    { term: '"7@a.de"', id: btoa('u7'), key: 'u7', value: JSON.stringify(userOf(7)) }
  ])
  const first = await page('place', { search: 'Bo' })
  const second = await page('place', { search: 'Bo', after: first.next })
  expect([...keysOf(first), ...keysOf(second), second.next]).toEqual([
    ...Array.from({ length: 60 }, (_, i) => `u${i}`),
    undefined
  ])
  expect((await page('place', { search: '["Lima", 61]' })).entries).toMatchObject([{ term: '["Lima", 61]' }])
  expect((await page('none', {})).status).toBe(404)

  await db.close()
  await using undeclared = await open(db.path)
  await undeclared.space('users').del('u5')
  expect((await step()).directory.indexes).toMatchObject([{ keys: 69 }, { isComplete: true }, { isComplete: false }])
  expect((await page('age', { search: '5' })).entries).toEqual([{ term: '5', id: btoa('u5'), key: 'u5' }])
})

test('the entries of a schema name their attributes, and lead to hashes', async () => {
  await using local = await startServer()
  await using wire = await Wire.connect({ host: '127.0.0.1', port: local.port })
  await wire.call('FT.CREATE', ...'i SCHEMA t TAG v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2'.split(' '))
  await wire.call('HSET', 'h', 't', 'tea', 'v', 'aaaa')
  const { call, step } = await consoleOf(local.store.database.path)
  const [{ space, fields }] = (await step()).directory.indexes
  const entries = ['*: null', 't: "tea"', 'v: (vector)'].map((term) => ({ term, key: 'h', value: '(collection)' }))
  expect([fields, await call('index', { space, name: 'i' })]).toMatchObject([['t', 'v'], { entries }])
  expect((await call('index', { space, name: 'i', search: 'te' })).entries).toMatchObject([entries[1]])
})

test('the databases of a server have their numbers, also after SWAPDB', async () => {
  await using local = await startServer()
  await using wire = await Wire.connect({ host: '127.0.0.1', port: local.port })
  await Promise.all([wire.call('SET', 'a', 1), wire.call('SELECT', 3), wire.call('SET', 'b', 1)])
  await wire.call('SWAPDB', 0, 5)
  const { call } = await consoleOf(local.store.database.path)
  expect((await call('state')).spaces).toMatchObject([{ name: 'Database 3' }, { name: 'Database 5' }])
  expect([textsOf(await call('list', { space: '3' })), textsOf(await call('list', { space: '5' }))]).toEqual([
    ['b'],
    ['a']
  ])
})

test.runIf(skipUnless(...needsMovableDirectories))(
  'it says when the directory is gone, and shows the one that takes its place',
  async () => {
    const db = await newProgram()
    await db.put('old', 1)
    await db.close()
    const { call, step } = await consoleOf(db.path)
    await step()
    rmSync(db.path, { recursive: true })
    expect((await step()).problem).toContain('There is no database')
    await using next = await open(db.path)
    await next.put('new', '1')
    expect(await step()).not.toHaveProperty('problem')
    expect(textsOf(await call('list'))).toEqual(['new'])
  }
)

test.each([
  ['a missing path', () => {}, 1, 'Name the path that the program passes to open()'],
  ['an empty directory', (path: string) => mkdirSync(path), 1, 'There is no database'],
  ['a file', (path: string) => writeFileSync(path, ''), 2, 'is a file'],
  ['backups', async (path: string) => (await newProgram()).backup(path), 1, 'varve restore']
])('%s gets a message', async (_, prepare, code, text) => {
  const path = newPath()
  await prepare(path)
  expect(await run(['console', path])).toEqual({ code, stdout: '', stderr: expect.stringContaining(text) })
})
