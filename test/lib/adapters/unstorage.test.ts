// varve/unstorage, used through unstorage.
import { createStorage, type Storage } from 'unstorage'
import { expect, onTestFinished, test } from 'vitest'
import varveDriver, { type VarveDriverOptions } from '../../../lib/adapters/unstorage.ts'
import { scratch } from '../../support/directory.ts'

function storageOf(options: VarveDriverOptions = {}): Storage {
  const storage = createStorage({ driver: varveDriver({ path: scratch(), ...options }) })
  onTestFinished(() => storage.dispose())
  return storage
}

test('items keep their types, and outlast the driver', async () => {
  const path = scratch()
  const items = [{ depth: 12 }, 'text', 7, false, ''].map((value, i) => ({ key: `lakes:${i}`, value }))
  const first = storageOf({ path })
  await first.setItems(items)
  await first.dispose()
  expect(await storageOf({ path }).getItems(items.map(({ key }) => key))).toEqual(items)
})

test('a removed item is missing for every read', async () => {
  const storage = storageOf()
  await storage.setItem('a', 1)
  await storage.removeItem('a')
  const reads = [storage.hasItem('a'), storage.getItem('a'), storage.getItemRaw('a'), storage.getMeta('a')]
  expect(await Promise.all(reads)).toEqual([false, null, null, {}])
})

test('raw items are stored as their bytes', async () => {
  const storage = storageOf()
  const bytes = Uint8Array.of(0xc3, 0xa4)
  for (const raw of [bytes, bytes.buffer, new DataView(bytes.buffer), 'ä']) {
    await storage.setItemRaw('raw', raw)
    expect(await storage.getItemRaw('raw')).toEqual(Buffer.from(bytes))
  }
  await expect(storage.setItemRaw('raw', {})).rejects.toMatchObject({ code: 'VARVE_INVALID_ARGUMENT' })
})

test('getKeys and clear stay within their base and mount', async () => {
  const path = scratch()
  const storage = storageOf({ path }).mount('cache', varveDriver({ path, space: 'cache' }))
  for (const key of ['a:1', 'a:b:2', 'ab:3', 'cache:4']) await storage.setItem(key, key)
  expect(await storage.getKeys('a')).toEqual(['a:1', 'a:b:2'])
  await storage.clear('cache')
  expect(await storage.getKeys()).toEqual(['a:1', 'a:b:2', 'ab:3'])
})

test('ttl is in seconds, and that of a call replaces that of the driver', async () => {
  let nowMs = 1000
  const storage = storageOf({ ttl: 10, open: { clock: () => nowMs } })
  await storage.setItem('default', 1)
  await storage.setItem('never', 1, { ttl: 0 })
  await storage.setItems([{ key: 'own', value: 1, options: { ttl: 30 } }], { ttl: 5 })
  nowMs += 10_000
  expect(await storage.getKeys()).toEqual(['never', 'own'])
  expect([await storage.getMeta('never'), await storage.getMeta('own')]).toEqual([{}, { ttl: 20 }])
})
