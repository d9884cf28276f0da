// The requests of an `increment` that gives a new key an expiry.

import { lacksOption } from '../base/protocol/not-executed.ts'
import { numberOf } from './answers.ts'
import { type DecideOptions, type Deciding, decide } from './decide.ts'
import { ClientError } from './errors.ts'
import type { Expiry } from './operations.ts'

/** @internal */
export async function incrementExpiring(
  deciding: Deciding,
  key: string | Uint8Array,
  by: number,
  expiry: Expiry,
  options: DecideOptions
): Promise<number> {
  const request = ['APPLY', ...(options.sync ? ['SYNC'] : []), `INCRBY${expiry.word}`, key, by, expiry.ms]
  try {
    return numberOf(await deciding.send(request, false, options))
  } catch (error) {
    if (!(error instanceof ClientError && lacksOption(error.reply, error.message))) throw error
  }
  // Servers up to 0.3.0 lack that word.
  return decide(
    { ...deciding, timeoutMs: options.timeoutMs ?? deciding.timeoutMs },
    [key],
    ({ entries: [entry] }) => {
      if (entry === undefined) return { words: [`PUT${expiry.word}`, key, by, expiry.ms], result: by }
      const text = entry.value.toString('latin1', 0, 20)
      const sum = Number(text) + by
      if (String(Number(text)) !== text || ![Number(text), sum].every(Number.isSafeInteger))
        throw new ClientError('REFUSED', 'value is not an integer or out of range', { reply: 'ERR' })
      const { expiresAt } = entry
      return { words: expiresAt === undefined ? ['PUT', key, sum] : ['PUTPXAT', key, sum, expiresAt], result: sum }
    },
    options
  )
}
