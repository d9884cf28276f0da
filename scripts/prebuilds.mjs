// npm run prebuilds: cross-compiles the addon for every platform, into prebuilds/, from where native/index.cjs loads
// it. Beside each addon it writes the notices of the runtimes that are linked into it.
//
//   node scripts/prebuilds.mjs                  all platforms
//   node scripts/prebuilds.mjs linux-x64-musl   only the named platforms
//   node scripts/prebuilds.mjs --native         only this machine's platform, with the installed compiler
//   node scripts/prebuilds.mjs --check          builds nothing; fails if a prebuild is missing, outdated or unsuitable
//
// The cross-compiler, zig, is downloaded for Linux and macOS. On other machines only --native works. Windows
// on x64 needs Debian's mingw-w64 as well.
import { existsSync } from 'node:fs'
import { availableParallelism } from 'node:os'
import { parseArgs } from 'node:util'
import { localInstallation } from '../native/headers.cjs'
import { binaryFaults } from './support/binary.mjs'
import { buildPrebuild } from './support/cross-compile.mjs'
import { helpIfAsked } from './support/help.mjs'
import { hasMingw } from './support/mingw.mjs'
import { isReleaseBuild, noticesPathOf, prebuildPath, prebuilds } from './support/prebuild.mjs'
import { inRoot, runTool } from './support/project.mjs'
import { hasZig } from './support/zig.mjs'

helpIfAsked(import.meta.url)

function faultsOf(name) {
  const { path, ...platform } = prebuilds[name]
  if (!existsSync(inRoot(path))) return [`${path} is missing`]
  if (!isReleaseBuild(path)) return [`${path} is not what "npm run prebuilds" makes of the present sources`]
  if (!existsSync(inRoot(noticesPathOf(path)))) return [`${noticesPathOf(path)} is missing`]
  return binaryFaults(inRoot(path), platform).map((fault) => `${path} ${fault}`)
}

function report(names) {
  const faults = names.flatMap(faultsOf)
  for (const fault of faults) console.error(`prebuilds: ${fault}`)
  return faults.length === 0 ? 0 : 1
}

function buildNatively() {
  const headers = process.platform === 'win32' ? undefined : localInstallation()
  const env = { JOBS: String(availableParallelism()), ...(headers ? { npm_config_nodedir: headers } : {}) }
  const args = ['--napi', '--strip', '--tag-libc', '--name', 'varve', '--cwd', inRoot('native'), '--out', inRoot()]
  const status = runTool('prebuildify', args, { env })
  if (status === 0) console.log(`prebuilds: ${prebuildPath()}`)
  return status
}

async function main() {
  const { values, positionals } = parseArgs({
    options: { native: { type: 'boolean' }, check: { type: 'boolean' } },
    allowPositionals: true
  })
  const unknown = positionals.find((name) => !(name in prebuilds))
  if (unknown)
    throw new Error(`there is no platform "${unknown}"; the platforms are ${Object.keys(prebuilds).join(', ')}`)
  const names = positionals.length > 0 ? positionals : Object.keys(prebuilds)
  if (values.check) return report(names)
  if (values.native) return buildNatively()
  if (!hasZig)
    throw new Error('the cross-compiler needs Linux or macOS; "npm run prebuilds -- --native" builds this platform')
  if (!hasMingw && names.includes('win32-x64'))
    throw new Error('win32-x64 needs g++-mingw-w64-x86-64-posix from Debian; other platforms can be built by name')
  for (const name of names) await buildPrebuild(name)
  return report(names)
}

try {
  process.exitCode = await main()
} catch (error) {
  console.error(`prebuilds: ${error.message}`)
  process.exitCode = 1
}
