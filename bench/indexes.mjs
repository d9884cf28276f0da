// Compares lookups and puts with and without secondary indexes. The best of three rounds of lookups counts.

import { join } from 'node:path'
import { open } from '../dist/lib/index.js'
import { each, keyOf, makeRandom } from './support/data.mjs'
import { hundredths, limit, printRows } from './support/report.mjs'

const emailOf = (i) => `user${i}@example.com`
const userOf = (i) => ({ email: emailOf(i), name: `User ${i}`, born: 1900 + (i % 100), city: `City ${i % 1000}` })

export async function run({ entries, directory }) {
  const db = await open(join(directory, 'indexes'), { valueEncoding: 'json' })
  const random = makeRandom(1)
  const times = {}
  const measure = async (name, count, work) => {
    const startMs = performance.now()
    await work()
    times[name] = Math.min(times[name] ?? Number.POSITIVE_INFINITY, ((performance.now() - startMs) * 1000) / count)
  }
  await measure('put', entries, () => each(entries, 64, (i) => db.put(keyOf(i), userOf(i))))
  const unique = db.index('unique', (user) => user.email, { unique: true })
  await measure('build, unique', entries, () => unique.ready)
  const plain = db.index('plain', (user) => user.email)
  await measure('build, not unique', entries, () => plain.ready)
  await db.drain()
  const calls = Math.min(entries, 100_000)
  const lookups = {
    get: (i) => db.get(keyOf(i)),
    'lookup, unique': (i) => unique.get(emailOf(i)),
    'lookup, not unique': (i) => plain.get(emailOf(i))
  }
  for (let round = 0; round < 3; round++) {
    for (const [name, read] of Object.entries(lookups))
      await measure(name, calls, () => each(calls, 1, () => read(random(entries))))
  }
  await measure('put, two indexes', calls, () => each(calls, 64, (i) => db.put(keyOf(i), userOf(entries + i))))
  await db.close()
  const results = Object.entries(times).map(([name, time]) => ({ name, microseconds: hundredths(time) }))
  printRows(results)
  const limits = ['lookup, unique', 'lookup, not unique'].map((name) =>
    limit(name, hundredths(times[name] / times.get), 2, 'gets')
  )
  return { results, limits }
}
