// Opens varve, or another store behind the same functions.
//
// --engine=FILE:NAME selects another store. FILE is a module that exports `engines`, and engines[NAME] takes a path and
// {valueBytes, exceedsMemory}: the size of the values if they have one, and whether the data is larger than the memory.
// It resolves to an object with the functions of `openVarve`, as those of engines.mjs do.
// `putDurable`, `getSync` and `getInto` may be null.
// `getInto` returns the size of the value. It may leave the bytes in a buffer of the store, as lmdb's getBinaryFast does.

import { resolve } from 'node:path'
import { pathToFileURL } from 'node:url'

async function openVarve(path, largeValueBytes) {
  const { open } = await import('../../dist/lib/index.js')
  const db = await open(path, { valueEncoding: 'buffer', largeValueBytes })
  return {
    put: (key, value) => db.put(key, value),
    putDurable: (key, value) => db.put(key, value, { sync: true }),
    batch: (entries) => db.batch(entries.map(([key, value]) => ({ type: 'put', key, value }))),
    get: (key) => db.get(key),
    getSync: (key) => db.getSync(key),
    getInto: (key, target) => db.getIntoSync(key, target),
    getMany: (keys) => db.getMany(keys),
    scan: (gte, limit) => scan(db, gte, limit),
    flush: async () => {
      await db.flush()
      await db.drain()
    },
    close: () => db.close()
  }
}

/** Reads at most `limit` entries from a key on, in pages of 1,000, and returns their size in bytes. */
export async function scan(db, gte, limit = Number.POSITIVE_INFINITY) {
  const iterator = db.iterator({ gte, limit })
  let bytes = 0
  for (;;) {
    const page = await iterator.nextv(1000)
    if (page.length === 0) break
    for (const [key, value] of page) bytes += key.length + value.length
  }
  await iterator.close()
  return bytes
}

/** The name of the store in results. */
export const nameOf = (engine) => engine?.slice(engine.lastIndexOf(':') + 1) ?? 'project'

/** Checks `--engine`, and returns the URL of its file and its name. */
export async function engineOf({ engine, UsageError }) {
  const [, file, name] = /^(.+):(.+)$/.exec(engine) ?? []
  if (file === undefined) throw new UsageError('--engine takes FILE:NAME.')
  const url = pathToFileURL(resolve(file)).href
  if ((await import(url)).engines?.[name] === undefined) throw new UsageError(`${file} exports no engine ${name}.`)
  return { url, name }
}

export async function openStore(options, path) {
  if (options.engine === undefined) return openVarve(path, options.largeValueBytes)
  const { url, name } = await engineOf(options)
  return (await import(url)).engines[name](path, {
    valueBytes: options.valueBytes,
    exceedsMemory: options.exceedsMemory
  })
}

/** Writes the entries 0 … count - 1 in batches. */
export async function fillStore(store, count, entryOf, batchEntries = 1000) {
  for (let first = 0; first < count; first += batchEntries) {
    const entries = []
    for (let i = first; i < Math.min(count, first + batchEntries); i++) entries.push(entryOf(i))
    await store.batch(entries)
  }
  return count
}
