// LeftOutWarnings: warns of the entries that an index leaves out although they have its field, once for each cause.

import type { Definition } from './definition.ts'
import type { Document } from './document.ts'

export class LeftOutWarnings {
  readonly #causes = new Set<string>()
  readonly #warn: (text: string) => void

  constructor(warn: (text: string) => void) {
    this.#warn = warn
  }

  /** REQUIRES: the document has just turned out to have no terms. */
  note(definition: Definition, document: Document): void {
    const problem = definition.problemOf(document)
    if (problem === undefined || this.#causes.has(problem.cause)) return
    this.#causes.add(problem.cause)
    const entry = definition.shownKey(document.key)
    this.#warn(
      `The index '${definition.name}' leaves out the entry ${entry}, because its field '${problem.field}' ${problem.text}. ${problem.remedy}. verify() counts such entries.`
    )
  }
}
