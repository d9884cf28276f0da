// Databases with an archive on a mock of S3, and the state that a restore from it has.

import { createHash } from 'node:crypto'
import { rmSync } from 'node:fs'
import { vi } from 'vitest'
import type native from '#native'
import { timers } from '../../../lib/base/timers.ts'
import {
  type ArchiveOptions,
  type Database,
  type OpenOptions,
  open,
  type RestoreOptions,
  restore
} from '../../../lib/index.ts'
import { keyOption } from '../../../lib/options/values.ts'
import { errorReply, startMockS3 } from '../../support/buckets/mock-s3.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { openMemory } from './databases.ts'

/** No time limit is reached, and nothing is uploaded because time has passed. */
export const patient = { intervalMs: 86_400_000, closeTimeoutMs: 86_400_000 } as const

export async function archiveWorld(more: Partial<ArchiveOptions> = {}, newDirectory = scratch) {
  const s3 = await startMockS3()
  atEnd(s3.close)
  const url = `${s3.url}/db`
  const bucket = { ...s3.options, ...keyOption(more.encryptionKey) }
  const errors: (Error & { code?: string })[] = []
  const time = { nowMs: 1_700_000_000_000 }
  const options = (archive: Partial<ArchiveOptions> = {}) => ({
    archive: { url, ...bucket, ...patient, ...more, ...archive },
    clock: () => time.nowMs,
    events: { 'archive-error': ({ error }: { error: Error }) => void errors.push(error) }
  })
  const restored = async (moment: RestoreOptions = {}): Promise<string> => {
    const path = newDirectory()
    await restore(url, path, { ...bucket, ...moment })
    return path
  }
  return {
    s3,
    url,
    bucket,
    time,
    errors,
    options,
    restored,
    codes: () => errors.map(({ code }) => code),
    names: (folder: string) => [...s3.objects.keys()].filter((key) => key.startsWith(`db/${folder}/`)).sort(),
    async open(path = newDirectory(), archive: Partial<ArchiveOptions> = {}, others: OpenOptions<'utf8', 'utf8'> = {}) {
      const db = await open(path, { ...options(archive), ...others })
      atEnd(() => db.close())
      return db
    },
    /** Writes each key a second after the one before, and uploads it. */
    async write(db: Database, ...keys: string[]): Promise<void> {
      for (const key of keys) {
        time.nowMs += 1000
        await db.put(key, key)
        await db.flushArchive()
      }
    },
    async keysAt(moment: RestoreOptions = {}): Promise<string[]> {
      const path = await restored(moment)
      const db = await open(path, { readOnly: true })
      const keys = await db.keys().all()
      await db.close()
      rmSync(path, { recursive: true })
      return keys
    }
  }
}

export type ArchiveWorld = Awaited<ReturnType<typeof archiveWorld>>

/** Restores the archive into a new database. The bucket refuses each log object after the fence. */
export async function openDeniedAfterFence(world: ArchiveWorld, fs?: native.FileSystem): Promise<Database> {
  let uploads = 0
  world.s3.fault = ({ method, key }) =>
    method === 'PUT' && key.includes('/log/') && uploads++ > 0 ? errorReply(403, 'AccessDenied') : undefined
  // A slow restore would set a second fence.
  const nowMs = timers.monotonicMs()
  using _ = vi.spyOn(timers, 'monotonicMs').mockReturnValue(nowMs)
  if (fs === undefined) return await world.open(undefined, { restoreIfMissing: true })
  return await openMemory(fs, world.options({ restoreIfMissing: true }))
}

export const digestOf = (state: unknown): string => createHash('sha256').update(JSON.stringify(state)).digest('hex')
