// Lets a check of a directory sleep until the operating system reports a change. Not every file system reports each one,
// so the check still has to be repeated now and then.

import { statfsSync, watch } from 'node:fs'
import { onAbort } from '../base/abort.ts'
import type { Cancel } from '../base/clock.ts'

/**
 * Linux can watch these file systems, but does not report what another machine, or the host of a container, changes in
 * them. The numbers are those of statfs(2). FUSE includes virtiofs.
 */
const remoteTypes: readonly number[] = Object.values({
  nfs: 0x6969,
  smb: 0x517b,
  smb2: 0xfe534d42,
  cifs: 0xff534d42,
  fuse: 0x65735546,
  plan9: 0x01021997,
  ceph: 0x00c36400,
  lustre: 0x0bd00bd0,
  virtualBox: 0x786f4256
})

const isRemote = (directory: string): boolean =>
  process.platform === 'linux' && remoteTypes.includes(statfsSync(directory).type >>> 0)

/**
 * Calls back once, when a file of the directory may have changed. Returns undefined if the directory cannot be watched.
 * The watch ends with the signal, and does not keep the process alive.
 */
export function afterChange(directory: string, signal: AbortSignal, call: () => void): Cancel | undefined {
  if (signal.aborted) return undefined
  try {
    if (isRemote(directory)) return undefined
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
