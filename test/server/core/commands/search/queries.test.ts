// The query language of FT.SEARCH: examples, errors, limits, and random queries.

import { createHash } from 'node:crypto'
import { expect, test } from 'vitest'
import { caseFolded } from '../../../../../lib/indexes/schema/case-folding.ts'
import { parseQuery } from '../../../../../server/core/commands/search/parser.ts'
import { campaign, seedOf } from '../../../../support/campaign.ts'
import { type Random, randomOf } from '../../../support/random.ts'
import { searching, vectorOf } from './support/searching.ts'

const seed = seedOf('search queries')
const long = 'x'.repeat(70_000)
const parameters = [
  'PARAMS',
  12,
  'part',
  'IK',
  'stop',
  'Will',
  'v',
  vectorOf(0, 0),
  'tag',
  'a@b.c',
  'n',
  20,
  'signs',
  '*|}'
]

async function bikes() {
  const client = await searching()
  const fields =
    'name TEXT notes TEXT m.kind TAG code TAG CASESENSITIVE INDEXEMPTY price NUMERIC place GEO hidden TAG NOINDEX'
  expect(await client.send(`FT.CREATE i SCHEMA ${fields} v VECTOR HNSW 6 TYPE FLOAT32 DIM 2 DISTANCE_METRIC L2`)).toBe(
    'OK'
  )
  const documents = {
    a: {
      name: 'Red city bike',
      'm.kind': 'City, e-bike',
      code: 'X',
      price: 10,
      place: '13.4,52.5',
      v: vectorOf(3, 0),
      hidden: 'h'
    },
    b: {
      name: 'bike of the city',
      notes: 'red\\-ish',
      'm.kind': 'a@b.c,new york',
      price: 20,
      place: '179.99,0',
      v: vectorOf(1, 0)
    },
    c: {
      name: '«ÉCLAIR» ΟΔΟΣΤΡΩΜΑ',
      notes: '{\\"k\\"\\:\\"blue\\"}',
      code: '',
      price: '-1e1',
      place: '0,52.5',
      v: vectorOf(0, 2)
    },
    d: { name: 'mountain bikes', 'm.kind': `${long}1`, price: 'cheap', place: '500,0', v: vectorOf(1) }
  }
  for (const [key, values] of Object.entries(documents))
    await client.send(`HSET ${key}`, ...Object.entries(values).flat())
  await client.send('SET e {"name":"bike"}')
  return client
}

/** The query, its result, and that in dialect 1 if it differs. */
const examples: readonly (readonly [string, string, string?])[] = [
  ['*', 'a b c d'],
  ['', ''],
  ['BIKE', 'a b'],
  ['the bike, city!', 'a b'],
  ['the', ''],
  ['city-bike', 'a b'],
  ['red\\-ish', 'b'],
  ['blue', 'c'],
  ['e\u0301clair ΟΔΟΣ*', 'c'],
  ['bik*', 'a b d'],
  ['*tain | *cla*', 'c d'],
  ['bi*ike', ''],
  ['%montain%', 'd'],
  ['%montein%', ''],
  ['%%montein%%', 'd'],
  ['"city bike"', 'a'],
  ['"bike of the city"', 'b'],
  ['"the city"', 'a b', '-Syntax error at offset 1 near the'],
  ["@name:'city bike'", 'a', 'a b'],
  ['-red bike', 'b', 'b c d'],
  ['@notes:blue éclair', 'c', ''],
  ['@notes:blue|bike', 'a b c', 'c'],
  ['@name|notes:(blue|red)', 'a c'],
  ['mountain | (red) (bike)', 'a d', 'a'],
  ['@m.kind:{ CITY | new york }', 'a b'],
  ['@m\\.kind:({e\\-bike}|{"a@b.c"})', 'a b'],
  ['@m.kind:{$tag}', 'b'],
  ['@m.kind:{$signs}', ''],
  ['bike @name:$signs', ''],
  ['bike @name:$stop', ''],
  ['bike -@name:$stop', 'a b'],
  ['bike @name:("IT")', '', '-Syntax error at offset 13 near IT'],
  ['city *$part*', 'a b'],
  ['*$part | $part*', ''],
  ['"moun"* | *"lair"', 'c d'],
  ['@m.kind:{*$part*}', 'a'],
  ['@m.kind:{"a@b"*}', 'b'],
  ['@m.kind:{*"-bike"}', 'a'],
  ['@m.kind:{\\ city\\ }', 'a'],
  ['@price:[-$n (+$n]', 'a c'],
  ['@m.kind:{ne*|*bike}', 'a b'],
  ['@m.kind:{ne\\*}', ''],
  [`@m.kind:{${long}1}`, 'd'],
  [`@m.kind:{${long}*}`, 'd'],
  [`@m.kind:{${long}2}`, ''],
  [`@m.kind:{${long}2*}`, ''],
  ['@code:{x|""}', 'c'],
  ['@code:{X}', 'a'],
  ['@hidden:{h}', ''],
  ['@price:[-inf +inf]', 'a b c'],
  ['@price:[(10 $n]', 'b'],
  ['@price:[20 10]', ''],
  ['@price:[-10] | @price>10', 'b c'],
  ['@price!=10', 'b c d'],
  ['@place:[13.5 52.5 7 km]', 'a'],
  ['@place:[13.5 52.5 6 km]', ''],
  ['@place:[-179.99 0 2 mi]', 'b'],
  ['*=>[KNN 2 @v $v EF_RUNTIME 5]', 'b c'],
  ['*=>[KNN 0 @v $v]', ''],
  ['(bike)=>[KNN $n @v $v]', 'b a'],
  ['@v:[VECTOR_RANGE 4 $v]', 'b c'],
  ['@v:[VECTOR_RANGE 4 $v] bike', 'b'],
  ['-@v:[VECTOR_RANGE 4 $v]', 'a d'],
  ['bike @nope:{x}', '-Unknown field at offset 5 near nope', ''],
  ['@price:{x}', '-Expected a TAG field at offset 0 near price', ''],
  ['é (bike', '-Syntax error at offset 8 near the end'],
  ['@code:{}', '-Syntax error at offset 7 near }'],
  ['@price:[1 x]', '-Syntax error: expected a number at offset 10 near x'],
  ['@code:{$no}', '-No such parameter `no` at offset 7 near $'],
  ['*=>[KNN 1 @v $v AS price]', '-The name of the distance is already in use at offset 10 near v']
]

test('each form of a query, in both dialects', async () => {
  const { keys } = await bikes()
  for (const [query, result, inDialect1 = result] of examples) {
    const found = [await keys(query, 'DIALECT 2', ...parameters), await keys(query, 'DIALECT 1', ...parameters)]
    expect.soft(found, query.slice(0, 80)).toEqual([result, inDialect1])
  }
})

test('SORTBY and LIMIT apply after the neighbours are chosen', async () => {
  const { keys, search } = await bikes()
  expect(await keys('*=>[KNN 2 @v $v]', 'SORTBY price', ...parameters)).toBe('c b')
  expect(await keys('*=>[KNN 3 @v $v]', 'SORTBY notes DESC', ...parameters)).toBe('c b a')
  expect(await keys('*=>[KNN 2 @v $v AS d]', 'SORTBY d DESC', ...parameters)).toBe('c b')
  expect(await search('*=>[KNN 2 @v $v]', 'LIMIT 1 5 RETURN 1 __v_score', ...parameters)).toEqual([
    2,
    'c',
    ['__v_score', '4']
  ])
  const range = '@v:[VECTOR_RANGE 9 $v]=>{$YIELD_DISTANCE_AS: d}'
  expect(await search(range, 'SORTBY d DESC LIMIT 0 1 RETURN 1 d', ...parameters)).toEqual([3, 'a', ['d', '9']])
  expect(await search(range, 'SORTBY d LIMIT 0 1 RETURN 1 d', ...parameters)).toEqual([3, 'b', ['d', '1']])
})

test('a query at a limit runs, and one beyond it or with a missing feature is refused', async () => {
  const { keys } = await bikes()
  const nested = (depth: number): string => `${'('.repeat(depth)}red${')'.repeat(depth)}`
  const tags = (count: number): string => `@code:{${Array.from({ length: count }, (_, i) => i || 'X').join('|')}}`
  expect([await keys(nested(256)), await keys(tags(2_048))]).toEqual(['a', 'a'])
  for (const [query, error] of [
    [nested(257), '256 levels at offset 256'],
    ['-'.repeat(100_000), '256 levels'],
    [nested(200).repeat(100), '8192 operators'],
    [tags(2_049), '2048 terms'],
    ['x '.repeat(1_500), '2048 terms in all TEXT fields'],
    ['*x '.repeat(65), '128 phrases'],
    [`%${long}%`, '64 characters'],
    [long, '8192 characters'],
    [long.repeat(2), '131072 bytes'],
    ['*=>[KNN 10001 @v $v]', 'from 0 to 10000'],
    ['*=>[KNN 1 @v $n]', 'has 2 bytes, but the index needs 8'],
    ...['~red', "w'r?d'", 'ismissing(@code)', '(red)=>{$weight: 2}'].map((each) => [each, 'is not supported, because'])
  ])
    expect(await keys(query as string, 'DIALECT 2', ...parameters)).toContain(error)
})

test('normalization does not sort a long run of combining marks as a whole', () => {
  const runs = caseFolded('\u0301\u0316'.repeat(300)).split('\u034f')
  expect(Math.max(...runs.map(({ length }) => length))).toBe(30)
})

test('case folding is that of Unicode 14 in every version of Node.js', () => {
  const codes = Array.from({ length: 0x10000 }, (_, code) => code).filter((code) => code < 0xd800 || code > 0xdfff)
  const folded = caseFolded(codes.map((code) => String.fromCharCode(code)).join(' '))
  // Computed with the tables of Python 3.11.
  expect(createHash('sha256').update(folded).digest('hex')).toBe(
    '0455260dc6e352485321ae61686181eef8c74fe1b258e7ce754155ce7e055614'
  )
  // Unicode 16 has added these capital letters, this composition and this mark.
  const later = '\u1c89 \u{10d50} \u{105d2}\u0307 x\u0897\u0316'
  expect(caseFolded(later)).toBe(later)
  expect(caseFolded('한が й ệ'.normalize('NFD'))).toBe('한が й ệ')
})

test.each([1, 2])('only a long query is parsed with pauses, in dialect %d', (dialect) => {
  const pausesOf = (text: string): number => [...parseQuery({ text, dialect, parameters: undefined })].length
  expect(pausesOf('red @t:{x|y} @n:[1 2]')).toBe(0)
  for (const text of ['x '.repeat(2_000), `@t:{${'x|'.repeat(2_000)}y}`, `${'-'.repeat(200)}x `.repeat(40)])
    expect(pausesOf(text)).toBeGreaterThan(3)
})

test('a damaged query gets a result, or an error with its position', async () => {
  const { search } = await bikes()
  const random = randomOf(seed)
  const queries = examples.map(([query]) => query.slice(0, 60))
  const pieces = [...'(){}[]|-@:*%$"\'\\ =><~,\0\n😀', '', '=>', 'inf', '1e999', ...queries]
  for (let i = campaign('damaged search queries', { short: 1_500, long: 200_000 }); i > 0; i--) {
    let query = random.pick(queries)
    for (let edits = 1 + random.below(3); edits > 0; edits--) {
      const at = random.below(query.length + 1)
      query = query.slice(0, at) + random.pick(pieces) + query.slice(at + random.below(3))
    }
    const reply = await search(query, `NOCONTENT DIALECT ${1 + random.below(2)}`, ...parameters)
    if (!Array.isArray(reply)) expect(reply, query).toMatch(/ at offset \d+ near|vector of the query/)
  }
})

interface Item {
  readonly tags: string[]
  readonly text: string
  readonly n?: number
}

const words = ['ab', 'abc', 'b', 'cd', 'd']

function conditionOf(random: Random, depth: number): [query: string, holds: (item: Item) => boolean] {
  const [word, other, min] = [random.pick(words), random.pick(words), random.below(10)]
  if (depth === 0) {
    return random.pick<ReturnType<typeof conditionOf>>([
      ['*', () => true],
      [`@tags:{${word}|${other}}`, ({ tags }) => tags.includes(word) || tags.includes(other)],
      [word, ({ text }) => text.includes(` ${word} `)],
      [`@text:${word}*`, ({ text }) => text.includes(` ${word}`)],
      [`"${word} ${other}"`, ({ text }) => text.includes(` ${word} ${other} `)],
      [`@n:[(${min} ${min + 4}]`, ({ n = -1 }) => n > min && n <= min + 4]
    ])
  }
  const [[a, isA], [b, isB]] = [conditionOf(random, depth - 1), conditionOf(random, random.below(depth))]
  return random.pick<ReturnType<typeof conditionOf>>([
    [`(${a}) (${b})`, (item) => isA(item) && isB(item)],
    [`(${a})|(${b})`, (item) => isA(item) || isB(item)],
    [`-(${a})`, (item) => !isA(item)]
  ])
}

/** Documents without the field come last. */
function sortedKeys(items: [string, Item][], field: 'n' | 'text', sign: number): string[] {
  const compare = <Value>(a: Value, b: Value): number => sign * (Number(a > b) - Number(a < b))
  const lacks = (item: Item): number => Number(item[field] === undefined)
  items.sort(([x, a], [y, b]) => lacks(a) - lacks(b) || compare(a[field], b[field]) || compare(x, y))
  return items.map(([key]) => key)
}

test.each([
  ['HASH', 'tags TAG text TEXT SORTABLE n NUMERIC'],
  ['JSON', '$.tags AS tags TAG $.text AS text TEXT $.n AS n NUMERIC']
])('random queries between writes of %s agree with a model', async (on, schema) => {
  const { send, search, keys } = await searching()
  const random = randomOf(seed)
  const some = (): string[] => Array.from({ length: random.below(4) }, () => random.pick(words))
  const model = new Map<string, Item>()
  await send(`FT.CREATE i ON ${on} PREFIX 1 k SCHEMA ${schema}`)
  for (let i = campaign('search model', { short: 200, long: 20_000 }); i > 0; i--) {
    const key = `k${random.below(150)}`
    const item = { tags: some(), text: ` ${some().join(' ')} `, ...(random.below(5) > 0 && { n: random.below(12) }) }
    model.set(key, item)
    if (item.n === undefined) await send('DEL', key)
    await (on === 'JSON'
      ? send('SET', key, JSON.stringify(item))
      : send('HSET', key, ...Object.entries(item).flat().map(String)))
    const [query, holds] = conditionOf(random, random.below(4))
    const matches = [...model].filter(([, each]) => holds(each))
    expect(await keys(query), query).toBe(
      matches
        .map(([each]) => each)
        .sort()
        .join(' ')
    )
    const [field, sign, offset] = [
      random.pick(['n', 'text'] as const),
      random.pick([1, -1]),
      random.below(matches.length + 2)
    ]
    const options = `NOCONTENT SORTBY ${field} ${sign < 0 ? 'DESC' : 'ASC'} LIMIT ${offset} 5`
    const page = sortedKeys(matches, field, sign).slice(offset, offset + 5)
    expect(await search(query, options), `${query} ${options}`).toEqual([matches.length, ...page])
  }
})
