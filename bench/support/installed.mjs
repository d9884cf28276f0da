// The packages that are too large, or take too long to build, for `npm ci`. The first benchmark that needs one installs
// it below .setup/tools/. No install script of a package runs.

import { existsSync } from 'node:fs'
import { createRequire } from 'node:module'
import { availableParallelism } from 'node:os'
import { join } from 'node:path'
import { localInstallation } from '../../native/headers.cjs'
import { runTool, scratch } from '../../scripts/support/project.mjs'
import { fetchTools } from '../../scripts/support/tools.mjs'
import { isTrial } from './trial.mjs'

/**
 * `addon` is the file that compiling the package makes.
 *
 * @type {Record<string, { version: string, folder: string, addon?: string }>}
 */
const packages = {
  // Its addon fits only one major version of Node.js.
  'better-sqlite3': {
    version: '12.11.1',
    folder: `sqlite-${process.versions.modules}`,
    addon: 'build/Release/better_sqlite3.node'
  },
  'rocksdb-native': { version: '3.18.1', folder: 'rocksdb-native' },
  '@harperfast/rocksdb-js': { version: '2.15.0', folder: 'rocksdb-js' }
}

/**
 * The directory of a package, which may be missing. Any name that is not listed above is a development package.
 *
 * @param {string} name
 */
export const directoryOf = (name) =>
  join(scratch, ...(name in packages ? ['tools', packages[name].folder] : ['..']), 'node_modules', name)

/** @param {string} name */
const isInstalled = (name) => existsSync(join(directoryOf(name), packages[name]?.addon ?? 'package.json'))

/** @param {string} name */
function compile(name) {
  console.log(`Compiling ${name}, which may take some minutes …`)
  const headers = process.platform === 'win32' ? undefined : localInstallation()
  const args = ['rebuild', '--release', '--silent', `--jobs=${availableParallelism()}`]
  if (headers) args.push(`--nodedir=${headers}`)
  if (runTool('node-gyp', args, { cwd: directoryOf(name), stdio: ['ignore', 'ignore', 'inherit'] }) !== 0)
    throw new Error(`node-gyp could not compile ${name}.`)
}

/**
 * Installs the package unless it is there, and returns the folder that has its node_modules/.
 *
 * @param {string} name
 */
export function install(name) {
  const { version, folder } = packages[name]
  const directory = fetchTools(folder, [`${name}@${version}`])
  if (!isInstalled(name)) compile(name)
  return directory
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
