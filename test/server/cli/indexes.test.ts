// `varve index` and `varve query` print the same for a server and for a data directory.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { atEnd, databaseStore, served } from '../support/served.ts'
import { run } from './support/in-process.ts'

async function filled(space?: string, shared = false): Promise<string> {
  const path = scratch()
  const db = await open(path, { shared })
  const people = space === undefined ? db : db.space(space)
  await people.put('ada', '{"born":1815,"city":"London","at":[1]}')
  await people.put('alan', '{"born":1912,"city":"London","at":[3]}')
  await people.hash('grace').set('born', '1906')
  if (shared) atEnd(() => db.close())
  else await db.close()
  return path
}

const places: Record<string, () => Promise<string[]>> = {
  'a server': async () => [
    '--port',
    String((await served({ store: await databaseStore(await filled()) })).address.port)
  ],
  'a directory': async () => ['--dir', await filled()],
  'a space of a shared directory': async () => ['--dir', await filled('people', true), '--space', 'people']
}

test('varve verify says which indexes it has not checked', async () => {
  const db = await open(await filled(), { valueEncoding: 'json' })
  await Promise.all([db.index('born', 'born').ready, db.index('one', () => 1).ready])
  await db.close()
  expect((await run(['verify', db.path])).stdout).toMatch(
    /ok +the index "born"\nskipped +the index "one": it has a function/
  )
})

describe.each(Object.entries(places))('on %s', (_, flagsOf) => {
  /** The function returns the output, and before it an exit code other than 0. */
  async function start(): Promise<(line: string, ...more: string[]) => Promise<string>> {
    const flags = await flagsOf()
    return async (line, ...more) => {
      const { code, stdout, stderr } = await run([...line.split(' '), ...more, ...flags])
      return (code === 0 ? stdout : `${code}: ${stdout}${stderr}`).trimEnd()
    }
  }

  test('indexes are created, listed, verified and dropped', async () => {
    const varve = await start()
    expect(await varve('index list --json')).toBe('[]')
    expect(await varve('index create place city born')).toBe('place is ready')
    expect(await varve('index create city --unique')).toMatch(/^1: .*'ada' and 'alan' have the key 'London'/s)
    expect(await varve('index list')).toBe(
      'NAME   STATE       ON\ncity   duplicates  city (unique)\nplace  ready       city, born'
    )
    expect(await varve('index verify')).toMatch(
      /^1: city: NOT OK .*\n {2}"London" is in ada, alan\nplace: ok \(entries: 2,/
    )
    expect(await varve('index drop city')).toBe('city is removed')
    expect(await varve('index drop city --json')).toBe('1: {"ok":false,"index":"city"}')
    expect(JSON.parse(await varve('index verify --json'))).toMatchObject({ index: 'place', ok: true })
    expect(await varve('index create a..b')).toMatch(/^2: /)
  })

  test('queries print entries, counts and plans', async () => {
    const varve = await start()
    for (const words of ['born --hashes --numeric', 'city', 'at --vector 1 --metric l2'])
      await varve(`index create ${words}`)
    expect(await varve('query born>=1900 --order-by born')).toBe(
      'grace\t{"born":"1906"}\nalan\t{"born":1912,"city":"London","at":[3]}'
    )
    expect(await varve('query born=1906 --json')).toBe('{"key":"grace","type":"hash","fields":{"born":"1906"}}')
    expect(await varve('query city^=Lon --reverse --limit 1 --keys-only')).toBe('alan')
    expect(await varve('query --prefix a --count', 'born in [1815, 1906]')).toBe('1')
    expect(await varve('query --nearest at=[4] --keys-only')).toBe('alan\t1\nada\t9')
    expect(await varve('query born=1815 --explain')).toMatch(/^Indexes: +born\n.*Entries read: +1\n/s)
    expect(await varve('query age=1')).toMatch(/^1: There is no index 'age'/)
    for (const bad of ['born', 'born!=1', 'born=[1', 'born=[1]', 'born in 1'])
      expect(await varve('query', bad)).toMatch(/^2: /)
  })
})

test('a misspelt directory is not created', async () => {
  const path = join(scratch(), 'missing')
  expect((await run(['index', 'create', 'born', '--dir', path])).code).toBe(1)
  expect(existsSync(path)).toBe(false)
})

test('no output has the control characters of stored data, and JSON keeps their value', async () => {
  const text = 'a\u202e\u2066\u200f\u061c\u2028\x9b\x1b'
  const port = ['--port', String((await served({ store: await databaseStore() })).address.port)]
  const writes = [`SET "s${text}" '{"n":1}'`, `HSET h n 1 "${text}" "${text}"`, `SET v "${text}"`, `NO${text}`]
  const input = writes.join('\n').replaceAll('\u2028', '\\xe2\\x80\\xa8')
  const printed = [await run(['shell', ...port], { input })]
  const lines = [
    ['index', 'create', text, 'n', '--hashes', '--numeric'],
    ['index', 'list'],
    ['index', 'verify'],
    ['query', '--order-by', text],
    ['query', '--order-by', text, '--explain'],
    ['scan']
  ]
  for (const words of lines) for (const more of [[], ['--json']]) printed.push(await run([...words, ...port, ...more]))
  for (const { stdout, stderr } of printed) {
    expect(stdout).toMatch(/\\(u202e|xe2\\x80\\xae)|error/)
    expect(stdout + stderr).toMatch(/^[ -~\n\t]*$/)
  }
  expect(JSON.parse((await run(['get', 'v', '--json', ...port])).stdout).value).toBe(text)
  expect((await run(['get', 'v', ...port])).stdout).toBe(`${text}\n`)
})
