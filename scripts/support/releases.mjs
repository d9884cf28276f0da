// The released versions of varve, and their builds in the cache. The tests of upgrades and the benchmark `regressions`
// run the last one beside this checkout. The others make the archives of test/fixtures/.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join, resolve } from 'node:path'
import { withLock } from '../setup/lock.mjs'
import { inRoot, output, run } from './project.mjs'

/**
 * @typedef {object} Release
 * @property {string} version
 * @property {string} commit
 * @property {number} format The newest data format that it writes.
 * @property {number} clusterVersion The newest cluster version that it knows.
 * @property {string[]} tools The development packages that its build needs.
 * @property {string[]} steps The steps of its scripts/setup.mjs that make it run, after the packages are installed.
 */

const withTsc = ['node-gyp', 'typescript', '@types/node']
const withRolldown = ['node-gyp', 'rolldown', 'tar', 'uplot', 'wasmoon-lua5.1']

/** @type {readonly Release[]} */
export const releases = [
  {
    version: '0.1.0',
    commit: '817610f1f07cee2b4739ae6fbaede748ade755fd',
    format: 1,
    clusterVersion: 1,
    tools: withTsc,
    steps: ['addon', 'types']
  },
  {
    version: '0.2.0',
    commit: '07e1ac3fd2dc1da123dbf90064a5d4806fdb3278',
    format: 2,
    clusterVersion: 2,
    tools: [...withTsc, 'lmdb', 'tar'],
    steps: ['vendor', 'addon', 'types']
  },
  {
    version: '0.3.0',
    commit: 'c1a56ded2f48bd372c387650291b323f8595a24a',
    format: 3,
    clusterVersion: 4,
    tools: [...withRolldown, 'typescript'],
    steps: ['vendor', 'addon', 'modules']
  },
  {
    version: '0.4.0',
    commit: '1a83d3b23fa6cde52494c3f36fdfbe2eb35fb303',
    format: 4,
    clusterVersion: 5,
    tools: withRolldown,
    steps: ['vendor', 'addon', 'modules']
  },
  {
    version: '0.5.0',
    commit: '7f00269b1d974628c8a97bf58a59ee1cf99a48e5',
    format: 5,
    clusterVersion: 6,
    tools: withRolldown,
    steps: ['vendor', 'addon', 'modules']
  },
  {
    version: '0.6.0',
    commit: '4e6b597448ed7ace46db89af865e3d9298f86f16',
    format: 5,
    clusterVersion: 7,
    tools: [...withRolldown, '@jridgewell/sourcemap-codec'],
    steps: ['vendor', 'addon', 'modules']
  },
  {
    version: '0.7.0',
    commit: '9c98f58a28f4c0def22d4d1906706cb0e2938f2e',
    format: 5,
    clusterVersion: 7,
    tools: [...withRolldown, '@jridgewell/sourcemap-codec'],
    steps: ['vendor', 'addon', 'modules']
  },
  {
    version: '0.8.0',
    commit: '74eb58fdeb1af50d7305e5f4c7a9f83984e5a96e',
    format: 5,
    clusterVersion: 7,
    tools: [...withRolldown, '@jridgewell/sourcemap-codec'],
    steps: ['vendor', 'addon', 'modules']
  },
  {
    version: '0.9.0',
    commit: '1b9da5029d15e70708919a0c8a2a0346093a642b',
    format: 6,
    clusterVersion: 8,
    tools: [...withRolldown, '@jridgewell/sourcemap-codec'],
    steps: ['vendor', 'addon', 'modules']
  }
]

export const lastRelease = /** @type {Release} */ (releases.at(-1))

/** A release cannot be built. The message says what to do. */
export class ReleaseError extends Error {}

/** @param {string} version */
export function releaseOf(version) {
  const release = releases.find((one) => one.version === version)
  if (release) return release
  throw new ReleaseError(
    `There is no release ${version}. The releases are ${releases.map((one) => one.version).join(', ')}.`
  )
}

/**
 * Describes a released version, or any commit that builds as the last release does.
 *
 * @param {string} name
 * @returns {Release | undefined} undefined if the name is neither
 */
export function buildableOf(name) {
  const commit =
    releases.find(({ version }) => version === name)?.commit ??
    output('git', ['rev-parse', '--verify', '--quiet', '--end-of-options', `${name}^{commit}`])?.trim()
  if (commit === undefined) return undefined
  return releases.find((one) => one.commit === commit) ?? { ...lastRelease, version: commit.slice(0, 8), commit }
}

/**
 * The addon uses only Node-API, so one build serves all versions of Node.js.
 *
 * @param {Release} release
 */
export const directoryOf = ({ version }) =>
  resolve(
    process.env.VARVE_CHECK_CACHE || inRoot('.cache'),
    'releases',
    `${version}-${process.platform}-${process.arch}`
  )

/** @param {Release} release */
const stampOf = (release) => join(directoryOf(release), 'commit')

/** @param {Release} release */
export const isBuilt = (release) =>
  existsSync(stampOf(release)) && readFileSync(stampOf(release), 'utf8') === release.commit

/**
 * Builds the release unless the cache has it, or waits for the process that does. An interrupted build starts again.
 *
 * @param {Release} release
 */
export async function build(release) {
  if (isBuilt(release)) return
  const directory = directoryOf(release)
  mkdirSync(dirname(directory), { recursive: true })
  await withLock(`${directory}.lock`, () => {
    if (isBuilt(release)) return
    requireCommit(release)
    console.log(`Building varve ${release.version} in ${directory} …`)
    rmSync(directory, { recursive: true, force: true })
    mkdirSync(directory)
    extractSources(release, directory)
    installTools(release, directory)
    compile(release, directory)
    writeFileSync(stampOf(release), release.commit)
  })
}

/** @param {Release} release */
function requireCommit({ version, commit }) {
  if (output('git', ['cat-file', '-e', `${commit}^{commit}`]) !== undefined) return
  const isShallow = output('git', ['rev-parse', '--is-shallow-repository'])?.trim() === 'true'
  const advice = isShallow
    ? 'This clone is shallow. Run "git fetch --unshallow", or give actions/checkout the setting "fetch-depth: 0".'
    : 'Install git, and use a clone with the whole history.'
  throw new ReleaseError(`varve ${version} is built from commit ${commit.slice(0, 8)}, which is not here. ${advice}`)
}

/**
 * @param {Release} release
 * @param {string} directory
 */
function extractSources({ version, commit }, directory) {
  const file = join(directory, 'sources.tar')
  const unused = [':!test', ':!bench', ':!docs']
  if (run('git', ['archive', `--output=${file}`, commit, '--', '.', ...unused]) !== 0)
    throw new ReleaseError(`git could not write the sources of varve ${version}; it says why above.`)
  if (run('tar', ['-xf', basename(file)], { cwd: directory }) !== 0)
    throw new ReleaseError(`tar could not unpack the sources of varve ${version}; it says why above.`)
  rmSync(file)
}

/**
 * @param {string} path
 * @param {(content: any) => object} change
 */
const editJson = (path, change) => writeFileSync(path, JSON.stringify(change(JSON.parse(readFileSync(path, 'utf8')))))

/**
 * npm takes the versions from the release's lock file, and leaves out what package.json does not name.
 *
 * @param {Release} release
 * @param {string} directory
 */
function installTools({ version, tools }, directory) {
  editJson(join(directory, 'package.json'), ({ devDependencies, peerDependencies, ...rest }) => ({
    ...rest,
    devDependencies: Object.fromEntries(tools.map((tool) => [tool, devDependencies[tool]]))
  }))
  const options = [
    '--include=dev',
    '--ignore-scripts',
    '--prefer-offline',
    '--no-audit',
    '--no-fund',
    '--loglevel=error'
  ]
  const shell = process.platform === 'win32'
  if (run('npm', ['ci', ...options], { cwd: directory, shell }) !== 0)
    throw new ReleaseError(
      `npm could not install the packages of varve ${version}. Check the connection to the registry.`
    )
}

/**
 * @param {Release} release
 * @param {string} directory
 */
function compile({ version, steps }, directory) {
  // The packages that only a check of the types needs are missing.
  editJson(join(directory, 'tsconfig.json'), (config) => ({
    ...config,
    compilerOptions: { ...config.compilerOptions, noCheck: true }
  }))
  // A Node.js with a shared libuv has uv.h one folder above its own headers, where the releases do not look.
  const libuv = `-idirafter "${resolve(dirname(process.execPath), '..', 'include')}"`
  const env = {
    NODE_EXTRA_CA_CERTS: process.env.NODE_EXTRA_CA_CERTS ?? process.env.VARVE_NPM_CA_CERTS,
    CXXFLAGS: `${process.env.CXXFLAGS ?? ''} -w ${libuv}`
  }
  if (run(process.execPath, ['scripts/setup.mjs', ...steps], { cwd: directory, env }) !== 0)
    throw new ReleaseError(`varve ${version} did not build; its setup says why above.`)
}
