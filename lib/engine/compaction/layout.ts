// Layout: how new files are written: their compression, and from which size on values go to value files.
//
// A directory of format 1 gets neither, so flushes and merges never have to raise the format.

import type native from '#native'
import { features, firstFormat } from '../../base/features.ts'
import { type CompressionName, compressions, type Settings, tableOptions } from '../../options/options.ts'
import type { StoredOptions } from '../../options/stored-options.ts'
import type { Version } from '../tree/version.ts'

const isPlainOnly = ({ dataFormat = firstFormat }: Version): boolean =>
  dataFormat < features.valueFilesAndCompression.format

type LayoutSettings = Pick<Settings, 'compression' | 'largeValueBytes'>

export class Layout {
  readonly #settings: LayoutSettings
  /** The spaces that have a compression of their own, by their ids. */
  readonly #spaces = new Map<number, CompressionName>()

  constructor(settings: LayoutSettings, spaces: StoredOptions['spaces'] = {}) {
    this.#settings = settings
    for (const [id, compression] of Object.entries(spaces)) this.setCompression(Number(id), compression)
  }

  get spaces(): Iterable<number> {
    return this.#spaces.keys()
  }

  /** null: the space has the compression of the database. Returns whether that is a change. */
  setCompression(space: number, compression: CompressionName | null): boolean {
    if (compression === (this.#spaces.get(space) ?? null)) return false
    if (compression === null) this.#spaces.delete(space)
    else this.#spaces.set(space, compression)
    return true
  }

  /** 0: all values stay in tables. */
  largeValueBytes(version: Version): number {
    return isPlainOnly(version) ? 0 : this.#settings.largeValueBytes
  }

  /**
   * The options for a file that will probably stay for long. They have `compression` only if blocks may be compressed.
   */
  lastingOptions(version: Version): native.TableOptions {
    const { compression } = this.#settings
    const others = [...this.#spaces].filter(([, name]) => name !== compression)
    if (isPlainOnly(version) || (compression === 'none' && others.length === 0)) return tableOptions
    const spaces = others.map(([id, name]) => ({ id, compression: compressions.indexOf(name) }))
    return { ...tableOptions, compression: compressions.indexOf(compression), spaces }
  }
}
