// Creates an archive with varve, its dependencies and Node.js, for machines without npm or internet access.
//
//   node scripts/artefact.mjs                      for linux-arm64: terraform/artefact/varve-linux-arm64.tar.gz
//   node scripts/artefact.mjs --arch=x64 --out=varve.tar.gz
//   node scripts/artefact.mjs --package=varve-0.1.0.tgz    from a released package instead of this clone
//   node scripts/artefact.mjs --addon=varve.node           with this addon instead of the prebuild
//   node scripts/artefact.mjs --allow-older-node           only for tests: accepts an older Node.js from conda-forge
//
// Of the addons it builds only that of the nodes. With --package it needs no compiler.
//
// The same input always gives the same bytes. The archive is unpacked in /opt/varve, and contains
//
//   bin/varve, bin/node    the command; Node.js, from scripts/support/downloads.mjs
//   licenses/node          the licences of Node.js
//   lib/*.so.*, ssl        the libraries of Node.js, if it is conda-forge's build
//   lib/varve              the package and its dependencies, with the versions of package-lock.json
//   deploy                 systemd units, and the scripts that nodes on EC2 run
import { createHash } from 'node:crypto'
import {
  chmodSync,
  copyFileSync,
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync
} from 'node:fs'
import { tmpdir } from 'node:os'
import { basename, dirname, join, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { DownloadError, unpack } from './support/downloads.mjs'
import { helpIfAsked } from './support/help.mjs'
import { readPackReport } from './support/npm-pack.mjs'
import { isReleaseBuild, prebuilds } from './support/prebuild.mjs'
import { inRoot, output, run } from './support/project.mjs'

helpIfAsked(import.meta.url)

const setUp = (...steps) => run(process.execPath, [inRoot('scripts', 'setup.mjs'), ...steps]) === 0

// A new clone has no packages yet.
if (!existsSync(inRoot('node_modules', 'tar')) && !setUp('packages')) process.exit(2)
const { create, extract } = await import('tar')

const architectures = ['arm64', 'x64']

class ArtefactError extends Error {}

/** Runs npm without output; returns what it printed. */
function npm(args, cwd) {
  const printed = output('npm', [...args, '--loglevel=error', '--no-audit', '--no-fund'], { cwd })
  if (printed === undefined) throw new ArtefactError(`npm ${args[0]} failed; see above.`)
  return printed
}

/** Downloads a package, or packs a folder; returns the path of the archive. */
function pack(what, cwd, destination) {
  const printed = npm(['pack', ...what, '--json', '--ignore-scripts', `--pack-destination=${destination}`], cwd)
  return join(destination, basename(readPackReport(printed).filename))
}

const platformOf = ({ arch }) => `linux-${arch}-glibc`

function packClone(options, work) {
  if (!setUp('packages', 'vendor', 'modules', 'types'))
    throw new ArtefactError('The TypeScript did not compile; see above.')
  // An addon that this machine's own compiler has built may need a newer C library than the nodes have.
  const platform = platformOf(options)
  const needsAddon = options.addon === undefined && !isReleaseBuild(prebuilds[platform].path)
  if (needsAddon && run(process.execPath, [inRoot('scripts', 'prebuilds.mjs'), platform]) !== 0)
    throw new ArtefactError(
      `The addon for the nodes was not built; see above. The package of a release contains it: node scripts/artefact.mjs --arch=${options.arch} --package=FILE`
    )
  return pack([], inRoot(), work)
}

async function addPackage(options, stage, work) {
  const archive = options.package === undefined ? packClone(options, work) : resolve(options.package)
  const directory = join(stage, 'lib', 'varve')
  mkdirSync(directory, { recursive: true })
  await extract({ file: archive, cwd: directory, strip: 1 })
  const { path } = prebuilds[platformOf(options)]
  if (options.addon === undefined && !existsSync(join(directory, path)))
    throw new ArtefactError(
      `${basename(archive)} has no addon for linux-${options.arch}. Take the package of a release.`
    )
  const production = ['--omit=dev', '--omit=peer', '--ignore-scripts', '--prefer-offline']
  if (options.package === undefined) {
    copyFileSync(inRoot('package-lock.json'), join(directory, 'package-lock.json'))
    npm(['ci', ...production], directory)
  } else {
    npm(['install', ...production], directory)
  }
  rmSync(join(directory, 'node_modules', '.package-lock.json'), { force: true })
  if (options.addon === undefined) return
  const target = join(directory, path)
  mkdirSync(dirname(target), { recursive: true })
  copyFileSync(options.addon, target)
}

function addNode({ arch, 'allow-older-node': allowsOlder }, stage) {
  const { directory, isFromMakers } = unpack(`node-linux-${arch}`, { allowsOlder })
  mkdirSync(join(stage, 'bin'))
  copyFileSync(join(directory, 'bin', 'node'), join(stage, 'bin', 'node'))
  chmodSync(join(stage, 'bin', 'node'), 0o755)
  cpSync(join(directory, 'LICENSE'), join(stage, 'licenses', 'node'), { recursive: true })
  if (isFromMakers) return
  // conda-forge's build needs only glibc from the system. It loads its other libraries from ../lib, and OpenSSL reads
  // its settings and the public certificate authorities from ssl/.
  const libraries = readdirSync(join(directory, 'lib')).filter((name) => /\.so\.\d/.test(name))
  for (const path of [...libraries.map((name) => join('lib', name)), 'ssl'])
    cpSync(join(directory, path), join(stage, path), { recursive: true, verbatimSymlinks: true })
}

const command = `#!/bin/sh
exec /opt/varve/bin/node /opt/varve/lib/varve/dist/server/cli.js "$@"
`

/**
 * Every file below a directory. Sorted, so that the archive does not depend on the order in which the disk lists them.
 */
const filesOf = (directory) =>
  readdirSync(directory, { recursive: true, withFileTypes: true })
    .filter((entry) => !entry.isDirectory())
    .map((entry) => join(entry.parentPath, entry.name).slice(directory.length + 1))
    .sort()

async function make(options) {
  const work = mkdtempSync(join(tmpdir(), 'varve-artefact-'))
  const stage = join(work, 'stage')
  try {
    mkdirSync(stage)
    await addPackage(options, stage, work)
    addNode(options, stage)
    writeFileSync(join(stage, 'bin', 'varve'), command)
    chmodSync(join(stage, 'bin', 'varve'), 0o755)
    for (const folder of ['systemd', 'ec2'])
      cpSync(inRoot('deploy', folder), join(stage, 'deploy', folder), { recursive: true })
    const draft = join(work, 'archive')
    await create({ file: draft, cwd: stage, gzip: true, portable: true, mtime: new Date(0) }, filesOf(stage))
    mkdirSync(dirname(options.out), { recursive: true })
    copyFileSync(draft, `${options.out}.new`)
    renameSync(`${options.out}.new`, options.out)
  } finally {
    rmSync(work, { recursive: true, force: true })
  }
  const sha256 = createHash('sha256').update(readFileSync(options.out)).digest('hex')
  console.log(`${options.out}: ${Math.round(statSync(options.out).size / 2 ** 20)} MiB, sha256 ${sha256}`)
}

try {
  const { values } = parseArgs({
    options: {
      arch: { type: 'string', default: 'arm64' },
      package: { type: 'string' },
      addon: { type: 'string' },
      'allow-older-node': { type: 'boolean' },
      out: { type: 'string' }
    }
  })
  const { arch } = values
  if (!architectures.includes(arch)) throw new ArtefactError(`--arch is arm64 or x64, not ${arch}.`)
  for (const name of ['package', 'addon'])
    if (values[name] !== undefined && !existsSync(values[name]))
      throw new ArtefactError(`--${name}: there is no file ${values[name]}.`)
  const out = resolve(values.out ?? inRoot('terraform', 'artefact', `varve-linux-${arch}.tar.gz`))
  await make({ ...values, out })
} catch (error) {
  if (!(error instanceof ArtefactError || error instanceof DownloadError) && !error.code?.startsWith('ERR_PARSE_ARGS'))
    throw error
  console.error(`artefact: ${error.message}`)
  process.exitCode = 2
}
