// The process warnings of a test.
import { onTestFinished, vi } from 'vitest'
import { warned } from '../../../lib/base/known-options.ts'

/** Collects the warnings until the test ends. Those that a process gets only once come again. */
export function collectWarnings(): string[] {
  const warnings: string[] = []
  const emit = vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)))
  warned.clear()
  onTestFinished(() => emit.mockRestore())
  return warnings
}
