// Schema: what FT.CREATE declares. The record of an index stores it as JSON, so these types are a storage format.

export interface Schema {
  readonly on: 'hash' | 'json'
  /** The index covers the keys that begin with one of these, as latin1 text. */
  readonly prefixes: readonly string[]
  readonly fields: readonly SchemaField[]
  /** In lower case. Undefined: the default list. */
  readonly stopWords?: readonly string[]
}

export type SchemaField = TagField | TextField | NumericField | GeoField | VectorField

export type FieldFlag = 'CASESENSITIVE' | 'SORTABLE' | 'UNF' | 'NOSTEM' | 'NOINDEX' | 'INDEXEMPTY'

interface CommonField {
  /** The field of a hash, or a JSONPath. */
  readonly identifier: string
  /** Its name in queries. */
  readonly name: string
  readonly flags: readonly FieldFlag[]
}

export interface TagField extends CommonField {
  readonly type: 'TAG'
  /** Empty if a value is one tag. */
  readonly separator: string
}

export interface TextField extends CommonField {
  readonly type: 'TEXT'
  /** Only FT.INFO uses it. */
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
  /** Only FT.INFO uses it. */
  readonly algorithm: 'FLAT' | 'HNSW'
  readonly dimensions: number
  readonly metric: 'cosine' | 'l2' | 'ip'
}
