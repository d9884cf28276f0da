// Loads the bundles of varve, each when it is first used. All entry points get their modules from here, so `import` and
// `require` share one instance of each.
//
// A bundle is a function, and its result is kept here and not in `require.cache`. So a copy of varve stays complete and
// separate if that cache is cleared, as by `jest.resetModules()`.
'use strict'

// The build fills in these two, with a line for each bundle.
const hashes = {}
function requireBundle(_name) {}
// It takes this from `engines` of package.json.
const nodeVersionMin = ''

/** For each bundle that has run, its imports and the functions that return the exports of its modules. */
const bundles = new Map()
const running = new Set()
const completed = new Set()
const toComplete = []

/**
 * Refuses an earlier major version; `varve doctor` reports an earlier release of the same one. This file has to parse in
 * an old Node.js. Bun and Deno report versions of Node.js that say little about them.
 */
function checkRuntime(name) {
  const { node, bun, deno } = process.versions
  if (Number.parseInt(node, 10) >= Number.parseInt(nodeVersionMin, 10) || bun || deno) return
  const text = `varve needs Node.js ${nodeVersionMin} or later, and this is ${node}. Upgrade Node.js: https://nodejs.org/en/download`
  if (name !== 'cli') throw new Error(text)
  console.error(text)
  process.exit(1)
}

function fileOf(name) {
  checkRuntime(name)
  if (typeof __dirname !== 'string')
    throw new Error(
      'varve cannot run inside a bundle that is an ES module. Mark it as external (esbuild: --external:varve).'
    )
  let file
  try {
    // Only the bundles that every open needs have a code cache. It needs the addon, which a client does not load.
    if (name === 'database' || running.has('database')) file = require('./code-cache.cjs')(name)
    file ??= requireBundle(name)
  } catch (cause) {
    if ((cause.code === 'EMFILE' || cause.code === 'ENFILE') && bundles.has('base')) {
      const { VarveError } = load('base', 'lib/base/errors.ts')
      const text = `varve could not load its bundle '${name}': Too many open files; raise the limit with ulimit -n.`
      throw new VarveError('VARVE_IO_ERROR', text, { cause })
    }
    const advice =
      cause.code === 'ERR_ACCESS_DENIED'
        ? `Start Node.js with --allow-fs-read=${__dirname}.`
        : 'The package must stay installed while the process runs, and a file descriptor must be free.'
    throw new Error(`varve could not load its bundle '${name}' from ${__dirname}. ${advice}`, { cause })
  }
  if (file.hash === hashes[name]) return file
  throw new Error(`The files of varve in ${__dirname} were replaced while this process was running. Restart it.`)
}

function run(name) {
  if (bundles.has(name)) return
  if (running.has(name)) throw new Error(`The bundles ${[...running].join(', ')} need each other while they load.`)
  const file = fileOf(name)
  running.add(name)
  try {
    bundles.set(name, { imports: file.imports, modules: file.run(load, lazily), others: undefined })
  } finally {
    running.delete(name)
  }
  if (file.isComplete) toComplete.push(name)
  while (running.size === 0 && toComplete.length > 0) complete(toComplete.pop())
}

/** Loads a bundle and all that it imports, directly or not. */
function complete(name) {
  if (completed.has(name)) return
  run(name)
  completed.add(name)
  for (const imported of bundles.get(name).imports) complete(imported)
}

/** The exports of the module that was built from `source`. */
function load(name, source) {
  run(name)
  const bundle = bundles.get(name)
  const entry = bundle.modules.entries[source]
  if (entry !== undefined) return entry()
  bundle.others ??= bundle.modules.others()
  return bundle.others[source]()
}

/** Stands in for a module until its first use. `replace` loads the module, and puts it in the place of the result. */
function lazily(replace) {
  return new Proxy({}, { get: (_, key) => replace()[key] })
}

module.exports = { load }
