// Lists the keys that begin with `prefix`, match `pattern` and have the `type`, from the key `from` on. With `tree`, all
// keys that have a ":" after the prefix form a folder.
//
// 1. A call does a bounded amount of work. It returns `next` unless it has reached the end, also with few items or none.
// 2. A folder costs at most `countedMax` keys from its first match on. Then the listing seeks past it, and its count is
//    a lower bound.

import {
  intersection,
  isEmpty,
  keyAfter,
  type Pair,
  type Range,
  rangeOfPrefix,
  type Steps
} from '../../../../lib/internal/base.ts'
import { fetched } from '../../../../lib/internal/collections.ts'
import type { Glob } from '../../../base/protocol/glob.ts'
import { isRedisType } from '../../../base/protocol/type-names.ts'
import { grantedPart } from '../../../core/auth/access.ts'
import { ownershipIn } from '../../../core/store/shard-state.ts'
import { HttpError } from '../../answer.ts'
import { bytesIn, type Fields } from '../request.ts'
import { checkMayRun } from './key-spaces.ts'
import { keyTypeOf, patternOf, type Reading, type Summary, summaryOf } from './reading.ts'

interface Folder {
  /** Its prefix, which ends with the delimiter. */
  readonly folder: string
  count: number
  isLowerBound: boolean
}

export interface Listed {
  readonly items: readonly (Folder | (Summary & { readonly key: string }))[]
  /** The `from` of the next call. */
  readonly next: string | undefined
  readonly examined: number
  readonly nowMs: number
}

const delimiter = 0x3a
const itemsMax = 100
const countedMax = 1_000
/** A unit is about a microsecond, the work for one key. */
const unitsMax = 100_000
const listedBytesMax = 256 * 2 ** 10
/** The size of a string is known only by reading it. After this many bytes, a call leaves the sizes out. */
const measuredBytesMax = 64 * 2 ** 20
const pageLimits = { entriesMax: 256, bytesMax: 64 * 2 ** 10 }

export function listKeys(reading: Reading, fields: Fields): Steps<Listed> {
  checkMayRun(reading.rights, 'SCAN')
  return new Listing(reading, fields).run()
}

class Listing {
  readonly #reading: Reading
  readonly #prefix: Buffer
  readonly #glob: Glob | undefined
  readonly #type: string
  readonly #isTree: boolean
  readonly #items: Listed['items'][number][] = []
  /** The keys that are still to be examined. */
  #rest: Range | undefined
  /** The folder whose keys are being counted. */
  #open: { readonly item: Folder; readonly prefix: Buffer; examined: number } | undefined
  #examined = 0
  #units = 0
  #listedBytes = 0
  #measuredBytes = 0

  constructor(reading: Reading, fields: Fields) {
    this.#reading = reading
    this.#prefix = bytesIn(fields, 'prefix')
    this.#glob = patternOf(bytesIn(fields, 'pattern'))
    this.#type = fields['type'] ?? ''
    this.#isTree = fields['tree'] === 'true'
    if (!['', 'string'].includes(this.#type) && !isRedisType(this.#type))
      throw new HttpError(400, 'The type must be string, hash, list, set, zset or stream.')
    const prefixes = [this.#prefix, this.#glob?.prefix ?? this.#prefix]
    this.#rest = prefixes.map(rangeOfPrefix).reduce(intersection, { gte: bytesIn(fields, 'from') })
  }

  *run(): Steps<Listed> {
    while (this.#rest !== undefined && (yield* this.#readPage(this.#rest))) if (this.#reading.store.isSliceOver) yield
    const next = this.#rest?.gte && Buffer.from(this.#rest.gte).toString('base64')
    return { items: this.#items, next, examined: this.#examined, nowMs: this.#reading.source.nowMs }
  }

  /** Returns whether the call goes on. */
  *#readPage(range: Range): Steps<boolean> {
    const { source, space, store, rights } = this.#reading
    const granted = isEmpty(range) ? undefined : grantedPart(rights.access, range)
    const part = granted && { ...granted.part, values: false, collections: true }
    const page = part && (yield* fetched(store, () => source.page(space, part, pageLimits)))
    this.#rest = granted?.restAfter(page?.rest)
    // A shard leaves the keys of other slots out of a page, after it has read them.
    this.#spend(
      50 +
        (page?.rest === undefined || ownershipIn(source) === undefined
          ? 0
          : pageLimits.entriesMax - page.entries.length)
    )
    for (const pair of page?.entries ?? []) {
      const [key] = pair
      if (this.#open !== undefined && !startsWith(key, this.#open.prefix)) this.#open = undefined
      if (this.#open === undefined && this.#isDone) {
        this.#rest = { ...range, gte: key }
        return false
      }
      if (this.#open !== undefined && this.#open.examined++ === countedMax) return this.#leaveFolder(range)
      this.#examined++
      this.#spend(1 + (key.length >>> 4))
      if (this.#mayMatch(pair) && (yield* this.#hasType(pair))) yield* this.#add(pair)
      if (store.isSliceOver) yield
    }
    // Deleted keys give empty pages.
    if (this.#units < 2 * unitsMax) return true
    return this.#open !== undefined && this.#leaveFolder(range)
  }

  get #isDone(): boolean {
    return this.#items.length >= itemsMax || this.#units >= unitsMax || this.#listedBytes >= listedBytesMax
  }

  #leaveFolder(range: Range): boolean {
    const open = this.#open
    if (open === undefined) return true
    open.item.isLowerBound = true
    // A prefix that ends with the delimiter has an end.
    this.#rest = { ...range, gte: rangeOfPrefix(open.prefix).lt ?? keyAfter(open.prefix) }
    this.#open = undefined
    return true
  }

  #mayMatch({ 0: key, isTyped }: Pair): boolean {
    if (isRedisType(this.#type) && isTyped !== true) return false
    return this.#glob === undefined || this.#glob.matches(key)
  }

  *#hasType({ 0: key, isTyped }: Pair): Steps<boolean> {
    if (this.#type === '' || isTyped !== true) return true
    const { source, space, store } = this.#reading
    const head = yield* fetched(store, () => source.get(space, key, true))
    this.#spend(5)
    return head !== undefined && keyTypeOf(head) === this.#type
  }

  *#add({ 0: key, isTyped }: Pair): Steps<void> {
    if (this.#open !== undefined) return void this.#open.item.count++
    const end = this.#isTree ? key.indexOf(delimiter, this.#prefix.length) + 1 : 0
    this.#listedBytes += end || key.length
    if (end > 0) {
      const prefix = key.subarray(0, end)
      const item = { folder: prefix.toString('base64'), count: 1, isLowerBound: false }
      this.#open = { item, prefix, examined: 1 }
      return void this.#items.push(item)
    }
    const { source, space, store, rights } = this.#reading
    const wantsValue = isTyped === true || this.#measuredBytes < measuredBytesMax
    const entry = yield* fetched(store, () => source.get(space, key, wantsValue))
    if (entry === undefined) return
    this.#measuredBytes += entry.value.length
    store.spend(10 + (entry.value.length >>> 10))
    const summary = yield* summaryOf({ store, rights }, key, entry)
    this.#items.push({ key: key.toString('base64'), ...summary, size: wantsValue ? summary.size : undefined })
  }

  #spend(units: number): void {
    this.#units += units
    this.#reading.store.spend(units)
  }
}

const startsWith = (key: Buffer, prefix: Buffer): boolean =>
  key.length >= prefix.length && prefix.compare(key, 0, prefix.length) === 0
