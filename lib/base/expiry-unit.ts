// Recognises an `expiresAt` in seconds, as JSON Web Tokens have it. As milliseconds, it would remove the entry at once.

import { invalid } from './errors.ts'

/** As seconds these are the years 2001 to 5138, and as milliseconds 1970 to 1973. */
const secondsMin = 1e9
const secondsMax = 1e11

/** `dateMs` is the present date. The clock of a test may be in those years, and then such a time is meant. */
export function refuseSeconds(expiresAt: number, dateMs: number): void {
  if (expiresAt < secondsMin || expiresAt > secondsMax || dateMs <= secondsMax) return
  throw invalid(
    `expiresAt takes milliseconds since 1970, but ${expiresAt} looks like seconds, and would remove the entry at once. Multiply it by 1000.`
  )
}
