// What the server needs of the index engine.

export { type Attribute, longUnits } from '../indexes/model/attribute.ts'
export { isOutdatedIn, markIn, readCatalog, recordsIn } from '../indexes/model/catalog.ts'
export { checkedDeclaration, type Declaration, type FieldDeclaration } from '../indexes/model/declaration.ts'
export { Definition, fieldEncodings, isRefusal } from '../indexes/model/definition.ts'
export { type Document, documentAt, HashDocument, type IndexSource } from '../indexes/model/document.ts'
export { cursorBefore, readsBackwards } from '../indexes/model/page-cursors.ts'
export {
  catalogKey,
  eraseIndex,
  hasOnlyRanges,
  type IndexRecord,
  isBuiltFor,
  markKey,
  newRecord,
  noteOnlyRanges,
  noteOrphans,
  noteOutdated,
  noteSweepFrom,
  noteSwept,
  putNewIndex,
  recordPrefix,
  sweepPrefix,
  touchCatalog
} from '../indexes/model/records.ts'
export type { Sink } from '../indexes/model/sink.ts'
export { type Span, termOf } from '../indexes/model/spans.ts'
export type { StoredIndex } from '../indexes/model/stored-index.ts'
export { dimensionsMax, queryVectorOf } from '../indexes/model/vector.ts'
export { type BadVectors, badVectorsOf } from '../indexes/query/bad-vectors.ts'
export { distance } from '../indexes/query/nearest.ts'
export { type AnyQuery, cursorAfter, plannedOf } from '../indexes/query/options.ts'
export {
  Condition,
  type IndexPosition,
  type Match,
  type Order,
  type PlannedQuery,
  type Predicate,
  type Test
} from '../indexes/query/query.ts'
export { type QueryReader, readerOn } from '../indexes/query/reader.ts'
export { explain, runQuery, totalOf } from '../indexes/query/run.ts'
export { expand } from '../indexes/query/scan.ts'
export { type CompiledField, type CompiledSchema, compiledOf } from '../indexes/schema/attributes.ts'
export { caseFolded } from '../indexes/schema/case-folding.ts'
export {
  exactTag,
  exactTagsOf,
  exactTextOf,
  isAmbiguousText,
  lossyTextOf,
  mayBeLossy,
  replacementsIn,
  roundedTagsOf
} from '../indexes/schema/exact-tags.ts'
export type { Piece } from '../indexes/schema/pieces.ts'
export type { FieldFlag, Schema, SchemaField, TagField, VectorField } from '../indexes/schema/schema.ts'
export { comparedTag, decimalOf, pointsIn, tagsIn, trimmedTag } from '../indexes/schema/values.ts'
export { indexKeyOfText, keyCharactersMax, withoutEscapes, wordSeparators, wordsIn } from '../indexes/schema/words.ts'
export { buildStep, needsBuild } from '../indexes/write/build.ts'
export { Derivation, isEverything } from '../indexes/write/derive.ts'
export type { Unfinished } from '../indexes/write/document-build.ts'
export { type IndexEntry, visitEntries } from '../indexes/write/entries.ts'
export { RangeSweep, rangesMax } from '../indexes/write/range-sweep.ts'
export { isNewValue, RefusedWrite, undeclaredError } from '../indexes/write/refusals.ts'
export { rangeOf, retried, spanOf, stepCounter, stepUnits } from '../indexes/write/slices.ts'
export { type IndexStatus, statusOf, statusOfFunction } from '../indexes/write/status.ts'
export { sweepPositionOf, sweepStep } from '../indexes/write/sweep.ts'
export { SweptTerms } from '../indexes/write/swept-terms.ts'
export { verifyIndex } from '../indexes/write/verify.ts'
export { allowWorkOn, workOn } from '../indexes/write/work.ts'
