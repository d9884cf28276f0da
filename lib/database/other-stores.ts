// Recognises other stores for commands that use a directory before, or without, opening a database in it.

import { withDisk } from '../backup/copies/environment.ts'
import { type OtherStore, otherStoreAt, refuseOtherStore } from '../disk/other-stores.ts'

export type { OtherStore }

/** The database of another store at this path, if varve has none there. */
export const findOtherStore = (path: string): Promise<OtherStore | undefined> =>
  withDisk((disk) => otherStoreAt(disk, disk.absolute(path)))

/** Rejects with VARVE_OTHER_STORE if `findOtherStore` finds one. */
export const checkNoOtherStore = (path: string): Promise<void> =>
  withDisk(async (disk) => void (await refuseOtherStore(disk, disk.absolute(path))))
