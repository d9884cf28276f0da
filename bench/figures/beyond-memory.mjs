// Compares varve with other stores on eight times more data than memory. Each store runs once, in a container of its
// own. Each read is measured on the disk as it is, and right afterwards on the same disk throttled like a gp3 volume.

import { mkdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { Ended, withContainer, withProcess } from '../support/contained.mjs'
import { gp3 } from '../support/container.mjs'
import { keyBytes } from '../support/data.mjs'
import { provide } from '../support/installed.mjs'
import { hundredths, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'
import { bytesIn } from '../support/usage.mjs'

export const peers = ['lmdb', 'better-sqlite3', 'rocksdb-native']
const enginesFile = join(import.meta.dirname, '../support/engines.mjs')
const steps = new URL('beyond-memory/process.mjs', import.meta.url)

/** The signals with which a process ends if the benchmark is interrupted. */
const interrupts = ['SIGINT', 'SIGTERM', 'SIGKILL']

/** In the order in which they run. `length` multiplies the duration. The first reads also fill the caches. */
const workloads = {
  overwrites: { length: 8, writes: true },
  'gets.c1': { length: 2 },
  'gets.c64': { length: 1 },
  getMany: { length: 1 },
  absent: { length: 0.5 },
  ranges: { length: 1 },
  scans: { length: 1 },
  popular: { length: 2 },
  mixed: { length: 2, writes: true }
}

/** Reports a run for each workload and disk. */
async function measure({ names, seconds, container, report }, child) {
  report({ name: 'load', disk: 'local', ...(await child.call('load')) })
  let hasWritten = true
  for (const name of names) {
    const { length, writes = false } = workloads[name]
    if (hasWritten) await child.call('rest')
    hasWritten = writes
    report({ name, disk: 'local', ...(await child.call('run', { name, seconds: length * seconds })) })
    if (writes || container === undefined) continue
    // The throttle grants the reads of 100 ms at once, so a much shorter run would overstate the rate.
    container.throttle(gp3)
    report({ name, disk: 'gp3', ...(await child.call('run', { name, seconds })) })
    container.throttle(undefined)
  }
}

/** Puts each run of varve beside that of the fastest other store. */
function compared(runs) {
  const rowOf = ({ name, disk, perSecond, cpuUs, readBytes }) => {
    const [best] = runs
      .filter((run) => run.store !== 'varve' && run.name === name && run.disk === disk)
      .sort((a, b) => b.perSecond - a.perSecond)
    const other = best && {
      rival: best.store,
      other: best.perSecond,
      otherCpuUs: best.cpuUs,
      otherReadBytes: best.readBytes,
      ratio: hundredths(perSecond / best.perSecond)
    }
    return { name, disk, varve: perSecond, cpuUs, readBytes, ...other }
  }
  return runs.filter(({ store }) => store === 'varve').map(rowOf)
}

/** `--only` names stores and workloads. If it names none of one kind, all of that kind run. */
function plan({ only = [], engine = `${enginesFile}:${peers}`, UsageError }) {
  if (process.platform !== 'linux') throw new UsageError('beyond_memory needs the control groups of Linux.')
  const [, file, list] = /^(.+):(.+)$/.exec(engine) ?? []
  if (file === undefined) throw new UsageError('--engine takes FILE:NAME,NAME…')
  const kinds = [['varve', ...list.split(',')], Object.keys(workloads)]
  const unknown = only.find((name) => !kinds.flat().includes(name))
  if (unknown !== undefined) throw new UsageError(`--only takes ${kinds.flat().join(', ')}, not ${unknown}.`)
  const [stores, names] = kinds.map((all) => {
    const named = all.filter((name) => only.includes(name))
    return named.length > 0 ? named : all
  })
  // A trial installs nothing, and leaves out a missing store.
  return { file, names, stores: stores.filter((store) => !peers.includes(store) || provide(store)) }
}

export async function run(options) {
  const { entries, valueBytes = 1000, memoryMiB = 512, seconds = sized(3, 0.005), directory, UsageError } = options
  if (!(seconds > 0)) throw new UsageError('--seconds takes a positive number.')
  const { file, names, stores } = plan(options)
  const shape = { entries, keyBytes, valueBytes, isCompressible: true }
  const [runs, sizes, failures, folder] = [[], [], [], join(directory, 'store')]
  const outcome = () => ({ valueBytes, memoryMiB, results: compared(runs), sizes, failures, runs })
  for (const store of stores) {
    console.log(`\n${store}: loading ${entries} entries …`)
    const report = (run) => {
      const { name, disk, perSecond, cpuUs, readBytes } = run
      const rate = `${name.padEnd(10)} ${disk.padEnd(5)} ${String(perSecond).padStart(8)} a second`
      console.log(`${rate}, each with ${cpuUs} µs of processor time and ${readBytes} bytes read`)
      runs.push({ store, ...run })
      options.save(outcome())
    }
    mkdirSync(folder)
    await withContainer({ memoryBytes: memoryMiB * 2 ** 20, directory, UsageError }, (container) =>
      withProcess(container, steps, async (child) => {
        const engine = store === 'varve' ? undefined : `${file}:${store}`
        await child.call('open', { engine, path: join(folder, 'db'), shape })
        await measure({ names, seconds, container, report }, child)
        sizes.push({ name: store, peakMiB: child.peakBytes() >> 20, diskMB: Math.round(bytesIn(folder) / 1e6) })
      })
    ).catch((error) => {
      // Another store that fails keeps the rows that it has reached, and the next one still runs.
      if (store === 'varve' || !(error instanceof Ended) || interrupts.includes(error.cause)) throw error
      console.log(`${store} has failed. ${error.message}`)
      failures.push({ store, message: error.message })
      process.exitCode = 1
    })
    rmSync(folder, { recursive: true })
  }
  printRows(sizes)
  printRows(compared(runs).map(({ name, disk, ...row }) => ({ name: `${name}, ${disk}`, ...row })))
  return outcome()
}
