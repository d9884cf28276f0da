// Compiles the addon with node-gyp, on all cores. It downloads the headers of Node.js only if this machine has none.
//
//   node node_modules/varve/native/build.cjs   in an installed package, for a platform without a prebuild
//   node native/build.cjs <directory>          with the binding.gyp of that directory, as the setup of a clone does
//
// It runs the node-gyp that the variable npm_config_node_gyp names, or else the one that comes with npm.
'use strict'
const { execSync, spawnSync } = require('node:child_process')
const { availableParallelism } = require('node:os')
const { localInstallation } = require('./headers.cjs')

/** npm sets the variable for each command that it runs. */
const nodeGyp =
  process.env.npm_config_node_gyp ||
  execSync('npm exec --call "node -p process.env.npm_config_node_gyp"', { encoding: 'utf8' }).trim()

// Windows also needs node.lib, which node-gyp finds only in a download of its own.
const installation = process.platform === 'win32' ? undefined : localInstallation()
const args = ['configure', 'build', '--release', '--loglevel=error', `--jobs=${availableParallelism()}`]
if (installation) args.push(`--nodedir=${installation}`)

const { status } = spawnSync(process.execPath, [nodeGyp, ...args], {
  cwd: process.argv[2] ?? __dirname,
  stdio: 'inherit'
})
process.exitCode = status ?? 1
