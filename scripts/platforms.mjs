// Tests the prebuilt addons of a tarball on every platform that this machine can run or emulate. Each platform runs the
// scenarios of test/scenarios and the program test/runtimes/library.mjs, and writes a data directory. Then each
// platform opens the data directories of all platforms.
//
//   node scripts/platforms.mjs                    all of them
//   node scripts/platforms.mjs linux-arm64-glibc  only the named ones
//   node scripts/platforms.mjs here               the platform of this machine
//   … --tarball=varve.tgz                         with a tarball that exists already
//
// It takes files from dist/ of this clone, so run "node scripts/setup.mjs packages modules" first.
// The tarball must contain the prebuilds of these platforms (npm run prebuilds). Exits with 77 if a runtime is missing,
// or if it cannot be downloaded.
import { cpSync, existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { runChecks } from './support/checks.mjs'
import { helpIfAsked } from './support/help.mjs'
import { CheckError, makeProject, packPackage, runIn, seconds } from './support/package.mjs'
import { prebuildPath, prebuilds } from './support/prebuild.mjs'
import { inRoot } from './support/project.mjs'
import { runtimes } from './support/runtimes.mjs'
import { Unreachable } from './support/tools.mjs'

helpIfAsked(import.meta.url)

const { values: options, positionals } = parseArgs({ options: { tarball: { type: 'string' } }, allowPositionals: true })
const names = positionals.length > 0 ? positionals : Object.keys(runtimes).filter((name) => name !== 'here')
const work = mkdtempSync(join(tmpdir(), 'varve-platforms-'))

const pathOf = (name) => (name === 'here' ? prebuildPath() : prebuilds[name].path)

/**
 * Installs the tarball into a project. Copies the interpreter of test/scenarios so that it imports the installed
 * package.
 */
function prepare() {
  const tarball = options.tarball ? resolve(options.tarball) : packPackage(work).path
  const project = makeProject(join(work, 'user'), { type: 'module' })
  runIn(project, 'npm', ['install', '--ignore-scripts', '--prefer-offline', '--no-audit', '--no-fund', tarball])
  const absent = names.filter((name) => !existsSync(join(project, 'node_modules', 'varve', pathOf(name))))
  if (absent.length > 0)
    throw new CheckError(`the tarball has no addon for ${absent.join(', ')}; see "npm run prebuilds"`)
  // The interpreter imports single modules. The package has their code, but not the files that export it by module.
  const installed = join(project, 'node_modules', 'varve', 'dist', 'lib')
  cpSync(inRoot('dist', 'lib'), installed, { recursive: true, force: false })
  const language = inRoot('test', 'support', 'scenario')
  mkdirSync(join(project, 'scenario'))
  for (const file of readdirSync(language)) {
    const text = readFileSync(join(language, file), 'utf8')
      .replaceAll("'#native'", "'../node_modules/varve/native/index.cjs'")
      .replaceAll(/'(?:\.\.\/){3}lib\/(.*)\.ts'/g, "'../node_modules/varve/dist/lib/$1.js'")
    writeFileSync(join(project, 'scenario', file), text)
  }
  for (const file of ['play.mjs', 'exchange.mjs']) cpSync(inRoot('scripts', 'platforms', file), join(project, file))
  cpSync(inRoot('test', 'runtimes', 'library.mjs'), join(project, 'library.mjs'))
  return project
}

function runOn(name, project, args) {
  const { command, env, missing } = runtimes[name]()
  if (missing) throw new Unreachable(`${name} needs Debian's ${missing}`)
  return runIn(project, command[0], [...command.slice(1), ...args], { ...process.env, ...env })
}

function tryPlatform(name, project, expected) {
  const startedMs = performance.now()
  const printed = runOn(name, project, ['play.mjs', inRoot('test', 'scenarios')])
  const uses = runOn(name, project, ['library.mjs']).match(/^ok /gm)?.length
  runOn(name, project, ['exchange.mjs', 'write', `data-${name}`])
  if (printed !== (expected ?? printed))
    throw new CheckError(`it leaves other files than ${names[0]}:\n${printed}instead of\n${expected}`)
  const scenarios = printed.trim().split('\n').length
  return { printed, found: `${scenarios} scenarios, ${uses} uses of the library, ${seconds(startedMs)}` }
}

try {
  const project = prepare()
  const checks = {}
  let printed
  for (const name of names)
    checks[name] = () => {
      const result = tryPlatform(name, project, printed)
      printed ??= result.printed
      return result.found
    }
  for (const writer of names)
    checks[`what ${writer} wrote opens on ${names.join(', ')}`] = () => {
      if (!existsSync(join(project, `data-${writer}`))) throw new Unreachable(`${writer} has written nothing`)
      for (const reader of names) runOn(reader, project, ['exchange.mjs', 'check', `data-${writer}`])
    }
  runChecks('platforms', checks)
} finally {
  rmSync(work, { recursive: true, force: true })
}
