// Derives the operations on an index from the operations of a batch. Only the state after the whole batch counts, so
// two entries can exchange their unique keys. REQUIRES, for all functions: earlier writes are applied.

import { bytesOf, textOf } from '../../base/key-text.ts'
import type { Batch } from '../../bytes/batch.ts'
import type { LoggedOperation } from '../../bytes/batch-reader.ts'
import { never } from '../../engine/write/expiry.ts'
import type { IndexStore } from '../local/store.ts'
import { beyond, contains, everything, prefixed, type Span } from '../model/spans.ts'
import { isBacked, isKeyedByTerm, storedKeyOf, type Target } from '../model/target.ts'
import { duplicateError } from './duplicates.ts'

interface Version {
  readonly value: Buffer
  readonly expiresAt: number
}

/** What a batch does to a space. */
export interface Effect {
  readonly nowMs: number
  /** The entries before and after the batch, by their keys. */
  readonly entries: Map<string, { before: Version | undefined; after: Version | undefined }>
  /** Deleted ranges that have too many entries to list them. Their index entries are removed later. */
  readonly ranges: Span[]
  /** Whether all earlier entries are deleted. */
  isCleared: boolean
}

/** A deleted range with more entries than this is not read during the write. */
const listedEntriesMax = 256
const holdersPerPage = 16

export function effectOf(store: IndexStore, space: number, operations: readonly LoggedOperation[]): Effect {
  const effect: Effect = { nowMs: store.context.time.now(), entries: new Map(), ranges: [], isCleared: false }
  const { entries, nowMs } = effect
  const set = (key: string, after: Version | undefined): void => {
    entries.set(key, { before: effect.isCleared ? undefined : store.entryNow(space, key, nowMs), after })
  }
  const deleteRange = (span: Span): void => {
    if (span.start === '' && span.end === undefined) {
      effect.isCleared = true
      entries.clear()
    }
    for (const [key, entry] of entries) if (contains(span, key)) entry.after = undefined
    const listed = effect.isCleared ? [] : store.pageNow({ space, span, values: false }, listedEntriesMax + 1)
    if (listed.length > listedEntriesMax) effect.ranges.push(span)
    else for (const [key] of listed) set(key, undefined)
  }
  for (const operation of operations) {
    if (operation.type === 'deleteRange') {
      const { gte, lt } = operation.range
      deleteRange({ start: textOf(gte), end: lt && textOf(lt) })
    } else if (
      operation.type === 'put' &&
      !operation.isTyped &&
      (operation.expiresAt ?? Number.POSITIVE_INFINITY) > nowMs
    ) {
      // The value is copied, because a codec may keep it and the memory of the batch is reused.
      set(textOf(operation.key), {
        value: Buffer.from(operation.value as Uint8Array),
        expiresAt: operation.expiresAt ?? never
      })
    } else set(textOf(operation.key), undefined)
  }
  return effect
}

/**
 * Adds the operations that keep an index up to date. Throws VARVE_DUPLICATE_KEY, and the errors of its function. It
 * does not recognise the duplicate of an entry that the build has not reached.
 */
export function derive(target: Target, effect: Effect, batch: Batch): void {
  const { record, definition, isComplete } = target
  const claimed = new Map<string, { readonly primary: string; readonly isKept: boolean }>()
  // Puts follow all deletes, because one entry may take the unique key that another one gives up.
  const puts: [key: string, primary: string, expiresAt: number][] = []
  if (effect.isCleared) batch.deleteRange(record.id, '', null)
  for (const [primary, { before, after }] of effect.entries) {
    const old = definition.indexedTermsOf(primary, before)
    const terms = definition.storedTermsOf(primary, after)
    for (const term of old) {
      if (terms.has(term)) continue
      // The build may not have reached this entry, and have given its term to a duplicate.
      if (!isComplete && isKeyedByTerm(target) && holderOf(target, effect, term) !== primary) continue
      batch.del(record.id, bytesOf(storedKeyOf(target, term, primary)))
    }
    for (const term of terms) {
      const isKept = isComplete && old.has(term)
      if (definition.isUnique) {
        // Duplicates from the time before the index may keep their term.
        const other = claimed.get(term)
        const rival = isKept && other?.isKept !== false ? undefined : (other?.primary ?? rivalOf(target, effect, term))
        if (rival !== undefined) throw duplicateError(definition, term, rival, primary)
        claimed.set(term, { primary, isKept })
      }
      if (isKept && before?.expiresAt === after?.expiresAt) continue
      puts.push([storedKeyOf(target, term, primary), primary, after?.expiresAt ?? never])
    }
  }
  for (const [key, primary, expiresAt] of puts) batch.put(record.id, bytesOf(key), bytesOf(primary), expiresAt)
}

// The primary key to which an index that is keyed by term refers for a term.
function holderOf({ store, record }: Target, { isCleared, nowMs }: Effect, term: string): string | undefined {
  const entry = isCleared ? undefined : store.entryNow(record.id, term, nowMs)
  return entry && textOf(entry.value)
}

// The primary key of an entry that has the term and is not changed by the batch.
function rivalOf(target: Target, effect: Effect, term: string): string | undefined {
  if (isKeyedByTerm(target)) {
    const holder = holderOf(target, effect, term)
    return holder !== undefined && remains(target, effect, term, holder) ? holder : undefined
  }
  for (let span = prefixed(term, everything); !effect.isCleared; ) {
    const page = target.store.pageNow({ space: target.record.id, span }, holdersPerPage)
    const rival = page.find(([key, holder]) => remains(target, effect, key, holder))
    const last = page[holdersPerPage - 1]
    if (rival !== undefined || last === undefined) return rival?.[1]
    span = beyond(span, last[0], false)
  }
  return undefined
}

// Whether an index entry is valid, and the batch leaves its entry alone.
function remains(target: Target, { entries, ranges, nowMs }: Effect, storedKey: string, primary: string): boolean {
  if (entries.has(primary) || ranges.some((span) => contains(span, primary))) return false
  return isBacked(target, storedKey, primary, nowMs)
}
