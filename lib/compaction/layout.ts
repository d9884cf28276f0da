// Layout: how new files are written: their compression, and from which size on values go to value files.

import type native from '#native'
import { type CompressionName, compressions, type Settings, tableOptions } from '../options/options.ts'

type LayoutSettings = Pick<Settings, 'compression' | 'largeValueBytes'>

export class Layout {
  readonly #settings: LayoutSettings
  /** The spaces whose compression is not that of the database, by their ids. */
  readonly #spaces = new Map<number, CompressionName>()
  /** While this returns false, new files have format 1. A cluster member sends its files to the other members. */
  allowsFormat2: () => boolean

  constructor(settings: LayoutSettings, allowsFormat2: boolean) {
    this.#settings = settings
    this.allowsFormat2 = () => allowsFormat2
  }

  setCompression(space: number, compression: CompressionName): void {
    if (compression === this.#settings.compression) this.#spaces.delete(space)
    else this.#spaces.set(space, compression)
  }

  /** 0: all values stay in tables. */
  get largeValueBytes(): number {
    return this.allowsFormat2() ? this.#settings.largeValueBytes : 0
  }

  /** The options for a file that will probably stay for long. They have `compression` only if blocks may be compressed. */
  lastingOptions(): native.TableOptions {
    const { compression } = this.#settings
    if (!this.allowsFormat2() || (compression === 'none' && this.#spaces.size === 0)) return tableOptions
    const spaces = Array.from(this.#spaces, ([id, name]) => ({ id, compression: compressions.indexOf(name) }))
    return { ...tableOptions, compression: compressions.indexOf(compression), spaces }
  }
}
