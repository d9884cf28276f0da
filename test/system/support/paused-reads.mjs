// Reads while the disk of full-queue.c pauses: node paused-reads.mjs <directory> <kind of reads>.
// Prints "waited" if the reads end only after the pause.
import { deepStrictEqual } from 'node:assert'
import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { readdirSync, readFileSync, rmSync, writeFileSync, writeSync } from 'node:fs'
import { setTimeout as sleep, setImmediate as turn } from 'node:timers/promises'
import { open } from 'varve'

const [directory = '', kind = ''] = process.argv.slice(2)
const pauseFile = String(process.env['PAUSE_FILE'])
const [count, valueBytes] = kind === 'large values' ? [500, 20_000] : [6000, 1000]
const values = Array.from({ length: count }, () => randomBytes(valueBytes))
const keys = values.map((_, i) => String(i).padStart(6, '0'))
/** @type {<Item>(items: Item[]) => Item[]} */
const some = (items) => items.filter((_, i) => i % 40 === 0)

const written = await open(directory, { valueEncoding: 'buffer' })
await written.batch(values.map((value, i) => ({ type: 'put', key: String(keys[i]), value })))
await written.compact()
await written.close()
const db = await open(directory, { valueEncoding: 'buffer' })
// This opens the tables.
await db.get('000001')
for (const name of readdirSync(directory).filter((name) => name.endsWith('.sst'))) {
  if (kind === 'cached') readFileSync(`${directory}/${name}`)
  else execFileSync('dd', [`if=${directory}/${name}`, 'iflag=nocache', 'count=0', 'status=none'])
}

// A scan that has come this far reads ahead.
const scan = kind === 'long scan' || kind === 'large values' ? db.values() : undefined
const passed = count * 0.3
for (let i = 0; i < passed; i++) await scan?.next()

/** @returns {Promise<unknown[]>} */
function read() {
  if (scan !== undefined) return scan.all()
  if (kind === 'getMany') return db.getMany(some(keys))
  if (kind === 'ranges')
    return Promise.all(some(keys).map(async (gte) => (await db.values({ gte, limit: 9 }).all())[0]))
  return Promise.all(some(keys).map((key) => db.get(key)))
}

// The disk's last answer is over a millisecond old.
await sleep(5)
writeFileSync(pauseFile, '')
const reading = read()
if (kind === 'cached') await reading
for (let i = 0; i < 200; i++) await turn()
if ((await Promise.race([reading, turn()])) === undefined) writeSync(1, 'waited\n')
rmSync(pauseFile)
deepStrictEqual(await reading, scan === undefined ? some(values) : values.slice(passed))
await db.close()
