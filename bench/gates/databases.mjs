// Opens many databases with little data in one process, and measures what they take from the system. Each has a table,
// a value file and unflushed entries. Descriptors and threads are counted only on Linux.

import { existsSync, readdirSync } from 'node:fs'
import { join } from 'node:path'
import { open } from '../../dist/lib/index.js'
import { hundredths, limit } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const countOf = (name) => (existsSync('/proc/self') ? readdirSync(`/proc/self/${name}`).length : 0)

async function filled(path) {
  const db = await open(path)
  for (let i = 0; i < 10; i++) await db.put(`flushed ${i}`, 'v'.repeat(i === 0 ? 5000 : 100))
  await db.flush()
  for (let i = 0; i < 10; i++) await db.put(`recent ${i}`, 'v'.repeat(100), { sync: i === 9 })
  return db
}

export async function run({ count = sized(1000, 20), directory }) {
  const before = { descriptors: countOf('fd'), threads: countOf('task') }
  const all = []
  let threads = 0
  for (let i = 0; i < count; i++) {
    all.push(await filled(join(directory, `tenant-${i}`)))
    threads = Math.max(threads, countOf('task'))
  }
  for (const db of all) {
    if ((await db.values().all()).length !== 20) throw new Error(`${db.path} lacks entries.`)
  }
  const summary = {
    databases: count,
    descriptors: countOf('fd') - before.descriptors,
    threadsMost: threads - before.threads,
    threads: countOf('task') - before.threads,
    threadsOfNode: before.threads,
    residentMB: Math.round(process.resourceUsage().maxRSS / 1000)
  }
  await Promise.all(all.map((db) => db.close()))
  console.table(summary)
  const limits = [
    limit('descriptors for each database', hundredths(summary.descriptors / count), 3, ''),
    limit('most threads of all databases', summary.threadsMost, 16, ''),
    limit('most resident memory of the process', summary.residentMB, 300, 'MB')
  ]
  return { summary, limits }
}
