// Release 0.8.0 beside indexes that store nulls. format-6-cluster.test.ts has its cluster.
import { execFileSync } from 'node:child_process'
import { pathToFileURL } from 'node:url'
import { expect, onTestFinished, test, vi } from 'vitest'
import { Database } from '../../../lib/database/database.ts'
import { open } from '../../../lib/index.ts'
import { serve } from '../../../server/start/index.ts'
import { NullModel, plainIndexes, type Reads, uniqueIndexes } from '../../lib/support/null-model.ts'
import { connected } from '../../server/client/indexes/connected.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { built } from '../released/support/builds.ts'
import { commandLineOf, hashesOf } from '../released/support/members.ts'

const { program, library } = await built('0.8.0')
const old = commandLineOf(program)
const indexes = { ...plainIndexes, ...uniqueIndexes }
const rounds = campaign('null model on 0.8.0', { short: 8, long: 200 })

/** Runs code with `db` and `input` in 0.8.0, and returns its result. */
function inOld(path: string, code: string, input: unknown = null): unknown {
  const script = `import { open } from '${library}'
    import { readFileSync } from 'node:fs'
    const input = JSON.parse(readFileSync(0, 'utf8'))
    const db = await open(process.argv[1], { valueEncoding: 'json' })
    console.log(JSON.stringify((await (async () => { ${code} })()) ?? null))
    await db.close()`
  const args = ['--no-warnings', '--input-type=module', '-e', script, path]
  return JSON.parse(String(execFileSync(process.execPath, args, { input: JSON.stringify(input) })))
}

async function opened(path: string, options: object = {}) {
  const db = await open<string, unknown>(path, { valueEncoding: 'json', durability: 'os', ...options })
  onTestFinished(() => db.close())
  return db
}

async function builtByOld(offset: number): Promise<{ path: string; model: NullModel }> {
  const path = scratch()
  const model = new NullModel(seedOf('null model on 0.8.0') + offset, indexes)
  await model.write({ put() {}, del() {} }, 800)
  const code = `await db.load(input.records)
    db.withIndexes(input.indexes)
    for (const name in input.indexes) await db.index(name).ready`
  inOld(path, code, { records: [...model.records], indexes })
  return { path, model }
}

const verifyAll = 'return Promise.all(db.indexes().map(async (name) => (await db.index(name).verify()).ok))'

test('its indexes serve and enforce without a build, and it can take them back', async () => {
  const { path, model } = await builtByOld(0)
  const reader = await opened(path, { readOnly: true })
  await model.check(reader.withIndexes(indexes as never) as Reads, 60)
  const db = await opened(path)
  const onProgress = vi.fn()
  for (const [name, { on, ...options }] of Object.entries(indexes)) db.index(name, on, { ...options, onProgress })
  db.putSync('x', { c: 1, u: 'taken' })
  expect(() => db.putSync('y', { c: 1, u: 'taken' })).toThrow('cannot both have')
  db.delSync('x')
  await model.run(db, db as Reads, rounds)
  await db.transaction((tx) => model.run(tx, tx as Reads, 1))
  await reader.refresh()
  await model.check(reader as Reads, 30)
  expect(onProgress).not.toHaveBeenCalled()
  await db.close()
  expect(inOld(path, verifyAll)).toEqual(Object.keys(indexes).map(() => true))
})

test('its indexes serve processes that share the database', async () => {
  const { path, model } = await builtByOld(1)
  await opened(path, { shared: true })
  const db = await opened(path, { shared: true })
  db.withIndexes(indexes as never)
  await model.run(db, db as Reads, rounds)
  expect(Database.componentsOf(db).dataFormat).toBeLessThan(6)
})

test('its indexes serve a server', async () => {
  const { path, model } = await builtByOld(2)
  const db = await opened(path)
  const server = await serve({ db, port: 0 })
  onTestFinished(() => server.close())
  const client = (await connected({ port: server.port as number })).withIndexes(indexes as never)
  model.isMixed = true
  await model.run(client, client as Reads, rounds)
  expect(Database.componentsOf(db).dataFormat).toBeLessThan(6)
})

test('a build that it has not finished begins again in its form', async () => {
  const path = scratch()
  const code = `await db.load(Array.from({ length: 3_000 }, (_, i) => ['k' + i, { a: i % 2 }]))
    db.index('ab', ['a', 'b'])
    db.putSync('last', { a: 1 })
    process.stdout.write('null', () => process.exit())
    await new Promise(() => {})`
  inOld(path, code)
  const db = await opened(path)
  await db.index('ab').ready
  expect(await db.count({ where: { ab: { prefix: [1] } } })).toBe(1_501)
  await db.close()
  expect(inOld(path, verifyAll)).toEqual([true])
})

test('a new version gives an index of several columns its null terms', async () => {
  const { path, model } = await builtByOld(3)
  const db = await opened(path)
  const query = { where: { cba: { prefix: [2] } } }
  expect((await db.explain(query)).indexes).toEqual([])
  await db.index('cba', ['c', 'o.b', 'a'], { version: 2 }).ready
  expect((await db.explain(query)).indexes).toEqual(['cba'])
  await model.check(db as Reads, 30)
})

test.each([
  [['a', 'b'], {}],
  ['a', { nulls: true }]
])('it refuses a directory, its backup and its archive once they have the index %j %j', async (fields, options) => {
  const [directory, backups, url] = [scratch(), scratch(), pathToFileURL(scratch()).href]
  const write = async (...declared: [string | string[], object]): Promise<void> => {
    const db = await opened(directory, { archive: { url } })
    await db.index('i', ...declared).ready
    await db.put('k', { a: 1 })
    await db.flushArchive()
    await db.backup(backups)
    await db.close()
  }
  const uses = () => [
    ['compact', directory],
    ['restore', backups, scratch()],
    ['restore', url, scratch()]
  ]
  await write('a', {})
  for (const args of uses()) expect(await old(...args)).toMatch(/^0 /)
  await write(fields, options)
  const before = hashesOf({ directory })
  for (const args of uses()) expect(await old(...args)).toMatch(/^[1-9] .*(has format 6|archive has format 4)/s)
  expect(hashesOf({ directory })).toEqual(before)
})

test('if the manifest has missed the format, it builds the index again, and this version raises the format', async () => {
  const missed = async (): Promise<string> => {
    const db = await opened(scratch())
    vi.spyOn(Database.componentsOf(db), 'prepareFormat').mockRejectedValue(new Error('The test holds the manifest.'))
    await db.index('i', ['a', 'b']).ready
    await db.load(Object.entries({ x: { a: 1 }, y: { a: 1, b: 1 } }))
    await db.close()
    return db.path
  }
  expect(inOld(await missed(), 'return db.index("i").verify()')).toMatchObject({ ok: true, extra: 0 })
  expect(Database.componentsOf(await opened(await missed())).dataFormat).toBe(6)
})
