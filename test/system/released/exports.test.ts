// Each entry point still exports the names of 0.3.0. The names of types exist only in the declarations, so a running
// program cannot check them.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, test } from 'vitest'
import { root } from '../../support/varve.ts'

const read = (path: string) => JSON.parse(readFileSync(join(root, path), 'utf8'))

test.each(Object.entries<string[]>(read('test/fixtures/released-exports.json')))('%s', (entry, released) => {
  const path = join(root, read('package.json').exports[entry].import.types)
  const program = ts.createProgram([path], { noLib: true, noResolve: true, types: [] })
  const checker = program.getTypeChecker()
  const module = checker.getSymbolAtLocation(program.getSourceFile(path) as ts.SourceFile) as ts.Symbol
  const names = checker.getExportsOfModule(module).map(({ name }) => name)
  expect(released.filter((name) => !names.includes(name))).toEqual([])
})
