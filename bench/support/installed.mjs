// The packages that are too large, or take too long to build, for `npm ci`. The first benchmark that needs one installs
// it into .cache/.

import { existsSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inRoot, run } from '../../scripts/support/project.mjs'

const packages = {
  'all-the-package-repos': { version: '2.0.3148', folder: 'registry', cost: '250 MB' },
  'better-sqlite3': { version: '12.11.1', folder: 'sqlite', cost: 'its build may take two minutes', isBuilt: true }
}

/** Installs the package unless it is there, and returns the folder that has its node_modules/. */
export function install(name) {
  const { version, folder, cost, isBuilt } = packages[name]
  const directory = inRoot('.cache', folder)
  if (existsSync(join(directory, 'node_modules', name))) return directory
  console.log(`Installing ${name} into .cache/${folder} (${cost}) …`)
  mkdirSync(directory, { recursive: true })
  writeFileSync(join(directory, 'package.json'), JSON.stringify({ private: true, dependencies: { [name]: version } }))
  const args = ['install', ...(isBuilt ? [] : ['--ignore-scripts']), '--no-audit', '--no-fund', '--loglevel=error']
  if (run('npm', args, { cwd: directory }) === 0) return directory
  rmSync(directory, { recursive: true, force: true })
  throw new Error(`npm could not install ${name}.`)
}
