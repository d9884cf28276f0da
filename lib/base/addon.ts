// Loads the native addon and checks that its version fits this JavaScript. Modules that need a constant of the addon
// take it from here, so that a missing or mismatched addon makes importing varve fail with one clear error.

import native from '#native'
import { VarveError } from './errors.ts'

/** The version of the interface in native/index.d.cts that this code uses. The addon must have the same kContract. */
const contract = 5

function agree(): native.About {
  let said: native.About
  try {
    said = native.about(contract)
  } catch (error) {
    // Without `cause`: an uncaught error would print the same long message twice.
    throw new VarveError('VARVE_NATIVE_UNAVAILABLE', (error as Error).message)
  }
  // The first version of the addon does not compare the numbers itself.
  if (said.contract === contract) return said
  const contracts = `contracts ${contract} and ${said.contract}`
  throw new VarveError(
    'VARVE_NATIVE_UNAVAILABLE',
    `varve's JavaScript is of another version than its native addon (${contracts}): install varve again, and restart the process.`
  )
}

export const about: native.About = agree()
