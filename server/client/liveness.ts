// Tells a member whose machine or network has failed from one that works on a long command. Both leave a connection silent,
// but only the second accepts a new one.
import { noop } from '../../lib/internal/base.ts'
import { Connection } from './connection.ts'
import type { Target } from './endpoints.ts'
import type { ClientError } from './errors.ts'
import type { Settings } from './options.ts'

const answerMsMax = 2_000

/** Resolves to true if `silent` answers no new connection, and one of the others leads. Never rejects. */
export async function isReplaced(
  settings: Settings,
  silent: Target,
  others: readonly Target[],
  signal: AbortSignal
): Promise<boolean> {
  const brief = { ...settings, connectTimeoutMs: answerMsMax }
  const leads = async (target: Target): Promise<boolean> => {
    const connection = await Connection.open(brief, target, { onReply: noop, onAnswer: noop, onEnd: noop }, signal)
    void connection.close()
    return connection.wasLeader
  }
  const isGone = await leads(silent).then(
    () => false,
    ({ code }: ClientError) => code === 'UNREACHABLE'
  )
  if (!isGone || signal.aborted) return false
  const answers = others.map(async (target) => (await leads(target)) || Promise.reject())
  return Promise.any(answers).catch(() => false)
}
