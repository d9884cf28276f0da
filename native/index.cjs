// Finds and loads the addon. In order:
//   1. VARVE_NATIVE_BINDING, a path to a .node file (developers: sanitizer and coverage builds)
//   2. a local build: build/Release of a clone, native/build/Release of an installed package
//   3. the prebuild of this platform, by a literal require each, so that bundlers see and copy them
// If none loads, the first use of the addon throws an error with the attempts and the remedies. This module itself
// must not throw, because the client and some commands load it and work without the addon.
'use strict'
const { existsSync, readFileSync } = require('node:fs')
const { join, resolve } = require('node:path')

const root = join(__dirname, '..')
const tried = []
/** The flags that Node's permission model has missed during the attempts. */
const missingFlags = new Set()

// Under the permission model, existsSync throws for a path that the process may not read.
function exists(path) {
  try {
    return existsSync(path)
  } catch {
    return false
  }
}

function attempt(what, load) {
  try {
    return load()
  } catch (error) {
    return failed(what, error)
  }
}

function failed(what, error) {
  if (process.permission !== undefined && error.code === 'ERR_DLOPEN_DISABLED') missingFlags.add('--allow-addons')
  if (error.code === 'ERR_ACCESS_DENIED') missingFlags.add(`--allow-fs-read=${error.resource || root}`)
  tried.push(`${what}: ${String(error.message).split('\n', 1)[0]}`)
  return undefined
}

// Finds out which C library the process uses, by its memory map. The file of musl is named libc.so, or after musl's
// loader.
function isMusl() {
  if (process.platform !== 'linux') return false
  try {
    return /\/(ld-musl-.*|libc\.musl-.*|libc\.so)$/m.test(readFileSync('/proc/self/maps', 'latin1'))
  } catch {
    return !reportsGlibc()
  }
}

// The report needs no permission, but takes some milliseconds. Its part about the network would look up host names.
function reportsGlibc() {
  const { report } = process
  const { excludeNetwork } = report
  report.excludeNetwork = true
  try {
    return report.getReport().header.glibcVersionRuntime !== undefined
  } catch {
    return !exists('/etc/alpine-release')
  } finally {
    report.excludeNetwork = excludeNetwork
  }
}

function chosenBinding() {
  const path = process.env.VARVE_NATIVE_BINDING
  return attempt(`VARVE_NATIVE_BINDING=${path}`, () => require(resolve(path)))
}

function localBuild() {
  for (const directory of [root, __dirname]) {
    const build = join(directory, 'build')
    if (!exists(build)) continue
    // The usual place is tried first, because node-gyp-build takes a few milliseconds to load.
    const usual = join(build, 'Release', 'varve.node')
    const binding = attempt(`a local build in ${build}`, () =>
      require(exists(usual) ? usual : require('node-gyp-build').resolve(directory))
    )
    if (binding) return binding
  }
  return undefined
}

// All in a try block: bundlers then only warn about prebuilds that are missing.
function prebuild(target) {
  try {
    switch (target) {
      case 'linux-x64':
        return require('../prebuilds/linux-x64/varve.glibc.node')
      case 'linux-x64-musl':
        return require('../prebuilds/linux-x64/varve.musl.node')
      case 'linux-arm64':
        return require('../prebuilds/linux-arm64/varve.glibc.node')
      case 'linux-arm64-musl':
        return require('../prebuilds/linux-arm64/varve.musl.node')
      case 'darwin-x64':
        return require('../prebuilds/darwin-x64/varve.node')
      case 'darwin-arm64':
        return require('../prebuilds/darwin-arm64/varve.node')
      case 'win32-x64':
        return require('../prebuilds/win32-x64/varve.node')
      case 'win32-arm64':
        return require('../prebuilds/win32-arm64/varve.node')
      default:
        throw new Error('there is none for this platform')
    }
  } catch (error) {
    return failed(`the prebuild ${target}`, error)
  }
}

function helpPage(target) {
  const lines = [
    `varve could not load its native addon on ${target} (Node.js ${process.versions.node}, Node-API ${process.versions.napi}).`,
    '',
    'Tried:',
    ...tried.map((line) => `  - ${line}`),
    '',
    'What to do:'
  ]
  if (missingFlags.size > 0) {
    lines.push(`  - Node's permission model refuses the addon. Start Node.js with ${[...missingFlags].join(' ')}.`)
  } else if (process.env.VARVE_NATIVE_BINDING) {
    lines.push('  - VARVE_NATIVE_BINDING must name a .node file built from this version of varve; else unset it.')
  } else {
    const tools = process.platform === 'win32' ? 'Python and Visual Studio' : 'python3, make and a C++20 compiler'
    lines.push(
      exists(join(root, 'scripts', 'setup.mjs'))
        ? `  - In a clone: run "npm run build" (it needs ${tools}).`
        : `  - Build it here: node "${join(__dirname, 'build.cjs')}" (it needs ${tools}).`,
      '  - Copied from another machine or image? Install again on this one: node_modules is not portable across platforms.',
      '  - Bundling? Mark "varve" as external (esbuild: --external:varve), or copy .node files beside a CommonJS bundle (esbuild: --format=cjs --loader:.node=copy).'
    )
  }
  return lines.join('\n')
}

function load() {
  const isChosen = Boolean(process.env.VARVE_NATIVE_BINDING)
  const built = isChosen ? chosenBinding() : localBuild()
  if (built) return kept(built)
  const target = `${process.platform}-${process.arch}${isMusl() ? '-musl' : ''}`
  const prebuilt = isChosen ? undefined : prebuild(target)
  if (prebuilt) return kept(prebuilt)
  const error = new Error(helpPage(target))
  error.code = 'VARVE_NATIVE_UNAVAILABLE'
  return unavailable(error)
}

function kept(addon) {
  globalThis[addonName] = addon
  return addon
}

// Returns an object whose properties throw `error`, except for those that module loaders read.
function unavailable(error) {
  return new Proxy(
    {},
    {
      get(_, name) {
        if (typeof name === 'symbol' || name === '__esModule' || name === 'then') return undefined
        throw error
      }
    }
  )
}

// A hot reload may clear require.cache. A second instance of the addon could not use the databases of the first.
const addonName = Symbol.for(`varve.addon of ${__dirname} ${process.env.VARVE_NATIVE_BINDING ?? ''}`)

module.exports = globalThis[addonName] ?? load()
