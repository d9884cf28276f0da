// Finds the control groups of this process, and prepares them for groups inside of them.

import { mkdirSync, readFileSync, rmdirSync, writeFileSync } from 'node:fs'
import { join, posix } from 'node:path'

/** @typedef {{ path: string, version: 1 | 2 }} Group */

/** @param {string} path */
const textOf = (path) => readFileSync(path, 'utf8')
/** @param {string} path */
const wordsOf = (path) => textOf(path).match(/\S+/g) ?? []

/**
 * The group that a controller has in these contents of /proc/self/cgroup and /proc/self/mountinfo. A machine may have
 * both versions, and a controller then belongs to version 1 if that lists it.
 *
 * @param {'memory' | 'io' | 'cpu'} controller
 * @param {string} memberships
 * @param {string} mounts
 * @returns {Group}
 */
export function groupIn(controller, memberships, mounts) {
  const name = controller === 'io' ? 'blkio' : controller
  const ofVersion1 = new RegExp(`^\\d+:[^:]*\\b${name}\\b[^:]*:(.*)$`, 'm').exec(memberships)?.[1]
  const own = ofVersion1 ?? /^0::(.*)$/m.exec(memberships)?.[1]
  const type = ofVersion1 === undefined ? 'cgroup2 ' : `cgroup .*\\b${name}\\b`
  // In Docker, the root of the mount can be the container's own group.
  const [, root, mountPoint] = new RegExp(`^\\S+ \\S+ \\S+ (\\S+) (\\S+) .* - ${type}`, 'm').exec(mounts) ?? []
  if (own === undefined || root === undefined) throw new Error(`the controller ${controller} is not mounted`)
  return { path: posix.join(mountPoint, posix.relative(root, own)), version: ofVersion1 === undefined ? 2 : 1 }
}

/** @type {string | undefined} */
let firstMemberships

/**
 * The group in which this process has started. `delegate` may have moved it since.
 *
 * @param {'memory' | 'io' | 'cpu'} controller
 */
export function ownGroup(controller) {
  firstMemberships ??= textOf('/proc/self/cgroup')
  return groupIn(controller, firstMemberships, textOf('/proc/self/mountinfo'))
}

/** The ids of this process and its ancestors. */
function lineage() {
  const ids = []
  for (let id = String(process.pid); id !== '0'; id = /^PPid:\s+(\d+)/m.exec(textOf(`/proc/${id}/status`))[1])
    ids.push(id)
  return ids
}

/**
 * @param {string} from
 * @param {string} to
 */
function moveProcesses(from, to) {
  for (const id of wordsOf(join(from, 'cgroup.procs'))) writeFileSync(join(to, 'cgroup.procs'), id)
}

/** What `delegate` has changed, and the number of its callers that still need that. */
const delegation = { users: 0, undo: /** @type {(() => void)[]} */ ([]) }

function release() {
  if (--delegation.users === 0) for (const undo of delegation.undo.splice(0).reverse()) undo()
}

/**
 * Makes a controller of version 2 available to the groups inside the own one. Returns a function that takes that back.
 * The kernel allows it only for a group without processes, so these move into an inner group meanwhile.
 *
 * @param {string} path of the own group
 * @param {string} controller
 */
export function delegate(path, controller) {
  const control = join(path, 'cgroup.subtree_control')
  delegation.users++
  try {
    if (wordsOf(control).includes(controller)) return release
    if (!wordsOf(join(path, 'cgroup.controllers')).includes(controller))
      throw new Error(`${path} lacks the controller ${controller}`)
    const [members, own] = [wordsOf(join(path, 'cgroup.procs')), lineage()]
    if (members.some((id) => !own.includes(id))) throw new Error(`other programs run in ${path}`)
    if (members.length > 0) {
      const inner = join(path, `varve-bench-${process.pid}`)
      mkdirSync(inner)
      delegation.undo.push(() => {
        moveProcesses(inner, path)
        rmdirSync(inner)
      })
      moveProcesses(path, inner)
    }
    writeFileSync(control, `+${controller}`)
    delegation.undo.push(() => writeFileSync(control, `-${controller}`))
    return release
  } catch (error) {
    release()
    throw error
  }
}
