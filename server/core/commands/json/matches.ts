// How a command treats the values that its path selects, if it concerns one type. A JSONPath gets an array with a
// result for each match, which is nil for another type. A legacy path gets one result: that of the first match for a
// read, and that of the last for a write. Its errors differ from command to command, as in RedisJSON.
import type { Edits, JsonDocument, JsonPath, JsonType } from '../../../../lib/internal/json.ts'
import { errorReply, integerReply, missing, type Reply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import { isSteps, type Keyspace, type ReplyOrSteps, type Steps } from '../base/keyspace.ts'
import { type Call, editedText, editsOf, entryToChange, noKey, noPath, readDocument } from './documents.ts'

export const noPathOr = (problem: string): Reply => errorReply(`Path does not exist or ${problem}`)
export const expected = (type: JsonType): Reply =>
  errorReply(`wrong type of path value - expected ${type}`, 'WRONGTYPE')

/** A long array is sent while it is made, so `replyTo` must not fail. */
export function* arrayOf<Item>(
  db: Keyspace,
  items: readonly Item[],
  replyTo: (item: Item) => ReplyOrSteps
): Steps<Reply> {
  const array = db.array(items.length)
  for (const item of items) {
    const outcome = replyTo(item)
    array.add(isSteps(outcome) ? yield* outcome : outcome)
    db.collections.spend(1)
    if (db.isSliceOver) yield
  }
  return array.end()
}

export interface Reading {
  readonly type: JsonType
  /** The reply to a JSONPath for a missing key. */
  readonly noKey?: Reply
  /** The replies to a legacy path. */
  readonly legacy: { readonly noKey?: Reply; readonly noMatch?: Reply; readonly otherType: Reply }
}

/** The document, and its matches with undefined for another type. Refuses a legacy path unless it has a result. */
export function* readMatches(
  call: Call,
  path: JsonPath,
  reading: Reading
): Steps<[JsonDocument, (number | undefined)[]]> {
  const { type, legacy } = reading
  const document =
    (yield* readDocument(call)) ?? refuse(path.isLegacy ? (legacy.noKey ?? missing) : (reading.noKey ?? noKey))
  const nodes: (number | undefined)[] = yield* path.find(document, call.meter)
  if (path.isLegacy) {
    const first = nodes[0] ?? refuse(legacy.noMatch ?? noPath)
    return document.typeOf(first) === type ? [document, [first]] : refuse(legacy.otherType)
  }
  for (let i = 0; i < nodes.length; i++) {
    if (document.typeOf(nodes[i] as number) !== type) nodes[i] = undefined
    if (call.meter.add(30)) yield
  }
  return [document, nodes]
}

export function* replyToEach(
  db: Keyspace,
  path: JsonPath,
  results: readonly (number | undefined)[],
  replyTo: (result: number) => ReplyOrSteps
): Steps<Reply> {
  if (!path.isLegacy) return yield* arrayOf(db, results, (result) => (result === undefined ? missing : replyTo(result)))
  const outcome = replyTo(results[0] as number)
  return isSteps(outcome) ? yield* outcome : outcome
}

/** Replies with the lengths of strings, arrays or objects. */
export function* readSizes(call: Call, path: JsonPath, reading: Reading): Steps<Reply> {
  const [document, nodes] = yield* readMatches(call, path, reading)
  return yield* replyToEach(call.db, path, nodes, (node) => integerReply(document.sizeOf(node)))
}

export interface Change {
  readonly type: JsonType
  readonly event: string
  /** The error for a legacy path that selects no value of the type. */
  readonly noMatch: Reply
  /** @see editedText */
  readonly added?: JsonDocument
  /** Is called once for a value, also if the path selects it several times. */
  readonly edit: (edits: Edits, node: number) => ReplyOrSteps
  /** Takes the place of the usual reply. */
  readonly replyOf?: ((results: readonly Reply[]) => Steps<Reply>) | undefined
}

export function* changeMatches(call: Call, path: JsonPath, change: Change): Steps<Reply> {
  const { db, key, meter } = call
  const entry = (yield* entryToChange(call)) ?? refuse(noKey)
  const edits = yield* editsOf(call, entry.value)
  const nodes = yield* path.find(edits.document, meter)
  const results: Reply[] = []
  /** By node: the index of its result, plus 1. */
  const seen = nodes.length > 1 ? new Int32Array(edits.document.nodeCount) : undefined
  let last = change.noMatch
  for (const node of nodes) {
    if (meter.add(1_000)) yield
    const fits = edits.document.typeOf(node) === change.type
    if (fits) {
      const outcome = seen?.[node] ? (results[seen[node] - 1] as Reply) : change.edit(edits, node)
      last = isSteps(outcome) ? yield* outcome : outcome
    }
    results.push(fits ? last : missing)
    if (seen !== undefined) seen[node] = results.length
  }
  const text = edits.count === 0 ? undefined : yield* editedText(call, edits, change.added)
  const steps = change.replyOf?.(results) ?? (path.isLegacy ? undefined : arrayOf(db, results, (result) => result))
  const reply = steps === undefined ? last : yield* steps
  if (text !== undefined) db.put(key, text, entry.expiresAt, change.event)
  return reply
}
