// Functions to test the package as users get it: to pack it, to install it into projects outside of this clone, and to
// run the quick start of the README there.
import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, statSync, symlinkSync, writeFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { readPackReport } from './npm-pack.mjs'
import { inRoot, output } from './project.mjs'

/** A check has failed. Scripts print only the message, without a stack trace. */
export class CheckError extends Error {}

const quiet = ['--loglevel=error', '--no-audit', '--no-fund']

/** Packs this clone with `npm pack`, whose hooks build the files that git does not contain. Describes the tarball. */
export function packPackage(folder) {
  // The errors of npm and of the hooks go to the terminal.
  const stdio = ['ignore', 'pipe', 'inherit']
  const args = ['pack', '--ignore-scripts=false', '--json', '--pack-destination', folder, ...quiet]
  const report = output('npm', args, { stdio })
  if (!report) throw new CheckError('npm pack failed')
  const { filename, files, size, unpackedSize } = readPackReport(report)
  return { path: join(folder, filename), files: files.map(({ path }) => path), size, unpackedSize }
}

/** Creates a project that contains only a package.json, and returns its path. */
export function makeProject(folder, manifest = {}) {
  mkdirSync(folder, { recursive: true })
  writeFileSync(join(folder, 'package.json'), `${JSON.stringify({ name: 'user', private: true, ...manifest })}\n`)
  return folder
}

/** Fills a directory for PATH with Node.js and a shell. So there is no compiler, no Python and no git. */
export function nodeOnly(folder) {
  mkdirSync(folder, { recursive: true })
  for (const [name, target] of [
    ['node', process.execPath],
    ['sh', '/bin/sh']
  ]) {
    if (!existsSync(join(folder, name))) symlinkSync(target, join(folder, name))
  }
  return folder
}

export const withPath = (...folders) => ({ ...process.env, PATH: folders.join(delimiter) })

// Lets the tools under test contact only the npm registry that this machine uses: they send no usage data, and Yarn
// does not use its own registry.
const registry = output('npm', ['config', 'get', 'registry'])?.trim()
const contacts = {
  DO_NOT_TRACK: '1',
  NEXT_TELEMETRY_DISABLED: '1',
  YARN_ENABLE_TELEMETRY: '0',
  ...(registry ? { yarn_registry: registry, YARN_NPM_REGISTRY_SERVER: registry } : {})
}

/** Runs a command in a project, and returns its output. If the command fails, throws an error with the output. */
export function runIn(folder, command, args, env = process.env) {
  const { status, stdout, stderr, error } = spawnSync(command, args, {
    cwd: folder,
    env: { ...env, ...contacts },
    encoding: 'utf8',
    // On Windows npm is a batch file, which only a shell can run.
    shell: process.platform === 'win32' && command === 'npm'
  })
  if (status === 0) return stdout
  throw new CheckError(`${command} ${args.join(' ')} failed in ${folder}:\n${error?.message ?? ''}${stdout}${stderr}`)
}

const program = /```js\n([\s\S]*?)```/.exec(readFileSync(inRoot('README.md'), 'utf8'))?.[1] ?? ''
const promised = [...program.matchAll(/^.*console\.log\(.*\/\/ (.*)$/gm)].map((match) => match[1])
if (promised.length === 0) throw new Error('the first program of README.md does not say what it prints')

/** What the README says that its quick start prints. */
export const quickStartOutput = promised.join('\n')

/** The quick start of the README as an ES module and as a CommonJS module, by file name. */
export const quickStarts = {
  'import.mjs': program,
  'require.cjs': `void (async () => {\n${program.replace(/import (.*) from ('.*')/, 'const $1 = require($2)')}})()\n`
}

/** Runs both quick starts in a project, and compares their output with the README. */
export function playQuickStarts(project) {
  for (const [name, text] of Object.entries(quickStarts)) {
    writeFileSync(join(project, name), text.replaceAll("'./data'", `'./data-${name}'`))
    const printed = runIn(project, process.execPath, [name]).trimEnd()
    if (printed !== quickStartOutput)
      throw new CheckError(`${name} printed\n${printed}\ninstead of\n${quickStartOutput}`)
  }
}

/** Reads the table under a heading of docs/start/install.md. Returns the code in its second column, by the first. */
export function documentedLines(heading) {
  const section = readFileSync(inRoot('docs', 'start', 'install.md'), 'utf8')
    .split(`\n## ${heading}\n`)[1]
    ?.split('\n## ')[0]
  const rows = section?.matchAll(/^\| ([^|]+) \| `(.*)` \|$/gm) ?? []
  return Object.fromEntries([...rows].map(([, name, line]) => [name, line]))
}

/** How many packages a project has installed, and their size in bytes. */
export function installedSize(project) {
  const modules = join(project, 'node_modules')
  const files = readdirSync(modules, { recursive: true, withFileTypes: true }).filter((entry) => entry.isFile())
  const bytes = files.reduce((sum, entry) => sum + statSync(join(entry.parentPath, entry.name)).size, 0)
  const isPackage = ({ name, parentPath }) =>
    name === 'package.json' && /\/node_modules\/(@[^/]+\/)?[^/@]+$/.test(parentPath)
  return { packages: files.filter(isPackage).length, bytes }
}

export const megabytes = (bytes) => `${(bytes / 1e6).toFixed(1)} MB`
export const seconds = (startedMs) => `${((performance.now() - startedMs) / 1000).toFixed(1)} s`
