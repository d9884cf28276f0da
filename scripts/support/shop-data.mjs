// The data of an imaginary shop, for looking at the console: `count` keys, and a collection of each type with as many
// elements.
import { open } from '../../dist/lib/index.js'

const names = ['Ada Lovelace', 'Alan Turing', 'Grace Hopper', 'Edsger Dijkstra', 'Barbara Liskov', 'Donald Knuth']
const items = ['tea', 'coffee', 'cocoa', 'honey', 'oats']
const portion = 5_000
const dayMs = 86_400_000
const startMs = Date.UTC(2026, 0, 1)

const oneOf = (all, i) => all[i % all.length]
const scattered = (i) => Math.imul(i + 1, 2_654_435_761) >>> 0

/** Its id is too long for a double. */
const userOf = (i) =>
  `{"id":${1_234_567_890_123_456_789n + BigInt(i)},"name":"${oneOf(names, i)}","active":${i % 7 > 0},"balance":${i % 900}.50,` +
  `"roles":["customer"${i % 5 === 0 ? ',"reviewer"' : ''}],"address":{"city":"Zürich","zip":"${8000 + (i % 99)}"}}`

async function inPortions(count, elementOf, store) {
  for (let start = 0; start < count; start += portion)
    await store(Array.from({ length: Math.min(portion, count - start) }, (_, i) => elementOf(start + i)))
}

async function fillKeys(db, count) {
  const put = (key, value, ttl) => ({ type: 'put', key, value, ...(ttl && { ttl }) })
  const fill = (share, putOf) => inPortions(Math.ceil(share * count), putOf, (puts) => db.batch(puts))
  await fill(0.6, (i) => put(`user:${i}`, userOf(i), i % 3 === 1 ? (30 + (i % 60)) * dayMs : undefined))
  await fill(0.25, (i) => put(`session:${scattered(i).toString(16).padStart(8, '0')}`, `user:${i}`, 20 * dayMs + i))
  await fill(0.15, (i) => put(`order:${2024 + (i % 3)}:${i}`, JSON.stringify({ item: oneOf(items, i), user: i })))
  await db.put('maintenance', 'off')
  await db.put('visits', '48213977')
  await db.put(
    'file:access.log',
    Array.from({ length: 100_000 }, (_, i) => `GET /items/${i} 200 ${i % 97} ms\n`).join('')
  )
  const png = Buffer.from(Uint32Array.from({ length: 2 ** 18 }, (_, i) => scattered(i)).buffer)
  await db.put('file:logo.png', png.fill('\x89PNG\r\n\x1a\n', 0, 8, 'latin1'), { valueEncoding: 'buffer' })
  await db.hash('config').setMany(Object.entries({ currency: 'CHF', theme: 'dark', banner: '<b>Sale</b>' }))
  await db.set('tags').addMany(items)
}

async function fillCollections(db, count) {
  const order = (i) => JSON.stringify({ item: oneOf(items, i), count: 1 + (i % 4) })
  await inPortions(
    count,
    (i) => [`cart:${i}`, order(i)],
    (some) => db.hash('big:carts').setMany(some)
  )
  await inPortions(
    count,
    (i) => `{"job":${i},"mail":"user:${i}"}`,
    (some) => db.list('big:jobs').pushMany(some)
  )
  await inPortions(
    count,
    (i) => `visitor-${i}`,
    (some) => db.set('big:visitors').addMany(some)
  )
  await inPortions(
    count,
    (i) => [`player:${i}`, 2.5 * i],
    (some) => db.sortedSet('big:leaderboard').addMany(some)
  )
  const events = db.stream('big:events')
  const add = (i) =>
    events.add({ user: `user:${i}`, action: 'buy', item: oneOf(items, i) }, { id: `${startMs + 250 * i}-0` })
  const groups = ['billing', 'mailer'].map((name) => events.group(name))
  for (const group of groups) await group.create()
  await inPortions(count, add, (added) => Promise.all(added))
  for (const [i, group] of groups.entries())
    for (const name of ['worker-1', 'worker-2']) await group.consumer(name).read({ limit: 20 + 100 * i })
}

export async function fillShop(directory, count) {
  const db = await open(directory)
  await fillKeys(db, count)
  await fillCollections(db, count)
  await db.close()
}
