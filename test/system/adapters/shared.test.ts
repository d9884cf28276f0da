// Keyv and unstorage with the option `shared`, while another process owns the database.
import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite'
import type { KeyvStoreAdapter } from 'keyv5'
import { createStorage, prefixStorage, restoreSnapshot, snapshot } from 'unstorage'
import * as vitest from 'vitest'
import { KeyvVarve } from '../../../lib/adapters/keyv.ts'
import { varveDriver } from '../../../lib/adapters/unstorage.ts'
import { open } from '../../../lib/index.ts'
import { atEndOfFile } from '../../support/cleanup.ts'
import { stopClockInKeyvSuite } from '../../support/clock.ts'
import { scratch } from '../../support/directory.ts'
import { iteratorRunner, keyv5OfSuite } from '../../support/keyv-suite.ts'
import { Peer, patient } from '../processes/support/peers.ts'

const { afterAll, afterEach, describe, expect, test } = vitest

const path = scratch()
const owner = await Peer.open(path, {}, undefined, atEndOfFile)
// The answers of the owner advance the time of this process, which some tests stop.
await owner.run(() => {
  const nowMs = Date.now()
  Date.now = () => nowMs
})
const db = await open(path, patient)
afterAll(() => db.close())
afterEach(() => expect(db.stats().shared?.ownerPid).toBe(owner.child.pid))

describe('the suite of Keyv', () => {
  stopClockInKeyvSuite()
  const adapter = (): KeyvStoreAdapter => new KeyvVarve({ db })
  keyvTestSuite(vitest, keyv5OfSuite, adapter)
  keyvIteratorTests(iteratorRunner, keyv5OfSuite, adapter)

  test('has passed with 42 tests', ({ task }) => {
    expect(task.suite?.tasks.filter(({ result }) => result?.state === 'pass')).toHaveLength(42)
  })
})

// The package of unstorage does not include its tests of drivers.
describe('unstorage', () => {
  const storage = createStorage({ driver: varveDriver({ path, open: patient }) })
  afterEach(() => storage.clear())
  afterAll(() => storage.dispose())

  test.each([{ depth: 12 }, 'text', 0, false, ''])('stores and removes %j', async (value) => {
    const read = () => Promise.all([storage.hasItem('lakes:a'), storage.getItem('lakes:a'), storage.getKeys()])
    await storage.setItem('/lakes/a?fresh', value)
    expect(await read()).toEqual([true, value, ['lakes:a']])
    await storage.removeItem('lakes:a')
    expect(await read()).toEqual([false, null, []])
  })

  test('lists keys by base and depth, reads and writes in bulk, and clears', async () => {
    const items = ['a', 'b:c', 'b:d:e'].map((key, value) => ({ key, value }))
    await storage.setItems(items)
    expect(await storage.getItems([...items, 'f'])).toEqual([...items, { key: 'f', value: null }])
    expect(await prefixStorage(storage, 'b').getKeys()).toEqual(['c', 'd:e'])
    expect(await storage.getKeys('', { maxDepth: 1 })).toEqual(['a', 'b:c'])
    const saved = await snapshot(storage, '')
    await storage.clear()
    expect(await storage.getKeys()).toEqual([])
    await restoreSnapshot(storage, saved)
    expect(await storage.getItems(items)).toEqual(items)
  })

  test('keeps raw bytes, metadata and expiry', async () => {
    await storage.setItemRaw('raw', Uint8Array.of(0xff, 0), { ttl: 86_400 })
    await storage.setMeta('raw', { kind: 'icon' })
    await storage.setItem('expired', 1, { ttl: -1 })
    const reads = [storage.getItemRaw('raw'), storage.getMeta('raw'), storage.hasItem('expired')]
    expect(await Promise.all(reads)).toEqual([Buffer.of(0xff, 0), { kind: 'icon', ttl: expect.any(Number) }, false])
  })

  test('runs concurrent calls in their order', async () => {
    const calls = [storage.setItem('a', 1), storage.getItem('a'), storage.removeItem('a'), storage.hasItem('a')]
    expect(await Promise.all(calls)).toEqual([undefined, 1, undefined, false])
  })
})
