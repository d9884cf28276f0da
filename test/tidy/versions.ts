// Finds bare numbers in place of a format or cluster version, which must come from lib/base/features.ts. It goes by
// names, so that it needs no types: every name that contains "format" or "version" counts, with the exceptions below.
import ts from 'typescript'
import { lineAt, parse, type SourceFile } from './files.ts'

/** The table itself, and the files whose versions are those of other programs or of one message or file. */
const otherVersions = [
  /^lib\/base\/features\.ts$/,
  /^lib\/disk\/data-key\.ts$/,
  /^server\/base\/rdb\//,
  /^server\/cli\/doctor\/redis\//,
  /^server\/migration\/import\/(stores\/|redis\/(?!follow\/target\.ts$))/,
  /^server\/cluster\/transport\/message-codec\.ts$/
]

const { SyntaxKind: Kind } = ts
const equalities = new Set([Kind.EqualsEqualsEqualsToken, Kind.ExclamationEqualsEqualsToken])
const orders = new Set([
  Kind.LessThanToken,
  Kind.LessThanEqualsToken,
  Kind.GreaterThanToken,
  Kind.GreaterThanEqualsToken
])
const takesFormat = /^(prepareFormat|raiseFormat|allowedFormat|dataFormatOf|laterFormat|supports)$/

/** The name that an expression stands for: `version` for `a?.version ?? 1`, `Number(version)` and `a.get('version')`. */
function nameOf(node: ts.Node): string {
  if (ts.isIdentifier(node) || ts.isPrivateIdentifier(node) || ts.isStringLiteral(node)) return node.text
  if (ts.isPropertyAccessExpression(node)) return node.name.text
  if (ts.isElementAccessExpression(node)) return nameOf(node.argumentExpression)
  if (ts.isParenthesizedExpression(node) || ts.isAwaitExpression(node) || ts.isAsExpression(node))
    return nameOf(node.expression)
  if (ts.isBinaryExpression(node) && node.operatorToken.kind === Kind.QuestionQuestionToken) return nameOf(node.left)
  if (!ts.isCallExpression(node)) return ''
  const [called, last] = [nameOf(node.expression), node.arguments.at(-1)]
  return /^(Number|get|call)$/.test(called) && last !== undefined ? nameOf(last) : called
}

function isBareComparison(subject: ts.Node, number: ts.Node, isEquality: boolean): boolean {
  if (!ts.isNumericLiteral(number)) return false
  const name = nameOf(subject)
  // `formatVersion` is the field in which a record of the system space states a version of its own.
  if (!/format|version/i.test(name) || name === 'formatVersion') return false
  // The version of RESP has the same name, but is only ever tested for being 2 or 3.
  const mayBeResp = isEquality && /^[23]$/.test(number.text)
  return !mayBeResp || /format|cluster|view|member|peer|plan|versionOf/i.test(subject.getText())
}

/** 1 may stand as a default or an initial value, where it means that no feature is needed. */
const isLaterVersion = (node: ts.Node | undefined): boolean =>
  node !== undefined && ts.isNumericLiteral(node) && Number(node.text) > 1

function isBare(node: ts.Node): boolean {
  if (ts.isBinaryExpression(node)) {
    const { left, right, operatorToken } = node
    const isEquality = equalities.has(operatorToken.kind)
    if (!isEquality && !orders.has(operatorToken.kind)) return false
    return isBareComparison(left, right, isEquality) || isBareComparison(right, left, isEquality)
  }
  if (ts.isCaseClause(node)) return isBareComparison(node.parent.parent.expression, node.expression, true)
  if (ts.isCallExpression(node)) return takesFormat.test(nameOf(node.expression)) && node.arguments.some(isLaterVersion)
  if (ts.isVariableDeclaration(node) || ts.isParameter(node) || ts.isBindingElement(node))
    return /clusterVersion|dataFormat|^format(Min|Max)?$/i.test(nameOf(node.name)) && isLaterVersion(node.initializer)
  return (ts.isStringLiteral(node) || ts.isTemplateLiteralToken(node)) && /cluster version \d/.test(node.text)
}

/** Returns a message for each comparison, argument, constant or message with a bare format or cluster version. */
export function bareVersions(file: SourceFile): string[] {
  if (!/format|version|supports/i.test(file.text) || otherVersions.some((paths) => paths.test(file.path))) return []
  const faults: string[] = []
  const visit = (node: ts.Node): void => {
    if (isBare(node)) {
      const place = `${file.path}:${lineAt(file.text, node.getStart())}`
      faults.push(`${place} a bare format or cluster version: use a feature of lib/base/features.ts`)
    }
    ts.forEachChild(node, visit)
  }
  visit(parse(file))
  return faults
}
