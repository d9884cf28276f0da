// Errors of a database as messages and exit codes of the command line.
import type { Leftover } from '../../../lib/index.ts'
import { lockAdvice } from '../../../lib/internal/base.ts'
import { keyAdviceIn } from '../../start/errors.ts'
import { codeOf, type Exit, exit, exitCodes, isExit, messageOf } from '../terminal/exit.ts'
import { isShared } from './sharing.ts'

export function databaseExit(error: unknown): Exit {
  if (isExit(error)) return error
  const code = codeOf(error)
  if (code === 'VARVE_INVALID_ARGUMENT' || code === 'VARVE_OTHER_STORE') return exit(exitCodes.usage, messageOf(error))
  if (code === 'VARVE_ENCRYPTION_KEY') return exit(exitCodes.usage, keyErrorText(error))
  if (code === 'VARVE_NOT_FOUND') return exit(exitCodes.failed, messageOf(error))
  if (code === 'VARVE_LOCKED') return exit(exitCodes.connection, lockedText(error))
  if (code === 'VARVE_CORRUPTION') return exit(exitCodes.damaged, messageOf(error))
  if (code.startsWith('VARVE_') || code.startsWith('E')) return exit(exitCodes.connection, messageOf(error))
  throw error
}

/** The message of VARVE_ENCRYPTION_KEY, with the flag of the key that it concerns. */
export function keyErrorText(error: unknown): string {
  const text = keyAdviceIn(messageOf(error), '--storage-key-file or VARVE_STORAGE_ENCRYPTION_KEY_FILE')
  return (error as { readonly key?: string }).key === 'bucket'
    ? `${text} The key for the bucket is set by --encryption-key-file or archive.encryption_key.`
    : text
}

export const leftoverText = ({ path, isPlain }: Leftover): string =>
  `${path} ${isPlain ? 'has files in plain text' : 'opens with an earlier key'}. Remove it if you do not need it.`

/** The message of VARVE_LOCKED for users of the command line, which has no options of `open`. */
export function lockedText(error: unknown): string {
  const { file } = error as { readonly file?: string }
  const advice = ' This command needs the directory alone, so stop all processes that share it.'
  return messageOf(error).replace(lockAdvice, '') + (file !== undefined && isShared(file) ? advice : '')
}
