// Lists the C++ sources that a platform compiles, for all builds. A file with the word `windows` in its name is only for
// Windows, one with `posix` for all other platforms.
//
//   node native/sources.cjs [folder …]          prints the paths, relative to the working directory, one on each line;
//                                               with folders (such as core or net) or files only those
//   … --units=<directory>                       writes a few units to the directory, and prints their paths
//   … --units=<directory> --one                 the same with a single unit
//
// A unit is a file that includes many sources, so the compiler parses their headers only once. Any sources may share a
// unit. Therefore a name in an unnamed namespace must be unique in its namespace, which `npm run lint` checks.
'use strict'
const { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } = require('node:fs')
const { join, relative } = require('node:path')

/** More sources in a unit save little more time, and leave cores idle. */
const sourcesPerUnitMax = 24
/** These include the C files of a library, whose macros and names must not reach other sources. */
const isLibrary = (path) => /[\\/](aegis|lz4|zstd)\.cc$/.test(path)
const withSlashes = (path) => path.replaceAll('\\', '/')
const nameOf = (path) => withSlashes(relative(__dirname, path))
/** These call each other for every entry of an insert, a lookup, a scan or a merge. Only in one unit are the calls inlined. */
const isHot = (path) => /^core\/(util|entry|block|memtable|table|read|compaction)\//.test(nameOf(path))
const isBinding = (path) => /^(addon\.cc|binding\/)/.test(nameOf(path))

function sources(folder = '', platform = process.platform) {
  const foreign = platform === 'win32' ? /(^|_)posix[_.]/ : /(^|_)windows[_.]/
  const found = []
  const visit = (directory) => {
    for (const entry of readdirSync(directory, { withFileTypes: true })) {
      const path = join(directory, entry.name)
      if (entry.isDirectory() && entry.name !== 'build') visit(path)
      else if (entry.isFile() && entry.name.endsWith('.cc') && !foreign.test(entry.name)) found.push(path)
    }
  }
  if (folder.endsWith('.cc')) found.push(join(__dirname, folder))
  else visit(join(__dirname, folder))
  return found.sort()
}

/** Divides sources into the fewest units of about equal length. */
function divide(paths) {
  const count = Math.ceil(paths.length / sourcesPerUnitMax)
  const firstOf = (unit) => Math.round((unit * paths.length) / count)
  return Array.from({ length: count }, (_, unit) => paths.slice(firstOf(unit), firstOf(unit + 1)))
}

/** The sources of each unit. The largest unit comes first, so that the others are compiled beside it. */
function unitsOf(paths) {
  const others = paths.filter((path) => !isHot(path) && !isBinding(path))
  return [paths.filter(isHot), ...divide(paths.filter(isBinding)), ...divide(others)].filter((unit) => unit.length > 0)
}

/**
 * Writes units for the given sources to a directory, and returns the files to compile: the libraries and the units. A
 * unit that has not changed keeps its time of modification, so that make does not compile it again.
 */
function writeUnits(paths, directory, asOne = false) {
  const own = paths.filter((path) => !isLibrary(path))
  mkdirSync(directory, { recursive: true })
  const units = (asOne ? [own] : unitsOf(own)).map((included, unit) => {
    const text = included.map((path) => `#include "${nameOf(path)}"\n`).join('')
    const path = join(directory, `unit_${unit + 1}.cc`)
    if (!existsSync(path) || readFileSync(path, 'utf8') !== text) writeFileSync(path, text)
    return path
  })
  return [...units, ...paths.filter(isLibrary)]
}

module.exports = { sources, writeUnits }

if (require.main === module) {
  const args = process.argv.slice(2)
  const directory = args.find((arg) => arg.startsWith('--units='))?.slice('--units='.length)
  const folders = args.filter((arg) => !arg.startsWith('--'))
  const paths = folders.length === 0 ? sources() : folders.flatMap((folder) => sources(folder))
  for (const path of directory === undefined ? paths : writeUnits(paths, directory, args.includes('--one'))) {
    console.log(withSlashes(relative(process.cwd(), path)))
  }
}
