// The packages that are too large for `npm ci`. The first benchmark that needs one installs it below .setup/tools/.
// No install script of a package runs.

import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join } from 'node:path'
import { scratch } from '../../scripts/support/project.mjs'
import { fetchTools } from '../../scripts/support/tools.mjs'
import { isTrial } from './trial.mjs'

/** @type {Record<string, { version: string, folder: string }>} */
const packages = {
  'better-sqlite3': { version: '13.3.0', folder: 'sqlite' },
  'rocksdb-native': { version: '3.21.2', folder: 'rocksdb-native' },
  '@harperfast/rocksdb-js': { version: '2.18.0', folder: 'rocksdb-js' }
}

/**
 * The directory of a package, which may be missing. Any name that is not listed above is a development package.
 *
 * @param {string} name
 */
export const directoryOf = (name) =>
  join(scratch, ...(name in packages ? ['tools', packages[name].folder] : ['..']), 'node_modules', name)

/** @param {string} name */
const isInstalled = (name) => existsSync(join(directoryOf(name), 'package.json'))

/**
 * Installs the package unless it is there, and returns the folder that has its node_modules/.
 *
 * @param {string} name
 */
export function install(name) {
  const { version, folder } = packages[name]
  return fetchTools(folder, [`${name}@${version}`])
}

/**
 * Installs the package if necessary, except in a trial. Returns whether it is there.
 *
 * @param {string} name
 */
export function provide(name) {
  if (name in packages && !isTrial()) install(name)
  return isInstalled(name)
}

/** @param {string} name */
export function load(name) {
  if (!provide(name)) throw new Error(`${name} is not installed. Run the benchmark once without --trial.`)
  return createRequire(join(directoryOf(name), 'package.json'))(name)
}
