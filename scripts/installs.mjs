// Installs the tarball with each command of docs/start/install.md, and runs the quick start.
//
//   node scripts/installs.mjs                  all of it
//   node scripts/installs.mjs Yarn pnpm        only the checks with one of these words in their title
//
// The package managers come from the npm registry. Exits with 77 if they cannot be installed.
import { copyFileSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { runChecks } from './support/checks.mjs'
import { helpIfAsked } from './support/help.mjs'
import {
  documentedLines,
  installedSize,
  makeProject,
  megabytes,
  nodeOnly,
  packPackage,
  playQuickStarts,
  runIn,
  withPath
} from './support/package.mjs'
import { root } from './support/project.mjs'
import { fetchTools } from './support/tools.mjs'

helpIfAsked(import.meta.url)

const work = mkdtempSync(join(tmpdir(), 'varve-installs-'))
const tarball = packPackage(work).path
const clone = join(work, 'varve.git')

/** Returns a function that installs a package manager, and returns the path of its program. */
const manager = (name, version, file) => () =>
  join(fetchTools(`${name}-${version}`, [`${name}@${version}`]), 'node_modules', name, file)
const managers = {
  npm11: manager('npm', '11', 'bin/npm-cli.js'),
  npm12: manager('npm', '12', 'bin/npm-cli.js'),
  pnpm: manager('pnpm', '12', 'bin/pnpm.mjs'),
  yarn: manager('yarn', '1', 'bin/yarn.js'),
  berry: manager('@yarnpkg/cli-dist', '4', 'bin/yarn.js')
}

const berryFiles = { '.yarnrc.yml': 'nodeLinker: node-modules\nenableTelemetry: false\n', 'yarn.lock': '' }

/** The checks of each command in docs/start/install.md, by the command's name in the table "Commands". */
const trials = {
  npm: [
    ['npm 11, tarball', { by: 'npm11', options: ['--ignore-scripts'] }],
    ['npm 12, tarball', { by: 'npm12', options: ['--ignore-scripts'] }]
  ],
  pnpm: [['pnpm, tarball', { by: 'pnpm' }]],
  'Yarn 1': [['Yarn 1, tarball', { by: 'yarn' }]],
  'Yarn 2 and later': [['Yarn 4, tarball', { by: 'berry', files: berryFiles }]],
  'npm, from git': [['npm 11, git', { by: 'npm11', fromGit: true }]],
  'npm 12, from git': [['npm 12, git', { by: 'npm12', fromGit: true }]]
}

/**
 * Runs an install command in an empty project, then the quick start. PATH has a compiler, Python and git only if the
 * package comes from a git URL, because npm then builds it.
 */
function install(title, command, { by, options = [], files = {}, fromGit = false }) {
  const file = managers[by]()
  if (fromGit && !existsSync(clone)) runIn(work, 'git', ['clone', '--quiet', '--bare', root, clone])
  const project = makeProject(join(work, title.replace(', ', '-')))
  copyFileSync(tarball, join(project, 'varve.tgz'))
  for (const [path, text] of Object.entries(files)) writeFileSync(join(project, path), text)
  const line = [command, ...options].join(' ')
  const args = line.replace('<git URL>', `git+file://${clone}`).split(' ').slice(1)
  const path = withPath(nodeOnly(join(work, 'bin')), ...(fromGit ? [process.env.PATH] : []))
  const startedMs = performance.now()
  runIn(project, process.execPath, [file, ...args], path)
  const took = (performance.now() - startedMs) / 1000
  playQuickStarts(project)
  const { packages, bytes } = installedSize(project)
  return `${line}: ${took.toFixed(1)} s, ${packages} packages, ${megabytes(bytes)}`
}

const checks = {}
for (const [name, command] of Object.entries(documentedLines('Commands'))) {
  if (!(name in trials)) throw new Error(`nothing here tries "${command}" of docs/start/install.md`)
  for (const [title, how] of trials[name]) checks[title] = () => install(title, command, how)
}

try {
  runChecks('installs', checks, process.argv.slice(2))
} finally {
  rmSync(work, { recursive: true, force: true })
}
