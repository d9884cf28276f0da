// `--busy`: other processes keep all cores busy at the normal priority, as the workers of an application would.

import { availableParallelism } from 'node:os'
import { ServerProcess } from '../../scripts/support/servers.mjs'
import { sized } from './trial.mjs'

// The signal 0 throws when the benchmark has ended, so the loop does not outlive one that was killed.
const loop = `require('node:fs').writeSync(1, 'busy')
for (;; process.kill(${process.pid}, 0)) for (const endMs = Date.now() + 100; Date.now() < endMs; );`

/** Runs the work beside two busy processes for each core. */
export async function whileBusy(work) {
  const length = sized(2 * availableParallelism(), 1)
  const processes = Array.from({ length }, () => new ServerProcess([process.execPath, '-e', loop]))
  try {
    await Promise.all(processes.map((one) => one.printed(/busy/)))
    console.log(`Busy processes beside this benchmark: ${length}.`)
    return { ...(await work()), busyProcesses: length }
  } finally {
    await Promise.all(processes.map((one) => one.end()))
  }
}
