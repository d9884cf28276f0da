// Opens many databases with tables, and prints what they take and how they behave, as JSON. It uses up all descriptors
// for a moment, so their limit should be low.
//
//   node many-databases.mjs <directory> <count>
import { closeSync, openSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { open } from 'varve'

const [directory, count] = [process.argv[2], Number(process.argv[3])]
const countOf = (name) => readdirSync(`/proc/self/${name}`).length
const outcomeOf = (write) =>
  write.then(
    () => 'written',
    ({ code }) => code
  )

const before = { descriptors: countOf('fd'), threads: countOf('task') }
const all = []
for (let i = 0; i < count; i++) {
  const db = await open(join(directory, `${i}`), { durability: 'os' })
  all.push(db)
  for (const key of ['a', 'b']) await db.put(key, `${i}`).then(() => db.flush())
  await db.put('c', `${i}`, { sync: true })
}
const found = { descriptors: countOf('fd') - before.descriptors, threads: countOf('task') - before.threads }

// The first databases have closed their logs by now.
const [replaced] = all
for (const name of readdirSync(replaced.path))
  if (name.endsWith('.wal')) writeFileSync(join(replaced.path, name), 'other')
found.replacedLog = await outcomeOf(replaced.put('d', 'lost'))

// Each write opens a log in place of tables, and the program takes the other descriptors, until no table is open.
const taken = []
let starved = 0
do {
  try {
    for (;;) taken.push(openSync('/dev/null', 'r'))
  } catch {
    found.inShortage = await outcomeOf(all[++starved].put('d', 'early'))
    found.firstInShortage ??= found.inShortage
  }
} while (found.inShortage === 'written' && starved < count / 2)
for (const descriptor of taken) closeSync(descriptor)
found.afterShortage = await outcomeOf(all[starved].put('d', 'late'))

found.complete = Number((await replaced.values().all()).join() === '0,0,0')
await replaced.close()
for (const [i, db] of [...all.entries()].slice(1)) {
  await db.put('d', `${i}`)
  const values = await db.values().all()
  await db.close()
  const again = await open(db.path, { readOnly: true })
  if ([...values, ...(await again.values().all())].join() === Array(8).fill(i).join()) found.complete++
  await again.close()
}
console.log(JSON.stringify(found))
