// For tests of short visits that run in real time.
import { vi } from 'vitest'
import { Activation } from '../../../lib/components/activation.ts'

/** Until the result is disposed, no database is activated because it has been open for long. */
export const withoutActivationTimer = (): Disposable =>
  vi.spyOn(Activation.prototype, 'activateLater').mockReturnValue(undefined)
