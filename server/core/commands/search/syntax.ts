// The syntax tree of a query. `at` is an index into its text.
import type { Point } from '../geo/grid.ts'

export interface FieldName {
  readonly name: string
  readonly at: number
}

/** The texts between the stars of a word or tag: `['ab']` is a whole one, and `['ab', '']` a prefix. */
export type Pattern = readonly string[]

export interface Bound {
  readonly value: number
  readonly isExclusive: boolean
}

export interface VectorClause {
  readonly field: FieldName
  readonly vector: Buffer
  /** The name of the distance in the reply. */
  readonly alias: string | undefined
}

/** How the query has written a phrase. */
export type PhraseForm = 'word' | 'quoted' | 'parameter'

/** Without `fields`, it concerns all TEXT fields. */
export type TextNode = { readonly fields: readonly FieldName[] | undefined; readonly at: number } & (
  | { readonly kind: 'phrase'; readonly words: readonly string[]; readonly form: PhraseForm }
  | { readonly kind: 'pattern'; readonly pattern: Pattern }
  | { readonly kind: 'fuzzy'; readonly word: string; readonly edits: number }
)

export type QueryNode =
  | { readonly kind: 'all' }
  | { readonly kind: 'and' | 'or'; readonly operands: readonly QueryNode[] }
  | { readonly kind: 'not'; readonly operand: QueryNode }
  | TextNode
  | { readonly kind: 'tags'; readonly field: FieldName; readonly tags: readonly Pattern[] }
  | { readonly kind: 'range'; readonly field: FieldName; readonly min: Bound; readonly max: Bound }
  | { readonly kind: 'circle'; readonly field: FieldName; readonly center: Point; readonly meters: number }
  | ({ readonly kind: 'vector-range'; readonly radius: number } & VectorClause)

export type NodeOf<Kind extends QueryNode['kind']> = Extract<QueryNode, { readonly kind: Kind }>

export interface QueryText {
  readonly text: string
  readonly dialect: number
  readonly parameters: ReadonlyMap<string, Buffer> | undefined
}

export interface ParsedQuery {
  readonly filter: QueryNode
  readonly knn: (VectorClause & { readonly count: number }) | undefined
}
