// Build: adds the entries that existed before an index was declared.

import { bytesOf, textOf } from '../base/key-text.ts'
import type { Batch } from '../bytes/batch.ts'
import { noteDuplicates } from './records.ts'
import { everything } from './spans.ts'
import type { Steps } from './steps.ts'
import type { Pair } from './store.ts'
import { isBacked, isKeyedByTerm, storedKeyOf, type Target } from './target.ts'

export class Build {
  /** The error of the first entry that a unique index has refused. The build continues, so that the constraint holds. */
  refusal: Error | undefined
  readonly #target: Target
  readonly #steps: Steps
  #total: number | undefined
  #reported = 0

  constructor(target: Target, steps: Steps) {
    this.#target = target
    this.#steps = steps
  }

  async run(): Promise<void> {
    const target = this.#target
    const { store } = this.#steps
    const space = target.record.spaceId
    const { duplicates } = target.record
    // The build ends at the present last key, so it ends even if keys are appended all the time.
    const [last] = await store.page({ space, span: everything, reverse: true, values: false }, 1)
    const span = { start: '', end: `${last?.[0] ?? ''}\0` }
    let done = 0
    for await (const count of this.#steps.over({ space, span, values: false }, this.#add)) {
      if (target.record.duplicates !== duplicates) return this.run()
      done += count
      const { onProgress } = target.definition
      if (onProgress === undefined || done <= this.#reported) continue
      this.#reported = done
      this.#total ??= await store.count(space, span, 2 ** 40)
      if (done < this.#total) onProgress(done, this.#total)
    }
    target.definition.onProgress?.(done, done)
  }

  // At the first duplicate, the index is emptied and changes to the keys that allow duplicates.
  readonly #add = (page: readonly Pair[], batch: Batch): void => {
    const target = this.#target
    const { store, record } = target
    const nowMs = store.context.time.now()
    const claimed = new Set<string>()
    for (const [primary] of page) {
      const entry = store.entryNow(record.spaceId, primary, nowMs)
      for (const term of this.#termsOf(primary, entry)) {
        if (isKeyedByTerm(target) && (claimed.has(term) || this.#isTaken(term, primary, nowMs))) {
          batch.deleteRange(record.id, '', null)
          noteDuplicates(batch, record, 'found')
          return
        }
        claimed.add(term)
        batch.put(record.id, bytesOf(storedKeyOf(target, term, primary)), bytesOf(primary), entry?.expiresAt)
      }
    }
  }

  #termsOf(primary: string, entry: { readonly value: Buffer } | undefined): Iterable<string> {
    const { definition } = this.#target
    try {
      return definition.storedTermsOf(primary, entry)
    } catch (error) {
      if (!definition.isUnique) throw error
      this.refusal ??= error as Error
      return []
    }
  }

  #isTaken(term: string, primary: string, nowMs: number): boolean {
    const { store, record } = this.#target
    const holder = store.entryNow(record.id, term, nowMs)?.value
    return holder !== undefined && textOf(holder) !== primary && isBacked(this.#target, term, textOf(holder), nowMs)
  }
}
