// What a process has used of processor, disk and memory. Only Linux has these figures.

import { readdirSync, readFileSync, statSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { sized } from './trial.mjs'

/**
 * @param {string} file
 * @param {string} name
 */
const fieldOf = (file, name) =>
  Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(readFileSync(file, 'utf8'))?.[1] ?? 0)

/** The bytes of all write calls of a process. */
export const bytesWritten = (pid = process.pid) => fieldOf(`/proc/${pid}/io`, 'wchar')

/**
 * The resident memory that no file backs, so that the kernel cannot drop it. It is 0 if the process has ended.
 *
 * @param {number} pid
 */
export function anonymousBytes(pid) {
  try {
    return 1024 * fieldOf(`/proc/${pid}/status`, 'RssAnon')
  } catch (error) {
    if (error.code === 'ENOENT' || error.code === 'ESRCH') return 0
    throw error
  }
}

/** Returns a function that says what all threads of this process have used since. The bytes are those of the disk. */
export function meter() {
  const disk = () => ['read_bytes', 'write_bytes'].map((name) => fieldOf('/proc/self/io', name))
  const [before, cpu, start] = [disk(), process.cpuUsage(), performance.now()]
  return () => {
    const [ms, { user, system }] = [performance.now() - start, process.cpuUsage(cpu)]
    const [readBytes, writtenBytes] = disk().map((bytes, i) => bytes - before[i])
    return { ms, cpuUs: user + system, readBytes, writtenBytes }
  }
}

/**
 * The disk space of the files below a directory.
 *
 * @param {string} directory
 */
export const bytesIn = (directory) =>
  readdirSync(directory, { recursive: true }).reduce(
    (sum, name) => sum + (statSync(join(directory, name), { throwIfNoEntry: false })?.blocks ?? 0) * 512,
    0
  )

/**
 * Waits until the store has made up for the compactions that it has put off: a `flush` of RocksDB does not wait for them.
 *
 * The process must write next to nothing for `quietMs`. The default outlasts the idle time after which varve begins
 * its postponed merges.
 */
export async function settle({ quietMs = sized(8000, 1), pid = process.pid } = {}) {
  for (let before = Number.NEGATIVE_INFINITY; bytesWritten(pid) - before > 100_000;) {
    before = bytesWritten(pid)
    await sleep(quietMs)
  }
}
