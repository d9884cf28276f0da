// Protects tests of real servers from the stalls of a busy machine. A server has time limits of a few seconds that no
// setting changes, for example for an answer of etcd or of another shard.
import { performance } from 'node:perf_hooks'
import { systemClock } from '../../../server/base/net/clock.ts'
import { isLong } from '../../support/campaign.ts'
import { atEndOfFile } from '../../support/cleanup.ts'
import { scratch, scratchInMemory } from '../../support/directory.ts'

/**
 * A directory for members or etcd. The short form keeps it in memory, because the syncs of other tests can hold up
 * the disk for seconds. The long form has the machine to itself, and uses the disk.
 */
export const clusterScratch = (): string => (isLong ? scratch() : scratchInMemory())

const sampleMs = 50
/** An event loop that has not turned for this long has stalled. */
const stallMsMin = 250
/** Shorter timers are pauses and heartbeats, which must not be delayed. */
const limitMsMin = 1_000

let isExcluding = false

/** Until the end of the file, a stall of this process extends the timers of its servers by the time that they lost. */
export function excludeStallsFromTimers(): void {
  if (isExcluding) return
  isExcluding = true
  const { after } = systemClock
  let [sampledMs, totalMs] = [performance.now(), 0]
  const stalledMs = (): number => {
    const gapMs = performance.now() - sampledMs
    sampledMs += gapMs
    if (gapMs >= stallMsMin) totalMs += gapMs
    return totalMs
  }
  const sampler = setInterval(stalledMs, sampleMs).unref()
  systemClock.after = (ms, call) => {
    if (ms < limitMsMin) return after(ms, call)
    let cancel: () => void
    const wait = (leftMs: number): void => {
      const beforeMs = stalledMs()
      cancel = after(leftMs, () => {
        const lostMs = Math.min(leftMs, stalledMs() - beforeMs)
        if (lostMs > 0) wait(lostMs)
        else call()
      })
    }
    wait(ms)
    return () => cancel()
  }
  atEndOfFile(() => {
    clearInterval(sampler)
    systemClock.after = after
    isExcluding = false
  })
}
