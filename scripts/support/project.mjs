// Functions that most scripts use: paths in the project, and running commands.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'

export const root = resolve(import.meta.dirname, '..', '..')
export const inRoot = (...parts) => join(root, ...parts)
/** The directory for temporary files of the scripts, such as stamps and reports. git ignores it. */
export const scratch = inRoot('.setup')
export const inCi = Boolean(process.env.CI) && process.env.CI !== 'false'
/**
 * The exit code of a script that cannot do its work here, for example because a tool is missing. `.ci/run` reports it
 * as "not there".
 */
export const exitNotThere = 77

// npm passes the user's setting `allow-scripts` to its scripts as a variable, and an install refuses it in that form.
// Every npm that a script or a test starts still reads the setting from .npmrc.
delete process.env.npm_config_allow_scripts

export function ensureScratch() {
  mkdirSync(scratch, { recursive: true })
  return scratch
}

/**
 * Node.js parses the file of NODE_EXTRA_CA_CERTS at each start, and a system's bundle triples that time. With these
 * variables, only the calls of npm through `run` and `output` get the file, which they may need for their registry.
 */
export const certificatesOnlyForNpm = {
  NODE_EXTRA_CA_CERTS: undefined,
  VARVE_NPM_CA_CERTS: process.env.NODE_EXTRA_CA_CERTS
}

const environmentOf = (command) =>
  command === 'npm' ? { NODE_EXTRA_CA_CERTS: process.env.VARVE_NPM_CA_CERTS, ...process.env } : process.env

/** Runs a command, connected to this terminal. Returns its exit code, or 127 if it cannot be started. */
export function run(command, args, options = {}) {
  const env = { ...environmentOf(command), ...options.env }
  const result = spawnSync(command, args, { cwd: root, stdio: 'inherit', ...options, env })
  if (result.error) {
    console.error(`${command}: ${result.error.message}`)
    return 127
  }
  return result.status ?? 128
}

/** Runs a command. Returns its output as text, or undefined if it fails. */
export function output(command, args, options = {}) {
  const env = environmentOf(command)
  const result = spawnSync(command, args, { cwd: root, encoding: 'utf8', maxBuffer: 1 << 28, env, ...options })
  return result.status === 0 ? result.stdout : undefined
}

export const hasCommand = (command) =>
  output(command, ['--version'], { stdio: ['ignore', 'pipe', 'ignore'] }) !== undefined

export const toolPath = (name) => inRoot('node_modules', ...toolFiles[name].split('/'))

/** Runs a tool of node_modules directly. This is faster than npx, and never contacts the registry. */
export function runTool(name, args, options) {
  const path = toolPath(name)
  if (!existsSync(path)) {
    console.error(`${name} is not installed. Run "npm run build" first: it installs what the project needs.`)
    return 127
  }
  return run(process.execPath, [path, ...args], options)
}

const toolFiles = {
  biome: '@biomejs/biome/bin/biome',
  'cmake-js': 'cmake-js/bin/cmake-js',
  'node-gyp': 'node-gyp/bin/node-gyp.js',
  prebuildify: 'prebuildify/bin.js',
  'tsc-native': 'typescript-native/bin/tsc',
  vitest: 'vitest/vitest.mjs'
}

/**
 * All files below a directory whose name fulfils `passes`, as sorted paths relative to the root; [] if there is no such
 * directory.
 */
export function filesUnder(folder, passes) {
  if (!existsSync(inRoot(folder))) return []
  return readdirSync(inRoot(folder), { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile() && passes(entry.name))
    .map((entry) =>
      join(entry.parentPath, entry.name)
        .slice(root.length + 1)
        .replaceAll('\\', '/')
    )
    .filter((path) => !/(^|\/)(node_modules|build)\//.test(path))
    .sort()
}

/** The lines of a text file without comments and empty lines. */
export function readList(path) {
  if (!existsSync(path)) return []
  return readFileSync(path, 'utf8')
    .split('\n')
    .map((line) => line.replace(/(^|\s)#.*/, '').trim())
    .filter(Boolean)
}
