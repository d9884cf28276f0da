// A process of migrations.test.ts. Each step renames a field of all users, and the unique index knows only the last name.
import { appendFileSync, existsSync } from 'node:fs'
import { setTimeout as sleep } from 'node:timers/promises'
import { open } from '../../../../dist/lib/index.js'

const { path, journal, gates, version, declaresFirst } = JSON.parse(process.argv[2])
const note = (word, detail = '') => appendFileSync(journal, `${process.pid} ${word} ${detail}\n`)
process.on('disconnect', () => process.exit())

async function pass(gate) {
  while (!existsSync(gate)) await sleep(5)
}

const stepTo = (to) => ({
  name: `to ${to}`,
  async run(db) {
    note('begin', to)
    await pass(gates.start)
    let count = 0
    for await (const key of db.keys()) {
      await db.update(key, ({ [`mail${to - 1}`]: mail, trail }) =>
        mail === undefined ? undefined : { [`mail${to}`]: mail, trail: [...trail, to] }
      )
      if (++count % 20 === 0) note('progress', to)
    }
    if (to === version) note('last', to)
    if (to === version) await pass(gates.end)
    note('end', to)
  }
})

try {
  const events = { 'owner-changed': ({ isOwner }) => isOwner && note('owns') }
  const db = await open(path, {
    shared: true,
    ownerTimeoutMs: 600_000,
    valueEncoding: 'json',
    durability: 'os',
    events
  })
  const declare = () => db.index('mail', (user) => user[`mail${version}`].toLowerCase(), { unique: true, version })
  const early = declaresFirst ? declare() : undefined
  note('open')
  await db.migrate(Array.from({ length: version }, (_, at) => stepTo(at + 1)))
  note('migrated', await db.count({ filter: (user) => user.trail.length === version }))
  const index = early ?? declare()
  await index.ready
  const { ok } = await index.verify()
  note('indexed', ok && (await index.count()))
} catch (error) {
  note('failed', JSON.stringify(error.stack))
}
