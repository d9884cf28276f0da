// The JSON commands: their replies, a model of their changes, and how they work with other features.
import { query } from 'json-p3'
import { expect, test, vi } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { generatorOf, type Json } from '../../../lib/json/support/values.ts'
import { campaign } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { waitingCluster } from '../../cluster/support/waits.ts'
import { call, commands, servedRest } from '../../http/rest/support.ts'
import { type Ask, connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

const start = async (path?: string): Promise<Ask> =>
  connectTo((await served({ store: await databaseStore(path) })).address)
const withoutLengths = (reply: string): string => reply.replace(/\$\d+ /g, '')
const utf8 = (reply: string): string => Buffer.from(withoutLengths(reply), 'latin1').toString()

/** Each line is a request and its reply. `…` stands for the rest of the reply. */
async function dialogue(ask: Ask, text: string): Promise<void> {
  for (const line of text.trim().split(/\s*\n\s*/)) {
    const [request = '', expected = ''] = line.split(' → ')
    const reply = withoutLengths(await ask(request))
    expect.soft(expected.endsWith('…') ? `${reply.slice(0, expected.length - 1)}…` : reply, request).toBe(expected)
  }
}

test.each(
  Object.entries({
    'SET and GET': `
      JSON.SET d $.a 1 → -ERR new objects must be created at the root
      JSON.SET d $ 1 XX → $-1
      JSON.SET d $ {"a":1.0,"b":{"a":[]}} NX → +OK
      JSON.SET d $.a 2 NX → $-1
      JSON.SET d $.c 2 XX → $-1
      JSON.SET d $.x.y 2 → $-1
      JSON.SET d $..x 2 → -ERR wrong static path…
      JSON.SET d $.b.a[0] 2 → -ERR array index out of range
      JSON.SET d $ 1 NX XX → -ERR syntax error
      JSON.SET d $ {"a"} → -ERR expected \`:\` at line 1 column 5
      JSON.SET d __proto__ 2 → +OK
      JSON.GET d → {"a":1.0,"b":{"a":[]},"__proto__":2}
      JSON.GET d $..a → [1.0,[]]
      JSON.GET d ..a b.a ..a → {"..a":1.0,"b.a":[]}
      JSON.GET d a $.x → {"a":[1.0],"$.x":[]}
      JSON.GET d INDENT > NEWLINE / SPACE _ $.b → [/>{/>>"a":_[]/>}/]
      JSON.GET d x → -ERR Path does not exist
      JSON.GET d $[ → -ERR invalid JSONPath at position 3…
      JSON.TYPE d $.* → *3 number object integer
      JSON.OBJKEYS d $.* → *3 $-1 *1 a $-1
      JSON.OBJLEN d → :3
      JSON.OBJLEN d a → -WRONGTYPE wrong type of path value - expected object
      JSON.SET d $.b.c ${'['.repeat(127)}${']'.repeat(127)} → -ERR recursion limit exceeded…
      JSON.DEL d $..* → :3
      EXISTS d → :0`,
    'several keys, and other types': `
      HSET h f v → :1
      SET s text → +OK
      JSON.MSET a $ {} b $ [ → -ERR EOF…
      JSON.MSET a $ {} h $ 1 → -WRONGTYPE…
      EXISTS a → :0
      JSON.MSET a $ {} b $ {} a $.x 1 → +OK
      JSON.MGET a b h s none $.x → *5 [1] [] $-1 $-1 $-1
      JSON.MGET a b x → *2 1 $-1
      JSON.GET s → -WRONGTYPE…
      JSON.DEL s → -WRONGTYPE…
      JSON.SET s $ 1 → -WRONGTYPE…
      JSON.SET s . 1 NX → -WRONGTYPE…
      JSON.MSET a $ 1 s $ 1 → -WRONGTYPE…
      MGET a s → *2 {"x":1} text
      SET deep ${'['.repeat(129)}${']'.repeat(129)} → +OK
      JSON.SET deep $ 1 → +OK
      JSON.ARRLEN none → $-1
      JSON.ARRLEN none $ → -ERR could not perform this operation on a key that doesn't exist
      JSON.FORGET a $ ignored → :1
      COMMAND GETKEYS JSON.MGET a b $ → *2 a b
      COMMAND GETKEYS JSON.MSET a $ 1 b $ 2 → *2 a b`,
    scalars: `
      JSON.SET d $ [9007199254740993,1.5,"\\u00e9\\n",true] → +OK
      JSON.NUMINCRBY d $[*] 2 → [9007199254740995,3.5,null,null]
      JSON.NUMMULTBY d [1] 2 → 7.0
      JSON.NUMMULTBY d $[1,0] 1e300 → -ERR result is not a number
      JSON.NUMINCRBY d [1] "1" → -ERR bad input number
      JSON.STRAPPEND d $[2:] "\\"" → *2 :4 $-1
      JSON.STRLEN d [2] → :4
      JSON.TOGGLE d [3] → false
      JSON.TOGGLE d $[2,3] → *2 $-1 :1
      JSON.TOGGLE d [0] → -ERR Path does not exist or not a bool
      HELLO 3 → %…
      JSON.NUMINCRBY d $[:3] 1 → *3 :9007199254740996 ,8 _
      JSON.NUMMULTBY d [0] 100000 → *1 ,900719925474099600000
      JSON.TYPE d $[0] → *1 *1 integer
      JSON.TYPE none → *1 _`,
    arrays: `
      JSON.SET d $ [] → +OK
      JSON.ARRPOP d → $-1
      JSON.ARRAPPEND d $ 1,2 → -ERR trailing characters…
      JSON.ARRAPPEND d . 1.0 1 {"a":1,"b":2} → :3
      JSON.ARRINSERT d $ 4 0 → -ERR index out of bounds
      JSON.ARRINSERT d $ -1 7 8 → *1 :5
      JSON.ARRINDEX d . 1 → :1
      JSON.ARRINDEX d $ {"b":2,"a":1} → *1 :4
      JSON.ARRINDEX d . 8 1 -2 → :-1
      JSON.ARRPOP d $ -99 → *1 1.0
      JSON.ARRTRIM d . 1 -2 → :2
      GET d → [7,8]`,
    'transactions and scripts': `
      MULTI → +OK
      JSON.SET d $ [1] → +QUEUED
      JSON.ARRAPPEND d $ x → +QUEUED
      EVAL return(redis.call('JSON.ARRAPPEND',KEYS[1],'$',2)) 1 d → +QUEUED
      JSON.GET d → +QUEUED
      EXEC → *4 +OK -ERR expected value at line 1 column 1 *1 :2 [1,2]`
  })
)('%s', async (_, text) => dialogue(await start(), text))

const isObject = (value: Json | undefined): value is Record<string, Json> =>
  typeof value === 'object' && value !== null && !Array.isArray(value)

function merged(target: Json | undefined, patch: Json): Json {
  if (!isObject(patch)) return patch
  const result = isObject(target) ? { ...target } : {}
  for (const [name, value] of Object.entries(patch)) {
    if (value === null) delete result[name]
    else result[name] = merged(result[name], value)
  }
  return result
}

type Change = (value: Json) => Json | undefined

/** Changes the matches from the inside out. Undefined removes one. */
function changed(root: Json, path: string, change: Change): Json | undefined {
  const matches = new Set(query(path, root).locations().map(String))
  const visit = (value: Json, location: (string | number)[]): Json | undefined => {
    let result = value
    if (Array.isArray(value))
      result = value.map((one, i) => visit(one, [...location, i])).filter((one) => one !== undefined)
    else if (isObject(value))
      result = Object.fromEntries(
        Object.entries(value).map(([name, one]) => [name, visit(one, [...location, name]) as Json])
      )
    return matches.has(String(location)) ? change(result) : result
  }
  return visit(root, [])
}

test('random changes have the effect that they have on JavaScript values', async () => {
  const [ask, random] = [await start(), generatorOf('JSON commands')]
  const onArrays =
    (change: (array: Json[]) => Json): Change =>
    (one) =>
      Array.isArray(one) ? change(one) : one
  const sent = (text: string): string => Buffer.from(text).toString('latin1')
  for (let left = campaign('JSON commands', { short: 500, long: 10_000 }); left > 0; left--) {
    const [document, value] = [random.container(3), random.value(3)]
    const json = sent(JSON.stringify(value))
    const [name, args, change] = random.oneOf<[string, string[], Change]>([
      ['SET', [json, 'XX'], () => value],
      ['DEL', [], () => undefined],
      ['MERGE', [json], (one) => merged(one, value)],
      ['CLEAR', [], (one) => (Array.isArray(one) ? [] : isObject(one) ? {} : typeof one === 'number' ? 0 : one)],
      ['NUMINCRBY', ['3'], (one) => (typeof one === 'number' ? one + 3 : one)],
      ['TOGGLE', [], (one) => (typeof one === 'boolean' ? !one : one)],
      ['STRAPPEND', ['"\\n"'], (one) => (typeof one === 'string' ? `${one}\n` : one)],
      ['ARRAPPEND', [json, '1'], onArrays((array) => [...array, value, 1])],
      ['ARRINSERT', ['0', json], onArrays((array) => [value, ...array])],
      ['ARRPOP', [], onArrays((array) => array.slice(0, -1))],
      ['ARRTRIM', ['1', '2'], onArrays((array) => array.slice(1, 3))]
    ])
    const path = name === 'MERGE' ? random.oneOf(['$', '$.*', '$[*,*]', '$.*.*']) : random.path()
    const [before, after] = [JSON.stringify(document), JSON.stringify(changed(document, path, change))]
    await ask('SET d', sent(before))
    await ask(`JSON.${name} d`, sent(path), ...args)
    const isGone = name === 'DEL' && after.length === 2 && after !== before
    expect(utf8(await ask('GET d')), `${name} ${path} ${args} on ${before}`).toBe(isGone ? '$-1' : after)
  }
})

test('every write keeps the expiry and sends its event', async () => {
  const { address } = await served({ store: await databaseStore() })
  const [ask, listener] = [await connectTo(address), await connectTo(address)]
  await ask('CONFIG SET notify-keyspace-events Kd')
  await listener('SUBSCRIBE __keyspace@0__:d')
  await ask('SET d 0 PXAT 4000000000000')
  const writes = `set d $ {};mset d $ {"n":1};merge d $ {"a":[],"s":"","b":true};numincrby d n 1;nummultby d n 2;toggle d b
    strappend d s "x";arrappend d a 1 2;arrinsert d a 0 3;arrpop d a;arrtrim d a 0 0;clear d a;del d a`
  for (const write of writes.split(/;|\n +/)) {
    expect(await ask(`json.${write}`)).not.toMatch(/^-/)
    expect(withoutLengths(await listener.next())).toBe(`*3 message __keyspace@0__:d json.${write.split(' ')[0]}`)
  }
  expect(await ask('PEXPIRETIME d')).toBe(':4000000000000')
})

test('a user needs the category, and for a write also the grant to read', async () => {
  const users = await usersWith('ada', 'on >password +@json ~a* %W~w*')
  await dialogue(
    await connectTo((await served({ users })).address),
    `AUTH ada password → +OK
    JSON.SET a $ 1 → +OK
    JSON.MGET a $ → *1 [1]
    JSON.MGET a b $ → -NOPERM…
    JSON.DEL w $[?@>1] → -NOPERM…
    GET a → -NOPERM…`
  )
})

test('large documents of the library are read from the disk, and changed in slices', async () => {
  const path = scratch()
  const wide = Object.fromEntries(Array.from({ length: 20_000 }, (_, i) => [`${'name'.repeat(15)}${i}`, i]))
  {
    await using db = await open(path, { valueEncoding: 'json' })
    for (const key of 'abc') await db.put(key, key === 'a' ? { wide } : [key])
    await db.flush()
  }
  const ask = await start(path)
  expect(await ask('JSON.MSET b $[0] 1 a $.n 2')).toBe('+OK')
  expect(withoutLengths(await ask('JSON.MGET a b c $[0,"n"]'))).toBe('*3 [2] [1] ["c"]')
  expect(withoutLengths(await ask('JSON.OBJKEYS a $.*'))).toBe(`*2 *20000 ${Object.keys(wide).join(' ')} $-1`)
  expect(await ask('JSON.DEL a $..[?@>0]')).toBe(':20000')
  expect(withoutLengths(await ask('GET a'))).toBe(`{"wide":{"${'name'.repeat(15)}0":0}}`)
})

test('the limits hold for all paths of a command together', async () => {
  const [ask, path] = [await start(), 'a'.repeat(4_000)]
  await ask('JSON.SET d $ {}')
  expect(await ask('JSON.GET d', ...new Array<string>(70).fill(path))).toMatch(/^-ERR .* at most 262144 bytes/)
  const parts = Array.from({ length: 1_300 }, () => ['d', path, '1'])
  expect(await ask('JSON.MSET', ...parts.flat())).toMatch(/^-ERR the work on this document exceeds the limit/)
  expect(await ask('GET d')).toBe('$2 {}')
})

test('the commands work over HTTP', async () => {
  const { rest } = await servedRest()
  const answer = await call(rest, '/pipeline', commands('JSON.SET d $ [1.0]', 'JSON.GET d $'))
  expect(String(answer)).toContain('[{"result":"OK"},{"result":"[[1.0]]"}]')
})

test('followers forward the writes and answer the reads, also after a change of the leader', async () => {
  const { members, ask, wait, successor } = await waitingCluster()
  expect(await ask(2, 'JSON.SET d $ [1,1.5]')).toBe('+OK')
  expect(await (await wait(3, 'HELLO 3', 'JSON.NUMINCRBY d $.* 1')).done).toBe('*2 :2 ,2.5')
  expect([await ask(2, 'JSON.NUMINCRBY d $.* 1'), await ask(3, 'JSON.GET d')]).toEqual(['$7 [3,3.5]', '$7 [3,3.5]'])
  members.isolate(1)
  expect(await ask(await successor(), 'JSON.ARRPOP d')).toBe('$3 3.5')
})

test('SCAN with TYPE ReJSON-RL lists the values that are read as an object or an array', async () => {
  const ask = await start()
  const long = JSON.stringify(Array(100_000).fill(1))
  const documents = { array: '[]', long, object: '{"a":1}', paged: long, spaced: `${' '.repeat(20)}{}` }
  const others = { broken: '{"a":', deep: `${'['.repeat(200)}${']'.repeat(200)}`, empty: '', number: '1', text: '"{}"' }
  await ask('MSET', ...Object.entries({ ...documents, ...others }).flat())
  for (const line of ['HSET hash a {}', 'SETBIT bits 100000000 1', 'SETBIT paged 15 0']) await ask(line)
  const listed = `*2 0 *5 ${Object.keys(documents).join(' ')}`
  expect(withoutLengths(await ask('SCAN 0 COUNT 100 TYPE ReJSON-RL'))).toBe(listed)
  await dialogue(
    ask,
    `SCAN 0 MATCH o* TYPE string → *2 0 *1 object
    TYPE object → +string
    MULTI → +OK
    JSON.SET other $ [1] → +QUEUED
    SCAN 0 MATCH o* TYPE rejson-rl → +QUEUED
    EXEC → *2 +OK *2 0 *2 object other`
  )
})

test('SCAN with TYPE ReJSON-RL does not join the pages of a bitmap that only begins like a document', async () => {
  const ask = await start()
  for (const line of ['SET bits [', 'SETBIT bits 100000000 1']) await ask(line)
  using alloc = vi.spyOn(Buffer, 'alloc')
  expect(withoutLengths(await ask('SCAN 0 TYPE ReJSON-RL'))).toBe('*2 0 *0')
  expect(alloc.mock.calls.filter(([size]) => size > 10_000_000)).toEqual([])
})
