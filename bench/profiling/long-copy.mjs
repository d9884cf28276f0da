// Backs up and restores 10 GB on a disk of 15 GB, in little memory, through an outage and a kill (long-copy/drill.mjs).

import { join } from 'node:path'
import { startSeaweed } from '../gates/archive/servers.mjs'
import { withContainer } from '../support/contained.mjs'
import { LoopDisk } from '../support/loop-disk.mjs'
import { floor, hundredths, limit } from '../support/report.mjs'
import { isTrial, sized } from '../support/trial.mjs'
import { drill, entryBytes } from './long-copy/drill.mjs'
import { measureRates } from './long-copy/rates.mjs'

const diskShare = 1.5
const rateMin = 110

async function runRates(plan) {
  const figures = await measureRates({ ...plan, entries: Math.ceil(plan.entries / 5) })
  const limits = Object.entries(figures).map(([name, rate]) =>
    floor(`${name} without requests`, rate, rateMin, 'MiB/s')
  )
  return { figures, limits }
}

async function drillOnSmallDisk(plan) {
  const disk = sized(join(plan.disk, 'disk'), plan.disk)
  const store = await startSeaweed()
  let mounted
  try {
    if (!isTrial()) mounted = new LoopDisk(disk, diskShare * plan.entries * entryBytes)
    return await drill({ ...plan, disk, store })
  } finally {
    mounted?.remove()
    await store.stop()
  }
}

async function runDrill(plan) {
  const figures = await drillOnSmallDisk(plan)
  const { backup, restore, baseBytes, checked, fullestBytes, peakBytes } = figures
  console.table({ backup, restore })
  console.log(`No write has failed. The disk had up to ${hundredths(fullestBytes / 1e9)} GB.`)
  console.log(`The process had up to ${peakBytes >> 20} MiB, without the page cache.`)
  const excessOf = ({ sentBytes }) => hundredths(sentBytes / baseBytes - 1)
  const limits = [
    limit('uploaded beyond the base, as a share of it', excessOf(backup), 0.2, ''),
    limit('downloaded beyond the base, as a share of it', excessOf(restore), 0.2, ''),
    floor('restored entries with their last value', checked, plan.entries)
  ]
  return { figures, limits }
}

const parts = { rates: runRates, drill: runDrill }

export function run({ entries, only = Object.keys(parts), memoryMiB = 256, seconds, directory, UsageError }) {
  if (process.platform !== 'linux') throw new UsageError('long_copy needs the control groups of Linux.')
  if (!only.every((name) => Object.hasOwn(parts, name))) throw new UsageError('--only takes rates and drill.')
  const startMs = performance.now()
  const say = (text) => console.log(`${Math.round((performance.now() - startMs) / 1000)} s  ${text}`)
  const options = sized({}, { memtableBytes: 1 << 16 })
  const plan = { disk: directory, entries, options, outageMs: 1000 * (seconds ?? sized(60, 1)), say }
  return withContainer({ memoryBytes: memoryMiB * 2 ** 20, UsageError }, async (container) => {
    const result = { memoryMiB, limits: [] }
    for (const name of only) {
      const { figures, limits } = await parts[name]({ ...plan, container })
      result[name] = figures
      result.limits.push(...limits)
    }
    return result
  })
}
