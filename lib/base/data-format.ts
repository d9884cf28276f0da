/**
 * The format version that the entries of a database need: 3 for collections, 4 for hash fields with an expiry and for
 * schemas and indexes of hashes or vectors, and 5 for neighbours in a unique index. The manifest states it before the
 * first such entry is logged (indexes/local/batch-changes.ts has one exception), and it never falls. Format 2 concerns
 * only files.
 */
export type DataFormat = 1 | 3 | 4 | 5

export const newestFormat = 5

/** The data format of a manifest or catalogue that states this format version. */
export const dataFormatOf = (format: number | undefined): DataFormat =>
  format === 3 || format === 4 || format === 5 ? format : 1

export const laterFormat = (a: DataFormat = 1, b: DataFormat = 1): DataFormat => (a > b ? a : b)
