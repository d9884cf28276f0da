// Finds and loads the addon. In order:
//   1. VARVE_NATIVE_BINDING, a path to a .node file (developers: sanitizer and coverage builds)
//   2. a local build: build/Release of a clone, native/build/Release of an installed package
//   3. the prebuild of this platform, by a literal require each, so that bundlers see and copy them
// If none loads, the first use of the addon throws an error with the attempts and the remedies. lib/ uses the addon
// while it is imported, so users can catch the error of their import(). This module itself must not throw: in Node.js
// 20 a CommonJS module that throws under an import statement ends the process, even if the import is caught.
'use strict'
const { existsSync, readFileSync } = require('node:fs')
const { join, resolve } = require('node:path')

const root = join(__dirname, '..')
const tried = []

function attempt(what, load) {
  try {
    return load()
  } catch (error) {
    return failed(what, error)
  }
}

function failed(what, error) {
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
    return existsSync('/etc/alpine-release')
  }
}

function chosenBinding() {
  const path = process.env.VARVE_NATIVE_BINDING
  return attempt(`VARVE_NATIVE_BINDING=${path}`, () => require(resolve(path)))
}

function localBuild() {
  for (const directory of [root, __dirname]) {
    const build = join(directory, 'build')
    if (!existsSync(build)) continue
    // The usual place is tried first, because node-gyp-build takes a few milliseconds to load.
    const usual = join(build, 'Release', 'varve.node')
    const binding = attempt(`a local build in ${build}`, () =>
      require(existsSync(usual) ? usual : require('node-gyp-build').resolve(directory))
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
  if (process.env.VARVE_NATIVE_BINDING) {
    lines.push('  - VARVE_NATIVE_BINDING must name a .node file built from this version of varve; else unset it.')
  } else {
    lines.push(
      existsSync(join(root, 'scripts', 'setup.mjs'))
        ? '  - In a clone: run "npm run build" (it needs python3, make and a C++20 compiler).'
        : `  - Build it here: npx node-gyp rebuild --directory="${__dirname}" (it needs python3, make and a C++20 compiler).`,
      '  - Copied from another machine or image? Install again on this one: node_modules is not portable across platforms.',
      '  - Bundling? Mark "varve" as external, or let the bundler copy .node files (esbuild: --loader:.node=copy).'
    )
  }
  return lines.join('\n')
}

function load() {
  const isChosen = Boolean(process.env.VARVE_NATIVE_BINDING)
  const built = isChosen ? chosenBinding() : localBuild()
  if (built) return built
  const target = `${process.platform}-${process.arch}${isMusl() ? '-musl' : ''}`
  const prebuilt = isChosen ? undefined : prebuild(target)
  if (prebuilt) return prebuilt
  const error = new Error(helpPage(target))
  error.code = 'VARVE_NATIVE_UNAVAILABLE'
  return unavailable(error)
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

module.exports = load()
