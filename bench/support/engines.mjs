// The other stores behind the functions of stores.mjs. Each has the settings that its manual recommends for speed, as far
// as they keep varve's guarantees: a `put` survives a crash of the process, and a `putDurable` survives a power cut.

import { load } from './installed.mjs'
import { scan } from './stores.mjs'

const MiB = 2 ** 20
const cacheBytes = 64 * MiB

/** The size of the entries {key, value} of a range. */
function bytesOf(entries) {
  let bytes = 0
  for (const { key, value } of entries) bytes += key.length + value.length
  return bytes
}

/** lmdb recommends `noReadAhead` for more data than memory. */
async function lmdb(path, { exceedsMemory = false } = {}) {
  const db = load('lmdb').open({ path, encoding: 'binary', mapSize: 8 * 2 ** 30, noReadAhead: exceedsMemory })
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
    scan: async (start, limit) => bytesOf(db.getRange({ start, limit })),
    flush: () => db.flushed,
    close: () => db.close()
  }
}

/** LevelDB recommends a larger write buffer than its default of 4 MB for many writes. This is that of RocksDB. */
async function classicLevel(path) {
  const { ClassicLevel } = load('classic-level')
  const db = new ClassicLevel(path, { valueEncoding: 'buffer', writeBufferSize: 64 * MiB, cacheSize: cacheBytes })
  await db.open()
  return {
    put: (key, value) => db.put(key, value),
    putDurable: (key, value) => db.put(key, value, { sync: true }),
    batch: (entries) => entries.reduce((batch, [key, value]) => batch.put(key, value), db.batch()).write(),
    get: (key) => db.get(key),
    getSync: (key) => db.getSync(key),
    getInto: null,
    getMany: (keys) => db.getMany(keys),
    scan: (gte, limit) => scan(db, gte, limit),
    // LevelDB flushes its write buffer before it compacts a range, and this range has no keys.
    flush: () => db.compactRange('', ''),
    close: () => db.close()
  }
}

/** In WAL mode, `synchronous = NORMAL` syncs only at checkpoints, and FULL at each commit. */
async function sqlite(path, { valueBytes, exceedsMemory }) {
  const db = new (load('better-sqlite3'))(`${path}.sqlite`)
  db.pragma('journal_mode = WAL')
  // Without this, a sync on macOS does not reach the disk.
  db.pragma('fullfsync = ON')
  db.pragma(`cache_size = -${cacheBytes / 1024}`)
  // SQLite lowers this to its maximum. A miss in a mapped file also reads the pages around it, which wastes a scarce cache.
  db.pragma(`mmap_size = ${exceedsMemory ? 0 : 8192 * MiB}`)
  // SQLite recommends WITHOUT ROWID for rows of less than a twentieth of a page.
  const isSmall = valueBytes < db.pragma('page_size', { simple: true }) / 20
  db.exec(`CREATE TABLE IF NOT EXISTS entries (key TEXT PRIMARY KEY, value BLOB)${isSmall ? ' WITHOUT ROWID' : ''}`)
  const replace = db.prepare('REPLACE INTO entries VALUES (?, ?)')
  const one = db.prepare('SELECT value FROM entries WHERE key = ?').pluck()
  const range = db.prepare('SELECT key, value FROM entries WHERE key >= ? ORDER BY key LIMIT ?')
  const replaceAll = db.transaction((entries) => {
    for (const [key, value] of entries) replace.run(key, value)
  })
  const getAll = db.transaction((keys) => keys.map((key) => one.get(key)))
  let currentLevel
  const synchronous = (level) => {
    if (level !== currentLevel) db.pragma(`synchronous = ${level}`)
    currentLevel = level
  }
  const putWith = (level) => async (key, value) => {
    synchronous(level)
    replace.run(key, value)
  }
  return {
    put: putWith('NORMAL'),
    putDurable: putWith('FULL'),
    batch: async (entries) => {
      synchronous('NORMAL')
      replaceAll(entries)
    },
    get: async (key) => one.get(key),
    getSync: (key) => one.get(key),
    getInto: null,
    getMany: async (keys) => getAll(keys),
    scan: async (key, limit) => bytesOf(range.iterate(key, Number.isFinite(limit) ? limit : -1)),
    flush: async () => db.pragma('wal_checkpoint(TRUNCATE)'),
    close: async () => db.close()
  }
}

/** This package cannot sync a write. Large values go to blob files, as they do in @harperfast/rocksdb-js by default. */
async function rocksdbNative(path) {
  const db = new (load('rocksdb-native'))(path, { enableBlobFiles: true, minBlobSize: 2048, blobFileSize: 256 * MiB })
  await db.ready()
  return {
    put: (key, value) => db.put(key, value),
    putDurable: null,
    batch: (entries) => {
      const batch = db.write({ capacity: entries.length, autoDestroy: true })
      for (const [key, value] of entries) batch.tryPut(key, value)
      return batch.flush()
    },
    get: (key) => db.get(key),
    getSync: null,
    getInto: null,
    getMany: (keys) => {
      const batch = db.read({ capacity: keys.length, autoDestroy: true })
      const values = keys.map((key) => batch.get(key))
      batch.tryFlush()
      return Promise.all(values)
    },
    scan: async (gte, limit) => {
      let bytes = 0
      for await (const { key, value } of db.iterator({ gte, limit, capacity: Math.min(limit, 1000) }))
        bytes += key.length + value.length
      return bytes
    },
    flush: () => db.flush(),
    close: () => db.close()
  }
}

/** Returns a function that resolves after a `sync` which has begun after its call. Waiting calls share one. */
export function sharing(sync) {
  let running = Promise.resolve()
  let next
  const begin = () => {
    next = undefined
    running = sync()
    return running
  }
  return () => (next ??= running.then(begin, begin))
}

/** The manual of this package asks for one `syncWal` in flight. */
async function rocksdbJs(path) {
  const db = load('@harperfast/rocksdb-js').RocksDatabase.open(path, { encoding: 'binary' })
  const synced = sharing(() => db.syncWal())
  return {
    put: (key, value) => db.put(key, value),
    putDurable: (key, value) => db.put(key, value).then(synced),
    batch: (entries) =>
      db.transaction((transaction) => {
        for (const [key, value] of entries) transaction.putSync(key, value)
      }),
    get: async (key) => db.get(key),
    getSync: (key) => db.getSync(key),
    getInto: null,
    getMany: async (keys) => db.getMany(keys),
    scan: async (start, limit) => bytesOf(db.getRange({ start, limit })),
    flush: () => db.flush(),
    close: async () => db.close()
  }
}

export const engines = {
  'better-sqlite3': sqlite,
  'classic-level': classicLevel,
  lmdb,
  'rocksdb-native': rocksdbNative,
  '@harperfast/rocksdb-js': rocksdbJs
}
