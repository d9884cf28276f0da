// Tests that an export shows one moment, and that an import of it restores the same content: on servers, in data
// directories and in their spaces.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import type { StoreOperation } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { expectMode } from '../../../support/modes.ts'
import { run } from '../../cli/support/in-process.ts'
import { startServer } from '../../cli/support/local-server.ts'
import { randomOf } from '../../support/random.ts'

const put = (key: string | Buffer, value: string | Buffer, expiresAt?: number): StoreOperation => ({
  type: 'put',
  key: Buffer.from(key as string),
  value: Buffer.from(value as string),
  ...(expiresAt === undefined ? {} : { expiresAt })
})

test.each(['jsonl', 'csv'])(
  'keys that are written together have the same version in an export as %s',
  async (format) => {
    await using server = await startServer()
    await server.store.write(Array.from({ length: 5_000 }, (_, i) => put(`m:${i}`, 'x')))
    const file = join(server.directory, `all.${format}`)
    let version = 0
    let isDone = false
    const writing = (async () => {
      while (!isDone) {
        version++
        await server.store.write([put('a', String(version), Date.now() + 1e6 + version), put('z', String(version))])
        await new Promise(setImmediate)
      }
    })()
    const { code, stderr } = await run(['export', file, '--port', String(server.port)])
    const atEnd = version
    isDone = true
    await writing
    expect([code, stderr]).toEqual([0, expect.stringMatching(/^5002 entries in /)])
    const versions = [...readFileSync(file, 'utf8').matchAll(/^(?:\{"key":")?[az]\W+(?:value\W+)?(\d+)/gm)].map(
      ([, found]) => found
    )
    expect(versions).toHaveLength(2)
    expect(versions[0]).toBe(versions[1])
    // The writer was not held up by the export.
    expect(atEnd).toBeGreaterThan(Number(versions[0]))
    expectMode(file, 0o600)
  }
)

/** Texts that CSV and JSON have to protect. */
const texts = [
  '',
  ' ',
  '\ufeff',
  '"',
  '""',
  ',',
  'a, b',
  '\r\n',
  '\r',
  'sep=;',
  '```',
  '=1',
  "'",
  '+',
  '@',
  '\t',
  '＝',
  '007',
  '1e400',
  'é',
  '\0',
  'key;value;',
  '-1'
]

test.each(['jsonl', 'csv'])('an import of %s restores random entries, on a server and in a space', async (format) => {
  const random = randomOf(seedOf(`restored from ${format}`))
  const textOf = () => Array.from({ length: random.below(4) }, () => random.pick(texts)).join('')
  const bytesOf = () =>
    format === 'jsonl' && random.below(4) === 0 ? Buffer.from([0xff, random.below(256)]) : textOf()
  const later = Date.now() + 1e9
  await using server = await startServer()
  await server.store.write(
    Array.from({ length: 300 }, () =>
      put(bytesOf(), bytesOf(), random.below(3) === 0 ? later + random.below(1e6) : undefined)
    )
  )
  using directory = temporaryDirectory()
  const [first, second, third] = ['first', 'second', 'third'].map((name) =>
    join(directory.path, `${name}.${format}`)
  ) as [string, string, string]
  const flags = ['--dir', join(directory.path, 'data'), '--space', 'restored']
  await using other = await startServer()
  for (const args of [
    ['export', first, '--port', String(server.port)],
    ['import', first, ...flags],
    ['export', second, ...flags],
    ['import', second, '--port', String(other.port)],
    ['export', third, '--port', String(other.port)]
  ]) {
    const { code, stderr } = await run(args)
    expect([args[0], code, code === 0 ? '' : stderr]).toEqual([args[0], 0, ''])
  }
  expect(readFileSync(second, 'utf8')).toBe(readFileSync(first, 'utf8'))
  expect(readFileSync(third, 'utf8')).toBe(readFileSync(first, 'utf8'))
  const db = await open(join(directory.path, 'data'))
  expect(db.spaces()).toEqual(['restored'])
  expect(await db.keys().all()).toEqual([])
  await db.close()
})

test('a space needs a data directory, and commands need a server', async () => {
  using directory = temporaryDirectory()
  const file = join(directory.path, 'a.redis')
  writeFileSync(file, 'SET a 1\n')
  for (const args of [
    ['export', join(directory.path, 'a.csv'), '--space', 'a'],
    ['import', file, '--space', 'a']
  ]) {
    expect(await run(args)).toMatchObject({
      code: 2,
      stderr: expect.stringMatching(/^A server has no spaces: --space needs --dir/)
    })
  }
  expect((await run(['import', file, '--dir', join(directory.path, 'data')])).stderr).toMatch(
    /^Redis commands are sent to a server/
  )
})

test('an export of a directory reads database 0 also after a swap', async () => {
  await using server = await startServer()
  const [dir, file] = [join(server.directory, 'swapped'), join(server.directory, 'swapped.csv')]
  const store = await DatabaseStore.open(dir)
  await store.write([put('k', 'old'), { ...put('k', 'new'), database: 1 }])
  await store.decide({ keys: [], decide: ({ workspace }) => workspace.swap(0, 1) })
  await store.close()
  await run(['export', file, '--dir', dir, '--db', '0'])
  expect(readFileSync(file, 'utf8')).toContain('k,new')
})
