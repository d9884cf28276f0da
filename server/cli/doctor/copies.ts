// The checks of `varve doctor` on the encryption of backups and archives.

import { existsSync } from 'node:fs'
import { join, resolve } from 'node:path'
import type { BucketOptions } from '../../../lib/index.ts'
import { isUrl } from '../../../lib/internal/base.ts'
import { encryptionOfCopies, refusePlainCopyOf } from '../../../lib/internal/tools.ts'
import type { ServerConfig } from '../../base/config/config.ts'
import { recordAt } from '../../cluster/shards/copies/directory.ts'
import { below, folderOfShard } from '../../cluster/shards/copies/folders.ts'
import { refusePlainFolder } from '../../cluster/shards/copies/plain-folders.ts'
import { bucketOptionsOf } from '../../tooling/local/bucket.ts'
import { keyErrorText } from '../../tooling/local/database-errors.ts'
import { keyFaultAt, keyFor } from '../../tooling/local/storage-key.ts'
import { codeOf, messageOf } from '../../tooling/terminal/exit.ts'
import { bad, type Finding, warning, well } from './finding.ts'

const listingMs = 10_000

const plainCopies = (place: string): Finding =>
  warning('encryption', `${place} has copies in plain text, until they are pruned. varve backups lists them`)

/** Finds nothing in the place of a plain database. */
export async function placeFindings(url: string, options: BucketOptions): Promise<Finding[]> {
  const found = await encryptionOfCopies(url, options)
  if (found?.isEncrypted !== true) return []
  if (found.hasPlain && options.encryptionKey === undefined) return [plainCopies(url)]
  return [well('encryption', 'the newest copies are encrypted, so a writer needs the key of its database')]
}

/** Compares the server of a configuration file with its backups and its archive. */
export async function configuredCopyFindings(file: string, config: ServerConfig): Promise<Finding[]> {
  const { storage, backup, archive, shards } = config
  const directory = resolve(storage.dataDir)
  const key = await keyFor(directory)
  const hasData = existsSync(join(directory, 'CURRENT'))
  // The check of the directory reports that.
  if (hasData && (await keyFaultAt(directory, key)) !== undefined) return []
  const record = hasData ? await recordAt(directory, key).catch(() => undefined) : undefined
  const mayBeShard = record !== undefined || shards.etcd.endpoints.length > 0
  // The directory of a running member cannot be opened, so its folder is unknown.
  const refused = mayBeShard && record === undefined ? warning : bad
  const findingsAt = async (place: string): Promise<Finding[]> => {
    const bucket = isUrl(place) ? await bucketOptionsOf(place, { file }) : {}
    const options = { ...bucket, signal: AbortSignal.timeout(listingMs) }
    const folder = record === undefined ? place : below(place, folderOfShard(record))
    const found = await encryptionOfCopies(folder, options)
    if (key.encryptionKey !== undefined)
      return found?.hasPlain && bucket.encryptionKey === undefined ? [plainCopies(folder)] : []
    if (found?.isEncrypted) await refusePlainCopyOf(directory, folder)
    else if (mayBeShard) await refusePlainFolder(directory, place, folder, options)
    return []
  }
  const places = [archive.url ?? [], backup.dir ?? join(directory, 'backup')].flat()
  const findings = places.map((place) =>
    findingsAt(place).catch((error: unknown) =>
      codeOf(error) === 'VARVE_ENCRYPTION_KEY'
        ? refused('encryption', keyErrorText(error))
        : warning('encryption', `the copies in ${place} were not checked. ${messageOf(error)}`)
    )
  )
  return (await Promise.all(findings)).flat()
}
