// Installs packages that only some scripts need, and that are too large for `npm ci`: compilers, bundlers, package
// managers, and Node.js for Windows. Each is installed once: from npm below .setup/tools/, or from conda-forge in .cache/.
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { CondaEnvironment } from './conda.mjs'
import { ensureScratch, output } from './project.mjs'

/** The packages could not be installed. Scripts then exit with `exitNotThere`. */
export class Unreachable extends Error {}

/**
 * Installs the given packages (`name@version`) if necessary. Returns the directory whose node_modules/ has them.
 *
 * @param {string} name of the directory
 * @param {readonly string[]} packages
 * @param {readonly string[]} options further arguments of `npm install`
 */
export function fetchTools(name, packages, options = []) {
  const folder = join(ensureScratch(), 'tools', name)
  const stamp = join(folder, 'installed')
  const wanted = packages.join('\n')
  if (existsSync(stamp) && readFileSync(stamp, 'utf8') === wanted) return folder
  console.log(`fetching ${packages.join(', ')} …`)
  rmSync(folder, { recursive: true, force: true })
  const partial = `${folder}.${process.pid}`
  mkdirSync(partial, { recursive: true })
  writeFileSync(join(partial, 'package.json'), '{ "private": true }\n')
  const args = ['install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error']
  if (output('npm', [...args, ...options, ...packages], { cwd: partial }) === undefined) {
    rmSync(partial, { recursive: true, force: true })
    throw new Unreachable(`npm could not install ${packages.join(', ')}`)
  }
  writeFileSync(join(partial, 'installed'), wanted)
  try {
    renameSync(partial, folder)
  } catch (error) {
    if (!existsSync(stamp)) throw error
    // Another script has installed them meanwhile.
    rmSync(partial, { recursive: true })
  }
  return folder
}

/** The path of Node.js for Windows. It comes from conda-forge, unless NODE_WINDOWS names it. */
export function fetchWindowsNode() {
  if (process.env.NODE_WINDOWS) return resolve(process.env.NODE_WINDOWS)
  const environment = new CondaEnvironment('node-windows', ['nodejs=26'], ['--platform', 'win-64'])
  if (!environment.install())
    throw new Unreachable(
      'micromamba is missing, or could not install Node.js for Windows. Set NODE_WINDOWS to a node.exe.'
    )
  return join(environment.directory, 'node.exe')
}

/** Installs the newest GCC from conda-forge if there is none in the cache, and returns the path of its g++. */
export function fetchGcc() {
  const environment = new CondaEnvironment('gcc', ['gxx'])
  if (!environment.install()) throw new Unreachable('micromamba is missing, or could not install GCC')
  return join(environment.directory, 'bin/g++')
}
