// Changes a flag of V8 while the program runs.
import { setFlagsFromString } from 'node:v8'

export function setV8Flag(flag: string): void {
  try {
    setFlagsFromString(flag)
  } catch {
    // Bun has no V8, and throws.
  }
}
