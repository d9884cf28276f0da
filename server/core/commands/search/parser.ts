// Parses the query language of Redis. It knows no schema.
//
//   query      := expression ['=>' knn]
//   expression := operand+ ('|' operand+)*         in dialect 1: (operand ('|' operand)*)+
//   operand    := '-' operand | '(' expression ')' | '@' name ('|' name)* ':' operand | '@' name comparison
//               | '*' | tags | bracketed | phrase | '%' word '%' | word        in dialect 1: word+

import { caseFolded, withoutEscapes, wordSeparators, wordsIn } from '../../../../lib/internal/indexes.ts'
import type { Steps } from '../base/keyspace.ts'
import {
  attributesStart,
  bracketed,
  comparison,
  knnClause,
  literalPattern,
  patternOf,
  quoted,
  refuseWildcard,
  tagList,
  wildcardStart
} from './clauses.ts'
import { noRanking } from './errors.ts'
import { searchLimits } from './limits.ts'
import { Scanner } from './scanner.ts'
import type { FieldName, ParsedQuery, PhraseForm, QueryNode, QueryText } from './syntax.ts'

/** The fields that the enclosing `@name:` has chosen. */
type Scope = readonly FieldName[] | undefined

/** A parameter or a text in double quotes, with a star before or behind it. */
const starredLiteral = /\*["$]|(?:\$\w+|"(?:[^"\\]|\\.)*")\*/sy

function createTokens() {
  const letter = `[^${wordSeparators}]`
  // Punctuation without a meaning separates words, as in documents. So do the signs within "e-mail" and "it's".
  const gap = (signs: string): RegExp =>
    new RegExp(String.raw`(?:(?![${signs}"$%()*:@[\\\]{|}~-]|=>)[${wordSeparators}]|(?<=${letter})['-])+`, 'y')
  return { word: new RegExp(String.raw`(?:${letter}|\*|\\.)+`, 'sy'), gapInDialect1: gap(''), gap: gap("'") }
}

// They are created at the first query, so that a server without indexes does not load their code.
let tokens: ReturnType<typeof createTokens> | undefined

export const parseQuery = (query: QueryText): Steps<ParsedQuery> => new Parser(query).query()

function joined(kind: 'and' | 'or', nodes: readonly QueryNode[]): QueryNode {
  if (nodes.length === 1) return nodes[0] as QueryNode
  const lists = nodes.map((node) => (node.kind === kind ? node.operands : [node]))
  return { kind, operands: ([] as QueryNode[]).concat(...lists) }
}

class Parser {
  readonly #scanner: Scanner
  readonly #isDialect1: boolean
  readonly #word: RegExp
  readonly #gap: RegExp
  #depth = 0

  constructor(query: QueryText) {
    tokens ??= createTokens()
    this.#scanner = new Scanner(query)
    this.#isDialect1 = query.dialect === 1
    this.#word = tokens.word
    this.#gap = this.#isDialect1 ? tokens.gapInDialect1 : tokens.gap
  }

  *query(): Steps<ParsedQuery> {
    const scanner = this.#scanner
    const filter = this.#peek() === '' ? joined('or', []) : yield* this.#expression(undefined)
    const knn = scanner.take('=>') ? knnClause(scanner) : undefined
    if (scanner.peek() !== '') scanner.fail()
    return { filter, knn }
  }

  /** The next character that has a meaning. */
  #peek(): string {
    const next = this.#scanner.peek()
    if (next === '' || '@(){[|'.includes(next)) return next
    this.#scanner.match(this.#gap)
    return this.#scanner.peek()
  }

  #hasOperand(): boolean {
    const next = this.#peek()
    if (next === '=' && this.#scanner.sees(attributesStart))
      this.#scanner.unsupported('The attribute', 'varve has no weights, slop or phonetic matching')
    return next !== '' && next !== ')' && next !== '|' && next !== '='
  }

  #expression(scope: Scope): Steps<QueryNode> {
    return this.#isDialect1 ? this.#intersection(scope) : this.#union(scope)
  }

  *#intersection(scope: Scope): Steps<QueryNode> {
    const nodes: QueryNode[] = []
    do nodes.push(this.#isDialect1 ? yield* this.#union(scope) : yield* this.#operand(scope))
    while (this.#hasOperand())
    return joined('and', nodes)
  }

  *#union(scope: Scope): Steps<QueryNode> {
    const nodes: QueryNode[] = []
    do nodes.push(this.#isDialect1 ? yield* this.#operand(scope) : yield* this.#intersection(scope))
    while (this.#peek() === '|' && this.#scanner.take('|'))
    return joined('or', nodes)
  }

  *#operand(scope: Scope): Steps<QueryNode> {
    const scanner = this.#scanner
    if (scanner.endsSlice()) yield
    const first = this.#peek()
    if (first !== '-' && first !== '(' && first !== '@') return yield* this.#leaf(first, scope)
    if (++this.#depth > searchLimits.nesting) scanner.fail(`The query has more than ${searchLimits.nesting} levels`)
    scanner.countOperator()
    scanner.at++
    let node: QueryNode
    if (first === '@') node = yield* this.#inFields()
    else if (first === '-') node = { kind: 'not', operand: yield* this.#operand(scope) }
    else {
      node = yield* this.#expression(scope)
      scanner.expect(')')
    }
    this.#depth--
    return node
  }

  *#inFields(): Steps<QueryNode> {
    const scanner = this.#scanner
    const fields = [scanner.field()]
    while (scanner.take('|')) {
      scanner.countTerms()
      fields.push(scanner.field())
    }
    if (!scanner.take(':')) {
      scanner.countTerms()
      return comparison(scanner, this.#only(fields))
    }
    const next = this.#peek()
    return this.#isDialect1 && !'{[('.includes(next)
      ? yield* this.#alternativesIn(fields)
      : yield* this.#operand(fields)
  }

  /** In dialect 1, the field of `@name:a|b` applies to both words. */
  *#alternativesIn(scope: Scope): Steps<QueryNode> {
    const nodes = [yield* this.#operand(scope)]
    while (this.#scanner.match(/\|(?![\s(-]*@)/y) !== undefined) nodes.push(yield* this.#operand(scope))
    return joined('or', nodes)
  }

  #only(scope: Scope): FieldName {
    return scope?.length === 1 ? (scope[0] as FieldName) : this.#scanner.fail()
  }

  *#leaf(first: string, fields: Scope): Steps<QueryNode> {
    const scanner = this.#scanner
    const { at } = scanner
    scanner.countTerms()
    if (scanner.sees(starredLiteral))
      return { kind: 'pattern', fields, at, pattern: literalPattern(scanner).map(caseFolded) }
    switch (first) {
      case '{':
        return yield* tagList(scanner, this.#only(fields))
      case '[':
        return bracketed(scanner, this.#only(fields))
      case '"':
      case "'":
        return this.#phrase((scanner.match(quoted) ?? scanner.fail()).slice(1, -1), fields, at + 1, 'quoted')
      case '%':
        return this.#fuzzy(fields)
      case '~':
        return scanner.unsupported('The optional term', noRanking)
      case '$':
        return this.#phrase(scanner.textParameter() ?? scanner.fail(), fields, at, 'parameter')
      default:
        return yield* this.#words(fields)
    }
  }

  *#words(fields: Scope): Steps<QueryNode> {
    const nodes = [this.#oneWord(fields)]
    while (
      this.#isDialect1 &&
      this.#peek() !== '' &&
      this.#scanner.sees(this.#word) &&
      !this.#scanner.sees(starredLiteral)
    ) {
      this.#scanner.countTerms()
      nodes.push(this.#oneWord(fields))
      if (this.#scanner.endsSlice()) yield
    }
    return joined('and', nodes)
  }

  #oneWord(fields: Scope): QueryNode {
    const scanner = this.#scanner
    const { at } = scanner
    if (!this.#isDialect1 && scanner.sees(wildcardStart)) refuseWildcard(scanner)
    if (scanner.sees(/ismissing\(/iy)) scanner.unsupported('ismissing', 'varve does not index missing fields')
    const text = scanner.match(this.#word) ?? scanner.fail()
    if (text === '*' && fields === undefined) return { kind: 'all' }
    const pattern = text.includes('*') ? patternOf(scanner, text) : [text]
    if (pattern.length === 1) return this.#phrase(text, fields, at, 'word')
    return { kind: 'pattern', fields, at, pattern: pattern.map(caseFolded) }
  }

  #phrase(text: string, fields: Scope, at: number, form: PhraseForm): QueryNode {
    if (text.length > searchLimits.phraseCharacters)
      this.#scanner.fail(`A word or phrase has more than ${searchLimits.phraseCharacters} characters`, at)
    const words = text === '' ? [''] : wordsIn(text)
    this.#scanner.countTerms(Math.max(0, words.length - 1))
    return { kind: 'phrase', fields, at, words, form }
  }

  #fuzzy(fields: Scope): QueryNode {
    const scanner = this.#scanner
    const { at } = scanner
    const signs = scanner.match(/%{1,3}/y) as string
    const word = caseFolded(scanner.textParameter() ?? withoutEscapes(scanner.match(this.#word) ?? scanner.fail()))
    if (word.length > searchLimits.fuzzyCharacters)
      scanner.fail(`A fuzzy word has more than ${searchLimits.fuzzyCharacters} characters`, at)
    scanner.expect(signs)
    return { kind: 'fuzzy', fields, at, word, edits: signs.length }
  }
}
