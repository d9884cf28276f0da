// Shared by the commands that copy or rewrite a data directory: opening it, a progress bar in bytes, and Ctrl-C.

import type { CopyOptions, Database, OpenOptions } from '../../../lib/index.ts'
import { type Copies, withCopiesOf, withServedCopies } from '../../../lib/internal/tools.ts'
import { recordAt } from '../../cluster/shards/copies/directory.ts'
import { folderOfShard } from '../../cluster/shards/copies/folders.ts'
import { RequestError, takesRequests, withRequests } from '../../core/backup/copy-requests.ts'
import { codeOf, exit, exitCodes, interruptedExitCode } from '../terminal/exit.ts'
import { say } from '../terminal/output.ts'
import { Progress } from '../terminal/progress.ts'
import { databaseExit } from './database-errors.ts'
import { openBeside } from './sharing.ts'
import { keyFor } from './storage-key.ts'

export type CopyControls = { readonly [Name in keyof CopyOptions]-?: NonNullable<CopyOptions[Name]> }

type Library = typeof import('../../../lib/index.ts')

export interface JsonFlag {
  readonly json?: boolean
}

/** Runs a function of the library with a progress bar. Ctrl-C aborts it; the library then removes the partial copy. */
export async function copying<Result>(
  title: string,
  work: (library: Library, options: CopyControls, progress: Progress) => Promise<Result>
): Promise<Result | undefined> {
  const progress = new Progress(title)
  const controller = new AbortController()
  const stop = (): void => controller.abort()
  process.once('SIGINT', stop)
  try {
    const onProgress = (done: number, total: number): void => progress.update({ done, total, isBytes: true })
    return await work(await import('../../../lib/index.ts'), { onProgress, signal: controller.signal }, progress)
  } catch (error) {
    if (!controller.signal.aborted) throw databaseExit(error)
    process.exitCode = interruptedExitCode
    return undefined
  } finally {
    process.off('SIGINT', stop)
    progress.end()
    if (controller.signal.aborted) say('Stopped.')
  }
}

/** Like `copying`, with the database of `dir`, which must exist, and be closed or shared. */
export function copyingFrom<Result>(
  title: string,
  dir: string,
  work: (db: Database, options: CopyControls) => Promise<Result>,
  layout: Pick<OpenOptions, 'compression'> = {}
): Promise<Result | undefined> {
  return copying(title, async (_, options) => {
    await using db = await openBeside<string, string>(dir, { ...layout, createIfMissing: false })
    return await work(db, options)
  })
}

/** Like `copyingFrom`, but `dir` may belong to a cluster member, and a server may have it open. */
export function copyingFromServed<Result>(
  title: string,
  dir: string,
  work: (copies: Copies, options: CopyControls, shardFolder?: string) => Promise<Result>
): Promise<Result | undefined> {
  return copying(title, async (_, options) => {
    let isMember = false
    await using db = await openBeside<string, string>(dir, { createIfMissing: false }).catch((error: unknown) => {
      isMember = codeOf(error) === 'VARVE_MEMBER'
      if (isMember || (codeOf(error) === 'VARVE_LOCKED' && takesRequests(dir))) return undefined
      throw error
    })
    if (db !== undefined) return await work(db, options)
    if (isMember) {
      return await withStoppedMember(dir, async (path) => {
        const key = await keyFor(path)
        const record = await recordAt(path, key)
        return withCopiesOf(path, (copies) => work(copies, options, record && folderOfShard(record)), key)
      })
    }
    return await withRequests(dir, options.signal, async ({ nextPin, folder }) => {
      return withServedCopies(dir, nextPin, (copies) => work(copies, options, folder), await keyFor(dir))
    }).catch((error: unknown) => {
      throw error instanceof RequestError ? exit(exitCodes.failed, error.message) : error
    })
  })
}

// This is a function of its own, because tsc does not rewrite the `.ts` of an import() in a block that has a `using`
// declaration.
async function withStoppedMember<Result>(dir: string, work: (path: string) => Promise<Result>): Promise<Result> {
  const { withWorkingCopy } = await import('../../cluster/member/recovery/working-copy.ts')
  return await withWorkingCopy(dir, await keyFor(dir), work)
}
