// The campaign of the same name, with a key.
import { encryptMachines } from '../../../../lib/support/encryption.ts'

encryptMachines()
await import('../archive-visits.test.ts')
