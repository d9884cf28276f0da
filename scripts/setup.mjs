// Prepares a clone: installs the packages, copies the sources of libraries, builds the addon, and compiles the
// TypeScript. A step only runs if its inputs have changed, so a second run takes a fraction of a second and does not
// need the network.
//
//   node scripts/setup.mjs             all steps
//   node scripts/setup.mjs packages    only the named steps: packages, vendor, addon, types
//
// A step is up to date if its results exist, and its stamp file has the hash of its inputs. The stamp is removed before
// the step starts, and written after it has ended, so an interrupted step runs again.
import { createHash } from 'node:crypto'
import { cpSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { withLock } from './support/lock.mjs'
import { nativeFiles } from './support/prebuild.mjs'
import {
  ensureScratch,
  filesUnder,
  hasCommand,
  inRoot,
  localNodeDirectory,
  run,
  runTool,
  scratch
} from './support/project.mjs'
import { copyVendored, hasVendored } from './support/vendor.mjs'

class SetupError extends Error {}

const sourceFiles = () =>
  ['lib', 'server'].flatMap((folder) => filesUnder(folder, (name) => /(?<!\.d)\.ts$/.test(name)))
/** The files of the console's page, which browsers get as they are. */
const pageFiles = () => filesUnder('server/http/console/page', () => true)
const builtFile = (source, extension = '.js') => inRoot('dist', source.replace(/\.ts$/, extension))
const builtAddon = inRoot('build', 'Release', 'varve.node')
const compilerInputs = [
  'tsconfig.json',
  'package.json',
  'native/index.d.cts',
  'native/ports.d.cts',
  'native/recovery.d.cts',
  'native/structures.d.cts',
  'scripts/support/commonjs.mjs'
]
const platform = () => `${process.platform}-${process.arch}`

const steps = {
  packages: {
    title: 'installing packages (npm ci --ignore-scripts)',
    stamp: inRoot('node_modules', '.varve-setup'),
    inputs: () => hashFiles(['package.json', 'package-lock.json'], [platform()]),
    complete: () => existsSync(inRoot('node_modules')),
    make: installPackages
  },
  vendor: {
    title: 'copying the sources of libraries',
    stamp: join(scratch, 'vendor.stamp'),
    inputs: () => hashFiles(['package-lock.json', 'scripts/support/vendor.mjs']),
    complete: hasVendored,
    make: copyVendored
  },
  addon: {
    title: 'building the addon (node-gyp)',
    stamp: inRoot('build', '.varve-setup'),
    inputs: () => hashFiles(['binding.gyp', ...nativeFiles()], [platform(), process.versions.node]),
    complete: () => existsSync(builtAddon),
    make: buildAddon
  },
  types: {
    title: 'compiling TypeScript (tsc)',
    stamp: join(scratch, 'dist.stamp'),
    inputs: () => hashFiles([...compilerInputs, ...sourceFiles(), ...pageFiles()]),
    complete: () =>
      [...[...sourceFiles(), ...pageFiles()].map((source) => builtFile(source)), inRoot('dist/lib/index.cjs')].every(
        existsSync
      ),
    make: compileTypes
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

function isCurrent(step) {
  return existsSync(step.stamp) && step.complete() && readFileSync(step.stamp, 'utf8') === step.inputs()
}

function installPackages() {
  const npm = process.platform === 'win32' ? 'npm.cmd' : 'npm'
  const args = ['ci', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', '--loglevel=error']
  if (run(npm, args, { shell: process.platform === 'win32' }) !== 0) {
    throw new SetupError('npm ci failed. The first run in a clone needs the npm registry; later runs do not.')
  }
}

function checkTools() {
  if (process.platform === 'win32') return
  const missing = ['python3', 'make'].filter((tool) => !hasCommand(tool))
  const compiler = process.env.CXX?.split(' ')[0] ?? ['g++', 'clang++', 'c++'].find(hasCommand)
  if (!compiler || !hasCommand(compiler)) missing.push('a C++ compiler (g++ 10 or newer, or clang++)')
  if (missing.length === 0) return
  const hint = process.platform === 'darwin' ? 'xcode-select --install' : 'apt-get install -y python3 make g++'
  throw new SetupError(`The addon is built from source, and ${missing.join(' and ')} cannot be found. Try: ${hint}`)
}

function buildAddon() {
  checkTools()
  const directory = localNodeDirectory()
  const headers = directory ? [`--nodedir=${directory}`] : []
  const args = ['configure', 'build', '--release', '--silent', '-j', '2', ...headers]
  const status = runTool('node-gyp', args)
  if (status !== 0) {
    throw new SetupError(
      'The addon did not build; the compiler says why above. It needs C++20 (g++ 10 or newer) and, once, the headers of Node.js.'
    )
  }
}

async function compileTypes() {
  // tsc records which files it has already written. If some of them are missing, that record is wrong.
  if (!steps.types.complete()) rmSync(join(scratch, 'dist.tsbuildinfo'), { force: true })
  if (runTool('tsc', ['-p', 'tsconfig.json', '--pretty', 'false']) !== 0)
    throw new SetupError('TypeScript did not compile; see above.')
  const { writeCommonJs } = await import('./support/commonjs.mjs')
  for (const file of pageFiles()) cpSync(inRoot(file), builtFile(file))
  const wanted = new Set([
    ...pageFiles().map((file) => builtFile(file)),
    ...sourceFiles().flatMap((source) => [builtFile(source), builtFile(source, '.d.ts')]),
    ...writeCommonJs()
  ])
  for (const path of filesUnder('dist', () => true)) if (!wanted.has(inRoot(path))) rmSync(inRoot(path))
}

async function setUp(names) {
  for (const name of names) {
    const step = steps[name]
    if (isCurrent(step)) continue
    const start = performance.now()
    console.log(`setup: ${step.title} …`)
    rmSync(step.stamp, { force: true })
    const inputs = step.inputs()
    await step.make()
    mkdirSync(dirname(step.stamp), { recursive: true })
    writeFileSync(step.stamp, inputs)
    console.log(`setup: ${name} done in ${((performance.now() - start) / 1000).toFixed(1)} s`)
  }
}

const requested = process.argv.slice(2)
const unknown = requested.filter((name) => !(name in steps))
if (unknown.length > 0) {
  console.error(`setup: there is no step "${unknown[0]}"; the steps are ${Object.keys(steps).join(', ')}.`)
  process.exit(2)
}
const names = requested.length > 0 ? requested : Object.keys(steps)
if (!names.every((name) => isCurrent(steps[name]))) {
  try {
    ensureScratch()
    await withLock(join(scratch, 'lock'), () => setUp(names))
  } catch (error) {
    console.error(error instanceof SetupError ? `setup: ${error.message}` : error)
    process.exit(1)
  }
}
