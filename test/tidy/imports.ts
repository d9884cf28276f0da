// Checks the imports of TypeScript files and the #include lines of C++ files against the table in groups.ts.
import { posix } from 'node:path'
import ts from 'typescript'
import type { SourceFile } from './files.ts'
import { lineAt, parse } from './files.ts'
import { type Group, groupOf, groups } from './groups.ts'

interface Edge {
  readonly line: number
  readonly specifier: string
}

export const typescriptEdges = (file: SourceFile): Edge[] => {
  const { text } = file
  const source = parse(file)
  const edges: Edge[] = []
  const add = (node: ts.Node | undefined) => {
    if (node && ts.isStringLiteral(node)) {
      edges.push({ line: lineAt(text, node.getStart(source)), specifier: node.text })
    }
  }
  const visit = (node: ts.Node): void => {
    if (ts.isImportDeclaration(node) || ts.isExportDeclaration(node)) add(node.moduleSpecifier)
    else if (ts.isCallExpression(node) && node.expression.kind === ts.SyntaxKind.ImportKeyword) add(node.arguments[0])
    else if (ts.isImportTypeNode(node) && ts.isLiteralTypeNode(node.argument)) add(node.argument.literal)
    ts.forEachChild(node, visit)
  }
  visit(source)
  return edges
}

const nativeEdges = ({ text }: SourceFile): Edge[] =>
  [...text.matchAll(/^[ \t]*#[ \t]*include[ \t]*"([^"]+)"/gm)].map((match) => ({
    line: lineAt(text, match.index),
    specifier: match[1] ?? ''
  }))

/** Returns the path of the imported file; undefined for packages and built-in modules. */
function targetOf(from: string, specifier: string): string | undefined {
  if (from.startsWith('native/')) return posix.join('native', specifier)
  return specifier.startsWith('.') ? posix.join(posix.dirname(from), specifier) : undefined
}

function faultOf(file: SourceFile, own: Group, edge: Edge, table: readonly Group[]): string | undefined {
  const place = `${file.path}:${edge.line}`
  const target = targetOf(file.path, edge.specifier)
  if (target === undefined) return undefined
  const group = groupOf(target, table)
  if (!group) {
    return file.path.startsWith('native/')
      ? `${place} includes "${edge.specifier}": name it from native/, as in "core/util/status.h"`
      : `${place} imports ${target}, which belongs to no group of test/tidy/groups.ts`
  }
  if (group === own || own.imports.includes(group.name)) return undefined
  return `${place} imports ${target}: ${own.name} may import ${own.imports.join(', ') || 'only itself'}, not ${group.name}`
}

/** Returns a message for each import that the table does not allow, and for each file that belongs to no group. */
export function layerFaults(files: readonly SourceFile[], table: readonly Group[] = groups): string[] {
  return files.flatMap((file) => {
    const own = groupOf(file.path, table)
    if (!own) return [`${file.path} belongs to no group: give it one in test/tidy/groups.ts`]
    const edges = file.path.startsWith('native/') ? nativeEdges(file) : typescriptEdges(file)
    return edges.map((edge) => faultOf(file, own, edge, table)).filter((fault) => fault !== undefined)
  })
}
