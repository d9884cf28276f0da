// Finds the headers of Node-API and libuv, for all builds.
//
//   node native/headers.cjs <target> [<installation>]   copies them to the directory <target>, and prints <target>
//
// An installation is a directory with include/node/, which node-gyp calls `nodedir`. The default is that of this Node.js.
//
// The builds use a copy for two reasons. node-gyp's makefiles cannot quote a path with a space. And a shared libuv, as
// from Homebrew or conda-forge, has its headers among those of other libraries, which must not hide the compiler's own.
'use strict'
const { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, writeFileSync } = require('node:fs')
const { homedir } = require('node:os')
const { dirname, join, resolve } = require('node:path')

/** @type {(path: string) => string} */
const textOf = (path) => (existsSync(path) ? readFileSync(path, 'utf8') : '')

/** @type {(directories: string[], name: string) => string | undefined} */
const firstWith = (directories, name) => directories.find((directory) => existsSync(join(directory, name)))

/**
 * The directories of node_api.h and uv.h for an installation or a source tree of Node.js; undefined if one is missing.
 *
 * @param {string} installation
 */
function headersOf(installation) {
  const own = join(installation, 'include', 'node')
  const node = firstWith([own, join(installation, 'src')], 'node_api.h')
  // config.gypi names the directories of the shared libraries with which this Node.js was compiled.
  const configured = /include_dirs["']: \[(.*?)\]/s.exec(textOf(join(own, 'config.gypi')))?.[1] ?? ''
  const libuv = firstWith(
    [
      own,
      join(installation, 'deps', 'uv', 'include'),
      join(installation, 'include'),
      ...[...configured.matchAll(/(["'])(.+?)\1/g)].map((match) => match[2]),
      ...['/opt/homebrew', '/usr/local', '/usr'].map((prefix) => join(prefix, 'include'))
    ],
    'uv.h'
  )
  return node && libuv ? { node, libuv } : undefined
}

/** Where node-gyp keeps the headers that it has downloaded. */
function cacheOfNodeGyp() {
  if (process.env.npm_config_devdir) return process.env.npm_config_devdir
  if (process.platform === 'darwin') return join(homedir(), 'Library', 'Caches', 'node-gyp')
  if (process.platform === 'win32') return join(process.env.LOCALAPPDATA ?? homedir(), 'node-gyp', 'Cache')
  return join(process.env.XDG_CACHE_HOME || join(homedir(), '.cache'), 'node-gyp')
}

/**
 * The installation on this machine that has the headers for this Node.js, or else undefined. npm's setting `nodedir`
 * comes first. Others count only if they have this major version, because a prefix may keep those of an old Node.js.
 */
function localInstallation() {
  const { npm_config_nodedir: chosen } = process.env
  if (chosen) return resolve(chosen.replace(/^~/, homedir()))
  const major = new RegExp(`#define NODE_MAJOR_VERSION ${process.versions.node.split('.')[0]}\\b`)
  // process.execPath has no symbolic links. The configured prefix helps if the program was copied from there.
  return [
    resolve(process.execPath, '..', '..'),
    process.config.variables.node_prefix ?? '/usr',
    join(cacheOfNodeGyp(), process.versions.node)
  ].find((path) => major.test(textOf(join(path, 'include', 'node', 'node_version.h'))) && headersOf(path))
}

/**
 * An unchanged copy keeps its time of modification, so that make compiles nothing again. Another build may be reading it.
 *
 * @type {(from: string, to: string) => void}
 */
function copyIfChanged(from, to) {
  const text = readFileSync(from, 'utf8')
  if (existsSync(to) && textOf(to) === text) return
  mkdirSync(dirname(to), { recursive: true })
  writeFileSync(`${to}.${process.pid}`, text)
  renameSync(`${to}.${process.pid}`, to)
}

/**
 * Copies the headers that the addon needs to the directory `target`.
 *
 * @param {string | undefined} installation
 * @param {string} target
 */
function copyHeaders(installation, target) {
  const headers = installation && headersOf(installation)
  if (!headers) {
    throw new Error(
      `node_api.h or uv.h was not found for ${installation ?? process.execPath}. Install the headers of Node.js ` +
        'and libuv (Debian: libnode-dev), or download them with "npx node-gyp install".'
    )
  }
  const ofNode = readdirSync(headers.node).filter((name) => /^(node_api|js_native_api|node_version).*\.h$/.test(name))
  const ofLibuv = ['uv.h', ...readdirSync(join(headers.libuv, 'uv')).map((name) => join('uv', name))]
  for (const name of ofNode) copyIfChanged(join(headers.node, name), join(target, name))
  for (const name of ofLibuv) copyIfChanged(join(headers.libuv, name), join(target, name))
}

module.exports = { copyHeaders, headersOf, localInstallation }

if (require.main === module) {
  const [target, installation = localInstallation()] = process.argv.slice(2)
  try {
    copyHeaders(installation, target)
    console.log(target)
  } catch (error) {
    console.error(`error: ${error.message}`)
    process.exitCode = 1
  }
}
