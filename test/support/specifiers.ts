// Finds the modules and files that a built file refers to, and checks that each exists in an installed package.
import { existsSync, readdirSync } from 'node:fs'
import { createRequire, isBuiltin } from 'node:module'
import { dirname, join, relative, sep } from 'node:path'
import ts from 'typescript'

export interface Manifest {
  readonly name: string
  readonly imports: Readonly<Record<string, string | { readonly types: string; readonly default: string }>>
  readonly dependencies: Readonly<Record<string, string>>
  readonly peerDependencies: Readonly<Record<string, string>>
  readonly files: readonly string[]
}

export interface Reference {
  /** A `url` is relative to the file even without `./`. Of a template it is the fixed start. */
  readonly kind: 'module' | 'url'
  /** undefined: the program computes the name. */
  readonly name: string | undefined
}

const loaders = /^(import|require(\.resolve)?|import\.meta\.resolve|createRequire\)?\(.*\)(\.resolve)?)$/

const literalOf = (node: ts.Node | undefined): string | undefined =>
  node !== undefined && ts.isStringLiteralLike(node) ? node.text : undefined

function referenceOf(node: ts.Node, source: ts.SourceFile): Reference | undefined {
  const module = (name: ts.Node | undefined): Reference => ({ kind: 'module', name: literalOf(name) })
  if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node))
    return node.moduleSpecifier && module(node.moduleSpecifier)
  if (ts.isExternalModuleReference(node)) return module(node.expression)
  if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument)) return module(node.argument.literal)
  if (ts.isCallExpression(node)) {
    // CommonJS calls an imported function as `(0, node_module_1.createRequire)(…)`.
    const callee = node.expression.getText(source).replace(/^\(0, \w+\./, '')
    const [name] = node.arguments
    if (!loaders.test(callee)) return undefined
    if (name === undefined || !callee.endsWith('.resolve') || !ts.isTemplateExpression(name)) return module(name)
    return { kind: name.head.text.startsWith('.') ? 'url' : 'module', name: name.head.text }
  }
  if (!ts.isNewExpression(node) || node.expression.getText(source) !== 'URL') return undefined
  const [name, base] = node.arguments ?? []
  if (name === undefined || !/^(import\.meta\.url|__filename)$/.test(base?.getText(source) ?? '')) return undefined
  return { kind: 'url', name: ts.isTemplateExpression(name) ? name.head.text : literalOf(name) }
}

export function referencesOf(path: string, text: string): Reference[] {
  const options = { languageVersion: ts.ScriptTarget.Latest, jsDocParsingMode: ts.JSDocParsingMode.ParseNone }
  const source = ts.createSourceFile(path, text, options)
  const references: Reference[] = []
  const visit = (node: ts.Node): void => {
    const reference = referenceOf(node, source)
    if (reference !== undefined) references.push(reference)
    ts.forEachChild(node, visit)
  }
  visit(source)
  return references
}

const isDeclaration = (path: string): boolean => /\.d\.c?ts$/.test(path)

/** TypeScript reads `x.d.ts` for `x.js` and `x.ts`, and `x.d.cts` for `x.cjs`. */
const declarationOf = (path: string): string => path.replace(/(?<!\.d)\.(c?)[jt]s$/, '.d.$1ts')

export class Package {
  readonly #root: string
  readonly #manifest: Manifest

  constructor(root: string, manifest: Manifest) {
    this.#root = root
    this.#manifest = manifest
  }

  /** One sentence for each reference of the file that would fail. `path` is relative to the root. */
  faultsOf(path: string, text: string): string[] {
    return referencesOf(path, text).flatMap(({ kind, name }) => {
      if (name === undefined) return [`${path} loads a name that it computes, which cannot be checked`]
      const fault = kind === 'url' ? this.#fileFault(join(dirname(path), name)) : this.#moduleFault(path, name)
      return fault === undefined ? [] : [`${path}: ${name} ${fault}`]
    })
  }

  #moduleFault(path: string, name: string): string | undefined {
    if (isBuiltin(name)) return undefined
    if (!/^[.#]/.test(name)) return this.#packageFault(path, name)
    const target = name.startsWith('#') ? this.#importOf(name) : join(dirname(path), name)
    if (target === undefined) return 'is not among the imports of package.json'
    if (typeof target === 'object') return this.#fileFault(isDeclaration(path) ? target.types : target.default)
    if (/\.c(js|ts)$/.test(path) && name.startsWith('.') && !name.endsWith('.cjs')) return 'is not CommonJS'
    return this.#fileFault(isDeclaration(path) ? declarationOf(target) : target)
  }

  #importOf(name: string): Manifest['imports'][string] | undefined {
    const { imports } = this.#manifest
    const folder = name.slice(0, name.indexOf('/') + 1)
    const pattern = imports[`${folder}*`]
    return typeof pattern === 'string' ? pattern.replace('*', name.slice(folder.length)) : imports[name]
  }

  #packageFault(path: string, name: string): string | undefined {
    const { name: own, dependencies, peerDependencies } = this.#manifest
    const [owner = ''] = /^(@[^/]+\/)?[^/]+/.exec(name) ?? []
    if (owner !== own && !(owner in dependencies) && !(owner in peerDependencies))
      return 'is neither a dependency nor a peer'
    try {
      createRequire(join(this.#root, path)).resolve(name)
      return undefined
    } catch {
      return 'is not exported by its package'
    }
  }

  #fileFault(path: string): string | undefined {
    if (!existsSync(join(this.#root, path))) return 'does not exist'
    // Of a name that the program completes, only the folder is known.
    const inside = /[\\/]$/.test(path) ? readdirSync(join(this.#root, path)).map((name) => join(path, name)) : [path]
    return inside.some((one) => this.isPacked(one)) ? undefined : 'is not among the files of package.json'
  }

  isPacked(path: string): boolean {
    const packed = relative(this.#root, join(this.#root, path)).replaceAll(sep, '/')
    const holds = (pattern: string): boolean =>
      new RegExp(`^${pattern.replaceAll('.', '\\.').replace(/\*+/g, '.*')}(/|$)`).test(packed)
    return this.#manifest.files.some(holds)
  }
}
