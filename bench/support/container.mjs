// Limits child processes as a container does: their memory with the page cache, and optionally their disk. It uses
// control groups of Linux, version 1 or 2. The groups lie inside those of this process, whose limits still apply.

import { existsSync, mkdirSync, readFileSync, rmdirSync, statSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { delegate, ownGroup } from './control-groups.mjs'

/** @typedef {{ iops: number, bytesPerSecond: number }} DiskSpeed */

/**
 * The base speed of a gp3 volume of EC2.
 *
 * @type {DiskSpeed}
 */
export const gp3 = { iops: 3000, bytesPerSecond: 125 * 2 ** 20 }

/** This process cannot make a container. The message says why, and what to do. */
export class NoContainer extends Error {}

const remedy =
  'Run the command on Linux as root. With cgroup v2, put `sudo systemd-run --scope -p Delegate=yes` before it.'

/** @param {string} path */
const textOf = (path) => readFileSync(path, 'utf8')

/**
 * The disk of a directory as `major:minor`. Control groups know only whole disks, not their partitions.
 *
 * @param {string} directory
 */
function diskOf(directory) {
  const { dev } = statSync(directory, { bigint: true })
  const device = `/sys/dev/block/${(dev >> 8n) & 0xfffn}:${(dev & 0xffn) | ((dev >> 12n) & 0xfff00n)}`
  if (!existsSync(device))
    throw new NoContainer(`${directory} is not directly on a block device. Choose a directory on ext4 or XFS.`)
  return textOf(existsSync(`${device}/partition`) ? `${device}/../dev` : `${device}/dev`).trim()
}

let containersMade = 0

export class Container {
  /** @type {Record<string, import('./control-groups.mjs').Group>} */
  #groups = {}
  /** @type {(() => void)[]} */
  #undo = []
  /** @type {string | undefined} */
  #disk

  /**
   * With `directory`, the container can also throttle the disk of that directory, and count its reads.
   *
   * @param {{ memoryBytes: number, directory?: string }} limits
   * @throws {NoContainer}
   */
  static create({ memoryBytes, directory }) {
    const container = new Container()
    try {
      container.#makeGroups(directory === undefined ? ['memory'] : ['memory', 'io'])
      container.#limitMemory(memoryBytes)
      if (directory !== undefined) {
        container.#disk = diskOf(directory)
        // Version 1 counts the reads of a disk only after a rule has named it.
        container.throttle(undefined)
      }
      return container
    } catch (error) {
      container.close()
      if (error instanceof NoContainer) throw error
      throw new NoContainer(`The memory cannot be limited with a control group (${error.message}). ${remedy}`)
    }
  }

  /** The words to put before a command, so that it runs in the container. Its process keeps its id. */
  get prefix() {
    const files = new Set(Object.values(this.#groups).map(({ path }) => join(path, 'cgroup.procs')))
    const script = 'until [ "$1" = -- ]; do echo $$ >"$1" || exit; shift; done; shift; exec "$@"'
    return ['sh', '-c', script, 'sh', ...files, '--']
  }

  /**
   * Limits reads and writes to this speed each, also for running processes; undefined ends that. Version 1 does not
   * throttle the writes that the kernel makes in the background.
   *
   * @param {DiskSpeed | undefined} speed
   */
  throttle(speed) {
    if (this.#groups.io.version === 2) {
      const [iops, bytes] = [speed?.iops ?? 'max', speed?.bytesPerSecond ?? 'max']
      this.#write('io', 'io.max', `${this.#disk} riops=${iops} wiops=${iops} rbps=${bytes} wbps=${bytes}`)
      return
    }
    for (const way of ['read', 'write']) {
      this.#write('io', `blkio.throttle.${way}_iops_device`, `${this.#disk} ${speed?.iops ?? 0}`)
      this.#write('io', `blkio.throttle.${way}_bps_device`, `${this.#disk} ${speed?.bytesPerSecond ?? 0}`)
    }
  }

  /** The number of reads that the container has sent to the disk. */
  diskReads() {
    const { path, version } = this.#groups.io
    const [file, label] = version === 2 ? ['io.stat', '.*\\brios='] : ['blkio.throttle.io_serviced', 'Read ']
    return Number(new RegExp(`^${this.#disk} ${label}(\\d+)`, 'm').exec(textOf(join(path, file)))?.[1] ?? 0)
  }

  /** The number of processes that the kernel has killed for lack of memory. */
  memoryKills() {
    const { path, version } = this.#groups.memory
    const events = textOf(join(path, version === 2 ? 'memory.events' : 'memory.oom_control'))
    return Number(/^oom_kill (\d+)/m.exec(events)?.[1] ?? 0)
  }

  /** Removes the container's files from the page cache. No process may run in it. */
  dropPageCache() {
    if (this.#groups.memory.version === 1) this.#write('memory', 'memory.force_empty', 0)
    // The first write returns when the kernel has freed all that it can.
    else for (const bytes of [0, 'max']) this.#write('memory', 'memory.high', bytes)
  }

  /** All processes of the container must have ended. */
  close() {
    for (const undo of this.#undo.splice(0).reverse()) undo()
  }

  /** @param {('memory' | 'io')[]} controllers */
  #makeGroups(controllers) {
    const name = `varve-bench-${process.pid}-${++containersMade}`
    for (const controller of controllers) {
      const own = ownGroup(controller)
      if (own.version === 2) this.#undo.push(delegate(own.path, controller))
      const path = join(own.path, name)
      if (!existsSync(path)) {
        mkdirSync(path)
        this.#undo.push(() => rmdirSync(path))
      }
      this.#groups[controller] = { path, version: own.version }
    }
  }

  /** @param {number} bytes */
  #limitMemory(bytes) {
    const { path, version } = this.#groups.memory
    const [limit, swap] =
      version === 2 ? ['memory.max', 'memory.swap.max'] : ['memory.limit_in_bytes', 'memory.swappiness']
    this.#write('memory', limit, bytes)
    if (existsSync(join(path, swap))) this.#write('memory', swap, 0)
  }

  /**
   * @param {'memory' | 'io'} controller
   * @param {string} file
   * @param {string | number} value
   */
  #write(controller, file, value) {
    writeFileSync(join(this.#groups[controller].path, file), String(value), { flag: 'r+' })
  }
}
