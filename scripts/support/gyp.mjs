// Flags and headers for builds without node-gyp. The flags come from native/varve.gypi, so that all builds use the same
// ones.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { copyHeaders, headersOf, localInstallation } from '../../native/headers.cjs'
import { inRoot, output, runTool, scratch } from './project.mjs'

// A gyp file is a Python literal, so Python converts it to JSON.
const print = 'import ast, json, sys; print(json.dumps(ast.literal_eval(open(sys.argv[1]).read())))'

/** The flags for one platform (`linux`, `mac` or `win`), in the syntax of clang and GCC. */
export function compilerFlags(os) {
  const text = output('python3', ['-c', print, inRoot('native', 'varve.gypi')])
  if (text === undefined) throw new Error('python3 could not read native/varve.gypi')
  const [target] = JSON.parse(text).targets
  const ofPlatform = target.conditions
    .filter(([condition]) => condition === `OS=="${os}"`)
    .map(([, settings]) => settings)
  const all = (name) => [target, ...ofPlatform].flatMap((settings) => settings[name] ?? [])
  return {
    compile: ['-fPIC', ...all('cflags'), ...all('cflags_cc'), ...all('defines').map((define) => `-D${define}`)],
    link: all('ldflags')
  }
}

/** Whether an installation has the headers for all platforms. The libuv of a distribution lacks those of other systems. */
function servesAllPlatforms(installation) {
  const headers = installation && headersOf(installation)
  return Boolean(headers) && ['win.h', 'darwin.h'].every((name) => existsSync(join(headers.libuv, 'uv', name)))
}

function downloadHeaders() {
  const folder = join(scratch, 'headers')
  if (runTool('node-gyp', ['install', '--ensure', `--devdir=${folder}`, '--silent']) !== 0) {
    throw new Error('node-gyp could not download the headers of Node.js')
  }
  return join(folder, process.versions.node)
}

/** The folder with the headers of Node-API and libuv, which are the same for every platform. */
export function nodeHeaders() {
  const local = localInstallation()
  const folder = join(scratch, 'headers', 'include')
  copyHeaders(servesAllPlatforms(local) ? local : downloadHeaders(), folder)
  return folder
}
