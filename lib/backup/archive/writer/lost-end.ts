// Decides whether a starting writer may continue an archive whose last log objects are missing, damaged or cold. The
// newest object that is still readable has to come from its own history.

import { isInHistory, pointAt } from '../../../engine/tree/lineage.ts'
import { gather } from '../../buckets/chunks.ts'
import { isColdClass } from '../../buckets/cold.ts'
import { type Catalogue, decodeCatalogue } from '../../copies/catalogue.ts'
import { catalogueName } from '../../copies/repository/repository.ts'
import { type Chain, damagedMax, unlessDamagedOrCold } from '../log/chain.ts'
import type { Link } from '../log/log-object.ts'
import type { LocalLog } from './local-log.ts'

export interface LostEnd {
  /** The highest number that is known to be used. */
  readonly number: number
  readonly series: number
  /** The last readable log object since the newest base, if there is one. */
  readonly link?: Link
}

/** Resolves to undefined if nothing shows that the archive belongs to this database, or if its end is readable. */
export async function findLostEnd(chain: Chain, local: LocalLog): Promise<LostEnd | undefined> {
  const base = await chain.newestBase()
  const listed = await gather(chain.list(base))
  const number = listed.at(-1)?.number ?? base
  const candidates = listed.filter(({ bytes, storageClass }) => bytes > 0 && !isColdClass(storageClass))
  for (const one of candidates.slice(-damagedMax).reverse()) {
    const link = (await chain.read(one.number).catch(unlessDamagedOrCold))?.link
    if (link === undefined) continue
    // The log object after a fence is usually the start of a successor.
    const isOwn = link.kind !== 'seal' && link.lineage.line === local.lineage.line && (await local.has(link))
    return isOwn && link.number < number ? { number, series: link.series, link } : undefined
  }
  if (base === 0 || candidates.length > damagedMax) return undefined
  const catalogue = await readCatalogue(chain, base).catch(unlessDamagedOrCold)
  if (catalogue?.timeline?.line !== local.lineage.line) return undefined
  const { timeline, lineage, flushed } = catalogue
  const point = pointAt({ line: timeline.line, sessions: lineage?.sessions ?? [] }, flushed.sequence)
  const isOwn = flushed.index <= local.end.index && isInHistory(point, local.lineage, local.end.sequence)
  return isOwn ? { number, series: timeline.series } : undefined
}

async function readCatalogue({ bucket, signal }: Chain, id: number): Promise<Catalogue | undefined> {
  const bytes = await bucket.get(catalogueName(id), { signal })
  return bytes && decodeCatalogue(bucket.urlOf(catalogueName(id)), bytes)
}
