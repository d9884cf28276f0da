// The temporary files of an import. They are encrypted, because its target may be. An import into a server also works
// without the addon, which has the cipher. They are plain then.
import { chmodSync, closeSync, fstatSync, openSync, readSync, writeSync } from 'node:fs'
import { join } from 'node:path'
import { ScratchFile, throwawayKey } from '../../../../lib/internal/tools.ts'
import { codeOf } from '../../../tooling/terminal/exit.ts'
import { say } from '../../../tooling/terminal/output.ts'

export type TemporaryFile = Pick<ScratchFile, 'size' | 'readAt' | 'writeAt' | 'close'>

export interface ScratchPlace {
  readonly path: string
  readonly key: Uint8Array | undefined
}

let hasAddon = true

export function scratchPlace(directory: string, name: string): ScratchPlace {
  const path = join(directory, name)
  try {
    return { path, key: hasAddon ? throwawayKey() : undefined }
  } catch (error) {
    if (codeOf(error) !== 'VARVE_NATIVE_UNAVAILABLE') throw error
    hasAddon = false
    say('The temporary files of this import are not encrypted, because the native addon cannot be loaded.')
    return { path, key: undefined }
  }
}

export function createFile({ path, key }: ScratchPlace): TemporaryFile {
  if (key === undefined) return plainFile(openSync(path, 'wx+', 0o600))
  const file = ScratchFile.create(path, key)
  chmodSync(path, 0o600)
  return file
}

export const plainFile = (descriptor: number): TemporaryFile => ({
  get size() {
    return fstatSync(descriptor).size
  },
  readAt: (offset, target) => readSync(descriptor, target, 0, target.length, offset),
  writeAt(offset, bytes) {
    for (let at = 0; at < bytes.length;) at += writeSync(descriptor, bytes, at, bytes.length - at, offset + at)
  },
  close: () => closeSync(descriptor)
})
