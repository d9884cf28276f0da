// Tests the console's list of indexes and its queries.
import { expect, onTestFinished, test } from 'vitest'
import { defaultConfig } from '../../../../server/base/config/config.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { startServer } from '../../cli/support/local-server.ts'
import { useCheapHashes } from '../../support/users.ts'
import { allSteps, callerOf } from './support/calls.ts'
import { serveConsole } from './support/console.ts'

useCheapHashes()

const keys = Array.from({ length: 45 }, (_, i) => `user:${10 + i}`)
const queries = [{ text: 'WHERE born >= 1900 ORDERBY born' }, { schema: 'users', text: '@born:[1900 +inf]' }]

async function start(padding = '') {
  const local = await startServer()
  const http = await serveConsole(local, { http: { ...defaultConfig.http, port: 0, consoleWrites: 'none' } })
  const wire = await Wire.connect({ host: '127.0.0.1', port: local.port })
  onTestFinished(() => Promise.all([wire.close(), http.stop()]).then(() => local[Symbol.asyncDispose]()))
  await wire.call('VARVE.INDEX', 'CREATE', 'born')
  await wire.call(...'FT.CREATE users ON JSON SCHEMA $.born AS born NUMERIC'.split(' '))
  for (const [i, key] of keys.entries()) await wire.call('SET', key, `{"born":${1900 + i}}${padding}`)
  return { local, http, wire, call: callerOf(http) }
}

const keysIn = (pages: { entries: { key: string }[] }[]) =>
  pages.flatMap(({ entries }) => entries.map(({ key }) => key))

test('lists the indexes of the chosen database', async () => {
  const { call } = await start()
  expect((await call('indexes')).indexes).toMatchObject([
    { name: 'born', kind: 'field', state: 'ready' },
    { name: 'users', kind: 'schema', state: 'ready' }
  ])
  expect((await call('indexes', { space: '1' })).indexes).toEqual([])
})

test.each([0, 70_000])('pages have a plan and all keys, with values of %i bytes more', async (bytes) => {
  const { call } = await start(' '.repeat(bytes))
  for (const query of queries) {
    const pages = await allSteps(call, 'query', query)
    expect(keysIn(pages)).toEqual(keys)
    expect(pages[0].plan).toContain('Documents read')
    expect(pages[0].entries[0].value).toContain('{"born":1900}')
  }
})

test('a page has the LIMIT of the query, which no other word is taken for', async () => {
  const { call } = await start()
  expect((await call('query', { text: 'ORDERBY born LIMIT 3' })).entries).toHaveLength(3)
  expect((await call('query', { text: 'FROM limit' })).entries).toHaveLength(20)
  expect((await call('query', { text: 'WHERE born =' })).error).toContain('must be followed by an index key')
})

test.each([
  ['WHERE zip = "10115"', 'a'],
  ["WHERE zip = '10115'", 'a'],
  [`WHERE zip = '"10115"'`, 'a'],
  ['where zip = 10115', 'b'],
  ['WHERE city IN ["Oslo","London"]', 'a b'],
  ['WHERE city IN [ "São \\" ]", "Oslo" ] AND "zip" IN ["10115", "1"] LIMIT 5', 'a {c}'],
  [`WHERE city IN '["London"]'`, 'b'],
  ['WHERE city PREFIX "S\\xc3\\xa3o"', '{c}'],
  ['WHERE city PREFIX "S\\u00e3o" PREFIX {c}', '{c}'],
  ['WHERE city > And PREFIX "b"', 'b'],
  ['WHERE city < and REV PREFIX "b"', 'b']
])('%s finds %s', async (text, found) => {
  const { call, wire } = await start()
  const documents = { a: ['10115', 'Oslo'], b: [10115, 'London'], '{c}': ['1', 'São " ]'] }
  for (const name of ['zip', 'city']) await wire.call('VARVE.INDEX', 'CREATE', name)
  for (const [key, [zip, city]] of Object.entries(documents)) await wire.call('SET', key, JSON.stringify({ zip, city }))
  expect(keysIn([await call('query', { text })]).join(' ')).toBe(found)
})

test('names the fault of a query', async () => {
  const { call } = await start()
  expect((await call('query', { text: 'WHERE born ~ 1' })).error).toContain('argument 3')
  expect((await call('query', { text: 'WHERE born = "1' })).error).toContain('is not closed')
  expect((await call('query', { schema: 'users', text: '@born:[1' })).error).toContain('offset')
})

test('shows only what the user may read', async () => {
  const { local, http, wire, call } = await start()
  await local.server.view.users.seed('default', Buffer.from('secret'))
  await using admin = await Wire.connect({ host: '127.0.0.1', port: local.port, password: 'secret' })
  await wire.close()
  await admin.call(...'ACL SETUSER reader on >secret +@read ~user:2*'.split(' '))
  expect([(await call('indexes')).status, (await call('query', queries[0])).status]).toEqual([403, 403])
  const { token } = await call('login', { user: 'reader', password: 'secret' })
  for (const query of queries)
    expect(keysIn(await allSteps(callerOf(http, { 'x-varve-token': token }), 'query', query))).toEqual(
      keys.slice(10, 20)
    )
})
