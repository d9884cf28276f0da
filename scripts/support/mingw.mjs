// Cross-compiles the addon for Windows on x64 with mingw-w64. The C++ runtime is linked into it.
import { execFile } from 'node:child_process'
import { copyFileSync, existsSync, mkdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { availableParallelism } from 'node:os'
import { dirname, join, relative } from 'node:path'
import { promisify } from 'node:util'
import { sources, writeUnits } from '../../native/sources.cjs'
import { compilerFlags, nodeHeaders } from './gyp.mjs'
import { hasCommand, inRoot, root, scratch } from './project.mjs'
import { runtimeSource, windowsFlags } from './windows-runtime.mjs'

const require = createRequire(import.meta.url)
const execute = promisify(execFile)

const compiler = 'x86_64-w64-mingw32-g++-posix'
const objects = join(scratch, 'windows', 'objects')

export const hasMingw = hasCommand(compiler)

/** Debian installs these files with the compiler. */
const licences = {
  'libstdc++ and libgcc, under the GCC Runtime Library Exception': '/usr/share/doc/gcc-mingw-w64-base/copyright',
  'mingw-w64 and winpthreads': '/usr/share/doc/mingw-w64-common/copyright'
}

/**
 * Builds the addon at `path`. Objects are kept, so that a later build compiles only changed sources.
 *
 * @returns {Promise<Record<string, string>>} the licence file of each runtime in the addon
 */
export async function compileByMingw({ path }) {
  mkdirSync(objects, { recursive: true })
  const includes = [inRoot('native'), inRoot(require('node-addon-api').include_dir), nodeHeaders()]
  const flags = [...compilerFlags('win').compile, ...windowsFlags, ...includes.map((folder) => `-I${folder}`)]
  const flagsFile = join(objects, 'flags')
  writeWhenChanged(flagsFile, flags.join('\n'))
  const compile = async (args, result) => {
    if (isOutdated(result, flagsFile)) await run([...flags, ...args, '-MD', '-MF', `${result}.d`, '-o', result])
  }

  const ofWindows = sources('', 'win32')
  const runtime = join(objects, 'runtime.cc')
  writeWhenChanged(runtime, runtimeSource('x64', ofWindows))
  const made = await inParallel([...writeUnits(ofWindows, join(objects, 'units')), runtime], async (source) => {
    const object = join(objects, `${relative(root, source).replaceAll(/[\\/]/g, '-')}.o`)
    await compile(['-c', source], object)
    return object
  })
  const built = join(objects, 'varve.node')
  await run(['-shared', '-static', '-s', '-Wl,--gc-sections', '-o', built, ...made])
  mkdirSync(dirname(inRoot(path)), { recursive: true })
  copyFileSync(built, inRoot(path))
  return licences
}

function writeWhenChanged(path, text) {
  if (!existsSync(path) || readFileSync(path, 'utf8') !== text) writeFileSync(path, text)
}

/** Whether the flags, or a file that the compiler read, have changed since it wrote `result`. */
function isOutdated(result, flagsFile) {
  if (!existsSync(result) || !existsSync(`${result}.d`)) return true
  const [, ...read] = readFileSync(`${result}.d`, 'utf8')
    .trim()
    .split(/[\s\\]+/)
  const { mtimeMs } = statSync(result)
  return [flagsFile, ...read].some((path) => !existsSync(path) || statSync(path).mtimeMs > mtimeMs)
}

async function run(args) {
  const { stderr } = await execute(compiler, args, { cwd: root, maxBuffer: 1 << 26 }).catch((error) => {
    throw new Error(`${compiler} failed:\n${error.stderr || error.message}`)
  })
  if (stderr) process.stderr.write(stderr)
}

async function inParallel(items, work) {
  const results = []
  let next = 0
  const take = async () => {
    while (next < items.length) {
      const index = next++
      results[index] = await work(items[index])
    }
  }
  await Promise.all(Array.from({ length: availableParallelism() }, take))
  return results
}
