// An application that runs in several processes. Each increments a counter, adds jobs to a list, and works them off.
// It appends every attempt and acknowledgement to a journal of its own, which survives a kill.
import { existsSync, openSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { open } from '../../../../dist/lib/index.js'

const folder = process.env.APPLICATION_FOLDER
const journal = openSync(join(folder, `${process.pid}.journal`), 'a')
const note = (word, value = '') => writeSync(journal, `${word} ${value}\n`)
process.on('uncaughtExceptionMonitor', (error) => note('failed', JSON.stringify(`${error.code} ${error.stack}`)))

const db = await open(join(folder, 'data'), {
  shared: true,
  memtableBytes: 256 << 10,
  ownerTimeoutMs: 600_000,
  events: { 'owner-changed': ({ isOwner }) => isOwner && note('owns') }
})
const [jobs, done] = [db.list('jobs'), db.list('done')]

async function repeat(step) {
  for (let i = 0; !existsSync(join(folder, 'stop')); i++) {
    await step(`${process.pid}:${i}`).catch((error) => {
      if (error.code !== 'VARVE_OUTCOME_UNKNOWN') throw error
      note('unknown')
    })
  }
}

await Promise.all([
  repeat(async () => {
    note('counting')
    const count = await db.increment('counter')
    note('counted', count)
    if (!(Number(db.getSync('counter')) >= count)) throw new Error(`A read has missed the count ${count}.`)
  }),
  repeat(async (job) => {
    await jobs.push(job)
    note('pushed', job)
  }),
  repeat(async () => {
    const job = await jobs.moveTo(done, { waitMs: 20 })
    if (job !== undefined) note('took', job)
  }),
  // The receipts count the commits exactly, also those whose outcome was unknown.
  repeat(async (receipt) => {
    const book = async (tx) => {
      tx.put('booked', String(Number((await tx.get('booked')) ?? 0) + 1))
      tx.put(`receipt:${receipt}`, '')
    }
    await db.transaction(book).then(
      () => note('booked', receipt),
      (error) => (error.code === 'VARVE_CONFLICT' ? note('conflict') : Promise.reject(error))
    )
  })
])
await db.close()
note('closed')
