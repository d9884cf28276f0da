// Lets a check of a directory sleep until the operating system reports a change. Network file systems and the mounts of
// some containers report none, so the check still has to be repeated now and then.

import { watch } from 'node:fs'
import { onAbort } from '../base/abort.ts'
import type { Cancel } from '../base/clock.ts'

/**
 * Calls back once, when a file of the directory may have changed. Returns undefined if the directory cannot be watched.
 * The watch ends with the signal, and does not keep the process alive.
 */
export function afterChange(directory: string, signal: AbortSignal, call: () => void): Cancel | undefined {
  if (signal.aborted) return undefined
  try {
    const changed = (): void => {
      cancel()
      call()
    }
    const watcher = watch(directory, { persistent: false }, changed).on('error', changed)
    const cancel = (): void => {
      stopListening()
      watcher.close()
    }
    const stopListening = onAbort(signal, cancel)
    return cancel
  } catch {
    return undefined
  }
}
