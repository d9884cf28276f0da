// What the indexes of varve/client have beyond the library's: lost replies, refusals, progress, and results in pages.
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, expectTypeOf, test, vi } from 'vitest'
import { root, runNode } from '../../../support/varve.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { type Answering, FakeServer } from '../../support/fake-server.ts'
import { LossyProxy } from '../../support/lossy-proxy.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { turnEnvironment } from '../../support/turns.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { codeOf, type Person } from './cases.ts'
import { connected } from './connected.ts'

useCheapHashes()

const newServer = async (options = {}): Promise<number> =>
  (await served({ store: await databaseStore(), ...options })).address.port

async function faked(answer: Answering, options = {}) {
  const server = await FakeServer.listen((asked) => (asked.words[0] === 'HELLO' ? undefined : answer(asked)))
  atEnd(() => server.close())
  return { server, client: await connected({ port: server.port, ...options }) }
}

function statusReply(state: string, done: number, unique = false, total = 10): string {
  const declaration = JSON.stringify({ fields: 'born', unique })
  const fields = `+state\r\n+${state}\r\n+done\r\n:${done}\r\n+total\r\n:${total}\r\n+error\r\n_\r\n`
  return `*1\r\n%5\r\n${fields}+declaration\r\n$${declaration.length}\r\n${declaration}\r\n`
}

test('the types know the declared indexes, and a function is refused', async () => {
  const client = await connected({ port: await newServer() })
  const people = client.withIndexes({ born: 'born', place: ['address.city', 'born'] })
  expectTypeOf(await people.query({ where: { place: ['London', 1] } })).toEqualTypeOf<[string, Person][]>()
  const hashes = client.withIndexes({ colour: { on: 'colour', hashes: true } })
  expect(await hashes.count({ where: { colour: 'red' } })).toBe(0)
  // @ts-expect-error: the keys are numbers.
  await people.index('born').get('1815')
  // @ts-expect-error: there is no such index.
  await expect(people.query({ orderBy: 'bron' })).rejects.toMatchObject({ reply: 'NOINDEX' })
  // @ts-expect-error: a server runs no function.
  expect(() => client.withIndexes({ year: ({ born }: Person) => born })).toThrow('a server cannot run')
})

test('a declaration and a query are sent again after their replies were lost', async () => {
  const proxy = await LossyProxy.listen(await newServer())
  atEnd(() => proxy.close())
  const client = await connected({ port: proxy.port, poolSize: 1 })
  await client.put('ada', { born: 1815 })
  proxy.drops = () => proxy.dropped === 0
  const dropped = client.dropIndex('born')
  expect(await Promise.all([dropped, client.index('born', 'born').count()])).toEqual([undefined, 1])
  expect(proxy.dropped).toBe(1)
})

test('a declaration follows the leader, and stays ahead of later writes', async () => {
  const { group } = await startCluster()
  const client = await connected({ addresses: [1, 2, 3].map((id) => group.address(id)), environment: turnEnvironment })
  await client.put('ada', { born: 1815 })
  await lead(group, 2)
  client.index('born', 'born', { unique: true })
  expect(await codeOf(() => client.put('twin', { born: 1815 }))).toBe('DUPLICATE_KEY')
})

test('a write waits for the build of a unique index, and later calls and close wait behind it', async () => {
  const client = await connected({ port: await newServer() })
  await client.batch(Array.from({ length: 3_000 }, (_, born) => ({ type: 'put', key: `k${born}`, value: { born } })))
  client.index('born', 'born', { unique: true })
  const twin = codeOf(() => client.put('twin', { born: 999 }))
  void client.put('ada', { born: -1, email: 'a' })
  client.index('email', 'email', { unique: true })
  const calls = [twin, codeOf(() => client.put('bob', { born: -2, email: 'a' })), client.has('ada'), client.close()]
  expect(await codeOf(() => client.ping())).toBe('CLOSED')
  expect(await Promise.all(calls)).toEqual(['DUPLICATE_KEY', 'DUPLICATE_KEY', true, undefined])
})

test('a write that waits for a build has its limits, holds up no progress, and goes on after a drop', async () => {
  const answer: Answering = ({ words }) => (words[1] === 'LIST' ? statusReply('building', 1, true) : '+OK\r\n')
  const { server, client } = await faked(answer, { queueBytesMax: 1_000 })
  const onProgress = vi.fn()
  client.index('born', 'born', { unique: true, onProgress })
  await client.ping()
  const late = client.put('late', { born: 1 }, { timeoutMs: 1 })
  await Promise.all([expect(late).rejects.toThrow("unique index 'born'"), client.ping()])
  const stop = new AbortController()
  const given = codeOf(() => client.put('aborted', { born: 1 }, { signal: stop.signal }))
  const kept = client.put('kept', { born: 1 })
  stop.abort()
  expect([await given, await codeOf(() => client.put('x'.repeat(1_000), { born: 1 }))]).toEqual(['ABORTED', 'BUSY'])
  onProgress.mockClear()
  await server.until(() => onProgress.mock.calls.length > 1)
  const writes = () => server.lines.filter((line) => /SET|DROP/.test(line))
  expect(writes()).toEqual([])
  await Promise.all([client.dropIndex('born'), kept])
  expect(writes()).toEqual(['SET kept {"born":1}', 'VARVE.INDEX DROP born'])
})

test.each([false, true])(
  'an aborted query closes its connection unless another call waits there: %s',
  async (isShared) => {
    const { server, client } = await faked(() => undefined)
    await expect.poll(() => client.openConnections, { interval: 1, timeout: 60_000 }).toBe(2)
    const stop = new AbortController()
    const code = codeOf(() => client.count({ where: { born: 1 }, signal: stop.signal }))
    const other = isShared && client.get('ada')
    await server.until(() => server.lines.length === (isShared ? 2 : 1))
    const socket = server.asked.at(-1)?.socket
    stop.abort()
    expect(client.openConnections).toBe(isShared ? 2 : 1)
    expect(await code).toBe('ABORTED')
    if (isShared) socket?.write(':0\r\n$2\r\n{}\r\n')
    else await server.until(() => socket?.destroyed === true && server.sockets.length === 3)
    expect(await other).toEqual(isShared && {})
  }
)

test('a reader may repeat a stored declaration, and a refused one is sent again', async () => {
  const port = await newServer({ users: await usersWith('ann', '+@read ~*') })
  const admin = await connected({ port, password: 'secret' })
  const ann = await connected({ port, user: 'ann', password: 'ann' })
  await admin.index('born', 'email').ready
  const born = ann.index('born', 'born')
  expect([await codeOf(() => born.ready), await codeOf(() => born.count())]).toEqual(['DENIED', 'DENIED'])
  await admin.index('born', 'born').ready
  expect([await born.ready, await born.count()]).toEqual([undefined, 0])
})

test('writes are refused while the declaration of a unique index fails, and each sends it again', async () => {
  let isRefusing = true
  const stored: unknown[] = []
  const { client } = await faked(({ words }) => {
    if (words[0] === 'VARVE.INDEX' && isRefusing) return '-NOPERM no permission\r\n'
    if (words[1] === 'LIST') return statusReply('ready', 10, true)
    if (words.includes('SET')) stored.push(words)
    return '+OK\r\n'
  })
  client.index('born', 'born', { unique: true })
  for (const key of 'ab')
    await expect(client.put(key, {})).rejects.toThrow(/Nothing was sent.*dropIndex\('born'\).*no permission/)
  expect(stored).toEqual([])
  isRefusing = false
  await client.put('c', {})
  expect(stored).toHaveLength(1)
})

test('a vector of another length is refused, and ready reports one that was stored before', async () => {
  const client = await connected({ port: await newServer() })
  await client.put('old', { v: [1] } as Person)
  const declared = () => client.index('v', 'v', { vector: { dimensions: 2, metric: 'l2' } })
  await expect(declared().ready).rejects.toThrow("such as 'old'")
  await expect(client.put('new', { v: [1] } as Person)).rejects.toThrow('has 1 dimension, but needs 2')
  await client.put('old', { v: [1, 2] } as Person)
  await declared().ready
})

test('a refused declaration is reported, also if nothing awaits it', async () => {
  const { client } = await faked(() => '-ERR no room for an index\r\n')
  const warned = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  atEnd(() => warned.mockRestore())
  client.index('born', 'born')
  await expect
    .poll(() => warned.mock.calls.join(), { interval: 1, timeout: 60_000 })
    .toMatch(/'born' was not declared.*no room/)
  await expect(client.query({ orderBy: 'born' })).rejects.toThrow('no room')
})

test('ready reports the progress, and outlasts an election', async () => {
  // At first the total is unknown. At last a shard with 4 keys has finished.
  const building = [0, 0, 10, 6].map((total, done) => statusReply('building', done, false, total))
  const replies = ['+OK\r\n', ...building, '-CLUSTERDOWN no leader\r\n', statusReply('ready', 0)]
  const { client } = await faked(() => replies.shift())
  const steps: string[] = []
  await client.index('born', 'born', { onProgress: (done, total) => steps.push(`${done}/${total}`) }).ready
  expect(steps).toEqual(['2/10', '7/10', '10/10'])
})

test('verify holds up no other call, and ends with the client, as does ready', async () => {
  const { server, client } = await faked(({ words: [, word, name] }) =>
    word === 'VERIFY' ? undefined : word === 'LIST' ? statusReply(String(name), 0) : '+PONG\r\n'
  )
  const codes = [codeOf(() => client.index('ready').verify()), codeOf(() => client.index('building').ready)]
  await server.until(() => server.lines.includes('VARVE.INDEX VERIFY ready'))
  await client.ping()
  await client.close()
  expect(await Promise.all(codes)).toEqual(['CLOSED', 'CLOSED'])
})

test('a query has more entries than a page, and none twice although one moves', async () => {
  const client = await connected({ port: await newServer() })
  const keys = Array.from({ length: 10_050 }, (_, i) => `k${i}`)
  await client.batch(keys.map((key, born) => ({ type: 'put', key, value: { born } })))
  await client.index('born', 'born').ready
  expect(await client.query({ orderBy: 'born' })).toHaveLength(keys.length)
  const filter = (_: Person, key: string): boolean => {
    if (key === 'k1') void client.put('k0', { born: 1e6 })
    return true
  }
  expect((await client.query({ orderBy: 'born', filter })).map(([key]) => key).join()).toBe(keys.join())
})

test('indexes and queries load no addon', async () => {
  const program = `
    process.dlopen = () => { throw new Error('an addon') }
    const { Client } = await import(${JSON.stringify(pathToFileURL(join(root, 'dist/server/client/index.js')))})
    const client = await Client.connect({ port: ${await newServer()}, valueEncoding: 'json' })
    client.withIndexes({ at: { on: 'at', hashes: true, vector: { dimensions: 1, metric: 'l2' } } })
    await client.hash('a').set('at', [2])
    console.log(JSON.stringify(await client.query({ nearest: { index: 'at', vector: [0] } })))
    await client.close()`
  const { stdout, stderr } = await runNode(['--input-type=module', '-e', program])
  expect([stdout, stderr]).toEqual(['[["a",{"at":[2]},4]]\n', ''])
})
