import { expect, test } from 'vitest'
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
