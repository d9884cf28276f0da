// Measures the bloom filter of a table.
//  - flush: a flush job of keys with empty values, with 10 bits for each key, and without a filter. The difference is
//    the cost of building the filter.
//  - absent key: native.getMany of 100 keys that do not exist, but are within the key range of a table. The filter
//    excludes nearly all of them; the last line reports the rate of false positives. Without a filter each key has to
//    be searched for.
// bench/native/filter_bench.cc measures the filter without the functions around it.

import native from '#native'
import { Core, frameOf, mayBlock } from '../../support/core.mjs'
import { keyBytes, keyOf, makeRandom, makeValues, shuffled } from '../../support/data.mjs'

const entries = 20_000
const keysPerCall = 100

function probe({ engine }, random) {
  const absent = Array.from({ length: 100 * keysPerCall }, () => `${keyOf(random(entries))}x`)
  const keys = Buffer.from(absent.join(''))
  const sizes = new Uint32Array(keysPerCall).fill(keyBytes + 1)
  const found = new Int32Array(keysPerCall)
  const stride = keysPerCall * (keyBytes + 1)
  let at = 0
  return () => {
    at = (at + stride) % keys.length
    native.getMany(engine, 0, keys.subarray(at, at + stride), sizes, 0, keysPerCall, -1, 0, mayBlock, [], 16384, found)
    if (found[0] !== -1 || found[keysPerCall - 1] !== -1) throw new Error('An absent key was found.')
  }
}

export function suite() {
  const random = makeRandom()
  const core = new Core(8 << 20)
  core.write(frameOf(shuffled(entries, random), makeValues(random), 0))
  const memtable = core.freeze()
  const flush = (filterBitsPerKey) => () => core.remove(core.flush([memtable], { filterBitsPerKey }))
  const filtered = core.open(core.flush([memtable], { filterBitsPerKey: 10 }))
  const bare = core.open(core.flush([memtable], { filterBitsPerKey: 0 }))
  const ask = probe(core, random)
  const cases = [
    { name: 'flush, 10 bits a key', units: entries, unit: 'entry', call: flush(10) },
    { name: 'flush, no filter', units: entries, unit: 'entry', call: flush(0) },
    {
      name: 'absent key, 10 bits a key',
      units: keysPerCall,
      unit: 'key',
      prepare: () => core.show([filtered]),
      call: ask
    },
    { name: 'absent key, no filter', units: keysPerCall, unit: 'key', prepare: () => core.show([bare]), call: ask }
  ]
  const close = () => {
    const { filterChecks, filterNegatives, filterFalsePositives } = native.engineStats(core.engine)
    const percent = ((100 * filterFalsePositives) / filterChecks).toFixed(2)
    console.log(`bloom: ${filterChecks} probes, ${filterNegatives} turned away, ${percent} % false positives`)
    native.release(memtable)
    core.close()
  }
  return { cases, close }
}
