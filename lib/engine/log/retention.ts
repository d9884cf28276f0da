// Retention: the part of the log that is kept although it is flushed: for other members of a cluster, for open change
// feeds, for an archive, and as the history for later feeds. Its size is limited, so that a reader that has stopped does
// not fill the disk. A member that needs an older entry gets a snapshot instead, and an archive a new base backup.

/** For feeds and an archive, the log takes at most this many bytes on disk, apart from entries that are not flushed yet. */
export const keptBytesMax: number = 512 << 20
/** It also takes at most this share of the disk space that is free or used by the log. */
export const spaceShare: number = 1 / 8

export interface SealedSegment {
  readonly lastIndex: number
  readonly bytes: number
}

export type LogReader = 'members' | 'catchUp' | 'moves' | 'feeds' | 'archive'

/** The largest log for members that are absent, for those that catch up, and for the target of a move of slots. */
export type MemberLimits = Readonly<Record<'members' | 'catchUp' | 'moves', number>>

export class Retention {
  /** Segments to which nothing is appended any more, in the order of their entries. */
  #sealed: SealedSegment[]
  #keepFrom = Number.POSITIVE_INFINITY
  readonly #needed = {
    members: Number.POSITIVE_INFINITY,
    catchUp: Number.POSITIVE_INFINITY,
    moves: Number.POSITIVE_INFINITY,
    feeds: Number.POSITIVE_INFINITY,
    archive: Number.POSITIVE_INFINITY
  }
  readonly #historyBytes: number
  /** Set in a member. It gets the disk space that is free or used by the log. */
  memberLimitsOf: ((spaceBytes: number) => MemberLimits) | undefined = undefined

  /** `replayed`: the segments that earlier processes have written. */
  constructor(replayed: readonly SealedSegment[], historyBytes: number) {
    this.#sealed = [...replayed]
    this.#historyBytes = historyBytes
  }

  get sealedBytes(): number {
    return this.#sealed.reduce((sum, { bytes }) => sum + bytes, 0)
  }

  /** Whether flushed entries are kept. */
  get isOn(): boolean {
    return this.#keepFrom !== Number.POSITIVE_INFINITY || this.hasHistory
  }

  get hasHistory(): boolean {
    return this.#historyBytes > 0
  }

  /** Keeps the entries from this index on. Infinity keeps none. */
  keepFrom(index: number, reader: LogReader = 'members'): void {
    this.#needed[reader] = index
    this.#keepFrom = Math.min(...Object.values(this.#needed))
  }

  /** Whether a later process may need flushed entries. */
  get outlivesProcess(): boolean {
    return this.hasHistory || this.#needed.archive !== Number.POSITIVE_INFINITY
  }

  /** Whether a segment up to this index is kept although nothing needs it. */
  hasUnneeded(index: number): boolean {
    const [oldest] = this.#sealed
    return oldest !== undefined && oldest.lastIndex <= Math.min(index, this.droppable(0, Number.POSITIVE_INFINITY))
  }

  noteSealed(lastIndex: number, bytes: number): void {
    this.#sealed.push({ lastIndex, bytes })
  }

  /** The log begins at this index after segments were dropped. */
  noteFirst(firstIndex: number): void {
    this.#sealed = this.#sealed.filter(({ lastIndex }) => lastIndex >= firstIndex)
  }

  /**
   * Returns the last entry that is not needed, or that has to go because the log is too large. `spaceBytes` is the disk
   * space that is free or used by the log.
   */
  droppable(activeBytes: number, spaceBytes: number): number {
    const roomBytes = spaceBytes * spaceShare
    const limits: Partial<Record<string, number>> = this.memberLimitsOf?.(spaceBytes) ?? {}
    const unneeded = Math.min(
      ...Object.entries(this.#needed).map(([reader, index]) =>
        Math.max(index - 1, this.#lastBeyond((limits[reader] ?? Math.min(keptBytesMax, roomBytes)) - activeBytes))
      )
    )
    if (this.#historyBytes === 0) return unneeded
    return Math.min(unneeded, this.#lastBeyond(Math.min(this.#historyBytes, roomBytes)))
  }

  /** The last entry that has to go to free this many bytes, as far as the log exceeds `spaceShare`; 0 if there is none. */
  lastOfExcess(bytes: number, logBytes: number, freeBytes: number): number {
    return this.#lastBeyond(Math.max(this.sealedBytes - bytes, (freeBytes + logBytes) * spaceShare))
  }

  // The last entry of the sealed segments that do not fit into this size; 0 if all fit.
  #lastBeyond(bytesMax: number): number {
    let bytes = 0
    for (const segment of this.#sealed.toReversed()) {
      bytes += segment.bytes
      if (bytes > bytesMax) return segment.lastIndex
    }
    return 0
  }
}
