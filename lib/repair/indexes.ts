// Checks the indexes of a database whose files are intact. A repair only marks an index as outdated, and the next `open`
// or declaration builds it again.

import { baseFormat, type DataFormat, laterFormat } from '../base/data-format.ts'
import type { WorkCounter } from '../base/slices.ts'
import type { Steps } from '../base/source.ts'
import { Database } from '../database/database.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { recordsNow } from '../indexes/local/catalog.ts'
import { readInSlices } from '../indexes/local/steps.ts'
import { IndexStore } from '../indexes/local/store.ts'
import { readCatalog } from '../indexes/model/catalog.ts'
import type { IndexSource } from '../indexes/model/document.ts'
import { formatOfRecord } from '../indexes/model/logged-format.ts'
import { type IndexRecord, noteOutdated } from '../indexes/model/records.ts'
import { sinkOf } from '../indexes/model/sink.ts'
import { retried } from '../indexes/write/slices.ts'
import { compareIndex } from '../indexes/write/verify.ts'

/** The name of an index, and that of its space, which is empty for the default space. */
export interface IndexName {
  readonly space: string
  readonly name: string
}

/** An index that `verify` has compared with its entries. */
export interface VerifiedIndex extends IndexName {
  readonly ok: boolean
  /** The number of index entries that it lacks, and of those that it should not have. */
  readonly missing: number
  readonly extra: number
  /** The number of entries whose field is no vector of the index. It is missing if there are none, and does not change `ok`. */
  readonly leftOut?: number
}

/** An index of which `verify` has checked only the checksums. */
export interface UncheckedIndex extends IndexName {
  /** It is an index by function, it is not built, or the directory belongs to a member of a cluster. */
  readonly reason: 'function' | 'unbuilt' | 'member'
}

type AnyDatabase = Database<unknown, unknown>

function recordsOf(database: AnyDatabase): IndexRecord[] {
  const components = Database.componentsOf(database)
  const { spaces } = components
  if (!spaces.hasAllocated) return []
  return recordsNow(new IndexStore(components)).filter(({ space, spaceId }) => spaces.hasId(space, spaceId))
}

/** @internal */
export async function checkIndexes(
  database: AnyDatabase,
  checkGoesOn?: () => void
): Promise<{ checked: VerifiedIndex[]; unchecked: UncheckedIndex[] }> {
  const checked: VerifiedIndex[] = []
  const unchecked: UncheckedIndex[] = []
  for (const record of recordsOf(database)) {
    const result = await checkIndex(database, record, checkGoesOn)
    if ('reason' in result) unchecked.push(result)
    else checked.push(result)
  }
  return { checked, unchecked }
}

async function checkIndex(
  database: AnyDatabase,
  { id, space, spaceId, name, definition }: IndexRecord,
  checkGoesOn: (() => void) | undefined
): Promise<VerifiedIndex | UncheckedIndex> {
  const components = Database.componentsOf(database)
  if (definition === undefined) return { space, name, reason: 'function' }
  // The directory of a member may show a move between shards that is half done, or indexes that wait for an upgrade.
  if (components.recovered.version.member !== undefined) return { space, name, reason: 'member' }
  function* check(at: IndexSource, counter: WorkCounter): Steps<VerifiedIndex | UncheckedIndex> {
    // In a shared database the index may have changed since its record was read.
    const catalog = yield* retried(() => readCatalog(at.source, at.system))
    const index = catalog.find(({ record }) => record.id === id)
    if (index?.isComplete !== true) return { space, name, reason: 'unbuilt' }
    // Duplicates are no damage.
    const { ok, missing, extra, leftOut } = yield* compareIndex(index, at, counter)
    return { space, name, ok, missing, extra, ...(leftOut !== undefined && { leftOut }) }
  }
  const snapshot = database.snapshot()
  return readInSlices(new IndexStore(components), spaceId, snapshot, check, checkGoesOn).finally(() => snapshot.close())
}

interface IndexRepair {
  readonly open: (readOnly: boolean) => Promise<AnyDatabase>
  /** After a loss no index can be trusted, and those by function cannot be checked. */
  readonly isLossy: boolean
  readonly isDryRun: boolean
  readonly checkGoesOn: () => void
}

/** Resolves to the indexes that have to be built again. @internal */
export async function repairIndexes(repair: IndexRepair): Promise<IndexName[]> {
  const reader = await repair.open(true)
  const { outdated, format } = await examine(reader, repair).finally(() => reader.close())
  if (!repair.isDryRun && (outdated.length > 0 || format !== undefined)) {
    const database = await repair.open(false)
    try {
      if (format !== undefined) await database.prepareFormat(format)
      await database.writeBatch((batch) => {
        for (const { id } of outdated) noteOutdated(sinkOf(batch), systemSpace, id)
      }, true)
    } finally {
      await database.close()
    }
  }
  return outdated.map(({ space, name }) => ({ space, name }))
}

// `format`: what a lost manifest has stated for the indexes.
async function examine(
  database: AnyDatabase,
  { isLossy, checkGoesOn }: IndexRepair
): Promise<{ outdated: IndexRecord[]; format: DataFormat | undefined }> {
  const records = recordsOf(database)
  const checked = isLossy ? [] : (await checkIndexes(database, checkGoesOn)).checked
  const isDamaged = (record: IndexRecord): boolean =>
    checked.some(({ ok, space, name }) => !ok && space === record.space && name === record.name)
  const format = records.map(formatOfRecord).reduce<DataFormat>(laterFormat, 1)
  return {
    outdated: isLossy ? records : records.filter(isDamaged),
    format: format > laterFormat(database.dataFormat, baseFormat) ? format : undefined
  }
}
