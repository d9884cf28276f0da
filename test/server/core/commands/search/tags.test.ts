// Tags match only if they differ in nothing but their case and their outer white space.

import { expect, test } from 'vitest'
import { caseFolded, lowerCased, mayBeNormalized } from '../../../../../lib/indexes/schema/case-folding.ts'
import { exactTextOf, lossyTextOf } from '../../../../../lib/indexes/schema/exact-tags.ts'
import { campaign, seedOf } from '../../../../support/campaign.ts'
import { randomOf } from '../../../support/random.ts'
import { searching } from './support/searching.ts'

const bytes = (latin1: string): Buffer => Buffer.from(latin1, 'latin1')
const long = 'x'.repeat(199)

const distinct: readonly Buffer[] = [
  ...['\xff', '\xfe', '\xff\xff', '\xe2\x82', '\xe2\x83', '\xed\xb2\x80', '\x80', 'a\0b', 'a\0c', 'a\x01b'].map(bytes),
  ...[`${long}xx\xff`, `${long}xx\xfe`].map(bytes),
  ...['\ufffd', 'é', 'e\u0301', 'e', ';', '\u037e', '\uf900', '\u8c48', '한', '한'.normalize('NFD')].map((text) =>
    Buffer.from(text)
  ),
  ...['ß', 'ss', 'i', 'ı', 'İ', `${long}😀`, `${long}😁`, `${long}\ufffd`].map((text) => Buffer.from(text))
]

test.each([
  ['HASH', 't TAG'],
  ['HASH', 't TAG CASESENSITIVE'],
  ['JSON', '$.t AS t TAG']
])('each tag finds only itself in %s with %s', async (on, schema) => {
  const { send, search, keys } = await searching()
  await send(`FT.CREATE i ON ${on} SCHEMA ${schema}`)
  for (const [i, tag] of distinct.entries()) {
    if (on === 'HASH') await send(`HSET ${i} t`, tag)
    else await send(`SET ${i}`, bytes(JSON.stringify({ t: tag.toString('latin1') })))
  }
  await send('MSET lone {"t":"\\udc00\\udcff"} high {"t":"\\ud800"}')
  for (const [i, tag] of distinct.entries()) {
    const name = tag.toString('hex').slice(-20)
    expect.soft(await keys('@t:{$t}', 'DIALECT 2 PARAMS 2 t', tag), name).toBe(String(i))
    expect.soft(await search('@t:{$t}', 'LIMIT 0 0 DIALECT 2 PARAMS 2 t', tag), name).toEqual([1])
    const query = Buffer.concat([bytes('@t:{\xc3|"'), tag, bytes('"}')])
    expect.soft(await send('FT.SEARCH i', query, 'NOCONTENT'), name).toEqual([1, String(i)])
  }
  const others = distinct.length - 1 + (on === 'JSON' ? 2 : 0)
  expect(await search('-@t:{$t}', 'LIMIT 0 0 PARAMS 2 t', bytes('\xff'))).toEqual([others])
  expect(await keys('@t:{$t*}', 'PARAMS 2 t', bytes('\xff'))).toBe('0 2')
  expect(await keys('@t:{*$t}', 'PARAMS 2 t', bytes('\xfe'))).toBe('1 11')
  expect(await keys('@t:{É}')).toBe(schema.includes('CASE') ? '' : '13')
  expect(await keys(`@t:{${Array.from({ length: 500 }, (_, i) => `é${i || ''}`).join('|')}}`)).toBe('13')
})

test('a backslash in a quoted tag escapes only punctuation and white space', async () => {
  const { send, keys } = await searching()
  await send('FT.CREATE i SCHEMA t TAG')
  for (const [key, tag] of Object.entries({ a: 'corp\\ada', b: 'corpada', c: 'x"y z', d: '1\\2\\é' }))
    await send('HSET', key, 't', tag)
  const queries = ['"corp\\ada"', '"corp\\\\ada"', '"corp\\a"*', 'corp\\\\ada', '"x\\"y\\ z"', "'1\\2\\é'"]
  expect(await Promise.all(queries.map((tag) => keys(`@t:{${tag}}`)))).toEqual(['a', 'a', 'a', 'a', 'c', 'd'])
})

test.each(['$.t', '$..t'])('integers at %s keep their digits as tags, but not as NUMERIC', async (path) => {
  const { send, keys } = await searching()
  await send(`FT.CREATE i ON JSON SCHEMA ${path} AS t TAG ${path} AS n NUMERIC`)
  const ids = [
    ...['1234567890123456789', '1234567890123456790', '1234567890123456800', '-1234567890123456789'],
    ...['1999999999999999999', '2000000000000000000', '9999999999999999999999999', '1299999999999999999999999'],
    ...['1234567890123456789012345', '12']
  ]
  for (const [i, id] of ids.entries()) await send(`JSON.SET ${i} $ {"t":[${id}]}`)
  for (const [i, id] of ids.entries()) {
    expect(await keys(`@t:{"${id}"}`)).toBe(String(i))
    for (let length = 1; length <= id.length; length++) {
      const prefix = id.slice(0, length)
      const expected = [...ids.keys()].filter((each) => ids[each]?.startsWith(prefix))
      expect(await keys(`@t:{"${prefix}"*}`), prefix).toBe(expected.join(' '))
    }
  }
  expect([await keys('@t:{*790}'), await keys('@t:{"1e+25"}')]).toEqual(['1', ''])
  expect(await keys('@n:[1234567890123456789]')).toBe('0 1 2')
})

test('every character that the normal form changes gives a tag that is compared exactly', () => {
  const changed = Array.from({ length: 0x10000 }, (_, code) => String.fromCharCode(code)).filter(
    (text) => caseFolded(text) !== lowerCased(text)
  )
  expect(changed.length).toBeGreaterThan(500)
  expect(changed.filter((text) => !mayBeNormalized(caseFolded(text)))).toEqual([])
})

test('the exact text of bytes is theirs alone, and gives the text of the stored term', () => {
  const random = randomOf(seedOf('exact texts'))
  const pool = [0x41, 0x80, 0x8f, 0x90, 0x9f, 0xa0, 0xbd, 0xbf, 0xc0, 0xc2, 0xe0, 0xed, 0xef, 0xf0, 0xf1, 0xf4, 0xf5]
  const seen = new Map<string, string>()
  for (let i = campaign('exact texts', { short: 2_000, long: 200_000 }); i > 0; i--) {
    const given = Buffer.from(Array.from({ length: 1 + random.below(5) }, () => random.pick(pool)))
    const [exact, hex] = [exactTextOf(given), given.toString('hex')]
    expect([lossyTextOf(exact), seen.get(exact) ?? hex]).toEqual([given.toString(), hex])
    seen.set(exact, hex)
  }
})
