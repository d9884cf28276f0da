// HyperLogLogs where a comparison with Redis sees nothing: the cache of PFCOUNT where it cannot be stored, and damage.
// test/system/server/differential.test.ts compares their replies and bytes.
import { expect, test } from 'vitest'
import { CommandRefusal } from '../../../../server/core/commands/base/keyspace.ts'
import { estimateOf } from '../../../../server/core/commands/hyperloglog/estimate.ts'
import { ElementHash } from '../../../../server/core/commands/hyperloglog/hash.ts'
import { registerCount, Sketch } from '../../../../server/core/commands/hyperloglog/sketch.ts'
import { WriteLock } from '../../../../server/core/store/write-lock.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { type Ask, connectTo } from '../../support/ask.ts'
import { damaged } from '../../support/damaged-sketches.ts'
import { randomOf } from '../../support/random.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

const seed = seedOf('hyperloglog')
const counting = 'return redis.call("PFCOUNT", "h")'

const isCached = async (ask: Ask): Promise<boolean> => (await ask('GETRANGE h 15 15')) === '$1 \0'

async function inTransaction(ask: Ask, ...lines: string[]): Promise<string> {
  for (const line of ['MULTI', ...lines]) await ask(line)
  return ask('EXEC')
}

function plainHashOf(bytes: Buffer): bigint {
  const times = (number: bigint): bigint => BigInt.asUintN(64, number * 0xc6a4a7935bd1e995n)
  const folded = (number: bigint): bigint => number ^ (number >> 47n)
  const padded = Buffer.concat([bytes, Buffer.alloc(8)])
  let hash = 0xadc83b19n ^ times(BigInt(bytes.length))
  for (let at = 0; at < bytes.length; at += 8) {
    const block = padded.readBigUInt64LE(at)
    hash = times(hash ^ (at + 8 > bytes.length ? block : times(folded(times(block)))))
  }
  return folded(times(folded(hash)))
}

test('the hash equals one with BigInt, also in pieces', () => {
  const random = randomOf(seed)
  for (let i = 0; i < 500; i++) {
    const bytes = Buffer.from(Array.from({ length: i % 50 }, () => random.pick([0, 255, random.below(256)])))
    const hash = new ElementHash()
    const { high, low } = bytes.length > 16 ? hash.update(bytes, 0, 16).update(bytes, 16) : hash.update(bytes)
    expect((BigInt(high >>> 0) << 32n) | BigInt(low >>> 0)).toBe(plainHashOf(bytes))
  }
})

test('the rank counts on into the high half of the hash', () => {
  const rankOf = (high: number, low: number): number => Object.assign(new ElementHash(), { high, low }).rank
  expect([rankOf(0, 1 << 14), rankOf(1, 1 << 31), rankOf(1, 7), rankOf(1 << 31, 7), rankOf(0, 7)]).toEqual([
    1, 18, 19, 50, 51
  ])
})

test('a damaged value is refused or works, and is never changed in place', () => {
  const random = randomOf(seed)
  const outcomes = new Set<string>()
  for (let i = campaign('damaged HyperLogLogs', { short: 200, long: 200_000 }); i > 0; i--) {
    const value = damaged(random)
    const before = Buffer.from(value)
    try {
      const [sketch, index, rank] = [new Sketch(value), random.below(registerCount), 1 + random.below(40)]
      sketch.raise(index, rank, random.pick([0, 3_000]))
      const registers = sketch.registers()
      const expected = new Sketch(value).registers()
      expected[index] = Math.max(expected[index] as number, rank)
      expect(Buffer.compare(registers, expected)).toBe(0)
      sketch.cacheCount(estimateOf(registers))
      outcomes.add('works')
    } catch (error) {
      if (!(error instanceof CommandRefusal && error.reply.kind === 'error')) throw error
      outcomes.add(error.reply.code)
    }
    expect(value.equals(before)).toBe(true)
  }
  expect(outcomes).toEqual(new Set(['works', 'WRONGTYPE', 'INVALIDOBJ']))
})

test('only a change of a register or of the cache writes', async () => {
  const store = await databaseStore()
  const ask = await connectTo((await served({ store })).address)
  const writesOf = async (...lines: string[]): Promise<number> => {
    const before = store.status().commitIndex
    await ask.peer.ask(lines.map((line) => requestOf(...line.split(' '))))
    return store.status().commitIndex - before
  }
  expect(await writesOf('PFADD h a b')).toBeGreaterThan(0)
  expect(await writesOf('PFADD h b a', 'PFADD h', 'PFCOUNT h h', 'PFCOUNT none')).toBe(0)
  expect(await writesOf('GET h', 'PFCOUNT h', 'PFCOUNT h')).toBeGreaterThan(0)
  expect(await writesOf('PFCOUNT h', 'PFADD h a')).toBe(0)
})

test('PFCOUNT leaves its cache alone where a read must not write or wait', async () => {
  const store = await databaseStore()
  const server = await served({ store, users: await usersWith('ada', 'on >ada +@all %R~*') })
  const [ask, reader] = [await connectTo(server.address), await connectTo(server.address)]
  await Promise.all([ask('AUTH secret'), reader('AUTH ada ada')])
  await ask('HELLO 3')
  await ask('PFADD h a b')
  expect([await reader('PFCOUNT h'), await inTransaction(reader, 'PFCOUNT h')]).toEqual([':2', '*1 :2'])
  expect(await ask('EVAL_RO', counting, 0)).toBe(':2')
  expect(await ask('EVAL', `#!lua flags=no-writes\n${counting}`, 0)).toBe(':2')
  for (const [begin, end] of [
    ['CLIENT PAUSE 100000 WRITE', 'CLIENT UNPAUSE'],
    ['CONFIG SET maxmemory 1', 'CONFIG SET maxmemory 0'],
    ['CLIENT TRACKING ON', 'CLIENT TRACKING OFF']
  ] as const)
    expect([await ask(begin), await ask('PFCOUNT h'), await ask(end)]).toEqual(['+OK', ':2', '+OK'])
  const lock = new WriteLock()
  await store.decide({ keys: [], lock, decide: () => {} })
  expect(await ask('PFCOUNT h')).toBe(':2')
  lock.release()
  expect(await isCached(ask)).toBe(false)
  expect([await ask('EVAL', counting, 0), await isCached(ask)]).toEqual([':2', true])
  expect([await inTransaction(ask, 'PFADD h c', 'PFCOUNT h'), await isCached(ask)]).toEqual(['*2 :1 :3', true])
})

test('after a restart on a full disk, PFCOUNT works and PFADD is refused', async () => {
  const path = scratch()
  const before = await databaseStore(path)
  const server = await served({ store: before })
  const elements = Array.from({ length: 30_000 }, (_, i) => i)
  expect(await (await connectTo(server.address))('PFADD h', ...elements)).toBe(':1')
  await server.stop()
  await before.close()
  const store = await databaseStore(path, { diskReserveBytes: 2 ** 52 })
  await expect.poll(() => store.database.health, { interval: 5 }).toBe('stopped')
  const ask = await connectTo((await served({ store })).address)
  expect([await ask('PFCOUNT h'), await ask('PFADD h 7'), await isCached(ask)]).toEqual([':29850', ':0', false])
  expect(await ask('PFADD other a')).toMatch(/^-MISCONF/)
  expect(await inTransaction(ask, 'PFCOUNT h', 'DEL h')).toBe('*2 :29850 :1')
})
