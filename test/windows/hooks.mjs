// Module hooks that let Node.js import test files: they are compiled, and receive the modules of dist/.
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import ts from 'typescript'

const root = new URL('../../', import.meta.url).href
const { ModuleKind, ScriptTarget } = ts
const compilerOptions = { module: ModuleKind.ESNext, target: ScriptTarget.ES2022, verbatimModuleSyntax: true }

export function resolve(specifier, context, next) {
  const path = specifier.startsWith('.') ? new URL(specifier, context.parentURL).href.replace(root, '') : ''
  const isSource = /^(lib|server)\/.*\.ts$/.test(path)
  return next(isSource ? `${root}dist/${path.replace(/\.ts$/, '.js')}` : specifier, context)
}

export function load(url, context, next) {
  if (!new URL(url).pathname.endsWith('.ts')) return next(url, context)
  const { outputText } = ts.transpileModule(readFileSync(fileURLToPath(url), 'utf8'), { compilerOptions })
  return { format: 'module', source: outputText, shortCircuit: true }
}
