// Prepares a clone. A step only runs if its inputs have changed, so a second run takes a fraction of a second and does
// not need the network.
//
//   node scripts/setup.mjs              everything
//   node scripts/setup.mjs vendor addon only the named steps
//
//   tools      installs the few packages that building and serving need
//   packages   installs all packages, those of tests and benchmarks too
//   vendor     copies the sources of LZ4, Zstandard and libaegis
//   addon      compiles the C++
//   modules    bundles the TypeScript into dist/, and adds Lua in WebAssembly
//   types      writes the declarations to dist/
import './support/node-version.mjs'
import { createHash } from 'node:crypto'
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { buildAddon } from './setup/addon.mjs'
import {
  compilerFiles,
  hasDeclarations,
  hasModules,
  pageFiles,
  sourceFiles,
  writeDeclarations,
  writeModules
} from './setup/dist.mjs'
import { withLock } from './setup/lock.mjs'
import { installPackages, manifestOf } from './setup/packages.mjs'
import { printDone, withProgress } from './setup/progress.mjs'
import { SetupError } from './setup/run.mjs'
import { copyVendored, hasVendored } from './setup/vendor.mjs'
import { helpIfAsked } from './support/help.mjs'
import { nativeFiles } from './support/prebuild.mjs'
import { ensureScratch, filesUnder, inRoot, scratch } from './support/project.mjs'

const platform = `${process.platform}-${process.arch}`

const installing = (title, stamp, manifest) => ({
  title,
  stamp: inRoot('node_modules', stamp),
  inputs: () => hashFiles(['package-lock.json'], [platform, JSON.stringify(manifest)]),
  complete: () => true,
  make: () => installPackages(manifest)
})

// A step is up to date if its results exist, and its stamp file has the hash of its inputs. The stamp is removed before
// the step starts, and written after it has ended, so an interrupted step runs again.
const steps = {
  tools: installing('installing the build tools', '.varve-tools', manifestOf({ isComplete: false })),
  packages: installing('installing all packages', '.varve-setup', manifestOf({ isComplete: true })),
  vendor: {
    title: 'copying the sources of libraries',
    stamp: join(scratch, 'vendor.stamp'),
    inputs: () => hashFiles(['scripts/setup/vendor.mjs']),
    complete: hasVendored,
    make: copyVendored
  },
  addon: {
    title: 'compiling C++',
    stamp: inRoot('build', '.varve-setup'),
    inputs: () => hashFiles(['binding.gyp', ...nativeFiles()], [platform, process.versions.node]),
    complete: () => existsSync(inRoot('build', 'Release', 'varve.node')),
    make: buildAddon
  },
  modules: {
    title: 'compiling TypeScript',
    stamp: join(scratch, 'modules.stamp'),
    inputs: () => hashFiles([...compilerFiles, ...sourceFiles(), ...pageFiles()]),
    complete: hasModules,
    make: writeModules
  },
  types: {
    title: 'writing declarations',
    stamp: join(scratch, 'types.stamp'),
    inputs: () => {
      const ofAddon = filesUnder('native', (name) => name.endsWith('.d.cts'))
      return hashFiles([...compilerFiles, ...ofAddon, ...sourceFiles()])
    },
    complete: hasDeclarations,
    make: writeDeclarations
  }
}

function hashFiles(paths, extra = []) {
  const hash = createHash('sha256')
  for (const text of extra) hash.update(`${text}\n`)
  for (const path of paths)
    hash
      .update(`${path}\n`)
      .update(readFileSync(inRoot(path)))
      .update('\n')
  return hash.digest('hex')
}

function isCurrent(name) {
  if (name === 'tools' && isCurrent('packages')) return true
  const step = steps[name]
  return existsSync(step.stamp) && step.complete() && readFileSync(step.stamp, 'utf8') === step.inputs()
}

async function runStep(name) {
  if (isCurrent(name)) return
  const step = steps[name]
  rmSync(step.stamp, { force: true })
  const inputs = step.inputs()
  await withProgress(step.title, step.make)
  mkdirSync(dirname(step.stamp), { recursive: true })
  writeFileSync(step.stamp, inputs)
}

async function setUp(names) {
  const inTurn = async (...order) => {
    for (const name of order) if (names.includes(name)) await runStep(name)
  }
  await inTurn('packages', 'tools', 'vendor')
  // The lock is held until both have ended, even if one fails.
  const results = await Promise.allSettled([inTurn('addon'), inTurn('modules', 'types')])
  const failure = results.find(({ status }) => status === 'rejected')
  if (failure) throw failure.reason
  printDone()
}

helpIfAsked(import.meta.url)
const requested = process.argv.slice(2)
const unknown = requested.filter((name) => !(name in steps))
if (unknown.length > 0) {
  console.error(`setup: there is no step "${unknown[0]}"; the steps are ${Object.keys(steps).join(', ')}.`)
  process.exit(2)
}
const names = requested.length > 0 ? requested : Object.keys(steps)
if (!names.every(isCurrent)) {
  try {
    ensureScratch()
    await withLock(join(scratch, 'lock'), () => setUp(names))
  } catch (error) {
    console.error(error instanceof SetupError ? `setup: ${error.message}` : error)
    process.exit(1)
  }
}
