// Measures and limits the processor time of each thread of a process. Only on Linux.

import { accessSync, constants, mkdirSync, readdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { ownGroup } from '../../support/control-groups.mjs'

/** The least quota that the kernel takes. */
const quotaUs = 1000
const lookMs = 50

const threadsOf = (pid) => readdirSync(`/proc/${pid}/task`)

/** A thread may end at any time. */
function unlessEnded(work) {
  try {
    return work()
  } catch (error) {
    if (error.code !== 'ENOENT' && error.code !== 'ESRCH') throw error
  }
}

/** @param {number} pid */
export function cpuUsOfThreads(pid) {
  const nanosOf = (id) => Number.parseInt(readFileSync(`/proc/${pid}/task/${id}/schedstat`, 'utf8'), 10)
  return new Map(threadsOf(pid).map((id) => [id, (unlessEnded(() => nanosOf(id)) ?? 0) / 1000]))
}

/** Returns undefined if `throttleThreads` works. */
export function whyNoThrottle() {
  try {
    const { path, version } = ownGroup('cpu')
    if (version !== 1) return 'it needs version 1 of control groups'
    accessSync(path, constants.W_OK)
  } catch (error) {
    return error.code === undefined ? error.message : 'it needs the right to make control groups'
  }
}

/**
 * Moves the threads of a group to its parent, and removes it. A new thread begins in the group of the one that has
 * started it, so one pass may not empty the group.
 */
function dissolve(group, parent) {
  const members = () => readFileSync(join(group, 'tasks'), 'utf8').match(/\d+/g)
  for (let ids = members(); ids !== null; ids = members())
    for (const id of ids) unlessEnded(() => writeFileSync(join(parent, 'tasks'), id))
  rmdirSync(group)
}

/** Gives each present and future thread `1 / share` of a core. Returns a function that ends that. */
export function throttleThreads(pid, share) {
  const parent = ownGroup('cpu').path
  const groups = new Map()
  const look = () => {
    for (const id of (unlessEnded(() => threadsOf(pid)) ?? []).filter((one) => !groups.has(one))) {
      const group = join(parent, `varve-bench-thread-${id}`)
      mkdirSync(group)
      groups.set(id, group)
      writeFileSync(join(group, 'cpu.cfs_period_us'), `${share * quotaUs}`)
      writeFileSync(join(group, 'cpu.cfs_quota_us'), `${quotaUs}`)
      unlessEnded(() => writeFileSync(join(group, 'tasks'), id))
    }
  }
  const timer = setInterval(look, lookMs)
  return () => {
    clearInterval(timer)
    for (const group of groups.values()) dissolve(group, parent)
  }
}
