import { expect, test } from 'vitest'
import { CursorNumbers } from '../../../../server/core/services/cursor-numbers.ts'
import type { CursorOwner } from '../../../../server/core/services/cursor-pool.ts'
import { CursorTable } from '../../../../server/core/services/cursors.ts'

const key = Buffer.from('key')
const owner = { id: 1, user: 'app' }

test.each([
  ['another connection of the user', () => ({ id: 2, user: 'app' })],
  ['many connections of another user', (i: number) => ({ id: 2 + i, user: 'reader' })]
])('a cursor outlives any number of scans that %s began', (_, other) => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 10_000 })
  const cursor = table.add(owner, key, undefined)
  for (let i = 0; i < 25_000; i++) table.add(other(i), key, undefined)
  expect(table.find(owner, cursor)).toEqual(key)
})

test('a cursor works on all connections of its user, and for no other user', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 10_000 })
  const cursor = table.add(owner, key, undefined)
  expect(table.find({ id: 2, user: 'app' }, cursor)).toEqual(key)
  expect(table.find({ id: 1, user: 'reader' }, cursor)).toBe(undefined)
})

test('the table holds fewer cursors if their keys are long', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 10_000 })
  const long = Buffer.alloc(65_535)
  const cursors = Array.from({ length: 500 }, () => table.add(owner, long, undefined))
  expect(cursors.filter((cursor) => table.find(owner, cursor))).toEqual(cursors.slice(-156))
})

/** The cursors of a scan that is left unfinished. */
function walk(table: CursorTable, steps: number, by: CursorOwner = owner): string[] {
  const cursors: string[] = []
  for (let i = 0; i < steps; i++) cursors.push(table.add(by, key, cursors.at(-1)))
  return cursors
}

const knownOf = (table: CursorTable, cursors: readonly string[]): string[] =>
  cursors.filter((cursor) => table.find(owner, cursor))

test('a full table gives up the least recently used cursor', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 100 })
  const cursors = Array.from({ length: 100 }, () => table.add(owner, key, undefined))
  table.find(owner, cursors[0] as string)
  cursors.push(table.add(owner, key, undefined))
  expect(knownOf(table, cursors)).toEqual(cursors.toSpliced(1, 1))
})

test('a scan keeps its last two cursors and 1 000 earlier ones', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 100 })
  const cursors = walk(table, 3_000)
  expect(knownOf(table, cursors)).toEqual(cursors.slice(-1_002))
})

test('all scans keep 10 000 earlier cursors, and each its last two', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 100 })
  const scans = Array.from({ length: 50 }, () => walk(table, 500))
  expect(knownOf(table, scans.flat())).toHaveLength(10_100)
  for (const cursors of scans) expect(knownOf(table, cursors.slice(-2))).toHaveLength(2)
})

test('the long scans of another connection take no earlier cursors from a short one', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 100 })
  const cursors = walk(table, 20)
  for (let i = 0; i < 30; i++) walk(table, 1_000, { id: 2, user: 'app' })
  for (let i = 0; i < 20; i++) cursors.push(table.add(owner, key, cursors.at(-1)))
  expect(knownOf(table, cursors)).toEqual(cursors)
})

test('after many other connections, a long scan takes no earlier cursors from a short one of its own connection', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 10_000 })
  for (let id = 2; id < 200; id++) walk(table, 100, { id, user: 'app' })
  const cursors = walk(table, 20)
  walk(table, 3_000)
  expect(knownOf(table, cursors)).toEqual(cursors)
})

test('a table has room for as many scans as its limit says', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 100 })
  const latest = Array.from({ length: 100 }, () => walk(table, 200).at(-1) as string)
  expect(knownOf(table, latest)).toEqual(latest)
})

test('the numbers wrap around, stay between 0 and 2^31, and leave out living cursors', () => {
  const numbers = new CursorNumbers(() => 1 - 2 ** -53)
  const living = new Set(['1', '2'])
  const cursors = [8, 0, 0].map((restarts) => numbers.next(restarts, living))
  expect(cursors).toEqual(['2070000000', '3', '4'])
  expect([...cursors, '5', '229999999'].filter((cursor) => numbers.isRecent(cursor))).toEqual(cursors)
})

test('only the last million numbers count as those of this process', () => {
  const numbers = new CursorNumbers(() => 0.5)
  const none = new Set<string>()
  const first = numbers.next(0, none)
  for (let i = 1; i < 1_000_000; i++) numbers.next(0, none)
  expect(numbers.isRecent(first)).toBe(true)
  numbers.next(0, none)
  expect(numbers.isRecent(first)).toBe(false)
})

test('with 1 000 scans, fewer than one in 10 000 cursors of other processes are mistaken for living ones', () => {
  const table = new CursorTable(() => 0.5, { cursorsMax: 100_000 })
  for (let i = 0; i < 1_000; i++) walk(table, 20)
  const [processes, none] = [200_000, new Set<string>()]
  const foreign = Array.from({ length: processes }, (_, i) => new CursorNumbers(() => i / processes).next(0, none))
  expect(knownOf(table, foreign).length).toBeLessThan(processes / 10_000)
})
