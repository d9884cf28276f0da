// The payloads of hashes, lists, sets, sorted sets and streams: every encoding, damaged ones, and what RESTORE leaves in the store.
import { expect, test } from 'vitest'
import { type AnyCollection, classes, collectionOf } from '../../../../lib/collections/structures/any.ts'
import type { Collection } from '../../../../lib/collections/structures/collection.ts'
import { itemsOf, portionOf } from '../../../../lib/collections/structures/elements.ts'
import { verifyCollection } from '../../../../lib/collections/structures/verify.ts'
import { checksumOf } from '../../../../server/base/rdb/checksum.ts'
import { decodeDump, encodeDump } from '../../../../server/core/commands/keys/dump-format.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { finish, MemoryStore } from '../../../lib/collections/support/store.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { type LocalServer, startServer } from '../../cli/support/local-server.ts'
import { changed, hex, invalid, rawId, valid } from '../../support/rdb-values.ts'

function signed(content: Buffer | string): Buffer {
  const bytes = Buffer.concat([typeof content === 'string' ? hex(content) : content, hex('0a00')])
  return Buffer.concat([bytes, finish(checksumOf(bytes))])
}

/** The collection, or the message of the error. */
function restored(payload: Buffer, bytesMax?: number): Collection<unknown> | string {
  const value = finish(decodeDump(payload, bytesMax))
  if (Buffer.isBuffer(value)) return 'a string'
  if ('kind' in value) return (value as { message: string }).message
  const target: Collection<unknown> = new classes[value.type](new MemoryStore(), Buffer.from('k'), undefined)
  const fault = finish(value.fill(target))
  if (fault !== undefined) return (fault as { message: string }).message
  finish(target.saveInSlices())
  // The types from 22 on are hashes with expiry times.
  if (target.size === 0 && (payload[0] ?? 0) >= 22 && value.type === 'hash') return 'all fields have expired'
  const stored = collectionOf(target.store, target.key, target.store.get(target.key)) as AnyCollection
  finish(verifyCollection(stored))
  return stored
}

const textOf = (value: Collection<unknown> | string): string =>
  typeof value === 'string'
    ? value
    : `${value.type}: ${finish(portionOf(value, 0)).elements.flatMap(itemsOf).join(' ')}`

test.each(valid)('%s is read from %s, and written again', (text, content) => {
  const collection = restored(signed(content))
  expect(textOf(collection)).toBe(text)
  expect(textOf(restored(finish(encodeDump(collection as Collection<unknown>))))).toBe(text)
})

test.each(invalid)('a payload with %s is refused', (_, content) => {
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
  const draws = drawsOf(randomOf(seedOf('payloads')))
  let accepted = 0
  for (let left = campaign('payloads', { short: 1_000, long: 300_000 }); left > 0; left--) {
    const value = restored(signed(changed(hex(draws.oneOf(valid)[1]), draws)))
    if (typeof value === 'string') continue
    accepted++
    expect(textOf(restored(finish(encodeDump(value))))).toBe(textOf(value))
  }
  expect(accepted).toBeGreaterThan(20)
})

const subkeysOf = ({ store }: LocalServer): Promise<number> => store.database.systemBytes.count({ lt: Buffer.of(3) })
const connect = ({ port }: LocalServer): Promise<Wire> => Wire.connect({ host: '127.0.0.1', port })
const members = Array.from({ length: 2_500 }, (_, i) => `m${i}`)

test('RESTORE leaves no subkeys of what it replaces or refuses', async () => {
  await using server = await startServer()
  await using wire = await connect(server)
  await wire.call('RPUSH', 'list', ...members, 'm0')
  const list = (await wire.call('DUMP', 'list')) as Buffer
  await wire.call('DEL', 'list')
  await wire.call('SADD', 'k', ...members)
  const [set, subkeys] = [(await wire.call('DUMP', 'k')) as Buffer, await subkeysOf(server)]
  // As a set, the list has a duplicate at its end, when most of it is stored.
  const twice = signed(Buffer.concat([hex('02'), list.subarray(1, -10)]))
  await expect(wire.call('RESTORE', 'k', 0, twice, 'REPLACE')).rejects.toThrow('Bad data format')
  await expect(wire.call('RESTORE', 'k', 0, set)).rejects.toThrow('already exists')
  expect([await wire.call('SCARD', 'k'), await subkeysOf(server)]).toEqual([2_500, subkeys])
  await wire.call('RESTORE', 'k', 50_000, set, 'REPLACE')
  expect([await wire.call('SCARD', 'k'), await subkeysOf(server)]).toEqual([2_500, subkeys])
  expect(await wire.call('PTTL', 'k')).toBeGreaterThan(0)
  await wire.call('RESTORE', 'k', 1, list, 'REPLACE', 'ABSTTL')
  expect([await wire.call('EXISTS', 'k'), await subkeysOf(server)]).toEqual([0, 0])
  const replies = await Promise.all([
    wire.call('MULTI'),
    wire.call('RESTORE', 'k', 0, list),
    wire.call('LLEN', 'k'),
    wire.call('EXEC')
  ])
  expect(replies.at(-1)).toEqual(['OK', 2_501])
  await wire.call('RESTORE', 'k', 0, signed('00 0161'), 'REPLACE')
  expect([String(await wire.call('GET', 'k')), await subkeysOf(server)]).toEqual(['a', 0])
})

test('MIGRATE moves a collection with its expiry, and deletes its subkeys', async () => {
  await using from = await startServer()
  await using to = await startServer()
  await using source = await connect(from)
  await using target = await connect(to)
  await source.call('RPUSH', 'list', ...members)
  await source.call('EXPIRE', 'list', 100)
  await source.call('HSET', 'hash', 'a', '1')
  expect(await source.call('MIGRATE', '127.0.0.1', to.port, '', 0, 30_000, 'KEYS', 'list', 'hash')).toBe('OK')
  expect([await source.call('DBSIZE'), await subkeysOf(from)]).toEqual([0, 0])
  expect(String(await target.call('LRANGE', 'list', 0, -1))).toBe(String(members))
  expect(String(await target.call('HGETALL', 'hash'))).toBe('a,1')
  expect(await target.call('TTL', 'list')).toBeGreaterThan(0)
})
