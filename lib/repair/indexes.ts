// Checks the indexes of a database whose files are intact. A repair only marks an index as outdated, and the next `open`
// or declaration builds it again.

import { type DataFormat, laterFormat } from '../base/data-format.ts'
import { Database } from '../database/database.ts'
import { systemSpace } from '../engine/write/spaces/space-records.ts'
import { hasMark, recordsNow } from '../indexes/local/catalog.ts'
import { readInSlices } from '../indexes/local/steps.ts'
import { IndexStore } from '../indexes/local/store.ts'
import { formatOfDeclaration } from '../indexes/model/declaration.ts'
import { Definition } from '../indexes/model/definition.ts'
import { type IndexRecord, noteOutdated } from '../indexes/model/records.ts'
import { sinkOf } from '../indexes/model/sink.ts'
import { verifyIndex } from '../indexes/write/verify.ts'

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
}

type AnyDatabase = Database<unknown, unknown>

// The directory of a member may show a move between shards that is half done, or indexes that wait for an upgrade.
function recordsOf(database: AnyDatabase): IndexRecord[] {
  const components = Database.componentsOf(database)
  const { spaces, recovered } = components
  if (!spaces.hasAllocated || recovered.version.member !== undefined) return []
  return recordsNow(new IndexStore(components)).filter(({ space, spaceId }) => spaces.hasId(space, spaceId))
}

/** Leaves out the indexes by function, and those that are not built. @internal */
export async function checkIndexes(database: AnyDatabase, checkGoesOn?: () => void): Promise<VerifiedIndex[]> {
  const store = new IndexStore(Database.componentsOf(database))
  const results: VerifiedIndex[] = []
  for (const record of recordsOf(database)) {
    const { id, space, spaceId, name } = record
    if (record.definition === undefined || !hasMark(store, id, 'complete')) continue
    const isOrphanFree = hasMark(store, id, 'swept')
    const index = { record, definition: Definition.of(name, record.definition), isComplete: true, isOrphanFree }
    const snapshot = database.snapshot()
    const reading = readInSlices(store, spaceId, snapshot, (at, budget) => verifyIndex(index, at, budget), checkGoesOn)
    const { missing, extra } = await reading.finally(() => snapshot.close())
    results.push({ space, name, ok: missing === 0 && (extra === 0 || !isOrphanFree), missing, extra })
  }
  return results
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
      await database.prepareFormat(format ?? 1)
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
  const checked = isLossy ? [] : await checkIndexes(database, checkGoesOn)
  const isDamaged = (record: IndexRecord): boolean =>
    checked.some(({ ok, space, name }) => !ok && space === record.space && name === record.name)
  const format = records.map(({ definition }) => formatOfDeclaration(definition)).reduce<DataFormat>(laterFormat, 1)
  return {
    outdated: isLossy ? records : records.filter(isDamaged),
    format: format > database.dataFormat ? format : undefined
  }
}
