// Compares varve/level with the library's own API. Both use one database in short turns, so the state of the tables and
// the load of the machine are the same for them. The median turn counts.

import { join } from 'node:path'
import { VarveLevel } from '../../dist/lib/adapters/level/index.js'
import { each, keyOf, makeRandom } from '../support/data.mjs'
import { floor, hundredths, median } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const value = Buffer.alloc(100, 'v')
const turns = sized(21, 1)

async function scan(db, gte, limit) {
  const iterator = db.iterator({ gte, limit })
  while ((await iterator.nextv(1000)).length > 0);
  await iterator.close()
}

export async function run({ entries, directory }) {
  const level = new VarveLevel(join(directory, 'level'), { valueEncoding: 'buffer' })
  await level.open()
  const random = makeRandom(1)
  const key = () => keyOf(random(entries))
  await each(entries, 64, (i) => level.put(keyOf(i), value))
  await level.database.drain()
  const workloads = {
    get: (db) => each(3000, 64, () => db.get(key())),
    'get, missing': (db) => each(3000, 64, () => db.get(`${key()}x`)),
    getSync: (db) => each(3000, 1, () => db.getSync(key())),
    getMany: (db) => each(30, 1, () => db.getMany(Array.from({ length: 100 }, key))),
    scan: (db) => scan(db, '', 20_000),
    'range of 100': (db) => each(150, 1, () => scan(db, key(), 100)),
    'range of 10': (db) => each(500, 1, () => scan(db, key(), 10)),
    'get and put': (db) => each(3000, 16, () => (random(2) === 0 ? db.get(key()) : db.put(key(), value))),
    put: (db) => each(3000, 64, () => db.put(key(), value)),
    'put, sync': (db) => each(640, 64, () => db.put(key(), value, { sync: true })),
    batch: (db) => db.batch(Array.from({ length: 1000 }, () => ({ type: 'put', key: key(), value })))
  }
  const results = []
  for (const [name, work] of Object.entries(workloads)) {
    const msOf = async (db) => {
      const startMs = performance.now()
      await work(db)
      return performance.now() - startMs
    }
    const ratios = []
    for (let i = 0; i < turns; i++) ratios.push((await msOf(level.database)) / (await msOf(level)))
    results.push({ name, ratio: hundredths(median(ratios)) })
  }
  await level.close()
  return { results, limits: results.map(({ name, ratio }) => floor(name, ratio, 0.8, 'of the own API')) }
}
