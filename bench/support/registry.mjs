// Realistic keys, which share prefixes and differ in length: the names of all packages in the npm registry, with their
// repositories. They come from the npm package `all-the-package-repos`.

import { existsSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { makeRandom, makeZipfian } from './data.mjs'
import { install } from './installed.mjs'
import { isTrial } from './trial.mjs'

const packageName = 'all-the-package-repos'

// The JSON takes over a gigabyte of memory to parse, so it is converted once to two files of lines.
function convert(source, columns) {
  const packages = Object.entries(JSON.parse(readFileSync(source, 'utf8')))
  for (const [column, path] of columns.entries()) {
    writeFileSync(path, packages.map((entry) => `${(entry[column] ?? '').replaceAll('\n', ' ')}\n`).join(''))
  }
}

function readColumns() {
  const directory = install(packageName)
  const columns = ['names.txt', 'repositories.txt'].map((name) => join(directory, name))
  if (!columns.every(existsSync)) convert(join(directory, 'node_modules', packageName, 'data/packages.json'), columns)
  return columns.map((path) => readFileSync(path))
}

const madeUpColumns = (count) =>
  ['package-', 'https://example.com/'].map((start) =>
    Buffer.from(Array.from({ length: count }, (_, i) => `${start}${i}\n`).join(''))
  )

/** The first lines of a file in one buffer, so that millions of them do not slow down the garbage collector. */
class Lines {
  #bytes
  #starts
  length = 0

  constructor(bytes, most) {
    const starts = new Uint32Array(most + 1)
    for (; this.length < most && starts[this.length] < bytes.length; this.length++) {
      starts[this.length + 1] = bytes.indexOf(10, starts[this.length]) + 1
    }
    this.#bytes = Buffer.from(bytes.subarray(0, starts[this.length]))
    this.#starts = starts
  }

  sizeAt(i) {
    return this.#starts[i + 1] - 1 - this.#starts[i]
  }

  bytesAt(i) {
    return this.#bytes.subarray(this.#starts[i], this.#starts[i + 1] - 1)
  }

  at(i) {
    return this.#bytes.toString('utf8', this.#starts[i], this.#starts[i + 1] - 1)
  }
}

/** Returns the names of the packages, and the repository of each, or '' if it names none. */
export function readRegistry(most) {
  const [names, repositories] = (isTrial() ? madeUpColumns(most) : readColumns()).map((bytes) => new Lines(bytes, most))
  return { names, repositories }
}

/** The reads of a store whose keys are these names. `isRight` checks the value of the name with a number. */
export function readsOf(store, names, isRight) {
  const random = makeRandom()
  const any = () => random(names.length)
  const gets = (choose) => ({
    inFlight: 64,
    calls: 1024,
    work: async () => {
      const i = choose()
      if (!isRight(await store.get(names.at(i)), i)) throw new Error(`${names.at(i)} has a wrong value.`)
    }
  })
  return {
    uniform: gets(any),
    zipfian: gets(makeZipfian(names.length, random)),
    range100: { weight: 100, work: () => store.scan(names.at(any()), 100) }
  }
}
