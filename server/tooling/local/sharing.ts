// Opens a data directory exclusively, or beside the processes that have it open with the option `shared`.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { type Database, type OpenOptions, open } from '../../../lib/index.ts'
import { openShared } from '../../../lib/internal/tools.ts'
import { takesRequests } from '../../core/backup/copy-requests.ts'
import { codeOf } from '../../start/errors.ts'
import { keyFor } from './storage-key.ts'

/** Also true after all processes that shared the directory were killed, until it is opened again. */
export const isShared = (dir: string): boolean => existsSync(join(dir, 'SOCKET'))

/** There is no socket while the owner changes. */
const changeMs = 2_000

export async function openBeside<Key, Value>(dir: string, given: OpenOptions): Promise<Database<Key, Value>> {
  const options = { ...given, ...(await keyFor(dir)) }
  const beside = (lockTimeoutMs = 0) =>
    options.readOnly ? open(dir, { ...options, lock: false }) : openShared(dir, { ...options, lockTimeoutMs }, true)
  const exclusive = () =>
    open(dir, options).catch((error: unknown) => {
      if (codeOf(error) === 'VARVE_LOCKED' && existsSync(join(dir, 'POSITION')) && !takesRequests(dir))
        return beside(changeMs)
      throw error
    })
  return (await (isShared(dir) ? beside() : exclusive())) as Database<Key, Value>
}
