// How many documents a search reads, in all and without a pause.
import { expect, onTestFinished, test, vi } from 'vitest'
import { HashDocument } from '../../../../../lib/indexes/model/document.ts'
import { searching } from './support/searching.ts'

const documents = 40
const wordsOf = (prefix: string, count: number) => Array.from({ length: count }, (_, i) => `${prefix}${i}`).join(' ')

async function withTexts(text: string) {
  const { send, search } = await searching()
  await send('FT.CREATE i SCHEMA text TEXT')
  for (let i = 0; i < documents; i++) await send(`HSET k${i} text`, `${text} own${i}`)
  const field = vi.spyOn(HashDocument.prototype, 'field')
  onTestFinished(() => field.mockRestore())
  const readSoFar = () => new Set(field.mock.contexts).size
  return { send, search, readSoFar, total: (query: string) => search(query, 'LIMIT 0 0 DIALECT 2') }
}

test('the total of prefixes with few words needs no document', async () => {
  const { total, readSoFar } = await withTexts(wordsOf('few', 10))
  expect(await total('few*')).toEqual([documents])
  expect(await total('few* own1*')).toEqual([11])
  expect(await total('few0 -own1* -none*')).toEqual([documents - 11])
  expect(await total('none*')).toEqual([0])
  expect(readSoFar()).toBe(0)
})

test('a prefix finds the words that its transaction has written', async () => {
  const { send, total } = await withTexts('text')
  for (const line of ['MULTI', 'HSET a text own1x', 'HSET b text own1y', 'DEL k10']) await send(line)
  await total('own1*')
  expect(await send('EXEC')).toEqual([1, 1, 1, [12]])
})

test.each([
  ['many*', documents],
  ['many* -many1', 0]
])('%s does not read a long document again for each of its words', async (query, matches) => {
  const { total, readSoFar } = await withTexts(wordsOf('many', 200))
  expect(await total(query)).toEqual([matches])
  expect(readSoFar()).toBeLessThan(2 * documents)
})

test('long fields of hashes end a slice, although they have few distinct words', async () => {
  const { search, readSoFar } = await withTexts('again '.repeat(10_000))
  const counts = [0]
  let turn = setImmediate(function note() {
    counts.push(readSoFar())
    turn = setImmediate(note)
  })
  onTestFinished(() => clearImmediate(turn))
  expect(await search('again', 'NOCONTENT LIMIT 0 100')).toHaveLength(1 + documents)
  counts.push(readSoFar())
  expect(Math.max(...counts.slice(1).map((count, i) => count - (counts[i] ?? 0)))).toBeLessThanOrEqual(2)
})
