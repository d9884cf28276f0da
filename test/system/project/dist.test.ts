// Every module and file that dist/ refers to exists in an installed package, also those that only a rare path loads.
import { readdirSync, readFileSync } from 'node:fs'
import { createRequire } from 'node:module'
import { join, relative } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { Package, referencesOf } from '../../support/specifiers.ts'
import { root } from '../../support/varve.ts'

const textOf = (path: string): string => readFileSync(join(root, path), 'utf8')
const varve = new Package(root, JSON.parse(textOf('package.json')))
const built = readdirSync(join(root, 'dist'), { recursive: true, withFileTypes: true })
  .filter((entry) => entry.isFile())
  .map((entry) => relative(root, join(entry.parentPath, entry.name)))
const packed = built.filter((path) => varve.isPacked(path))

test.each(['.js', '.cjs', '.d.ts', '.d.cts'])('every reference of the %s files resolves', (ending) => {
  const paths = packed.filter((path) => path.endsWith(ending))
  expect(paths.length).toBeGreaterThan(20)
  expect(paths.flatMap((path) => varve.faultsOf(path, textOf(path)))).toEqual([])
})

test('the package has all files of dist/ except cached bytecode, and those that export single modules to tests', () => {
  const isLeftOut = (path: string): boolean =>
    path.endsWith('.bytecode') || textOf(path).startsWith('// Only for tests and benchmarks')
  expect(built.filter((path) => varve.isPacked(path) === isLeftOut(path))).toEqual([])
})

test.each([
  ['a.js', `import { open } from './index.ts'`, 'does not exist'],
  ['a.js', `export * from './gone.js'`, 'does not exist'],
  ['a.js', `async function f() { try { await import('./index.ts') } finally {} }`, 'does not exist'],
  ['a.js', `import '../../lib/index.ts'`, 'is not among the files'],
  ['a.js', `import './base/errors.js'`, 'is not among the files'],
  ['a.js', `import native from '#gone'`, 'is not among the imports'],
  ['a.js', `createRequire(import.meta.url).resolve('#gone')`, 'is not among the imports'],
  ['a.js', `import 'vitest'`, 'is neither a dependency nor a peer'],
  ['a.js', `import 'yaml/gone'`, 'is not exported'],
  ['a.js', `new URL('gone.css', import.meta.url)`, 'does not exist'],
  ['a.js', `new URL(\`gone/\${file}\`, import.meta.url)`, 'does not exist'],
  ['a.js', `createRequire(import.meta.url).resolve('#lua/gone.js')`, 'does not exist'],
  ['a.js', `createRequire(import.meta.url).resolve(\`./gone/\${file}\`)`, 'does not exist'],
  ['a.js', 'import(name)', 'cannot be checked'],
  ['a.cjs', `require('./gone.cjs')`, 'does not exist'],
  ['a.cjs', `require('./index.js')`, 'is not CommonJS'],
  ['a.cjs', `(0, node_module_1.createRequire)(__filename)('lmdb')`, 'is neither a dependency nor a peer'],
  ['a.d.ts', `type A = typeof import('./gone.ts')`, 'does not exist'],
  ['a.d.cts', `import a = require('./gone.cjs')`, 'does not exist']
])('the check finds the fault of %s with %s', (name, text, fault) => {
  expect(varve.faultsOf(`dist/lib/${name}`, text)).toEqual([expect.stringContaining(fault)])
})

test('comments and strings are no references', () => {
  expect(referencesOf('a.js', `// import './a.js'\nconst text = "require('b')"`)).toEqual([])
})

test('tests receive the modules that ship, unless they are told to use the sources', () => {
  const shipped = createRequire(import.meta.url)('../../../dist/lib/index.js')
  expect(open === shipped.open).toBe(!process.env['VARVE_SOURCES'])
})
