// The retry loop of the command line, and the errors that it outlasts: elections, moves of slots and restarts.
import { setTimeout as sleep } from 'node:timers/promises'
import { wasNotExecuted } from '../../base/protocol/not-executed.ts'
import { type Exit, type ExitCode, exit, exitCodes, isExit } from '../terminal/exit.ts'
import { isReplyError } from './wire.ts'

/** The codes of temporary errors after which a part of the work may have been executed, as after a refused MULTI. */
const uncertainCodes: readonly string[] = ['BUSY', 'TIMEOUT']

/** An error that `retry` outlasts. It ends the program if the time is over. */
export const temporaryExit = (message: string, exitCode: ExitCode = exitCodes.failed): Exit =>
  Object.assign(exit(exitCode, message), { isTemporary: true })

export const isConnectionLost = (error: unknown): boolean => isExit(error) && error.exitCode === exitCodes.connection

/** Only idempotent work may be repeated if its outcome is unknown. */
export function isTemporary(error: unknown, { isIdempotent = false } = {}): boolean {
  if (isExit(error)) return 'isTemporary' in error || (isIdempotent && isConnectionLost(error))
  return isReplyError(error) && (wasNotExecuted(error.word) || (isIdempotent && uncertainCodes.includes(error.word)))
}

export interface RetryPolicy {
  /** The first failure after this time is final. */
  readonly timeoutMs: number
  readonly pauseMs: number
  readonly isIdempotent?: boolean
  /** Receives the reason for the wait whenever it changes, but not in the first `quietMs`. */
  readonly onWait?: (reason: string) => void
  readonly quietMs?: number
}

/** Repeats the attempt while its error is temporary. */
export async function retry<T>(policy: RetryPolicy, attempt: () => Promise<T>): Promise<T> {
  const startMs = performance.now()
  for (let reported = ''; ; await sleep(policy.pauseMs)) {
    try {
      return await attempt()
    } catch (error) {
      if (!isTemporary(error, policy)) throw error
      const { message } = error as Error
      const waitedMs = performance.now() - startMs
      // The copy has no mark of `temporaryExit`, so that an outer loop does not wait for the same cause again.
      if (waitedMs >= policy.timeoutMs) throw isExit(error) ? exit(error.exitCode, message) : error
      if (waitedMs < (policy.quietMs ?? 0) || message === reported) continue
      reported = message
      policy.onWait?.(message)
    }
  }
}
