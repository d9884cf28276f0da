// Schema: what FT.CREATE declares. The record of an index stores it as JSON, so these types are a storage format.

export interface Schema {
  readonly on: 'hash' | 'json'
  /** The prefixes of the keys that the index covers, as latin1 text. */
  readonly prefixes: readonly string[]
  readonly fields: readonly SchemaField[]
  /** The stop words, in lower case; undefined for the default list. */
  readonly stopWords?: readonly string[]
}

export type SchemaField = TagField | TextField | NumericField | GeoField | VectorField

export type FieldFlag = 'CASESENSITIVE' | 'SORTABLE' | 'UNF' | 'NOSTEM' | 'NOINDEX' | 'INDEXEMPTY'

interface CommonField {
  /** The field of a hash, or a JSONPath. */
  readonly identifier: string
  /** The name of the field in queries. */
  readonly name: string
  readonly flags: readonly FieldFlag[]
}

export interface TagField extends CommonField {
  readonly type: 'TAG'
  /** The character that separates the tags of a value; empty if a value is one tag. */
  readonly separator: string
}

export interface TextField extends CommonField {
  readonly type: 'TEXT'
  /** The declared weight. Only FT.INFO uses it. */
  readonly weight: number
}

export interface NumericField extends CommonField {
  readonly type: 'NUMERIC'
}

export interface GeoField extends CommonField {
  readonly type: 'GEO'
}

export interface VectorField extends CommonField {
  readonly type: 'VECTOR'
  /** The declared algorithm. Only FT.INFO uses it, because every search is exact. */
  readonly algorithm: 'FLAT' | 'HNSW'
  readonly dimensions: number
  readonly metric: 'cosine' | 'l2' | 'ip'
}
