/** docs/server/search.md has the same numbers. */
export const searchLimits = {
  /** Of an index, a field, a path, a prefix or a stop word. */
  nameBytes: 1_024,
  /** The fields of a schema, and the items of a list such as PREFIX or RETURN. */
  listItems: 1_024,
  schemaBytes: 128 * 2 ** 10,
  arguments: 16_384,
  /** With the parameters that it uses, except vectors. */
  queryBytes: 128 * 2 ** 10,
  /** redis-om adds a level for each `and` and `or`. */
  nesting: 256,
  terms: 2_048,
  /** Each term may have its own field, sign and two pairs of parentheses, as in the queries of redis-om. */
  operators: 8_192,
  /** The conditions that no index answers, such as phrases. */
  documentTests: 128,
  phraseCharacters: 8_192,
  fuzzyCharacters: 64,
  /** The offset and the count of LIMIT. */
  results: 1_000_000,
  neighbours: 10_000,
  replyBytes: 256 * 2 ** 20
} as const
