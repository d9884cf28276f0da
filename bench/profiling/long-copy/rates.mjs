// The rates of a backup and a restore without requests. The store is in the memory of this process, because a real server
// on the same machine takes more processor time than varve does.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { startSink } from '../../gates/archive/servers.mjs'
import { withProcess } from '../../support/contained.mjs'
import { rateOf, sizes, steps } from './drill.mjs'
import { bytesPerMs, latencyMs } from './link.mjs'

/** @param {Omit<import('./drill.mjs').Plan, 'store' | 'outageMs'>} plan */
export async function measureRates({ disk, entries, options, container, say }) {
  const store = await startSink({ keepsAll: true, msFor: (bytes) => latencyMs + bytes / bytesPerMs })
  const path = join(disk, 'quiet')
  const timed = async (child, name) => {
    const startMs = performance.now()
    const { bytes } = await child.call(name, { url: `${store.url}/quiet`, options: store.options, path })
    const rate = rateOf(bytes, performance.now() - startMs)
    say(`${name} without requests: ${rate} MiB/s, with at most ${child.peakBytes() >> 20} MiB of memory`)
    return rate
  }
  try {
    const backup = await withProcess(container, steps, async (child) => {
      await child.call('open', { path, shape: { entries, ...sizes }, options })
      await child.call('write', { start: 0, end: entries, version: 0 })
      await child.call('drain')
      return await timed(child, 'backup')
    })
    rmSync(path, { recursive: true })
    return { backup, restore: await withProcess(container, steps, (child) => timed(child, 'restore')) }
  } finally {
    store.stop()
    rmSync(path, { recursive: true, force: true })
  }
}
