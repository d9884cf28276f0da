// VersionPins: keeps the files of a version while newer versions are installed.
//
// The pin of a long copy must not fill the disk. So the copy releases each table that it holds durably, and the pin gives
// way, which releases all the others, before a write is refused for lack of the space that they take.

import native from '#native'
import { filesOf, type Version } from './version.ts'

export interface PinnedVersion {
  readonly version: Version
  /** Releases the version. Further calls have no effect. */
  readonly unpin: () => void
}

export interface CopyPinState {
  /** The numbers of the tables that compactions have replaced, and that the copy has not released. */
  readonly replaced: readonly number[]
  /** If true, any file of the version may be missing, which is no damage. */
  readonly hasGivenWay: boolean
}

export interface CopyPin extends PinnedVersion {
  /** The copy does not need the file of this table any more. */
  readonly release: (number: number) => void
  readonly state: () => CopyPinState
}

/** A table that is not part of the current version. */
export interface ObsoleteTable {
  readonly handle: native.Table
  /** The numbers of the first view that has the table, and of the first later one that lacks it. */
  readonly views: readonly [start: number, end: number]
}

interface Pin {
  readonly version: Version
  readonly viewNumber: number
  readonly released: Set<number>
  /** Only for a copy. */
  readonly giveWay?: () => void
}

const holds = ({ viewNumber, released }: Pin, number: number, { views: [start, end] }: ObsoleteTable): boolean =>
  viewNumber >= start && viewNumber < end && !released.has(number)

interface PinnedTree {
  readonly version: Version
  readonly viewNumber: number
  readonly obsolete: ReadonlyMap<number, ObsoleteTable>
}

export class VersionPins {
  readonly #tree: PinnedTree
  /** The oldest first. */
  readonly #pins = new Set<Pin>()
  /** Is called when a pin has let go of an obsolete table. */
  onRelease: (() => void) | undefined

  constructor(tree: PinnedTree) {
    this.#tree = tree
  }

  /** Pins the current version for a short time. */
  pin(): PinnedVersion {
    const { version, viewNumber } = this.#tree
    const pin: Pin = { version, viewNumber, released: new Set() }
    this.#pins.add(pin)
    return { version, unpin: () => this.#unpin(pin) }
  }

  pinForCopy(onGiveWay?: () => void): CopyPin {
    const { version, viewNumber, obsolete } = this.#tree
    let hasGivenWay = false
    const giveWay = (): void => {
      hasGivenWay = true
      this.#pins.delete(pin)
      onGiveWay?.()
    }
    const pin: Pin = { version, viewNumber, released: new Set(), giveWay }
    this.#pins.add(pin)
    return {
      version,
      unpin: () => this.#unpin(pin),
      release: (number) => {
        pin.released.add(number)
        if (obsolete.has(number)) this.onRelease?.()
      },
      state: () => ({ replaced: this.#replacedOf(pin), hasGivenWay })
    }
  }

  has(number: number, table: ObsoleteTable): boolean {
    for (const pin of this.#pins) if (holds(pin, number, table)) return true
    return false
  }

  /** The size of the files that only copies keep on the disk. */
  get keptForCopiesBytes(): number {
    return this.#bytesKeptBy(this.#copies())
  }

  /**
   * Lets the oldest copies give way, until this many bytes are released or none is left. Returns whether one did. The caller
   * has to remove the files.
   */
  giveWay(bytes: number): boolean {
    const copies = this.#copies()
    const wantedBytes = Math.min(bytes, this.#bytesKeptBy(copies))
    let count = 0
    while (count < copies.length && this.#bytesKeptBy(copies.slice(0, count)) < wantedBytes) count++
    for (const pin of copies.slice(0, count)) pin.giveWay?.()
    return count > 0
  }

  #unpin(pin: Pin): void {
    if (this.#pins.delete(pin) && this.#replacedOf(pin).length > 0) this.onRelease?.()
  }

  #replacedOf(pin: Pin): number[] {
    return [...this.#tree.obsolete].filter(([number, table]) => holds(pin, number, table)).map(([number]) => number)
  }

  #copies(): Pin[] {
    return [...this.#pins].filter((pin) => pin.giveWay !== undefined && this.#replacedOf(pin).length > 0)
  }

  #bytesKeptBy(pins: readonly Pin[]): number {
    const others = [...this.#pins].filter((pin) => !pins.includes(pin))
    const sizes = new Map<number, number>()
    for (const pin of pins) {
      for (const { number, fileBytes } of filesOf(pin.version.levels)) {
        const table = this.#tree.obsolete.get(number)
        if (table === undefined || !holds(pin, number, table) || native.tableUses(table.handle) > 0) continue
        if (!others.some((other) => holds(other, number, table))) sizes.set(number, fileBytes)
      }
    }
    return [...sizes.values()].reduce((sum, bytes) => sum + bytes, 0)
  }
}
