// Writes dist/: the modules, their declarations, Lua, and the files of the console's page with uPlot.
//
// Each source becomes JavaScript by itself, without a check of its types, which is the job of `npm run lint`. Each
// module that an entry point imports also gets an `x.cjs` and an `x.d.cts` next to its `x.js` and `x.d.ts`. They are
// for Jest and other tools that only support CommonJS; Node.js itself can require ES modules.
import { createHash } from 'node:crypto'
import { copyFileSync, existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { dirname, join, posix } from 'node:path'
import { setImmediate } from 'node:timers/promises'
import { filesUnder, inRoot, scratch, toolPath } from '../support/project.mjs'
import { luaFiles } from './lua.mjs'
import { runQuietly, SetupError } from './run.mjs'
import { uplotFiles } from './uplot.mjs'

const entries = [
  'lib/index.ts',
  'lib/adapters/level/index.ts',
  'lib/adapters/keyv.ts',
  'lib/adapters/unstorage.ts',
  'server/client/index.ts',
  'server/embed/index.ts'
]
// TypeScript's own rewriting of these specifiers misses calls of `import()` in a function that has `using`.
const relativeSpecifier = /(?<=["'])(\.{1,2}\/[^"'\n]+)\.ts(?=["'])/g
const relativeImport = /(?<=\b(?:from |import |import\()')\.{1,2}\/[^'\n]+\.ts(?=')/g
const hashesFile = join(scratch, 'dist.json')
const declarationsRecord = join(scratch, 'dist.tsbuildinfo')

export const sourceFiles = () =>
  ['lib', 'server'].flatMap((folder) => filesUnder(folder, (name) => /(?<!\.d)\.ts$/.test(name)))
/** The files of the console's page, which browsers get as they are. */
export const pageFiles = () => filesUnder('server/http/console/page', () => true)

const read = (path) => readFileSync(inRoot(path), 'utf8')
const builtFile = (source, extension) => `dist/${source.replace(/\.ts$/, extension)}`

/** The entry points, and all sources that they import, directly or indirectly. */
function commonJsSources() {
  const found = new Set(entries)
  for (const path of found) {
    for (const specifier of read(path).match(relativeImport) ?? []) {
      const imported = posix.join(posix.dirname(path), specifier)
      if (existsSync(inRoot(imported))) found.add(imported)
    }
  }
  return [...found]
}

/** Pairs of a source and a file of dist/ that is made from it. */
const outputs = (moduleExtension, commonJsExtension) => [
  ...sourceFiles().map((source) => [source, builtFile(source, moduleExtension)]),
  ...commonJsSources().map((source) => [source, builtFile(source, commonJsExtension)])
]
const modules = () => outputs('.js', '.cjs')
const declarations = () => outputs('.d.ts', '.d.cts')
const pages = () => pageFiles().map((file) => [file, `dist/${file}`])
const lua = () => Object.keys(luaFiles).map((built) => ['scripts/setup/lua.mjs', built])
const uplot = () => Object.keys(uplotFiles).map((built) => ['scripts/setup/uplot.mjs', built])
const allExist = (pairs) => pairs.every(([, built]) => existsSync(inRoot(built)))

export const hasModules = () => allExist([...modules(), ...pages(), ...lua(), ...uplot()])
export const hasDeclarations = () => allExist(declarations())

function transpile(ts, source, isCommonJs) {
  const { outputText, diagnostics } = ts.transpileModule(read(source), {
    fileName: source,
    reportDiagnostics: true,
    compilerOptions: {
      target: ts.ScriptTarget.ES2023,
      ...(isCommonJs
        ? { module: ts.ModuleKind.CommonJS, esModuleInterop: true }
        : { module: ts.ModuleKind.ES2022, verbatimModuleSyntax: true })
    }
  })
  if (diagnostics.length > 0) {
    const host = { getCanonicalFileName: (name) => name, getCurrentDirectory: inRoot, getNewLine: () => '\n' }
    throw new SetupError(`TypeScript did not compile:\n${ts.formatDiagnostics(diagnostics, host).trimEnd()}`)
  }
  if (!isCommonJs) return outputText.replace(relativeSpecifier, '$1.js')
  // `import.meta` is a syntax error in CommonJS. It is only passed to createRequire, which accepts __filename, too.
  return outputText.replaceAll('import.meta.url', '__filename').replace(relativeSpecifier, '$1.cjs')
}

/** Writes the modules whose sources have changed, and removes the files whose sources are gone. */
export async function writeModules(report) {
  const { default: ts } = await import('typescript')
  const compiler = ts.version + read('scripts/setup/dist.mjs')
  const known = existsSync(hashesFile) ? JSON.parse(readFileSync(hashesFile, 'utf8')) : {}
  rmSync(hashesFile, { force: true })
  const hashes = {}
  const all = [...modules(), ...lua()]
  for (const [index, [source, built]] of all.entries()) {
    hashes[built] = createHash('sha256').update(compiler).update(read(source)).digest('base64')
    if (known[built] === hashes[built] && existsSync(inRoot(built))) continue
    mkdirSync(dirname(inRoot(built)), { recursive: true })
    writeFileSync(inRoot(built), luaFiles[built]?.() ?? transpile(ts, source, built.endsWith('.cjs')))
    report(index + 1, all.length)
    // The addon is built at the same time, and its progress arrives by events.
    await setImmediate()
  }
  for (const [file, built] of pages()) {
    mkdirSync(dirname(inRoot(built)), { recursive: true })
    copyFileSync(inRoot(file), inRoot(built))
  }
  for (const [built, make] of Object.entries(uplotFiles)) {
    mkdirSync(dirname(inRoot(built)), { recursive: true })
    writeFileSync(inRoot(built), make())
  }
  const wanted = new Set([...all, ...declarations(), ...pages(), ...uplot()].map(([, built]) => built))
  for (const path of filesUnder('dist', () => true)) if (!wanted.has(path)) rmSync(inRoot(path))
  writeFileSync(hashesFile, JSON.stringify(hashes))
}

export async function writeDeclarations() {
  // tsc records which files it has already written. If some of them are missing, that record is wrong.
  if (!hasDeclarations()) rmSync(declarationsRecord, { force: true })
  const options = ['--emitDeclarationOnly', '--noCheck', '--pretty', 'false']
  if (!(await runQuietly(process.execPath, [toolPath('tsc'), '-p', 'tsconfig.json', ...options]))) {
    throw new SetupError('TypeScript could not write the declarations; see above.')
  }
  for (const source of commonJsSources()) {
    const text = read(builtFile(source, '.d.ts')).replace(relativeSpecifier, '$1.cjs')
    writeFileSync(inRoot(builtFile(source, '.d.cts')), text)
  }
}
