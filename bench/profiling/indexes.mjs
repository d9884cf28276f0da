// Compares lookups and puts with and without secondary indexes.

import { join } from 'node:path'
import { open } from '../../dist/lib/index.js'
import { each, keyOf, makeRandom } from '../support/data.mjs'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const emailOf = (i) => `user${i}@example.com`
const userOf = (i) => ({ email: emailOf(i), name: `User ${i}`, born: 1900 + (i % 100), city: `City ${i % 1000}` })

/** Gets and lookups take short turns, so the load of the machine is the same for them. The median turn counts. */
async function compare(state, { get, ...lookups }, draw) {
  const msOf = async (read) => {
    const startMs = performance.now()
    await each(sized(10_000, 20), 1, () => read(draw()))
    return performance.now() - startMs
  }
  const limits = []
  for (const [name, lookup] of Object.entries(lookups)) {
    const ratios = []
    for (let turn = 0; turn < 21; turn++) ratios.push((await msOf(lookup)) / (await msOf(get)))
    limits.push(limit(`${name}, ${state}`, hundredths(median(ratios)), 2, 'gets'))
  }
  return limits
}

export async function run({ entries, directory }) {
  const db = await open(join(directory, 'indexes'), { valueEncoding: 'json' })
  const random = makeRandom(1)
  const times = {}
  const measure = async (name, count, work) => {
    const startMs = performance.now()
    await work()
    times[name] = ((performance.now() - startMs) * 1000) / count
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
  const limits = await compare('after the build', lookups, () => random(entries))
  await db.compact()
  limits.push(...(await compare('after compact()', lookups, () => random(entries))))
  await measure('put, two indexes', calls, () => each(calls, 64, (i) => db.put(keyOf(i), userOf(entries + i))))
  await db.close()
  const results = Object.entries(times).map(([name, time]) => ({ name, microseconds: hundredths(time) }))
  printRows(results)
  return { results, limits }
}
