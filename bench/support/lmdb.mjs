// lmdb behind the functions of stores.mjs.

import { open } from 'lmdb'

async function openLmdb(path) {
  const db = open({ path, encoding: 'binary', mapSize: 8 * 2 ** 30 })
  return {
    put: (key, value) => db.put(key, value),
    putDurable: (key, value) => db.put(key, value).then(() => db.flushed),
    batch: (entries) =>
      db.batch(() => {
        for (const [key, value] of entries) db.put(key, value)
      }),
    get: async (key) => db.get(key),
    getSync: (key) => db.get(key),
    getInto: (key) => db.getBinaryFast(key)?.length,
    getMany: (keys) => db.getMany(keys),
    scan: async (start, limit) => {
      let bytes = 0
      for (const entry of db.getRange({ start, limit })) bytes += entry.key.length + entry.value.length
      return bytes
    },
    flush: () => db.flushed,
    close: () => db.close()
  }
}

export const engines = { lmdb: openLmdb }
