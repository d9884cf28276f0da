// Measures processes from outside with probe.cc, and slows their disk down.

import { execFileSync } from 'node:child_process'
import { closeSync, openSync, readFileSync, writeFileSync, writeSync } from 'node:fs'
import { join } from 'node:path'

/** A process that runs for longer gets SIGALRM, so that one that hangs fails its program. */
const secondsMax = 90

/**
 * Throws unless a process has exited with code 0. A process that a signal ends reports no figures.
 *
 * @param {import('../../../scripts/support/servers.mjs').Exit} exit
 * @param {string} output
 */
export function requireSuccess([code, signal], output) {
  if (code === 0) return
  const end = signal === 'SIGALRM' ? `did not end in ${secondsMax} s` : `ended with ${signal ?? `exit code ${code}`}`
  throw new Error(`A process ${end}. Its output ends with:\n${output.slice(-2000)}`)
}

/**
 * Returns the path of the library.
 *
 * @param {string} directory
 */
export function compileProbe(directory) {
  const [source, library] = [join(import.meta.dirname, 'probe.cc'), join(directory, 'probe.so')]
  const [compiler, ...flags] = (process.env.CXX || 'c++').split(' ')
  execFileSync(compiler, [...flags, '-std=c++20', '-O2', '-shared', '-fPIC', '-o', library, source, '-ldl'])
  return library
}

export class Probe {
  #library
  #control
  #reports

  /**
   * @param {string} library
   * @param {string} directory takes the files that the probe shares with its processes
   */
  constructor(library, directory) {
    this.#library = library
    this.#control = join(directory, 'control')
    this.#reports = join(directory, 'reports')
  }

  /** Forgets the processes so far, and restores the disk's speed. It must be called before the first process. */
  reset() {
    writeFileSync(this.#control, new Uint8Array(3))
    writeFileSync(this.#reports, '')
  }

  /** The words to put before a command, so that it is measured. Its process keeps its id. */
  get prefix() {
    const files = [`LD_PRELOAD=${this.#library}`, `PROBE_CONTROL=${this.#control}`, `PROBE_REPORTS=${this.#reports}`]
    // Node.js would parse the certificates at each start, and the code cache would favour a build that has run before.
    return [
      'env',
      '-u',
      'NODE_EXTRA_CA_CERTS',
      'NODE_DISABLE_COMPILE_CACHE=1',
      ...files,
      `PROBE_SECONDS_MAX=${secondsMax}`
    ]
  }

  /**
   * Delays each sync by `syncMs`, at most 255, and for as long as `isStalled`. The first call must precede the processes.
   *
   * @param {{ syncMs: number, isStalled?: boolean }} disk
   */
  slowDown({ syncMs, isStalled = false }) {
    writeFileSync(this.#control, Uint8Array.of(syncMs, Number(isStalled)), { flag: 'r+' })
  }

  /**
   * The turns of the event loops that begin while this is true count for `turnMs` and `loopSyncs`.
   *
   * @param {boolean} isOn
   */
  watchTurns(isOn) {
    const file = openSync(this.#control, 'r+')
    writeSync(file, Uint8Array.of(Number(isOn)), 0, 1, 2)
    closeSync(file)
  }

  /** What the processes that have exited have used together. The memory and the turn are the largest of any. */
  usage() {
    const lines = readFileSync(this.#reports, 'utf8').split('\n').filter(Boolean)
    if (lines.length === 0)
      throw new Error(`No process has loaded ${this.#library}. Choose a --directory without spaces and without noexec.`)
    const usage = { writtenMB: 0, readMB: 0, diskReadMB: 0, syncs: 0, loopSyncs: 0, peakMiB: 0, turnMs: 0, cpuMs: 0 }
    for (const line of lines) {
      const [writtenBytes, readBytes, diskReadBytes, syncs, peakKiB, cpuMs, loopSyncs, turnUs] = line
        .split(' ')
        .map(Number)
      usage.writtenMB += writtenBytes / 1e6
      usage.readMB += readBytes / 1e6
      usage.diskReadMB += diskReadBytes / 1e6
      usage.syncs += syncs
      usage.peakMiB = Math.max(usage.peakMiB, peakKiB / 1024)
      usage.loopSyncs += loopSyncs
      usage.turnMs = Math.max(usage.turnMs, turnUs / 1000)
      usage.cpuMs += cpuMs
    }
    return usage
  }
}
