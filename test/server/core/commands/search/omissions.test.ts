// What search does not do: vectors that it cannot index, languages that it cannot split, and options without an effect.
import { readFileSync } from 'node:fs'
import { expect, test, vi } from 'vitest'
import { type QueryReader, readerOn } from '../../../../../lib/indexes/query/reader.ts'
import { useCheapHashes, usersWith } from '../../../support/users.ts'
import { searching, vectorOf } from './support/searching.ts'

useCheapHashes()

const vector = 'VECTOR FLAT 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2'

function failuresIn(info: unknown): unknown[] {
  const fields = info as unknown[]
  const at = (name: string): unknown => (fields.includes(name) ? fields[fields.indexOf(name) + 1] : undefined)
  const errors = at('Index Errors') as unknown[] | undefined
  return errors === undefined ? [at('hash_indexing_failures')] : [at('hash_indexing_failures'), errors[5], errors[3]]
}

test('FT.INFO counts the readable hashes with a bad vector, until they are corrected', async () => {
  const { send, keys } = await searching({ users: await usersWith('ada', '+@all ~a*') })
  const failures = async () => failuresIn(await send('FT.INFO i'))
  for (const line of ['AUTH secret', `FT.CREATE i SCHEMA t TAG v ${vector} w ${vector}`]) await send(line)
  const fill = "for n = 1, 300 do redis.call('HSET', 'b' .. n, 'v', ARGV[1], 'w', ARGV[1]) end"
  await send('EVAL', fill, 0, vectorOf(1, 2))
  await send('HSET none t x')
  expect(await failures()).toEqual([0])
  await send('HSET a v', vectorOf(1, Number.NaN))
  await send('HSET c t x v', vectorOf(1), 'w', Buffer.from(new Float64Array([1, 2]).buffer))
  expect(await failures()).toEqual([2, 'c', expect.stringContaining("'v' has 4 bytes, but needs 8")])
  await send('HSET c v', vectorOf(1, 2))
  expect(await failures()).toEqual([2, 'c', expect.stringContaining("'w' has 16 bytes, but needs 8")])
  expect(await keys('@t:{x}')).toBe('c none')
  await send('AUTH ada ada')
  expect(await failures()).toEqual([1, 'a', expect.stringContaining('not a finite')])
  await send('HDEL a v')
  expect(await failures()).toEqual([0])
})

test('FT.INFO counts the JSON documents with a bad vector, also before the index is built', async () => {
  const { send } = await searching()
  const values = ['[1,2]', 'null', '[]', '"12"', '[1,"2"]', '[1,1e39]', '[1,2,3]']
  await send('MSET', ...values.flatMap((value, i) => [`k${i}`, `{"v":${value}}`]))
  await send('MSET', ...Array.from({ length: 1_000 }, (_, i) => [`a${i}`, '{}']).flat())
  for (const line of ['MULTI', `FT.CREATE i ON JSON SCHEMA $.v AS v ${vector}`, 'FT.INFO i']) await send(line)
  const [, early] = (await send('EXEC')) as unknown[]
  const expected = [5, 'k6', "The vector of the field 'v' has 3 dimensions, but needs 2."]
  expect(String(early)).toContain(',indexing,1,')
  expect(failuresIn(early)).toEqual(expected)
  await expect.poll(async () => String(await send('FT.INFO i')), { timeout: 30_000 }).toContain(',indexing,0,')
  expect(failuresIn(await send('FT.INFO i'))).toEqual(expected)
})

test('FT.INFO reads at most 10 000 documents for their vectors, also before the index is built', async () => {
  const { send } = await searching()
  await send('MSET', ...Array.from({ length: 10_010 }, (_, i) => [`k${10_000 + i}`, '{"v":1}']).flat())
  for (const line of ['MULTI', `FT.CREATE i ON JSON SCHEMA $.v AS v ${vector}`, 'FT.INFO i']) await send(line)
  const [, early] = (await send('EXEC')) as unknown[]
  expect(String(early)).toContain(',indexing,1,')
  expect(failuresIn(early)).toEqual([10_000, 'k19999', expect.stringContaining('is not an array')])
})

test('FT.INFO counts the bytes of a long bad vector as work', async () => {
  const { send } = await searching()
  await send(`FT.CREATE i SCHEMA v ${vector}`)
  await send('HSET a v', Buffer.alloc(2 ** 20))
  const readers: QueryReader = Object.getPrototypeOf(readerOn({} as never, {} as never))
  using spend = vi.spyOn(readers, 'spend')
  expect(failuresIn(await send('FT.INFO i'))[0]).toBe(1)
  expect(Math.max(...spend.mock.calls.flat())).toBeGreaterThan(10_000)
})

test('a language without spaces is refused where words are indexed or searched', async () => {
  const { send, keys } = await searching()
  for (const language of ['chinese', 'Japanese', 'THAI'])
    expect(await send(`FT.CREATE i LANGUAGE ${language} SCHEMA t TEXT`)).toContain(
      `-ERR LANGUAGE ${language.toLowerCase()} is not supported`
    )
  expect(await send('FT.CREATE tags LANGUAGE chinese SCHEMA g TAG t TEXT NOINDEX')).toBe('OK')
  await send('FT.CREATE i SCHEMA t TEXT g TAG')
  await send('HSET a t 我们在北京学习 g 北京')
  for (const query of ['北京', '@g:{x} | -@t:北*'])
    expect(await keys(query, 'LANGUAGE chinese')).toMatch(/^-ERR LANGUAGE chinese is not supported/)
  expect([await keys('@g:{北京}', 'LANGUAGE chinese'), await keys('*北京*')]).toEqual(['a', 'a'])
})

test('the options without an effect change no result, and the manual lists each', async () => {
  const { send } = await searching()
  const ofIndex = 'MAXTEXTFIELDS NOOFFSETS NOHL NOFIELDS NOFREQS LANGUAGE german LANGUAGE_FIELD l SCORE 0 SCORE_FIELD s'
  const ofText = 'WEIGHT 0 NOSTEM WITHSUFFIXTRIE'
  const ofVector = 'INITIAL_CAP 1 BLOCK_SIZE 1 M 1 EF_CONSTRUCTION 1 EF_RUNTIME 1 EPSILON 9'
  const ofKnn = 'EF_RUNTIME 1 EPSILON 9 HYBRID_POLICY batches BATCH_SIZE 1 SHARD_K_RATIO 0.1'
  const ofSearch = 'VERBATIM LANGUAGE french TIMEOUT 1'
  await send(`FT.CREATE plain SCHEMA t TEXT u TEXT v ${vector}`)
  await send(
    `FT.CREATE i ${ofIndex} SCHEMA t TEXT ${ofText} u TEXT v ${vector.replace('FLAT 6', 'HNSW 18')} ${ofVector}`
  )
  for (const [i, text] of ['red bike', 'bike red', 'red bikes'].entries())
    await send(`HSET k${i} l english s ${i} u blue t`, text, 'v', vectorOf(i, 0))
  const rest = ['NOCONTENT', 'DIALECT', 2, 'PARAMS', 2, 'v', vectorOf(9, 0)]
  for (const query of ['bike', '"red bike"', '@u:red', '*ike', 'red=>[KNN 2 @v $v]'])
    expect(await send('FT.SEARCH i', query.replace(']', ` ${ofKnn}]`), ...ofSearch.split(' '), ...rest), query).toEqual(
      await send('FT.SEARCH plain', query, ...rest)
    )
  const page = readFileSync(new URL('../../../../../docs/server/search.md', import.meta.url), 'utf8')
  const listed = /## Options without an effect\n(.*?)\n## /s.exec(page)?.[1]?.match(/\w+/g)
  const options = [ofIndex, ofText, ofVector, ofKnn, ofSearch].join(' ').match(/\b[A-Z_]+\b/g) as string[]
  expect(listed).toEqual(expect.arrayContaining(options))
})
