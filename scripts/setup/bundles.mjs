// Turns the sources into bundles with rolldown, without a check of their types, which is the job of `npm run lint`.
//
// The bundles are CommonJS, because only `require` can load code in the middle of a synchronous call. Each is built by
// itself, with the modules of other bundles as externals. Their `require` calls then become calls of the loader
// (loader.cjs), which run at the first use of a name. Names are kept, and each bundle has a source map.
import { readFileSync } from 'node:fs'
import { isBuiltin } from 'node:module'
import { posix, relative } from 'node:path'
import { stripVTControlCharacters } from 'node:util'
import { nodeVersionMin } from '../support/node-version.mjs'
import { inRoot, root } from '../support/project.mjs'
import {
  bundleOf,
  completeBundles,
  eagerImports,
  entries,
  isInternalEntry,
  lazyPackages,
  optionalPackages
} from './bundle-table.mjs'
import { MappedCode } from './mapped-code.mjs'
import { rewritten, staticImport } from './rewrites.mjs'
import { SetupError } from './run.mjs'

export const loaderFile = 'dist/bundles/loader.cjs'
export const bundleFile = (name) => `dist/bundles/${name}.cjs`
export const builtFile = (source, extension) => `dist/${source.replace(/\.ts$/, extension)}`

const [listId, addonId] = ['\0exports', '\0native']
const isSource = (id) => /^(lib|server)\/.*\.ts$/.test(id)
const loadCall = (source) => `load('${bundleOf(source)}', '${source}')`
const escaped = (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, '0')}`
const loaderFrom = (source) => posix.relative(posix.dirname(`dist/${source}`), loaderFile)

/** Bundles `sources`, and leaves out all other modules. */
async function generate(input, sources, format, plugin = {}) {
  const { rolldown } = await import('rolldown')
  const resolveId = (specifier, importer, { kind }) => {
    if (importer === undefined || importer === listId) return specifier === listId ? listId : inRoot(specifier)
    // As a default import, the addon would be copied into an object of getters.
    if (specifier === '#native' && importer !== addonId) return addonId
    if (specifier.startsWith('@oxc-project/runtime') || importer.includes('@oxc-project')) return null
    if (!specifier.startsWith('.')) return { id: specifier, external: true, moduleSideEffects: false }
    const source = posix.join(posix.dirname(relative(root, importer).replaceAll('\\', '/')), specifier)
    if (kind !== 'dynamic-import' && (sources.includes(source) || isInternalEntry(source))) return inRoot(source)
    if (isInternalEntry(source))
      throw new Error(`${importer} must import ${source} statically. Its names load when used.`)
    return { id: source, external: true, moduleSideEffects: false }
  }
  const load = (id) => (id === addonId ? `export default require('#native')` : null)
  const build = await rolldown({
    input,
    cwd: root,
    platform: 'node',
    tsconfig: inRoot('tsconfig.json'),
    transform: { target: 'node26', define: format === 'cjs' ? { 'import.meta.url': '__filename' } : {} },
    plugins: [{ name: 'modules', resolveId, load }, plugin],
    // Each warning fails the build, and this one only says that the machine is slow.
    checks: { bundlerTimings: false },
    onLog: (level, log, print) => print(level === 'warn' ? 'error' : level, log)
  })
  try {
    const mapping = { dir: root, sourcemap: 'hidden', sourcemapExcludeSources: true }
    const { output } = await build.generate({ format, dynamicImportInCjs: false, comments: false, ...mapping })
    const code = await MappedCode.of(output[0].code, output[0].map, isSource)
    // With one such character, V8 would keep and scan the whole text with two bytes for each.
    return code.replace(/[\u0080-\uffff]/g, escaped)
  } catch (error) {
    throw new SetupError(`TypeScript did not compile:\n${stripVTControlCharacters(error.message)}`)
  } finally {
    await build.close()
  }
}

async function exportsOf(context, source) {
  const text = readFileSync(inRoot(source), 'utf8')
  if (/^export (let|var) /m.test(text))
    throw new Error(`${source} exports a variable, whose changes other bundles would not see. Export a function.`)
  const { exports } = await context.load({ id: inRoot(source) })
  const stars = (text.match(/(?<=^export \* from ')[^']+/gm) ?? []).map((to) => posix.join(posix.dirname(source), to))
  const more = await Promise.all(stars.map((other) => exportsOf(context, other)))
  return [...exports.filter((name) => name !== '*'), ...more.flat()]
}

/**
 * A module that exports a function for each source, which returns the exports of that source. Most processes ask only
 * for an entry point, so the other functions are created by `others`, which V8 does not compile before its first call.
 */
function listOf(exported) {
  const all = [...exported].map(([source, names], index) => ({ source, names, as: `m${index}` }))
  const membersOf = ({ names, as }) => names.map((name) => `${name}: ${as}.${name}`).join(', ')
  const tableOf = (some = []) =>
    `{\n${some.map((one) => `'${one.source}': () => ({ ${membersOf(one)} })`).join(',\n')}\n}`
  const groups = Object.groupBy(all, ({ source }) => (entries.includes(source) ? 'entries' : 'others'))
  return `${all.map(({ source, as }) => `import * as ${as} from '${source}'`).join('\n')}
export default { entries: ${tableOf(groups.entries)}, others: () => (${tableOf(groups.others)}) }`
}

function withLazyImports(code) {
  const deferred = (line, name, id) => {
    // Fake timers replace the functions of this module, and must not affect a server that was imported before.
    if (id === 'node:timers/promises') return `const ${name} = { ...require("${id}") };`
    // Bundlers leave a `require` in a try block to the run time if its package is missing.
    if (optionalPackages.includes(id))
      return `let ${name}; try { ${name} = require("${id}"); } catch (error) { throw error; }`
    // A default or namespace import reads all names at once.
    if (code.text.includes(`\n${name} = __toESM(`)) return line
    const isLazy = isSource(id) || isBuiltin(id) || lazyPackages.includes(id)
    return isLazy ? `let ${name} = $lazily(() => ${name} = require("${id}"));` : line
  }
  // Node.js takes over a millisecond to resolve the first name that begins with '#'.
  return code
    .replace(staticImport, deferred)
    .replace('require("#native")', () => 'require("../../native/index.cjs")')
    .replace(/__toESM\((require\("[^"]+"\))(, 1)?\)/g, (_, call) => call)
    .replace(/\brequire\("([^"]+)"\)/g, (call, id) => (isSource(id) ? `$${loadCall(id)}` : call))
}

/** The files of a bundle, by their paths: the bundle, and for each source a module that exports its names. */
export async function bundleFiles(name, sources, hash) {
  const exported = new Map()
  const plugin = {
    name: 'exports',
    async load(id) {
      if (id !== listId) return null
      const names = await Promise.all(sources.map((source) => exportsOf(this, source)))
      for (const [index, source] of sources.entries()) exported.set(source, names[index].sort())
      return listOf(exported)
    }
  }
  const generated = await generate(listId, sources, 'cjs', plugin)
  const imported = [...generated.text.matchAll(staticImport)].map(([, , id]) => id)
  const imports = new Set(imported.filter(isSource).map(bundleOf))
  const code = withLazyImports(rewritten(generated, (id) => isSource(id) && eagerImports[name]?.includes(bundleOf(id))))
  // V8 compiles a function in parentheses at once. It would parse any other twice.
  const head = `'use strict';
exports.hash = '${hash}';
exports.imports = ${JSON.stringify([...imports].sort())};
exports.isComplete = ${completeBundles.includes(name)};
exports.run = (function ($load, $lazily) {
`
  const body = code.replace(/^module\.exports = (?=.*;\s*$)/m, () => 'return ')
  const files = await body.prepend(head).append('});\n').files(bundleFile(name))
  return [...files, ...[...exported].flatMap(([source, names]) => moduleFiles(source, names))]
}

function moduleFiles(source, names) {
  const [loader, isEntry] = [loaderFrom(source), entries.includes(source)]
  const named = names.filter((name) => name !== 'default')
  const lines = [
    ...(isEntry ? [] : ['// Only for tests and benchmarks; not a part of the package.']),
    `import bundles from '${loader}'`,
    `const exported = bundles.${loadCall(source)}`,
    `export const { ${named.join(', ')} } = exported`,
    ...(names.includes('default') ? ['export default exported.default'] : [])
  ]
  const module = [builtFile(source, '.js'), `${lines.join('\n')}\n`]
  if (!isEntry) return [module]
  // Node.js finds the names for an `import` of this file by these assignments.
  const commonJs = `'use strict'
Object.defineProperty(exports, '__esModule', { value: true })
const exported = require('${loader}').${loadCall(source)}
${names.map((name) => `exports.${name} = exported.${name}\n`).join('')}`
  return [module, [builtFile(source, '.cjs'), commonJs]]
}

/** A program is an ES module, because it may use `await` at its top level. */
export async function programFiles(source) {
  const code = await generate(source, [source], 'esm')
  const loading = (line, names, id) =>
    isSource(id) ? `const ${names.replaceAll(' as ', ': ')} = bundles.${loadCall(id)};` : line
  return code
    .replace(/^import (\{.*\}) from "([^"]+)";$/gm, loading)
    .replace(/^(#!.*\n)?/, (shebang) => `${shebang}import bundles from '${loaderFrom(source)}';\n`)
    .files(builtFile(source, '.js'))
}

/** `hashes`: pairs of the name and the hash of each bundle. The paths are literal, so that tools find the files. */
export function loaderText(hashes) {
  const members = hashes.map(([name, hash]) => `  '${name}': '${hash}'`)
  const cases = hashes.map(([name]) => `    case '${name}': return require('./${name}.cjs')`)
  const template = readFileSync(inRoot('scripts', 'setup', 'loader.cjs'), 'utf8')
  return template
    .replace("const nodeVersionMin = ''", `const nodeVersionMin = '${nodeVersionMin}'`)
    .replace('const hashes = {}', `const hashes = {\n${members.join(',\n')}\n}`)
    .replace(
      'function requireBundle(_name) {}',
      `function requireBundle(name) {\n  switch (name) {\n${cases.join('\n')}\n  }\n}`
    )
}
