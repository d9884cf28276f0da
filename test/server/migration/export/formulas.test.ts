// Tests that no cell of an exported CSV file is a formula, and that an import removes only what the export added.
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, expect, test } from 'vitest'
import { CsvParser } from '../../../../server/migration/import/csv.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { exit } from '../../../../server/tooling/terminal/exit.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { run } from '../../cli/support/in-process.ts'
import { type LocalServer, startServer } from '../../cli/support/local-server.ts'
import { randomOf } from '../../support/random.ts'

type Entries = Readonly<Record<string, string>>

let server: LocalServer
let wire: Wire
let file: string

beforeAll(async () => {
  server = await startServer()
  wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
  file = join(server.directory, 'all.csv')
})

afterAll(async () => {
  await wire.close()
  await server[Symbol.asyncDispose]()
})

const varve = (...args: string[]) => run([...args, '--port', String(server.port)])

async function exported(entries: Entries, ...flags: string[]) {
  await wire.call('FLUSHALL')
  await wire.call('MSET', ...Object.entries(entries).flat())
  const ended = await varve('export', file, ...flags)
  expect(ended.code).toBe(0)
  return { ...ended, text: readFileSync(file, 'utf8') }
}

async function imported(content: string | Buffer, ...flags: string[]): Promise<Entries> {
  await wire.call('FLUSHALL')
  writeFileSync(file, content)
  const { code, stderr } = await varve('import', file, ...flags)
  expect([code, code === 0 ? '' : stderr]).toEqual([0, ''])
  const keys = (await wire.call('KEYS', '*')) as Buffer[]
  const values = (await wire.call('MGET', ...keys)) as Buffer[]
  return Object.fromEntries(keys.map((key, i) => [String(key), String(values[i])]))
}

function rowsOf(text: string): (readonly string[])[] {
  const parser = new CsvParser({ separator: ',' }, 1, (_, what) => exit(1, what))
  return [...parser.push(text), ...parser.end()].map(({ cells }) => cells)
}

const sample = { '=k': '@v', a: '=1+2', b: '-5', c: "'=1", '+d': "'tis", e: 'x;=1' }

test('an export marks the keys and values that it protects, and counts them', async () => {
  const { text, stderr } = await exported(sample)
  expect(text).toBe(`key,value,apostropheAdded\n'+d,'tis,key\n'=k,'@v,both\na,'=1+2,value\nb,-5,\nc,'=1,\ne,"x;=1",\n`)
  expect(stderr).toMatch(/^6 entries in .*\nProtected 4 cells /)
  expect(JSON.parse((await exported(sample, '--json')).stdout)).toMatchObject({ entries: 6, protectedCells: 4 })
  expect(await imported(text)).toEqual(sample)
})

test('every beginning of a formula is protected', async () => {
  const formulas = ['=A1', '+A1', '-A1', '@A1', '-1+2', '-', '\tA1', '\rA1', '\nA1', ' =A1', '\0=A1', ...'＝＋－＠']
  const { text } = await exported(Object.fromEntries(formulas.map((formula) => [formula, formula])))
  expect(rowsOf(text).slice(1).sort()).toEqual(formulas.map((each) => [`'${each}`, `'${each}`, 'both']).sort())
})

test('numbers and other text are written as they are, without a further column', async () => {
  const { text, stderr } = await exported({ '-1': '+5', a: '-0.5', b: '-1e-3', c: "'=1", d: '1-2', e: '-.5' })
  expect(text).toBe("key,value\n-1,+5\na,-0.5\nb,-1e-3\nc,'=1\nd,1-2\ne,-.5\n")
  expect(stderr).not.toContain('Protected')
})

test('--raw and stdout are not protected', async () => {
  const raw = "key,value\n+d,'tis\n=k,@v\na,=1+2\nb,-5\nc,'=1\ne,x;=1\n"
  expect((await exported(sample, '--raw')).text).toBe(raw)
  expect((await varve('export', '-', '--format', 'csv')).stdout).toBe(raw)
})

test('other files, such as the exports of 0.1.0 and 0.2.0, keep their apostrophes', async () => {
  const kept = { "'=k": "'=1+2", a: "''-x", b: '=3' }
  expect(await imported("key,value\n'=k,'=1+2\na,''-x\nb,=3\n")).toEqual(kept)
  expect(await imported("key,value,expiresAt\n'=k,'=1+2,\na,''-x,4000000000000\nb,=3,\n")).toEqual(kept)
})

test('an export is restored after a spreadsheet has saved it again', async () => {
  const [header = [], ...rows] = rowsOf((await exported(sample)).text)
  const saved = (all: (readonly string[])[], separator: string): string =>
    all.map((cells) => `${cells.map((cell) => `"${cell}"`).join(separator)}\r\n`).join('')
  expect(await imported(`\ufeff${saved([header, ...rows.toReversed()], ';')}`)).toEqual(sample)
  expect(
    await imported(Buffer.from(`\ufeff${saved([header, ...rows], '\t')}`, 'utf16le'), '--encoding', 'utf-16le')
  ).toEqual(sample)
  const moved = [header, ...rows].map((cells) => cells.toReversed())
  expect(await imported(saved(moved, ','))).toEqual(sample)
  // The spreadsheet has dropped an apostrophe and an empty last cell, and its user has edited a cell.
  expect(await imported("key,value,apostropheAdded\na,=1,value\nb,'=2\nc,'tis,value\n")).toEqual({
    a: '=1',
    b: "'=2",
    c: "'tis"
  })
})

test('the column of the marks is no data, and a wrong mark is refused', async () => {
  const text = "key,value,apostropheAdded\n'=k,'=v,both\n"
  expect(await imported(text, '--key', 'value', '--prefix', 'p')).toEqual({ 'p=v': '=v' })
  expect(await imported(text.replace('apostropheAdded', 'Apostrophe Added'))).toEqual({ '=k': '=v' })
  expect((await varve('import', file)).stderr).not.toContain('not imported')
  writeFileSync(file, text.replace('both', 'yes'))
  expect(await varve('import', file)).toMatchObject({ code: 1, stderr: expect.stringMatching(/^all\.csv:2: .*both/) })
})

test('an import of an export restores the same bytes', async () => {
  const random = randomOf(seedOf('formulas'))
  const pieces = [..."=+-@\t\r\n '''\",;|\0\ufeff＝é5.e", 'key', 'both', 'SUM(A1)']
  const textOf = () => Array.from({ length: random.below(5) }, () => random.pick(pieces)).join('')
  const rounds = campaign('exports with formulas', { short: 3, long: 200 })
  for (let round = 0; round < rounds; round++) {
    const entries = Object.fromEntries(Array.from({ length: 400 }, () => [textOf(), textOf()]))
    const { text } = await exported(entries)
    const cells = rowsOf(text).flat()
    expect(cells.filter((cell) => /^\s*[=+\-@＝]/.test(cell) && Number.isNaN(Number(cell)))).toEqual([])
    expect(await imported(text)).toEqual(entries)
  }
})
