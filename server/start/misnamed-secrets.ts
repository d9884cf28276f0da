// Refuses a start at which a key or password under a wrong name would leave data open. A plain database that exists stays
// as it is, and one with users needs no password, so they only get a warning.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { invalid } from '../../lib/internal/base.ts'
import { currentName } from '../../lib/internal/tools.ts'
import type { Protection } from '../base/config/empty-secrets.ts'
import type { Effective } from '../base/config/load.ts'
import { isMember } from './validation.ts'

const faultsFor = ({ misnamed }: Effective, ...secrets: Protection[]): string[] =>
  misnamed
    .filter(({ secret, isCertain }) => isCertain && secrets.includes(secret))
    .map(({ warning }) => `${warning} If you want none, unset it.`)

/** The faults if the data has no users. */
export const misnamedPasswordFaults = (effective: Effective): string[] => faultsFor(effective, 'auth.password')

/** The faults if the data directory has no database yet. */
export function misnamedKeyFaults(effective: Effective): string[] {
  const { encryptionKey } = effective.config.storage
  return encryptionKey === undefined ? faultsFor(effective, 'storage.encryption_key', 'archive.encryption_key') : []
}

function refuse(faults: readonly string[]): void {
  if (faults.length > 0) throw invalid(faults.join('\n'))
}

export const refuseMisnamedPassword = (effective: Effective): void => refuse(misnamedPasswordFaults(effective))

export function refuseOpenCreation(path: string, effective: Effective): void {
  if (existsSync(join(path, currentName))) return
  const mayGetUsers = isMember(effective) || effective.config.archive.restoreIfMissing
  refuse([...misnamedKeyFaults(effective), ...(mayGetUsers ? [] : misnamedPasswordFaults(effective))])
}
