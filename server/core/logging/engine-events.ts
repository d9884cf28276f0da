// Writes the events of the engine to the server's log.
import type { Log } from './log.ts'

const sentences = [
  ['health', 'warn', 'health has changed'],
  ['stall', 'warn', 'writers have to wait'],
  ['recovered', 'info', 'writers need not wait any more'],
  ['background-error', 'error', 'work in the background failed'],
  ['poisoned', 'error', 'nothing can be written until the server is started again'],
  ['snapshot-old', 'warn', 'a snapshot or scan is open for long'],
  ['flush', 'debug', 'flush'],
  ['compaction', 'debug', 'compaction']
] as const

interface Emitter {
  on(event: string, listener: (detail: unknown) => void): unknown
  off(event: string, listener: (detail: unknown) => void): unknown
}

/** Returns a function that ends the logging. */
export function logEngineEvents(database: Emitter, log: Log): () => void {
  const listeners = [
    ...sentences.map(
      ([event, level, sentence]) => [event, (detail: unknown) => log[level](plain(detail), sentence)] as const
    ),
    ['damage', (detail: unknown) => logDamage(plain(detail), log)],
    ['archive-error', (detail: unknown) => logArchiveError(detail, log)],
    ['archive-recovered', () => log.info({ event: 'archive-back' }, 'uploads to the archive succeed again')]
  ] as const
  for (const [event, listener] of listeners) database.on(event, listener)
  return () => {
    for (const [event, listener] of listeners) database.off(event, listener)
  }
}

function logDamage(fields: object, log: Log): void {
  if ('err' in fields) log.error(fields, 'the reads of a table keep failing: check the disk')
  else log.info(fields, 'the table whose reads failed can be read again, or was replaced')
}

function logArchiveError(detail: unknown, log: Log): void {
  const { code, key, message: why } = (detail as { readonly error: NodeJS.ErrnoException & { key?: string } }).error
  if (code === 'VARVE_ARCHIVE_CONFLICT')
    log.error({ event: 'archive-conflict', why }, 'the archive has another writer, so writes are refused')
  else if (code === 'VARVE_HISTORY_GONE') log.error({ event: 'archive-gap', why }, 'the archive has a gap')
  else if (code === 'VARVE_CORRUPTION')
    log.error({ event: 'archive-damaged', why }, 'a file that the archive needs is damaged')
  else if (code === 'VARVE_ENCRYPTION_KEY' && key === 'storage')
    log.error({ event: 'archive-lacks-key', why }, 'the archive is encrypted, and this node has no key')
  else log.error({ event: 'archive-failed', why }, 'an upload to the archive failed')
}

/** Moves an error to the field `err`, which the log serializes. */
function plain(detail: unknown): object {
  if (detail instanceof Error) return { err: detail }
  if (typeof detail !== 'object' || detail === null) return {}
  const { error, ...others } = detail as { readonly error?: unknown }
  return error === undefined ? others : { ...others, err: error }
}
