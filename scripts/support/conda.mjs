// Installs programs that only checks and tests need, from conda-forge into .cache/.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, resolve } from 'node:path'
import { hasCommand, inRoot, run } from './project.mjs'

export class CondaEnvironment {
  #packages
  #options

  /** `options` are further arguments of `micromamba create`. */
  constructor(name, packages, options = []) {
    this.directory = resolve(process.env.VARVE_CHECK_CACHE || inRoot('.cache'), name)
    this.#packages = packages
    this.#options = options
  }

  /** Installs the packages if necessary, or waits for the process that does. Returns false if micromamba is missing or fails. */
  install() {
    const stamp = join(this.directory, 'installed')
    const wanted = this.#packages.join(', ')
    const isInstalled = () => existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted
    if (isInstalled()) return true
    if (!hasCommand('micromamba')) return false
    return whileLocked(`${this.directory}.lock`, () => {
      if (isInstalled()) return true
      console.log(`Installing ${wanted} into ${this.directory} …`)
      rmSync(this.directory, { recursive: true, force: true })
      const source = ['--override-channels', '--channel', 'conda-forge', ...this.#options]
      const args = ['create', '--yes', '--quiet', '--prefix', this.directory, ...source, ...this.#packages]
      if (run('micromamba', args) !== 0) return false
      writeFileSync(stamp, wanted)
      return true
    })
  }
}

/** The lock is a file with the id of its process. That of a process which has ended is taken over. */
function whileLocked(path, work) {
  mkdirSync(dirname(path), { recursive: true })
  while (!tryLock(path)) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 200)
  try {
    return work()
  } finally {
    rmSync(path, { force: true })
  }
}

function tryLock(path) {
  try {
    writeFileSync(path, String(process.pid), { flag: 'wx' })
    return true
  } catch (error) {
    if (error.code !== 'EEXIST') throw error
  }
  try {
    process.kill(Number(readFileSync(path, 'utf8')), 0)
  } catch (error) {
    if (error.code === 'ESRCH') rmSync(path, { force: true })
  }
  return false
}
