// What an export reads: a server, or a closed or shared data directory. All pages show one moment.

import type { Database } from '../../../lib/index.ts'
import { features, type Page, type PageRange, type Source } from '../../../lib/internal/base.ts'
import {
  type Collection,
  collectionOf,
  earliestExpiryOf,
  fetched,
  portionedCountOf,
  portionOf
} from '../../../lib/internal/collections.ts'
import { redisNameOf } from '../../base/protocol/type-names.ts'
import type { Framing } from '../../base/rdb/output.ts'
import { slotsIn } from '../../base/topology/shards/map.ts'
import { maskOf } from '../../base/topology/shards/slot-set.ts'
import { slotOf } from '../../base/topology/slots.ts'
import { recordIn } from '../../cluster/shards/copies/directory.ts'
import type { KeySpace } from '../../core/store/databases.ts'
import { systemDatabase } from '../../core/store/store.ts'
import { type KeyRange, type PageEntry, pagesOf } from '../../tooling/connection/range.ts'
import type { Wire } from '../../tooling/connection/wire.ts'

/** Returns the pages of a range from its beginning, at each call. */
export type Pages = (range: KeyRange) => AsyncIterable<readonly PageEntry[]>

/** Takes a snapshot on the connection, which keeps it for all pages. */
export async function pagesOfServer(wire: Wire, range: KeyRange, isShard = false): Promise<Pages> {
  await pin(wire, range, 'KEYS', isShard)
  const options = await pinnedOptions(wire, range)
  return (part) => pagesOf(wire, part, 'times', options)
}

/** The options of PAGE for the snapshot that `pin` has taken. They have FIELDTIMES only if fields may expire in it. */
export async function pinnedOptions(wire: Wire, { from, to }: KeyRange): Promise<string[]> {
  const format = Number(await wire.call('PAGE', from, to, 'FORMAT'))
  return format >= features.fieldExpiry.format ? ['PINNED', 'FIELDTIMES'] : ['PINNED']
}

/** Takes a snapshot, with RDB of all databases. Without `isShard`, a server refuses unless it has all slots. */
export async function pin(wire: Wire, { from, to }: KeyRange, form: 'KEYS' | 'RDB', isShard: boolean): Promise<void> {
  await wire.call('PAGE', from, to, form, 'PIN', 'COUNT', 1, ...(isShard ? ['WITHSLOTS'] : []))
}

const pageLimits = { entriesMax: 256, bytesMax: 2 ** 20 } as const

/** Of a shard, the pages have only the keys of its slots. The database closes the snapshot. */
export async function pagesOfSpace(db: Database<Buffer, Buffer>, space: KeySpace): Promise<Pages> {
  const [{ Encoding }, { collectionsIn, inTurns }] = await Promise.all([
    import('../../base/rdb/write-value.ts'),
    import('../../core/store/snapshot-collections.ts')
  ])
  const idOf = (number: number) => (number === systemDatabase ? db.systemBytes : space).storedId
  const source: Source = db.source({ idOf, snapshot: db.snapshot(), mode: 'blocking' })
  const store = collectionsIn(source, 0)
  async function* portions(collection: Collection<unknown>) {
    for (let cursor: number | undefined; cursor !== 0;) {
      const portion = await inTurns(portionOf(collection, cursor ?? 0))
      yield portion.elements
      cursor = portion.cursor
    }
  }
  async function* encoded(collection: Collection<unknown>, framing: Framing) {
    for (const encoding = new Encoding(collection, framing); !encoding.isDone;) yield* await inTurns(encoding.next())
  }
  const record = await recordIn(db)
  const owned = record && maskOf(slotsIn(record.owned))
  const entryOf = async (key: Buffer): Promise<PageEntry[]> => {
    if (owned?.[slotOf(key)] === 0) return []
    const entry = await inTurns(fetched(store, () => store.get(key)))
    if (entry === undefined) return []
    const { value, expiresAt } = entry
    const found = entry.isTyped && (await inTurns(fetched(store, () => collectionOf(store, key, entry))))
    if (found === undefined) return [{ key, value, expiresAt }]
    const type = redisNameOf(found.type)
    const elementCount = portionedCountOf(found)
    const collection = {
      type,
      size: found.size,
      elementCount,
      earliestExpiry: earliestExpiryOf(found),
      portions: () => portions(found),
      encoded: (framing: Framing) => encoded(found, framing)
    }
    return [{ key, value: undefined, expiresAt: found.expiresAt, collection }]
  }
  return async function* ({ from, to, limit }) {
    let rest: PageRange | undefined = { gte: from, ...(to.length === 0 ? {} : { lt: to }), collections: true }
    for (let left = limit; rest !== undefined && left > 0;) {
      const part: PageRange = rest
      const limits = { ...pageLimits, entriesMax: Math.min(left, pageLimits.entriesMax) }
      const page: Page = await inTurns(fetched(store, () => source.page(0, part, limits)))
      const entries: PageEntry[] = []
      for (const [key] of page.entries) entries.push(...(await entryOf(key)))
      yield entries
      left -= entries.length
      rest = page.rest
    }
  }
}
