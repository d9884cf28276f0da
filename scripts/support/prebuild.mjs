// The paths of prebuilt addons, from which native/index.cjs loads them, and the sources from which they were built.
import { createHash } from 'node:crypto'
import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { filesUnder, inRoot } from './project.mjs'

/** The platforms for which the package has an addon. zig builds those with a `triple`, its name of the platform, and mingw the others. */
export const prebuilds = {
  'linux-x64-glibc': linux('x64', 'glibc', 'x86_64-linux-gnu.2.28'),
  'linux-x64-musl': linux('x64', 'musl', 'x86_64-linux-musl'),
  'linux-arm64-glibc': linux('arm64', 'glibc', 'aarch64-linux-gnu.2.28'),
  'linux-arm64-musl': linux('arm64', 'musl', 'aarch64-linux-musl'),
  'darwin-x64': darwin('x64', 'x86_64-macos.13.5'),
  'darwin-arm64': darwin('arm64', 'aarch64-macos.13.5'),
  'win32-x64': { os: 'win', arch: 'x64', path: 'prebuilds/win32-x64/varve.node' },
  'win32-arm64': { os: 'win', arch: 'arm64', triple: 'aarch64-windows-gnu', path: 'prebuilds/win32-arm64/varve.node' }
}

function linux(arch, libc, triple) {
  return { os: 'linux', arch, libc, triple, path: `prebuilds/linux-${arch}/varve.${libc}.node` }
}

function darwin(arch, triple) {
  return { os: 'mac', arch, triple, path: `prebuilds/darwin-${arch}/varve.node` }
}

/** Whether Node.js uses glibc. It reports the version of glibc, and no version if it uses musl. */
const isGlibc = () => {
  process.report.excludeNetwork = true
  return 'glibcVersionRuntime' in process.report.getReport().header
}

/** The path of the prebuild for this machine. */
export function prebuildPath() {
  const folder = `prebuilds/${process.platform}-${process.arch}`
  if (process.platform !== 'linux') return `${folder}/varve.node`
  return `${folder}/varve.${isGlibc() ? 'glibc' : 'musl'}.node`
}

export const nativeFiles = () =>
  filesUnder('native', (name) => /\.(cc?|h|gypi?|cjs)$/.test(name) && name !== 'index.cjs')

/** A hash of all native sources, which identifies the version from which an addon is built. */
export function hashOfSources() {
  const hash = createHash('sha256')
  for (const path of nativeFiles()) hash.update(`${path}\n`).update(readFileSync(inRoot(path)))
  return hash.digest('hex')
}

/** The file beside a release build with the licences of the runtimes that are linked into it. */
export const noticesPathOf = (path) => path.replace(/\.node$/, '.notices.txt')

// The hash of a release build's sources is stored next to it. npm does not pack that file.
const stampOf = (path) => inRoot(`${path}.sources`)

/** Marks a prebuild as a release build, which runs on all systems of its platform, and not only on this machine. */
export const markReleaseBuild = (path, sources) => writeFileSync(stampOf(path), sources)

/** Whether there is a release build of the current sources at `path`. */
export const isReleaseBuild = (path) =>
  existsSync(inRoot(path)) && existsSync(stampOf(path)) && readFileSync(stampOf(path), 'utf8') === hashOfSources()
