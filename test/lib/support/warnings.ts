// The process warnings of a test.
import { onTestFinished, vi } from 'vitest'

/** Collects the warnings until the test ends. */
export function collectWarnings(): string[] {
  const warnings: string[] = []
  const emit = vi.spyOn(process, 'emitWarning').mockImplementation((warning) => void warnings.push(String(warning)))
  onTestFinished(() => emit.mockRestore())
  return warnings
}
