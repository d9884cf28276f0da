// Installs redis-py from PyPI into .cache/, because the version of Debian is several years old.
import { spawnSync } from 'node:child_process'
import { existsSync, renameSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { root } from '../../../support/varve.ts'

const version = '8.1.0'
const directory = join(root, '.cache', `redis-py-${version}`)

export const pythonEnv = { ...process.env, PYTHONPATH: directory }

/** Returns false if it cannot be installed. */
export function installRedisPy(): boolean {
  if (existsSync(directory)) return true
  const draft = `${directory}.${process.pid}`
  const args = ['-m', 'pip', 'install', '--quiet', '--retries', '1', '--target', draft, `redis==${version}`]
  try {
    if (spawnSync('python3', args).status === 0) renameSync(draft, directory)
  } catch (error) {
    // Another test file may have installed it meanwhile.
    if (!existsSync(directory)) throw error
  } finally {
    rmSync(draft, { recursive: true, force: true })
  }
  return existsSync(directory)
}
