// Measures the blocks of tables.
//  - encode: a flush job without a bloom filter. It iterates over the memtable, encodes the entries with prefix
//    compression, restart points and checksums, with or without a hash index, and writes the table to a file system in
//    memory.
//  - search: native.getMany of 100 existing keys in one table, whose blocks are in the cache. This includes the lookups
//    in the table's index, the filter and the cache. Without a hash index, the search is a binary search over the
//    restart points.
//  - walk: native.scanPage.

import native from '#native'
import { Core, frameOf, mayBlock, walk } from '../../support/core.mjs'
import { keyBytes, keyOf, makeRandom, makeValues, shuffled } from '../../support/data.mjs'

const entries = 20_000
const keysPerCall = 100

function search({ engine }, random) {
  const keys = Buffer.from(Array.from({ length: 100 * keysPerCall }, () => keyOf(random(entries))).join(''))
  const sizes = new Uint32Array(keysPerCall).fill(keyBytes)
  const slabs = [Buffer.alloc(64 << 10)]
  const found = new Int32Array(keysPerCall)
  let at = 0
  return () => {
    at = (at + keysPerCall * keyBytes) % keys.length
    const some = keys.subarray(at, at + keysPerCall * keyBytes)
    native.getMany(engine, 0, some, sizes, 0, keysPerCall, -1, 0, mayBlock, slabs, 16384, found)
    if (found[0] !== 100 || found[keysPerCall - 1] !== 100) throw new Error('A key was not found.')
  }
}

export function suite() {
  const random = makeRandom()
  const core = new Core(8 << 20)
  core.write(frameOf(shuffled(entries, random), makeValues(random)))
  const memtable = core.freeze()
  const encode = (options) => () => core.remove(core.flush([memtable], { ...options, filterBitsPerKey: 0 }))
  const withHashIndex = core.open(core.flush([memtable], {}))
  const withoutHashIndex = core.open(core.flush([memtable], { hashIndex: false }))
  const find = search(core, random)
  const cases = [
    { name: 'encode, with hash index', units: entries, unit: 'entry', call: encode({ hashIndex: true }) },
    { name: 'encode, without', units: entries, unit: 'entry', call: encode({ hashIndex: false }) },
    {
      name: 'search by hash index',
      units: keysPerCall,
      unit: 'key',
      prepare: () => core.show([withHashIndex]),
      call: find
    },
    {
      name: 'search by halving',
      units: keysPerCall,
      unit: 'key',
      prepare: () => core.show([withoutHashIndex]),
      call: find
    },
    {
      name: 'walk',
      units: entries,
      unit: 'entry',
      prepare: () => core.show([withHashIndex]),
      call: walk(core.engine, entries)
    }
  ]
  const close = () => {
    native.release(memtable)
    core.close()
  }
  return { cases, close }
}
