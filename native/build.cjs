// Compiles the addon with node-gyp, on all cores. It downloads the headers of Node.js only if this machine has none.
//
//   node node_modules/varve/native/build.cjs   in an installed package, for a platform without a prebuild
//   node native/build.cjs <directory>          with the binding.gyp of that directory, as the setup of a clone does
//
// It runs the node-gyp that the variable npm_config_node_gyp names, or else the one that comes with npm.
'use strict'
const { execSync, spawnSync } = require('node:child_process')
const { existsSync, realpathSync } = require('node:fs')
const { availableParallelism } = require('node:os')
const { localInstallation } = require('./headers.cjs')

/** npm sets the variable for each command that it runs. */
const nodeGyp =
  process.env.npm_config_node_gyp ||
  execSync('npm exec --call "node -p process.env.npm_config_node_gyp"', { encoding: 'utf8' }).trim()

/**
 * An addon gets the libstdc++ that Node.js has loaded. A compiler from elsewhere, such as conda, may need a newer one, so
 * its own is linked into the addon.
 *
 * @returns {string[]}
 */
function runtimeFlags() {
  if (process.platform !== 'linux') return []
  const fileOf = (name) =>
    spawnSync(`${process.env.CXX || 'g++'} -print-file-name=${name}`, { shell: true, encoding: 'utf8' }).stdout.trim()
  const [shared, archive] = ['libstdc++.so', 'libstdc++.a'].map(fileOf)
  if (!existsSync(shared) || !existsSync(archive)) return []
  const loaded = process.report.getReport().sharedObjects.filter(existsSync)
  const isLoaded = loaded.some((path) => realpathSync(path) === realpathSync(shared))
  return isLoaded ? [] : ['-static-libstdc++', '-static-libgcc', '-Wl,--exclude-libs,ALL']
}

// Windows also needs node.lib, which node-gyp finds only in a download of its own.
const installation = process.platform === 'win32' ? undefined : localInstallation()
const args = ['configure', 'build', '--release', '--loglevel=error', `--jobs=${availableParallelism()}`]
if (installation) args.push(`--nodedir=${installation}`)

const { status } = spawnSync(process.execPath, [nodeGyp, ...args], {
  cwd: process.argv[2] ?? __dirname,
  env: { ...process.env, LDFLAGS: [process.env.LDFLAGS ?? '', ...runtimeFlags()].join(' ').trim() },
  stdio: 'inherit'
})
process.exitCode = status ?? 1
