// The shared opens of a thread. Each hot reload leaves one behind, with the index functions of the former code. The
// opens of one directory lend each other their functions, so any of them can maintain the indexes of all.

import { threadState } from '../../base/thread-state.ts'
import type { Stat } from '../../disk/fs.ts'
import type { DeclaredIndexes } from './declared-indexes.ts'

/** The declarations of each open, the oldest first, with its directory. */
export type Opens = Map<DeclaredIndexes, Stat>

/** @see mirrors */
export const threadOpens = (): Opens => threadState(`opens of ${import.meta.url}`, (): Opens => new Map())

export const opensAt = (opens: Opens, { device, inode }: Stat): DeclaredIndexes[] =>
  [...opens].flatMap(([declared, place]) => (place.device === device && place.inode === inode ? declared : []))
