// Verifies every byte of an archive's bases and log, and that each log object continues the one before.

import type native from '#native'
import { type VerifiedBackup, type VerifyBackupOptions, verifyListed } from '../copies/backups.ts'
import { type Cancellation, Progress } from '../copies/cancellation.ts'
import type { KeyCheck } from '../copies/key-check.ts'
import { type CatalogueFile, isUnreadable } from '../copies/repository/repository.ts'
import type { Archive } from './archive.ts'
import { bytesOfObjects, type Chain, logObjectName } from './log/chain.ts'
import type { Link } from './log/log-object.ts'
import { unpack } from './log/unpack.ts'
import { checkFollows } from './restore/replay.ts'

export async function verifyArchive(
  { chain, repository }: Archive,
  executor: native.Executor,
  keys: KeyCheck,
  { onProgress }: VerifyBackupOptions,
  cancellation: Cancellation
): Promise<VerifiedBackup> {
  const bases = await repository.catalogueFiles()
  const first = await firstNeeded(chain, bases)
  const listed = await chain.listExpected(first, (await chain.findEnd()).number)
  const logBytes = bytesOfObjects(listed)
  let tableBytes = 0
  const onTables = (done: number, total: number): void => {
    tableBytes = total
    onProgress?.(done, total + logBytes)
  }
  const files = [...(await verifyListed(repository, bases, keys, { onProgress: onTables }, cancellation)).files]
  const progress = new Progress(logBytes, {
    onProgress: (done, total) => onProgress?.(tableBytes + done, tableBytes + total)
  })
  let before: Link | undefined
  for (const [{ number, bytes }, read] of chain.readAhead(listed)) {
    const file = { name: logObjectName(number), bytes }
    try {
      const object = await read
      const { link } = object
      checkFollows(chain, link, before)
      keys.take(link.key, chain.bucket.urlOf(file.name))
      const unknown = { index: (link.records?.firstIndex ?? 1) - 1, term: 0, sequence: 0, timeMs: 0 }
      if (link.kind === 'records' && !link.isSealed) await unpack(chain, executor, object, before?.last ?? unknown)
      files.push({ ...file, ok: true })
      before = link
    } catch (error) {
      if (!isUnreadable(error)) throw error
      files.push({ ...file, ok: false, error: error.message })
      before = undefined
    }
    progress.add(bytes)
  }
  if (files.every((file) => file.ok)) return { ok: true, files }
  const firstKept = await firstNeeded(chain, await repository.catalogueFiles())
  const pruned = new Set(listed.filter(({ number }) => number < firstKept).map(({ number }) => logObjectName(number)))
  const kept = files.filter(({ name }) => !pruned.has(name))
  return { ok: kept.every((file) => file.ok), files: kept }
}

// Other log objects before the oldest base are left over from pruning.
async function firstNeeded(chain: Chain, bases: readonly CatalogueFile[]): Promise<number> {
  return (await chain.has(1)) ? 1 : (bases[0]?.id ?? 1)
}
