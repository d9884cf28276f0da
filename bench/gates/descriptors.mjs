// Random gets from a database with many value files, in a process with few descriptors and in one with all that the
// machine allows. This file is also the program of those processes.

import { execFileSync } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { cpSync, existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, statfsSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { open } from '../../dist/lib/index.js'
import { limit } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const program = import.meta.filename
const memory = '/dev/shm'
const fewDescriptors = 256
const valueBytes = 8 << 10
const valuesPerFile = 4
const readMs = sized(1000, 20)
const keyOf = (number) => String(number).padStart(8, '0')
const descriptors = () => readdirSync('/proc/self/fd').length

export async function run({ count = sized(20_000, 40), directory }) {
  const keys = count * valuesPerFile
  await fillQuickly(directory, keys)

  const measured = (most) => {
    const limited = ['-c', `ulimit -n ${most}; exec "$@"`, 'sh', process.execPath, program, directory, String(keys)]
    return { valueFiles: count, ...JSON.parse(execFileSync('sh', limited, { encoding: 'utf8' })) }
  }
  const rows = [measured(fewDescriptors), measured('"$(ulimit -Hn)"')]
  console.table(rows)
  // The directory and the lock are outside of the pool.
  return { rows, limits: [limit('descriptors under the limit', rows[0].descriptors, fewDescriptors / 2 + 2, '')] }
}

// A load syncs two files for each value file, which takes no time in memory. It needs room for the values twice.
async function fillQuickly(directory, keys) {
  const room = existsSync(memory) ? statfsSync(memory) : { bavail: 0, bsize: 0 }
  if (room.bavail * room.bsize < 3 * keys * valueBytes) return fill(directory, keys)
  const draft = mkdtempSync(join(memory, 'varve-'))
  try {
    await fill(draft, keys)
    cpSync(draft, directory, { recursive: true })
  } finally {
    rmSync(draft, { recursive: true })
  }
}

async function fill(directory, keys) {
  const value = randomBytes(valueBytes)
  const sizes = { memtableBytes: sized(4 << 20, 1 << 18), tableBytes: valueBytes * valuesPerFile }
  const db = await open(directory, { valueEncoding: 'buffer', ...sizes })
  await db.load(Array.from({ length: keys }, (_, i) => [keyOf(i), value]))
  // `compact` first merges the short tables of the load. Closing keeps it from rewriting each value file too.
  const merged = new Promise((resolve) => db.on('compaction', ({ reason }) => reason === 'manual' && resolve()))
  await Promise.race([merged, db.compact()])
  await db.close()
  const files = readdirSync(directory).filter((name) => statSync(join(directory, name)).size >= sizes.tableBytes)
  if (files.length < keys / valuesPerFile) throw new Error(`The database has only ${files.length} large files.`)
}

async function read(directory, keys) {
  const most = Number(/Max open files +(\d+)/.exec(readFileSync('/proc/self/limits', 'utf8'))[1])
  const before = descriptors()
  const limits = most > fewDescriptors ? { openFilesMax: most - before - 16 } : {}
  const beganMs = performance.now()
  const db = await open(directory, { valueEncoding: 'buffer', readOnly: true, lock: true, blockCacheBytes: 0, limits })
  const openMs = Math.round(performance.now() - beganMs)
  const key = () => keyOf(Math.floor(Math.random() * keys))
  const row = {
    ulimit: most,
    openMs,
    'get/s': await rateOf(() => db.get(key()), 1),
    '64 in flight': await rateOf(() => db.get(key()), 64),
    'getSync/s': await rateOf(() => db.getSync(key()), 1),
    descriptors: descriptors() - before
  }
  await db.close()
  return row
}

async function rateOf(get, inFlight) {
  const beganMs = performance.now()
  let gets = 0
  const loop = async () => {
    for (; performance.now() - beganMs < readMs; gets++)
      if ((await get())?.length !== valueBytes) throw new Error('A value is missing.')
  }
  await Promise.all(Array.from({ length: inFlight }, loop))
  return Math.round((gets * 1000) / (performance.now() - beganMs))
}

if (import.meta.main) console.log(JSON.stringify(await read(process.argv[2], Number(process.argv[3]))))
