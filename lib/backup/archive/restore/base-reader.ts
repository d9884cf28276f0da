// BaseReader: reads the catalogues that the search for a moment looks at, and passes over unreadable ones.

import { noop } from '../../../base/empty.ts'
import { emptyVersion } from '../../../engine/tree/version.ts'
import type { Catalogue } from '../../copies/catalogue.ts'
import type { BackupRepository, CatalogueFile } from '../../copies/repository/repository.ts'
import { attemptsMax, prunedMeanwhile } from '../../copies/restore.ts'

export const emptyBase: Catalogue = { id: 0, createdMs: 0, database: '', flushed: emptyVersion.flushed, tables: [] }
/** Stands for `emptyBase` in a list of bases. */
export const emptyBaseFile: CatalogueFile = { id: 0, name: '', bytes: 0 }

/** A search returns to both ends of a span, and to the neighbours of its result. */
const keptMax = 4

export class BaseReader {
  readonly #repository: BackupRepository
  /** The least recently used comes first. */
  readonly #kept = new Map<CatalogueFile, Catalogue>()
  readonly #unreadable = new Set<CatalogueFile>()
  #isOutdated = false

  private constructor(repository: BackupRepository) {
    this.#repository = repository
  }

  /** Repeats a search that has met a pruned base, because its listing may lack the base that has replaced it. */
  static async search<Result>(
    repository: BackupRepository,
    search: (reader: BaseReader) => Promise<Result>
  ): Promise<Result> {
    for (let attempt = 1; ; attempt++) {
      const reader = new BaseReader(repository)
      const result = search(reader)
      await result.catch(noop)
      if (!reader.#isOutdated || attempt === attemptsMax) return result
    }
  }

  /** The first readable one of these bases. */
  async first(files: readonly CatalogueFile[]): Promise<Catalogue | undefined> {
    for (const file of files) {
      if (file === emptyBaseFile) return emptyBase
      if (this.#unreadable.has(file)) continue
      const catalogue = this.#kept.get(file) ?? (await this.#read(file))
      // A catalogue that was copied to another name does not belong to the log at that number.
      if (catalogue?.id === file.id) return this.#keep(file, catalogue)
      this.#unreadable.add(file)
    }
    return undefined
  }

  async #read(file: CatalogueFile): Promise<Catalogue | undefined> {
    const read = await this.#repository.read(file)
    if (read === undefined) this.#isOutdated = true
    return read?.catalogue
  }

  #keep(file: CatalogueFile, catalogue: Catalogue): Catalogue {
    this.#kept.delete(file)
    this.#kept.set(file, catalogue)
    for (const oldest of [...this.#kept.keys()].slice(0, -keptMax)) this.#kept.delete(oldest)
    return catalogue
  }

  /** The last readable base that is early enough, and the id of the readable one after it. It tries the newest first. */
  async bisect(
    files: readonly CatalogueFile[],
    isEarly: (base: Catalogue) => boolean
  ): Promise<{ base: Catalogue; nextId: number }> {
    let base: Catalogue | undefined
    let nextId = Number.POSITIVE_INFINITY
    for (let left = files, at = left.length - 1; left.length > 0; at = left.length >>> 1) {
      const found = await this.first(left.slice(0, at + 1).reverse())
      if (found === undefined || isEarly(found)) {
        base = found ?? base
        left = left.slice(at + 1)
      } else {
        nextId = found.id
        left = left.filter(({ id }) => id < found.id)
      }
    }
    if (base === undefined) throw prunedMeanwhile(this.#repository.place, 'The moment', 'Restore a later one.')
    return { base, nextId }
  }
}
