// Index entries and declarations during moves. ../queries.test.ts has the view of clients.
import { expect, test, vi } from 'vitest'
import type { Declaration } from '../../../../../lib/indexes/model/declaration.ts'
import { Definition } from '../../../../../lib/indexes/model/definition.ts'
import { buildStep } from '../../../../../lib/indexes/write/build.ts'
import { sweepStep } from '../../../../../lib/indexes/write/sweep.ts'
import { SweptTerms } from '../../../../../lib/indexes/write/swept-terms.ts'
import { verifyIndex } from '../../../../../lib/indexes/write/verify.ts'
import { indexSourceOf } from '../../../../../server/core/store/indexes/catalog.ts'
import { indexesIn } from '../../../../../server/core/store/shard-indexes.ts'
import { inTurns } from '../../../../../server/core/store/snapshot-collections.ts'
import type { DecisionView } from '../../../../../server/core/store/store.ts'
import { campaign, seedOf } from '../../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../../support/random.mjs'
import { batchOf, type Call, fillDisk, isSecondBatch, Shards, words } from './support/shards.ts'

const byN: Declaration = { fields: 'n', hashes: true }
const batchLimits = { entriesMax: 64, bytesMax: 2 ** 16 }
const filler = words(140, (i) => `f${i} ${'v'.repeat(70)}`)
const isInSubkeys = (call: Call): boolean => (batchOf(call)?.position.scanned ?? 0) > 200

function declare(shards: Shards, shard: string, name = 'n', declaration = byN): Promise<unknown> {
  const store = shards.store(shard)
  const definition = Definition.of(name, declaration)
  return store.decide({ keys: [], decide: ({ workspace }) => store.indexes.declare(workspace, 0, definition) })
}

/** These members have no server that builds and sweeps. */
async function finishBuilds(shards: Shards, shard: string): Promise<void> {
  const store = shards.store(shard)
  const terms = new SweptTerms()
  const decide = ({ workspace }: DecisionView): boolean => {
    const [, index] = indexesIn(store, workspace).find(([, one]) => !one.isComplete || !one.isOrphanFree) ?? []
    if (index?.isComplete === true) sweepStep(index, indexSourceOf(workspace, 0), workspace, { terms })
    else if (index !== undefined) buildStep(index, indexSourceOf(workspace, 0), workspace)
    return index === undefined
  }
  for (let isDone = false; !isDone;) isDone = await store.decide({ keys: [], decide })
}

/** Checks all stored keys, also the hidden ones, and returns the number of documents for each index. */
async function verified(shards: Shards, shard: string): Promise<Record<string, number>> {
  const store = shards.store(shard)
  await finishBuilds(shards, shard)
  const [snapshot, counts] = [await store.reads.pin(), {} as Record<string, number>]
  for (const [database, index] of indexesIn(store, store.databases.source(false, 'blocking'))) {
    const result = await inTurns(
      verifyIndex(index, indexSourceOf(snapshot, database), { isSliceOver: false, spend() {} })
    )
    expect(result, shard).toMatchObject({ missing: 0, extra: 0 })
    counts[index.record.name] = result.entries
  }
  snapshot.close()
  return counts
}

/** Seven documents move, and one stays. */
async function filled(options?: Parameters<typeof Shards.start>[0]) {
  const shards = await Shards.start({ batchLimits, ...options })
  const a = await shards.connect('a')
  for (const shard of ['a', 'b']) await declare(shards, shard)
  for (const key of ['{a}', '{b}']) await a(`SET ${key} {"n":1}`)
  await a('SET {b}expiring {"n":[2,3]} EX 1000')
  await a('HSETEX {b}packed EX 1000 FIELDS 1 n 4')
  for (const key of [0, 1]) await a(`HSET {b}${key} n ${key} ${filler}`)
  for (const key of [2, 3]) await a(`HSETEX {b}${key} EX 1000 FIELDS 141 n ${key} ${filler}`)
  return { shards, a }
}

const both = async (shards: Shards) => [await verified(shards, 'a'), await verified(shards, 'b')]

test('index entries follow their slots and keep their expiry, although the log times differ', async () => {
  let aheadMs = 3_600_000
  const { shards, a } = await filled({ wallMs: (id, trueMs) => trueMs + (id === 1 ? aheadMs : 0) })
  aheadMs = 0
  await shards.members.until(() => shards.store('a').time.leadMs > 0)
  await a('HEXPIRE {b}3 500 FIELDS 1 n')
  await shards.move()
  expect(await both(shards)).toEqual([{ n: 1 }, { n: 7 }])
  await shards.move({ sourceId: 'b', targetId: 'a' })
  expect(await both(shards)).toEqual([{ n: 8 }, { n: 0 }])
})

test('a vector that was stored before its index moves, although a client cannot store it', async () => {
  const shards = await Shards.start({ batchLimits })
  const a = await shards.connect('a')
  for (const line of ['SET {b}0 {"n":[1]}', 'SET {b}1 {"n":[1,2]}', `HSET {b}2 n [1] ${filler}`]) await a(line)
  for (const shard of ['a', 'b']) await declare(shards, shard, 'n', { ...byN, vector: { dimensions: 2, metric: 'l2' } })
  expect(JSON.stringify(await a('SET {b}3 {"n":[1]}').catch(String))).toContain('has 1 dimension')
  await shards.move()
  expect(await both(shards)).toEqual([{ n: 0 }, { n: 3 }])
})

test('the target and the cleanup handle long documents in slices', async () => {
  const shards = await Shards.start({ batchLimits })
  const a = await shards.connect('a')
  for (const shard of ['a', 'b']) await declare(shards, shard, 'n', { fields: 'n', hashes: 'json' })
  const numbers = JSON.stringify(Array.from({ length: 4_000 }, (_, i) => i))
  for (const line of ['SET {b}0 {"n":1}', `SET {b}1 {"n":${numbers}}`, `HSET {b}2 n ${numbers}`]) await a(line)
  const spies = ['a', 'b'].map((shard) => vi.spyOn(shards.store(shard), 'decide'))
  await shards.move()
  const inSlices = spies.map(({ mock }) => mock.calls.filter(([{ workspace }]) => workspace !== undefined).length)
  expect([inSlices[0], inSlices[1] !== 0]).toEqual([2, true])
  expect(await both(shards)).toEqual([{ n: 0 }, { n: 3 }])
})

test('a full source cleans its index up', async () => {
  const { shards } = await filled()
  await fillDisk(shards, 1)
  await shards.move()
  expect(await both(shards)).toEqual([{ n: 1 }, { n: 7 }])
})

test('an abort in the middle of a hash leaves no index entry in the target', async () => {
  const { shards } = await filled()
  const held = shards.hold(isInSubkeys)
  const order = await shards.begin()
  const release = await held
  await shards.moves('a').cancel(order.id)
  release()
  expect(await shards.end(order)).toMatchObject({ outcome: 'aborted' })
  expect(await both(shards)).toEqual([{ n: 8 }, { n: 0 }])
})

test('indexes are replaced and built in the middle of a hash, and a new leader of the target continues', async () => {
  const { shards } = await filled({ groupSize: 3 })
  const held = shards.hold(isInSubkeys)
  const moved = shards.move()
  const release = await held
  for (const shard of ['a', 'b']) await declare(shards, shard, 'n', { ...byN, version: 2 })
  await finishBuilds(shards, 'b')
  await shards.replaceLeader('b')
  release()
  await moved
  expect(await both(shards)).toEqual([{ n: 1 }, { n: 7 }])
})

test('the declarations move with slot 0, and with no other', async () => {
  const { shards } = await filled()
  await declare(shards, 'b', 'dropped')
  await shards.move({ slots: [[1, 2]] })
  expect(await verified(shards, 'b')).toEqual({ n: 0, dropped: 0 })
  const held = shards.hold(isSecondBatch)
  const moved = shards.move({
    slots: [
      [0, 0],
      [3, 8_191]
    ]
  })
  const release = await held
  await declare(shards, 'a', 'late')
  release()
  await moved
  expect(await verified(shards, 'b')).toEqual({ n: 7, late: 7 })
})

const seeds = Array.from(
  { length: campaign('moved hashes', { short: 3, long: 150 }) },
  (_, i) => seedOf('moved hashes') + i
)

test.each(seeds)('large hashes change, expire and are renamed between the batches (seed %i)', async (seed) => {
  const { below, oneOf } = drawsOf(randomOf(seed))
  const { shards, a } = await filled()
  const key = () => `{b}${below(6)}`
  const commands = [
    () => `HSET ${key()} n ${below(9)}`,
    () => `HSET ${key()} n ${below(9)} ${filler}`,
    () => `RENAME ${key()} ${key()}`,
    () => `RENAME ${key()} ${key()}`,
    () => `HPEXPIRE ${key()} ${oneOf([30, 900_000])} FIELDS 1 ${oneOf(['n', 'f1'])}`,
    () => oneOf([`HPERSIST ${key()} FIELDS 1 n`, `HDEL ${key()} n`, `COPY ${key()} ${key()} REPLACE`]),
    () => oneOf([`SET ${key()} {"n":7}`, `DEL ${key()}`, `EXPIRE ${key()} 900`])
  ]
  let left = 12
  shards.stopThrottling()
  const change = async () => {
    for (let i = 0; i < 3; i++) await a(oneOf(commands)())
    await shards.members.pass(1)
  }
  // Several batches may be in flight, and the connection takes one request at a time.
  let changed = Promise.resolve()
  shards.carry = async (call) => {
    if (batchOf(call) !== undefined && !('fence' in call.fields) && left-- > 0) changed = changed.then(change)
    await changed
    return call.deliver()
  }
  await shards.move()
  await shards.members.pass(20)
  expect(await both(shards)).toEqual([{ n: 1 }, { n: (await shards.stored('b')).keys }])
})
