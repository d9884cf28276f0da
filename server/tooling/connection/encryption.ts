// Asks a server whether it encrypts its files.
import { textIn } from './replies.ts'
import { isReplyError, type Wire } from './wire.ts'

/** Also false if the user may not see it. */
export async function isEncryptedAt(wire: Wire): Promise<boolean> {
  const info = await wire.call('INFO', 'varve').catch((error) => (isReplyError(error) ? null : Promise.reject(error)))
  return /^encrypted:1/m.test(textIn(info) ?? '')
}
