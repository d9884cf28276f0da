// Finds the copies of shards in a place for backups or an archive.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { archiveSpans, backups, type ListBackupsOptions } from '../../../lib/index.ts'
import { below, foldersIn, hasCopies, isSet, isShardFolder } from '../../cluster/shards/copies/folders.ts'
import { codeOf, exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { isBucketUrl } from '../../tooling/terminal/paths.ts'

export const unlessMissing = (error: unknown): undefined => {
  if (codeOf(error) !== 'VARVE_NOT_FOUND') throw error
  return undefined
}

interface Contents {
  readonly sets: readonly string[]
  /** Whether the place itself has copies, from before or after the time with shards. */
  readonly hasOwn: boolean
}

async function contentsOf(place: string, options: ListBackupsOptions): Promise<Contents> {
  // The library says best what is wrong with a path.
  const isListed = isBucketUrl(place) || (existsSync(`${place}/.`) && !existsSync(join(place, 'CURRENT')))
  const folders = isListed ? await foldersIn(place, options) : []
  const hasOwn = hasCopies(folders)
  const sets = folders.filter(isSet).map((name) => below(place, name))
  // The folders of the shards may have been collected under any name.
  const hasShards = sets.length === 0 && folders.some((name) => isShardFolder(name) && !name.startsWith('empty-'))
  return { sets: !hasOwn && (isSet(place) || hasShards) ? [place] : sets, hasOwn }
}

export const shardPlacesOf = async (set: string, options: ListBackupsOptions): Promise<string[]> =>
  (await foldersIn(set, options)).filter(isShardFolder).map((name) => below(set, name))

/** All places with copies; undefined if none is that of a shard. */
export async function placesIn(place: string, options: ListBackupsOptions): Promise<string[] | undefined> {
  const { sets, hasOwn } = await contentsOf(place, options)
  const places: string[] = []
  for (const set of sets) places.push(...(await shardPlacesOf(set, options)))
  return places.length === 0 ? undefined : hasOwn ? [place, ...places] : places
}

async function newestMsOf(places: readonly string[], options: ListBackupsOptions): Promise<number> {
  let newestMs = 0
  for (const place of places) {
    const span = (await archiveSpans(place, options).catch(unlessMissing))?.at(-1)
    const timeMs = span?.last.timeMs ?? (await backups(place, options).catch(unlessMissing))?.at(-1)?.createdMs
    newestMs = Math.max(newestMs, timeMs ?? 0)
  }
  return newestMs
}

/** The set that a restore of this place means; undefined if there is none. It never guesses between clusters. */
export async function setAt(place: string, options: ListBackupsOptions): Promise<string | undefined> {
  const { sets, hasOwn } = await contentsOf(place, options)
  if (sets.length === 0 || (sets.length === 1 && !hasOwn)) return sets[0]
  const choices: [name: string, newestMs: number][] = []
  for (const set of sets) choices.push([set, await newestMsOf(await shardPlacesOf(set, options), options)])
  const ownMs = hasOwn ? await newestMsOf([place], options) : 0
  if (sets.length === 1 && choices.every(([, newestMs]) => newestMs >= ownMs)) return sets[0]
  if (hasOwn) choices.push([`${place} --unsharded`, ownMs])
  const lines = choices.map(([name, newestMs]) => `\n  ${name}  (until ${new Date(newestMs).toISOString()})`)
  throw exit(exitCodes.usage, `${place} has copies of several clusters. Restore one of these:${lines.join('')}`)
}
