// The payloads of hashes, lists, sets, sorted sets and streams: every encoding, damaged ones, and what RESTORE leaves in the store.
import { expect, test } from 'vitest'
import { type AnyCollection, classes, collectionOf } from '../../../lib/collections/any.ts'
import type { Collection } from '../../../lib/collections/collection.ts'
import { itemsOf, portionOf } from '../../../lib/collections/elements.ts'
import { verifyCollection } from '../../../lib/collections/verify.ts'
import { Wire } from '../../../server/cli/support/wire.ts'
import { decodeDump, encodeDump } from '../../../server/commands/keys/dump-format.ts'
import { checksumOf } from '../../../server/rdb/checksum.ts'
import { finish, MemoryStore } from '../../lib/collections/support/store.ts'
import { campaign, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { type LocalServer, startServer } from '../cli/support/local-server.ts'

function signed(content: Buffer | string): Buffer {
  const bytes = Buffer.concat([typeof content === 'string' ? hex(content) : content, hex('0a00')])
  return Buffer.concat([bytes, finish(checksumOf(bytes))])
}
const hex = (text: string): Buffer => Buffer.from(text.replaceAll(' ', ''), 'hex')

/** The collection, or the message of the error. */
function restored(payload: Buffer, bytesMax?: number): Collection<unknown> | string {
  const value = finish(decodeDump(payload, bytesMax))
  if (Buffer.isBuffer(value)) return 'a string'
  if ('kind' in value) return (value as { message: string }).message
  const target: Collection<unknown> = new classes[value.type](new MemoryStore(), Buffer.from('k'), undefined)
  const fault = finish(value.fill(target))
  if (fault !== undefined) return (fault as { message: string }).message
  finish(target.saveInSlices())
  const stored = collectionOf(target.store, target.key, target.store.get(target.key)) as AnyCollection
  finish(verifyCollection(stored))
  return stored
}

const textOf = (value: Collection<unknown> | string): string =>
  typeof value === 'string'
    ? value
    : `${value.type}: ${finish(portionOf(value, 0)).elements.flatMap(itemsOf).join(' ')}`

const ziplist = '11 11000000 0d000000 0200 000161 03fe80 ff'
const integers = '28 28000000 1d000000 0600 00f1 02fd 02c0ff7f 04f0000080 05d0ffffff7f'

const rawId = (ms: number, sequence = 0): string =>
  [ms, sequence].map((half) => half.toString(16).padStart(16, '0')).join('')
const time = '0700000000000000'
/** 5-1 has the base field f, 5-2 is deleted, and 6-0 has the field g. */
const entries = '0201 0001 0001 816102 0401 0301 0001 0101 816202 0401 0001 0101 dfff02 0101 816702 0701 0601'
const nodeOf = (counts = '0201 0101', rest = entries): string => {
  const items = `${counts} 0101 816602 0001 ${rest} ff`
  const length = (6 + hex(items).length).toString(16)
  return `10 ${rawId(5, 1)} 40${length} ${length}000000 ffff ${items}`
}
const streamOf = (groups: string, node = nodeOf()): string => `13 01 ${node} 02 0900 0501 0502 04 ${groups}`
const pending = `${rawId(5, 2)} ${time} 03`
const consumerOf = (...ids: string[]): string => `0163 ${time} 0${ids.length} ${ids.join('')}`
const groupOf = (rest: string): string => `0167 0600 03 ${rest}`
const stored = 'stream: entry 5-1 1 f a entry 6-0 1 g 7 history 9-0'
const ofGroup = 'consumer g c 7 pending g c 5-2 7 3'
const allBits = '81 ffffffffffffffff'

const valid = [
  ['stream: history 0-0 0-0 0', '13 00 00 0000 0000 0000 00 00'],
  [
    `stream: history ${2n ** 64n - 1n}-1 0-0 0 group g 0-0 -1`,
    `13 00 00 ${allBits} 01 0000 0000 00 01 0167 0000 ${allBits} 00 00`
  ],
  [
    `${stored} 0-0 2 group g 9-0 2 ${ofGroup}`,
    `0f 01 ${nodeOf()} 02 0900 01 0167 0900 01 ${pending} 01 ${consumerOf(rawId(5, 2))}`
  ],
  [
    `${stored} 5-2 4 group g 6-0 3 ${ofGroup}`,
    streamOf(`01 ${groupOf(`01 ${pending} 01 ${consumerOf(rawId(5, 2))}`)}`)
  ],
  [
    `${stored} 5-2 4 group g 6-0 3 ${ofGroup}`,
    `15${streamOf(`01 ${groupOf(`01 ${pending} 01 0163 ${time} ffffffffffffffff 01 ${rawId(5, 2)}`)}`).slice(2)}`
  ],
  ['list: a 7', '01 02 0161 c007'],
  ['set: a b', '02 02 0161 0162'],
  ['sortedSet: c -Infinity a 1.5 b Infinity', '03 03 0161 03312e35 0162 fe 0163 ff'],
  ['hash: a b', '04 01 0161 0162'],
  ['sortedSet: a Infinity', '05 01 0161 000000000000f07f'],
  ['hash: a bc', '09 09 01 0161 0201 626300 ff'],
  ['list: a -128', `0a ${ziplist}`],
  ['list: 0 12 32767 -8388608 2147483647 -9223372036854775808', `0a ${integers} 06e00000000000000080 ff`],
  ['set: -2 5', '0b 0c 02000000 02000000 feff 0500'],
  ['sortedSet: a -128', `0c ${ziplist}`],
  ['hash: a -128', `0d ${ziplist}`],
  ['list: a -128 a -128', `0e 03 ${ziplist} 0b 0b000000 0a000000 0000 ff ${ziplist}`],
  ['hash: a -1', '10 0d 0d000000 0200 816102 dfff02 ff'],
  ['sortedSet: a -Infinity', '11 10 10000000 ffff 816102 842d696e6605 ff'],
  ['list: a 5', '12 02 01 0161 02 09 09000000 0100 0501 ff'],
  ['set: a', '14 0a 0a000000 0100 816102 ff'],
  ['list: aaaaaaaaaa', '01 01 c3 05 0a 0061 e00000']
] as const

test.each(valid)('%s is read from %s, and written again', (text, content) => {
  const collection = restored(signed(content))
  expect(textOf(collection)).toBe(text)
  expect(textOf(restored(finish(encodeDump(collection as Collection<unknown>))))).toBe(text)
})

test.each([
  ['no element', '02 00'],
  ['only empty nodes', '12 01 02 07 07000000 0000 ff'],
  ['an empty intset', '0b 08 02000000 00000000'],
  ['a member twice', '02 02 0137 c007'],
  ['a field twice', '04 02 0161 0162 0161 0163'],
  ['a member with two scores', '03 02 0161 0131 0161 0132'],
  ['NaN as a double', '05 01 0161 000000000000f87f'],
  ['NaN as a length', '03 01 0161 fd'],
  ['a word as a score', '11 0d 0d000000 0200 816102 816202 ff'],
  ['an empty score', '03 01 0161 00'],
  ['a field without a value', '10 0a 0a000000 0100 816102 ff'],
  ['2^63 announced elements', '01 81 8000000000000000 0161'],
  ['an announced item of 4 GB', '10 0c 0c000000 0100 f0ffffffff ff'],
  ['a wrong count', '14 0a 0a000000 0200 816102 ff'],
  ['a wrong backward length', '14 0a 0a000000 0100 816103 ff'],
  ['an intset out of order', '0b 0c 02000000 02000000 0500 feff'],
  ['a node of an unknown kind', '12 01 03 0161'],
  ['a stream of another length', `13 01 ${nodeOf()} 03 0900 0501 0502 04 00`],
  ['a last id below an entry', `13 01 ${nodeOf()} 02 0509 0501 0502 04 00`],
  ['fewer entries added than there are', `13 01 ${nodeOf()} 02 0900 0501 0502 01 00`],
  ['a node twice', `13 02 ${nodeOf()} ${nodeOf()} 04 0900 0501 0502 04 00`],
  ['a wrong number of deleted entries', streamOf('00', nodeOf('0101 0201'))],
  ['a wrong number of items in an entry', streamOf('00', nodeOf(undefined, entries.replace(/0601$/, '0501')))],
  ['surplus items in a node', streamOf('00', nodeOf(undefined, `${entries} 0001`))],
  ['2^63 announced groups', streamOf(`81 8000000000000000 ${groupOf('00 00')}`)],
  ['a group twice', streamOf(`02 ${groupOf('00 00').repeat(2)}`)],
  ['a consumer twice', streamOf(`01 ${groupOf(`00 02 ${consumerOf().repeat(2)}`)}`)],
  ['a pending entry without a consumer', streamOf(`01 ${groupOf(`01 ${pending} 01 ${consumerOf()}`)}`)],
  ['a consumer of an entry that is not pending', streamOf(`01 ${groupOf(`01 ${pending} 01 ${consumerOf(rawId(1))}`)}`)],
  [
    'a pending entry twice',
    streamOf(`01 ${groupOf(`02 ${pending} ${pending} 01 ${consumerOf(rawId(5, 2), rawId(5, 2))}`)}`)
  ],
  ['surplus bytes', '02 01 0161 00']
])('a payload with %s is refused', (_, content) => {
  expect(restored(signed(content))).toBe('Bad data format')
})

test('a collection over the limit is refused in both directions', () => {
  const payload = signed(`01 03 ${'c3 05 4101 0061 e0f700'.repeat(3)}`)
  expect(restored(payload, 700)).toMatch(
    /^a payload holds at most 700 bytes of a collection: copy it with varve export/
  )
  const list = restored(payload) as Collection<unknown>
  expect(finish(encodeDump(list, 800)).length).toBeLessThan(800)
  expect(() => finish(encodeDump(list, 700))).toThrow()
})

test('the fields that the entries of a stream share count towards the limit in both directions', () => {
  const stream = new classes.stream(new MemoryStore(), Buffer.from('k'), undefined)
  for (let i = 1; i <= 20; i++) stream.insert({ id: hex(rawId(i)), fields: [Buffer.alloc(100, 'f'), hex('61')] })
  const payload = finish(encodeDump(stream, 2_500))
  expect([payload.length < 500, textOf(restored(payload, 2_500))]).toEqual([true, textOf(stream)])
  expect(restored(payload, 2_000)).toMatch(/^a payload holds at most 2000 bytes/)
  expect(() => finish(encodeDump(stream, 2_000))).toThrow()
})

test('a changed payload is refused, or yields a collection that can be written again', () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('payloads')))
  let accepted = 0
  for (let left = campaign('payloads', { short: 1_000, long: 300_000 }); left > 0; left--) {
    const bytes = [...hex(oneOf(valid)[1])]
    for (let changes = 1 + below(3); changes > 0; changes--) {
      const byte = below(2) === 0 ? below(256) : oneOf([0, 1, 0x7f, 0x80, 0x81, 0xc3, 0xf0, 0xfe, 0xff])
      bytes.splice(below(bytes.length), Number(below(8) > 0), ...(below(8) > 0 ? [byte] : []))
    }
    const value = restored(signed(Buffer.from(bytes)))
    if (typeof value === 'string') continue
    accepted++
    expect(textOf(restored(finish(encodeDump(value))))).toBe(textOf(value))
  }
  expect(accepted).toBeGreaterThan(20)
})

const partsOf = ({ store }: LocalServer): Promise<number> => store.database.systemBytes.count({ lt: Buffer.of(3) })
const connect = ({ port }: LocalServer): Promise<Wire> => Wire.connect({ host: '127.0.0.1', port })
const members = Array.from({ length: 2_500 }, (_, i) => `m${i}`)

test('RESTORE leaves no parts of what it replaces or refuses', async () => {
  await using server = await startServer()
  await using wire = await connect(server)
  await wire.call('RPUSH', 'list', ...members, 'm0')
  const list = (await wire.call('DUMP', 'list')) as Buffer
  await wire.call('DEL', 'list')
  await wire.call('SADD', 'k', ...members)
  const [set, parts] = [(await wire.call('DUMP', 'k')) as Buffer, await partsOf(server)]
  // As a set, the list has a duplicate at its end, when most of it is stored.
  const twice = signed(Buffer.concat([hex('02'), list.subarray(1, -10)]))
  await expect(wire.call('RESTORE', 'k', 0, twice, 'REPLACE')).rejects.toThrow('Bad data format')
  await expect(wire.call('RESTORE', 'k', 0, set)).rejects.toThrow('already exists')
  expect([await wire.call('SCARD', 'k'), await partsOf(server)]).toEqual([2_500, parts])
  await wire.call('RESTORE', 'k', 50_000, set, 'REPLACE')
  expect([await wire.call('SCARD', 'k'), await partsOf(server)]).toEqual([2_500, parts])
  expect(await wire.call('PTTL', 'k')).toBeGreaterThan(0)
  await wire.call('RESTORE', 'k', 1, list, 'REPLACE', 'ABSTTL')
  expect([await wire.call('EXISTS', 'k'), await partsOf(server)]).toEqual([0, 0])
  const replies = await Promise.all([
    wire.call('MULTI'),
    wire.call('RESTORE', 'k', 0, list),
    wire.call('LLEN', 'k'),
    wire.call('EXEC')
  ])
  expect(replies.at(-1)).toEqual(['OK', 2_501])
  await wire.call('RESTORE', 'k', 0, signed('00 0161'), 'REPLACE')
  expect([String(await wire.call('GET', 'k')), await partsOf(server)]).toEqual(['a', 0])
})

test('MIGRATE moves a collection with its expiry, and deletes its parts', async () => {
  await using from = await startServer()
  await using to = await startServer()
  await using source = await connect(from)
  await using target = await connect(to)
  await source.call('RPUSH', 'list', ...members)
  await source.call('EXPIRE', 'list', 100)
  await source.call('HSET', 'hash', 'a', '1')
  expect(await source.call('MIGRATE', '127.0.0.1', to.port, '', 0, 30_000, 'KEYS', 'list', 'hash')).toBe('OK')
  expect([await source.call('DBSIZE'), await partsOf(from)]).toEqual([0, 0])
  expect(String(await target.call('LRANGE', 'list', 0, -1))).toBe(String(members))
  expect(String(await target.call('HGETALL', 'hash'))).toBe('a,1')
  expect(await target.call('TTL', 'list')).toBeGreaterThan(0)
})
