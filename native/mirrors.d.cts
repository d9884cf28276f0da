// The functions with which a process follows the files of another one (lib/sharing/processes/mirror.ts).
// All but the job block.

import './index.cjs'

declare module './index.cjs' {
  type PositionFile = number & { readonly brand: 'PositionFile' }
  type Tail = number & { readonly brand: 'Tail' }

  function listNow(fs: FileSystem, path: string): string[]
  function readFileNow(fs: FileSystem, path: string, bytesMax: number): Buffer
  function openTableNow(
    engine: Engine,
    path: string,
    number: number,
    id: Uint8Array
  ): { table: Table; pinnedBytes: number }
  function listTablesNow(
    engine: Engine,
    request: { readonly tables: readonly ListedTable[] }
  ): ({ table: Table; pinnedBytes: number } | undefined)[]
  /** A file of three numbers and their checksum. With `writes` it is created if it is missing. */
  function openPositionFile(fs: FileSystem, path: string, writes: boolean): PositionFile
  function writePositionFile(file: PositionFile, facts: Float64Array): void
  /** Returns 0, and leaves `facts` unchanged, if the checksum does not match. */
  function readPositionFile(file: PositionFile, facts: Float64Array): 0 | 1
  /** Opens a segment for the entries after `index`. undefined: it is missing, has not begun, or begins later. */
  function openTail(fs: FileSystem, path: string, number: number, index: number): Tail | undefined
  /**
   * Applies the next entries up to `index` to the memtable and makes them visible, but stops after `bytesMax`. If there
   * are any, `facts` get the index and the time of the last one. Returns flags: 1 if they change spaces or indexes, 2 if
   * the segment lacks the next entry, 4 if it has stopped before a long record.
   */
  function applyTail(engine: Engine, tail: Tail, index: number, bytesMax: number, facts: Float64Array): number
  /**
   * Applies that long record on a thread. The next `applyTail` makes it visible or throws its error. That call may come
   * before the job has ended, and then blocks.
   */
  function applyLongRecordJob(engine: Engine, tail: Tail): Job<undefined>
}
