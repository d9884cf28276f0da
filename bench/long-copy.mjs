// Backs up and restores 10 GB on a disk of 15 GB, in little memory, through an outage and a kill (long-copy/drill.mjs).

import { join } from 'node:path'
import { startSeaweed } from './archive/servers.mjs'
import { drill, entryBytes } from './long-copy/drill.mjs'
import { withContainer } from './support/contained.mjs'
import { PowerDisk } from './support/power-disk.mjs'
import { floor, hundredths, limit } from './support/report.mjs'
import { isTrial, sized } from './support/trial.mjs'

const diskShare = 1.5
const rateMin = 110

export async function run({ entries, memoryMiB = 256, seconds = sized(60, 1), directory, UsageError }) {
  if (process.platform !== 'linux') throw new UsageError('long_copy needs the control groups of Linux.')
  const startMs = performance.now()
  const say = (text) => console.log(`${Math.round((performance.now() - startMs) / 1000)} s  ${text}`)
  const disk = sized(join(directory, 'disk'), directory)
  const plan = { disk, entries, options: sized({}, { memtableBytes: 1 << 16 }), outageMs: 1000 * seconds, say }
  const figures = await withContainer({ memoryBytes: memoryMiB * 2 ** 20, UsageError }, async (container) => {
    const store = await startSeaweed()
    let mounted
    try {
      if (!isTrial()) mounted = new PowerDisk(disk, diskShare * entries * entryBytes)
      return await drill({ ...plan, store, container })
    } finally {
      mounted?.remove()
      await store.stop()
    }
  })
  const { quietRate, backup, restore, baseBytes, checked, fullestBytes, peakBytes } = figures
  console.table({ backup, restore })
  console.log(`No write has failed. The disk had up to ${hundredths(fullestBytes / 1e9)} GB.`)
  console.log(`The process had up to ${peakBytes >> 20} MiB, without the page cache.`)
  const excessOf = ({ sentBytes }) => hundredths(sentBytes / baseBytes - 1)
  const limits = [
    floor('backup without writes', quietRate, rateMin, 'MiB/s'),
    floor('restore', restore.rate, rateMin, 'MiB/s'),
    limit('uploaded beyond the base, as a share of it', excessOf(backup), 0.2, ''),
    limit('downloaded beyond the base, as a share of it', excessOf(restore), 0.2, ''),
    floor('restored entries with their last value', checked, entries)
  ]
  return { memoryMiB, ...figures, limits }
}
