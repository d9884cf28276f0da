// Values that are cloned or transferred to another thread. This must not change other values, the database or its
// cache.
import { MessageChannel, type MessagePort, receiveMessageOnPort } from 'node:worker_threads'
import { describe, expect, test } from 'vitest'
import native from '#native'
import type { Database } from '../../../../lib/index.ts'
import { openMemory } from '../../support/databases.ts'

const encodings = ['buffer', 'view'] as const
// Values of up to 4096 bytes share slabs; longer ones have memory of their own.
const sizes = [0, 1, 100, 4096, 4097, 9000, 100_000]
const keyOf = (size: number): string => `k${String(size).padStart(6, '0')}`
const periodOf = (size: number): Uint8Array => Uint8Array.from({ length: 251 }, (_, i) => (i * 7 + size) % 251)
const bytesOf = (size: number): Buffer => Buffer.alloc(size, periodOf(size))

type Bytes = Uint8Array<ArrayBuffer>
type Reads = Readonly<Record<string, (db: Database<string, Bytes>) => Promise<readonly Bytes[]>>>

const keys = sizes.map(keyOf)
const reads: Reads = {
  get: (db) => Promise.all(keys.map(async (key) => (await db.get(key)) as Bytes)),
  getSync: async (db) => keys.map((key) => db.getSync(key) as Bytes),
  getMany: async (db) => (await db.getMany(keys)) as Bytes[],
  iterator: async (db) => (await db.iterator().all()).map(([, value]) => value),
  'a loop without await': async (db) => [...db.values()]
}

// On a cold disk, read threads return the values, which uses other code.
const places = ['memtable', 'table', 'cold disk'] as const
type Place = (typeof places)[number]

async function filled(valueEncoding: 'buffer' | 'view', place: Place): Promise<Database<string, Bytes>> {
  const fs = native.memoryFileSystem()
  const options = { valueEncoding, blockCacheBytes: place === 'cold disk' ? 0 : 1 << 20 }
  const db = (await openMemory(fs, options)) as unknown as Database<string, Bytes>
  for (const size of sizes) await db.put(keyOf(size), bytesOf(size) as Bytes)
  if (place !== 'memtable') await db.flush()
  native.memoryCold(fs, place === 'cold disk')
  return db
}

const asNumbers = (values: readonly Uint8Array[]): string[] =>
  values.map((value) => Buffer.from(value).toString('latin1'))
const right = asNumbers(sizes.map(bytesOf))

/** Transfers the memory of the value. Returns what the receiver got, or undefined if the transfer was refused. */
function send(port1: MessagePort, port2: MessagePort, value: Bytes): Buffer | undefined {
  try {
    port1.postMessage(value, [value.buffer])
  } catch (error) {
    expect((error as Error).name).toBe('DataCloneError')
    return undefined
  }
  return Buffer.from((receiveMessageOnPort(port2) as { message: Uint8Array }).message)
}

describe.each(encodings)('valueEncoding %s', (encoding) => {
  describe.each(Object.keys(reads))('%s', (how) => {
    const read = reads[how] as Reads[string]

    test.each(places)('structuredClone returns equal bytes, from a %s', async (place) => {
      await using db = await filled(encoding, place)
      const values = await read(db)
      const clones = values.map((value) => structuredClone(value))
      expect(asNumbers(clones)).toEqual(right)
      for (const clone of clones) clone.fill(255)
      expect(asNumbers(values)).toEqual(right)
      expect(asNumbers(await read(db))).toEqual(right)
    })

    test.each(places)('a transfer moves only the given value or none, from a %s', async (place) => {
      await using db = await filled(encoding, place)
      const { port1, port2 } = new MessageChannel()
      const [before, values, after] = [await read(db), await read(db), await read(db)]
      values.forEach((value, i) => {
        const copy = Buffer.from(value)
        const came = send(port1, port2, value)
        // Only values with memory of their own may be transferred.
        if (came !== undefined && copy.length > 0) expect(copy.length).toBeGreaterThan(4096)
        expect(copy.equals(came ?? value)).toBe(true)
        expect(asNumbers(values.slice(i + 1))).toEqual(right.slice(i + 1))
      })
      port1.close()
      for (const others of [before, after, await read(db)]) expect(asNumbers(others)).toEqual(right)
      await db.compact()
      expect(asNumbers(await read(db))).toEqual(right)
    })
  })

  // A clone of the value would contain other data of the program, and a byte stream would detach the pool.
  test('the first value does not lie in the pool from which Node.js takes short buffers', async () => {
    await using db = await filled(encoding, 'memtable')
    const [before, value, after] = [Buffer.allocUnsafe(1), db.getSync(keyOf(1)) as Bytes, Buffer.allocUnsafe(1)]
    expect([before.buffer, after.buffer].includes(value.buffer)).toBe(false)
  })

  test('writing into a returned value does not change the database', async () => {
    await using db = await filled(encoding, 'table')
    for (const read of Object.values(reads)) {
      const [mine, others] = [await read(db), await read(db)]
      for (const value of mine) value.fill(255)
      expect(asNumbers(others)).toEqual(right)
      expect(asNumbers(await read(db))).toEqual(right)
    }
  })
})
