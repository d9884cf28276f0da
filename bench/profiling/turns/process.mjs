// A program with a database, for library.mjs. `prepare` makes the data beforehand, so that only the calls are measured.

import { setTimeout as sleep } from 'node:timers/promises'
import { open } from '../../../dist/lib/index.js'
import { libraryShapes, outcomeOf } from '../../../scripts/support/shapes/library.mjs'
import { keyOf, makeRandom } from '../../support/data.mjs'
import { answerParent } from '../../support/watched.mjs'

const { path, ...options } = JSON.parse(process.argv[2])
const db = await open(path, { valueEncoding: 'buffer', ...options })
const random = makeRandom()
const pattern = Uint8Array.from({ length: 100_003 }, () => random(256))
let operations
let prepared

answerParent({
  async prepare({ count, bytes }) {
    const all = Buffer.alloc(count * bytes, pattern)
    operations = Array.from({ length: count }, (_, i) => ({
      type: 'put',
      key: keyOf(i),
      value: all.subarray(i * bytes, (i + 1) * bytes)
    }))
    // The garbage collector may have work left.
    await sleep(20)
  },
  copy() {
    const target = Buffer.allocUnsafe(operations.length * (operations[0].key.length + operations[0].value.length))
    let at = 0
    for (const { key, value } of operations) {
      at += target.latin1Write(key, at)
      target.set(value, at)
      at += value.length
    }
  },
  batch: () => db.batch(operations),
  put: () => db.put(operations[0].key, operations[0].value),
  async prepareShape(name) {
    prepared = await libraryShapes[name][0](db)
  },
  shape: (name) => outcomeOf(() => libraryShapes[name][1](db, prepared)),
  has: () => db.has(keyOf(0)),
  backup: ({ url, ...bucket }) => db.backup(url, bucket)
})
