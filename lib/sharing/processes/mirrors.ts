// The mirrors of a thread. Opens of one shared directory use the same mirror, with its memtables, block cache and
// threads, because each hot reload of a program leaves an open behind. Except for that and the functions of
// indexes (thread-opens.ts), an open is like another process.

import { isDeepStrictEqual } from 'node:util'
import { threadState } from '../../base/thread-state.ts'
import type { Components } from '../../components/components.ts'
import type { Stat } from '../../disk/fs.ts'
import type { OpenOptions } from '../../options/options.ts'
import type { Mirror } from './mirror.ts'

/** The parts that the opens share. The last one that closes releases them. */
export interface SharedMirror
  extends Pick<Components, 'directory' | 'environment' | 'recovered' | 'tree' | 'cacheSize'> {
  readonly mirror: Mirror
  /** The directory is held open, so no other one can have its inode. */
  readonly place: Stat
  readonly options: OpenOptions
}

/** A reload of this file shares the set. Another installation has an addon of its own, and may be another version. */
export const mirrors = threadState(`mirrors of ${import.meta.url}`, () => new Set<SharedMirror>())

/** These do not concern the mirror. Opens that differ in any other option get a mirror each. */
const ownOptions: readonly string[] = [
  'keyEncoding',
  'valueEncoding',
  'durability',
  'ownerTimeoutMs',
  'lockTimeoutMs',
  'createIfMissing',
  'errorIfExists',
  'archive',
  'limits',
  'logger',
  'events',
  'clock'
] satisfies (keyof OpenOptions)[]

const mirrorOptionsOf = (options: OpenOptions): object =>
  Object.fromEntries(Object.entries(options).filter(([name]) => !ownOptions.includes(name)))

export function findMirror(directory: string, { device, inode }: Stat, options: OpenOptions): SharedMirror | undefined {
  return [...mirrors].find(
    (other) =>
      other.directory === directory &&
      other.place.device === device &&
      other.place.inode === inode &&
      isDeepStrictEqual(mirrorOptionsOf(other.options), mirrorOptionsOf(options))
  )
}
