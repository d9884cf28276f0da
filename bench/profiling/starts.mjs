// Opens one database many times. Each start overwrites one of ten entries and closes the database. The directory, the
// descriptors and the time of a start must not grow with the number of starts.

import { existsSync, readdirSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { open } from '../../dist/lib/index.js'
import { hundredths, limit, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const descriptors = () => (existsSync('/proc/self/fd') ? readdirSync('/proc/self/fd').length : 0)
const parts = 5

function sizesOf(directory) {
  const stats = readdirSync(directory).map((name) => statSync(join(directory, name)))
  return { files: stats.length, bytes: stats.reduce((sum, { size, blocks }) => sum + Math.max(size, blocks * 512), 0) }
}

/** Makes the starts from `first` to before `end`, and returns the highest figures. */
async function measured(directory, first, end) {
  const most = { files: 0, bytes: 0, descriptors: 0 }
  const [before, cpuBefore] = [descriptors(), process.cpuUsage()]
  for (let start = first; start < end; start++) {
    const db = await open(directory)
    await db.put(`key ${start % 10}`, `written by start ${start}`)
    const held = descriptors() - before
    await db.close()
    const figures = { ...sizesOf(directory), descriptors: held }
    for (const name of Object.keys(most)) most[name] = Math.max(most[name], figures[name])
  }
  const { user, system } = process.cpuUsage(cpuBefore)
  return { name: `to start ${end}`, ...most, cpuMs: hundredths((user + system) / 1000 / (end - first)) }
}

export async function run({ count = sized(10_000, 10), directory }) {
  const rows = []
  const endOf = (part) => Math.ceil((count * part) / parts)
  for (let part = 0; part < parts; part++) {
    if (endOf(part + 1) > endOf(part)) rows.push(await measured(directory, endOf(part), endOf(part + 1)))
  }
  printRows(rows)
  const most = (name) => Math.max(...rows.map((row) => row[name]))
  const limits = [
    limit('largest closed directory', Math.ceil(most('bytes') / 1000), 100, 'KB'),
    limit('most files', most('files'), 10, ''),
    limit('most descriptors', most('descriptors'), 10, ''),
    limit('processor time of a start, last fifth by first', hundredths(rows.at(-1).cpuMs / rows[0].cpuMs), 1.5, '')
  ]
  return { summary: { rows }, limits }
}
