// The processor time of a put with many waiting change feeds, each for a prefix of its own. `entries` is their number.
// The median of five rounds counts.

import { join } from 'node:path'
import { open } from '../../dist/lib/index.js'
import { hundredths, limit, median, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const value = 'v'.repeat(100)

async function microsecondsOf(count, call) {
  const start = process.cpuUsage()
  for (let i = 0; i < count; i++) await call(i)
  const { user, system } = process.cpuUsage(start)
  return (user + system) / count
}

async function measure(path, feedCount, users) {
  const db = await open(path)
  const feeds = Array.from({ length: feedCount }, (_, i) => db.changes({ prefix: `user${i}:` }))
  const waiting = feeds.map((feed) => feed.next())
  // A feed syncs the log before it yields. So the put without feeds waits for the disk, too.
  const deliver = async (i) => {
    const user = (i * 7) % users
    await db.put(`user${user}:inbox`, value, { sync: true })
    if (feedCount === 0) return
    await waiting[user]
    waiting[user] = feeds[user].next()
  }
  await deliver(0)
  const delivered = await microsecondsOf(sized(1000, 10), deliver)
  // The last put is delivered, so the time includes reading all the others.
  const count = sized(30_000, 100)
  const other = await microsecondsOf(count, (i) =>
    i === count - 1 ? deliver(i) : db.put(`user${i % users}-visit`, value)
  )
  for (const feed of feeds) feed.close()
  await db.close()
  return { other, delivered }
}

export async function run({ entries, directory }) {
  const rounds = []
  for (let i = 0; i < 5; i++) {
    const path = join(directory, String(i))
    rounds.push([await measure(`${path}-none`, 0, entries), await measure(`${path}-many`, entries, entries)])
  }
  const kinds = { other: 'put that concerns no feed', delivered: 'synced put that one feed yields' }
  const results = Object.entries(kinds).map(([kind, name]) => {
    const [without, withFeeds] = [0, 1].map((i) => median(rounds.map((round) => round[i][kind])))
    return {
      name,
      'µs without feeds': hundredths(without),
      'µs with feeds': hundredths(withFeeds),
      ratio: hundredths(withFeeds / without)
    }
  })
  printRows(results)
  return { results, limits: results.map(({ name, ratio }) => limit(name, ratio, 2, 'times the cost without feeds')) }
}
