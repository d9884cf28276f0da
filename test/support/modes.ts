// Checks the permissions of files. Windows has no POSIX modes, and reports 0o666 for every writable file.
import { statSync } from 'node:fs'
import { expect } from 'vitest'
import { needsModes, skipUnless } from './skip.ts'

export const modeOf = (path: string): number => statSync(path).mode & 0o777

/** For one assertion of a test whose others also hold on Windows. */
export function expectMode(path: string, expected: number): void {
  const mode = modeOf(path)
  if (skipUnless(...needsModes)) expect(mode.toString(8), `the mode of ${path}`).toBe(expected.toString(8))
}
