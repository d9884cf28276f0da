// Tests the cache of recent log entries, which is limited in bytes and in entries.
import { expect, test } from 'vitest'
import { RecentEntries } from '../../../../../server/cluster/member/log/recent-entries.ts'
import type { Entry } from '../../../../../server/cluster/raft/types.ts'
import { collectGarbage } from '../../../../support/garbage.ts'

const entry = (index: number, size = 10): Entry => ({
  kind: 'normal',
  index,
  term: 1,
  payload: { size, ref: undefined }
})
const indexes = (recent: RecentEntries, first: number) => recent.slice(first, 1_000)?.map(({ index }) => index)

test('the oldest entries are removed first, by number or by bytes', () => {
  const recent = new RecentEntries({ bytesMax: 10_000, entriesMax: 100 })
  for (let index = 1; index <= 500; index++) recent.append([entry(index)])
  expect(indexes(recent, 400)).toBeUndefined()
  expect(indexes(recent, 401)).toEqual(Array.from({ length: 100 }, (_, i) => 401 + i))
  recent.append([entry(501, 9_000)])
  expect(indexes(recent, 401)).toBeUndefined()
  expect(indexes(recent, 501)).toEqual([501])
  recent.append([entry(502, 9_000)])
  expect([indexes(recent, 501), indexes(recent, 502)]).toEqual([undefined, [502]])
})

test('an entry that is longer than the cache stays until it is applied', () => {
  const recent = new RecentEntries({ bytesMax: 10_000, entriesMax: 100 })
  recent.append([entry(1), entry(2, 50_000), entry(3)])
  recent.applied(1)
  expect(indexes(recent, 1)).toEqual([1, 2, 3])
  recent.applied(2)
  expect([indexes(recent, 2), indexes(recent, 3)]).toEqual([undefined, [3]])
  recent.append([entry(4, 50_000), entry(5, 50_000)])
  expect(indexes(recent, 5)).toBeUndefined()
})

test('the memory of a removed entry is free at once', async () => {
  const recent = new RecentEntries({ bytesMax: 10_000, entriesMax: 100 })
  const added = [1, 2].map((index) => {
    const one = entry(index, 9_000)
    recent.append([one])
    return new WeakRef(one)
  })
  await collectGarbage()
  expect(added.flatMap((one) => one.deref()?.index ?? [])).toEqual(indexes(recent, 2))
})
