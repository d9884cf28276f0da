// Keeps V8's bytecode of a bundle in a file beside it, because compiling takes most of the time of a short process.
// Bytecode fits only one version of V8 and its flags, so the package cannot contain it. A short process that finds
// none writes it when it exits, with all functions that it has called. The next one adds its own, because the first
// usually creates a database and later ones open it. The file needs the same trust as the bundle, so it is never kept in a
// shared place such as the temporary directory.
//
// File: fixed32 CRC-32C of the bundle, the runtime's version and the rest of the file · fixed32 number of processes that
// have written it · bytecode. V8 checks neither the bytecode nor the text of its source, and would crash on a damaged file.
'use strict'
const fs = require('node:fs')
const { join } = require('node:path')
const { Script } = require('node:vm')
const native = require('../../native/index.cjs')

/** V8 would copy bytecode that is not aligned to this. */
const headerBytes = 8
const checksumBytes = 4
const writersMax = 2
/** In a longer process, V8 may have discarded the bytecode of the functions that only the start needs. */
const shortSecondsMax = 3
/** It is added to the bytes, because joining long strings causes a garbage collection. Bundles are ASCII. */
const wrapper = { start: '(function (exports, require, __filename) {', end: '\n})' }
/** A bundle and its bytecode are read into the same memory, because each new page of it takes a page fault. */
const memoryBytes = 1 << 20
/** That memory, as a WeakRef. The next bundle is loaded in the same turn, and uses it too. */
let lastMemory
let isInMainContext

/** False in other runtimes, after a bundler, in the sandbox of a test runner, and while coverage is recorded. */
function isUsable() {
  const { env, versions } = process
  if (env.NODE_DISABLE_COMPILE_CACHE || env.NODE_V8_COVERAGE || versions.bun || versions.deno || versions.electron)
    return false
  // Node.js reads the source map only of a file that it has loaded itself.
  if (process.sourceMapsEnabled) return false
  if (!module.filename?.endsWith('code-cache.cjs')) return false
  isInMainContext ??= new Script('globalThis').runInThisContext() === globalThis
  return isInMainContext
}

/** Returns the bytes of a file between two texts. They lie in `memory` if they fit. */
function read(path, memory, { start, end } = { start: '', end: '' }) {
  const file = fs.openSync(path, 'r')
  try {
    const size = start.length + fs.fstatSync(file).size + end.length
    const bytes = size <= memory.length ? memory : Buffer.allocUnsafeSlow(size)
    let at = bytes.latin1Write(start, 0)
    while (at < size - end.length) {
      const count = fs.readSync(file, bytes, at, size - end.length - at, null)
      if (count === 0) throw new Error(`${path} became shorter.`)
      at += count
    }
    bytes.latin1Write(end, at)
    return bytes.subarray(0, size)
  } finally {
    fs.closeSync(file)
  }
}

function readBytecode(path, seed, memory) {
  try {
    const bytes = read(path, memory)
    if (bytes.readUInt32LE(0) !== native.crc32c(bytes.subarray(checksumBytes), seed)) return undefined
    return { bytecode: bytes.subarray(headerBytes), writers: bytes.readUInt32LE(checksumBytes) }
  } catch {
    return undefined
  }
}

// The file is replaced and never changed, because a package manager may have linked it into other projects.
function writeBytecode(path, seed, script, writers) {
  try {
    fs.accessSync(module.path, fs.constants.W_OK)
    if (fs.existsSync(path)) fs.unlinkSync(path)
    const bytes = Buffer.concat([Buffer.alloc(headerBytes), script.createCachedData()])
    bytes.writeUInt32LE(writers, checksumBytes)
    bytes.writeUInt32LE(native.crc32c(bytes.subarray(checksumBytes), seed))
    fs.writeFileSync(path, bytes, { flag: 'wx', mode: 0o644 })
  } catch {
    // The directory is read-only or full, or another process is writing the file.
  }
}

// Copies of this module share one listener for each bundle.
function writeAtExit(path, seed, script, writers) {
  if (process.listeners('exit').some((listener) => listener.bytecodePath === path)) return
  const loadedSeconds = process.uptime()
  const write = () => {
    if (process.uptime() - loadedSeconds <= shortSecondsMax) writeBytecode(path, seed, script, writers)
  }
  process.on('exit', Object.assign(write, { bytecodePath: path }))
}

/** Returns the exports of a bundle's file, or undefined if it has to be loaded by `require`. */
module.exports = function requireCached(name) {
  try {
    if (!isUsable()) return undefined
    const [filename, path] = ['cjs', 'bytecode'].map((extension) => join(module.path, `${name}.${extension}`))
    const memory = lastMemory?.deref() ?? Buffer.allocUnsafeSlow(memoryBytes)
    lastMemory = new WeakRef(memory)
    const source = read(filename, memory, wrapper)
    const seed = native.crc32c(
      Buffer.from(`${process.version} ${process.versions.v8} ${process.arch}`),
      native.crc32c(source)
    )
    const text = source.latin1Slice()
    const cached = readBytecode(path, seed, memory)
    const script = new Script(text, { filename, cachedData: cached?.bytecode })
    const writers = cached === undefined || script.cachedDataRejected ? 0 : cached.writers
    if (writers < writersMax) writeAtExit(path, seed, script, writers + 1)
    const exported = {}
    script.runInThisContext()(exported, (id) => module.require(id), filename)
    return exported
  } catch {
    // The bundle or the addon is missing, which the ordinary way reports.
    return undefined
  }
}
