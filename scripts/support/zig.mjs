// Cross-compiles the addon with the clang compiler of zig. zig has the C library and the C++ runtime of each target, so
// the addons run on old systems and do not need libstdc++. It caches object files, so a second build takes seconds.
import { spawn } from 'node:child_process'
import { mkdirSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { sources, writeUnits } from '../../native/sources.cjs'
import { canUnpack, unpack } from './downloads.mjs'
import { compilerFlags, nodeHeaders } from './gyp.mjs'
import { inRoot, root, scratch } from './project.mjs'
import { runtimeSource, windowsFlags } from './windows-runtime.mjs'

const download = `zig-${process.platform}-${process.arch}`
const cache = join(scratch, 'zig-cache')

export const hasZig = canUnpack(download)

/** The paths of the compiler, of the sources of its runtimes, and of its own licence. */
function toolchain() {
  const { directory, isFromMakers } = unpack(download)
  const at = (path) => join(directory, path)
  return isFromMakers
    ? { command: at('zig'), runtimes: at('lib'), licence: at('LICENSE') }
    : { command: at('bin/zig'), runtimes: at('lib/zig'), licence: at('LICENSE/zig/zig-source/LICENSE') }
}

/** The runtimes of which zig links code, or inlines headers, into the addon of a platform. */
function noticesOf({ runtimes, licence }, { os, libc }) {
  const at = (path) => join(runtimes, path)
  return {
    'libc++': at('libcxx/LICENSE.TXT'),
    'libc++abi': at('libcxxabi/LICENSE.TXT'),
    // macOS has the unwinder in its system library.
    ...(os !== 'mac' && { libunwind: at('libunwind/LICENSE.TXT') }),
    "zig's compiler-rt": licence,
    // compiler-rt has mathematical functions of musl on every platform.
    musl: at('libc/musl/COPYRIGHT'),
    ...(libc === 'glibc' && { 'the start-up code of glibc': at('libc/glibc/LICENSES') }),
    ...(os === 'win' && { 'mingw-w64': at('libc/mingw/COPYING') })
  }
}

/** Runs the compiler, which prints its errors itself. */
function run(command, args) {
  return new Promise((resolve, reject) => {
    const fail = (why) => reject(new Error(`the compiler ${why}`))
    spawn(command, args, { cwd: root, stdio: ['ignore', 'inherit', 'inherit'] })
      .on('error', (error) => fail(`did not start: ${error.message}`))
      .on('close', (status) => (status === 0 ? resolve() : fail(`exited with ${status}`)))
  })
}

// If the addon exported the symbols of its C++ runtime, those of the runtime in Node.js would replace them.
const exported = '{ global: napi_register_module_v1; node_api_module_get_api_version_v1; local: *; };\n'

function symbolFlags(os, folder) {
  // The functions of Node-API and libuv are found in the process that loads the addon.
  if (os === 'mac') return ['-Wl,-undefined,dynamic_lookup']
  if (os !== 'linux') return []
  const script = join(folder, 'exported.map')
  writeFileSync(script, exported)
  return [`-Wl,--version-script=${script}`]
}

/** The sources of the addon for a platform, with those that only these builds need. */
function sourcesFor({ os, arch }, folder) {
  const own = sources('', os === 'win' ? 'win32' : 'linux')
  const units = writeUnits(own, folder)
  if (os !== 'win') return units
  const runtime = join(folder, 'runtime.cc')
  writeFileSync(runtime, runtimeSource(arch, own))
  return [...units, runtime]
}

async function build(command, platform, folder, built) {
  const { os, triple } = platform
  const { compile, link } = compilerFlags(os)
  const includes = [nodeHeaders(), inRoot('node_modules', 'node-addon-api'), inRoot('native')]
  // zig defines an older version of Windows itself.
  const ofSystem = os === 'win' ? ['-U_WIN32_WINNT', ...windowsFlags] : []
  const flags = ['c++', '-target', triple, ...compile, ...ofSystem, ...includes.flatMap((path) => ['-I', path])]
  const linking = ['-shared', '-s', ...link, ...symbolFlags(os, folder), '-o', built]
  // One call for all sources: zig compiles them in parallel.
  await run(command, [...flags, ...linking, ...sourcesFor(platform, folder)])
}

/**
 * Builds the addon for one platform (an entry of `prebuilds`). Moves it to its path only when it is complete.
 *
 * @returns {Promise<Record<string, string>>} the licence file of each runtime in the addon
 */
export async function compileByZig(platform) {
  const { triple, path } = platform
  const objects = join(scratch, 'objects', triple)
  rmSync(objects, { recursive: true, force: true })
  mkdirSync(objects, { recursive: true })
  process.env.ZIG_GLOBAL_CACHE_DIR = cache
  process.env.ZIG_LOCAL_CACHE_DIR = cache
  const built = join(objects, basename(path))
  const zig = toolchain()
  await build(zig.command, platform, objects, built)
  mkdirSync(dirname(inRoot(path)), { recursive: true })
  renameSync(built, inRoot(path))
  rmSync(objects, { recursive: true })
  return noticesOf(zig, platform)
}
