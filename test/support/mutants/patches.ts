// A mutant is a deliberate fault, written as textual patches of the sources.
import { readFileSync } from 'node:fs'
import { resolve } from 'node:path'
import { root } from '../../../scripts/support/project.mjs'

interface Edit {
  readonly file: string
  /** Source text that must occur exactly `times` times, by default once. */
  readonly find: string
  readonly replace: string
  readonly times?: number
}

export interface Mutant {
  readonly name: string
  readonly edits: readonly Edit[]
  /** For a simulation: the class of the seeds that are tried. */
  readonly seedClass?: string
}

/** Returns the texts of the files that a mutant changes, by their absolute paths. Throws if a patch does not fit. */
export function mutate({ name, edits }: Mutant): Map<string, string> {
  const mutated = new Map<string, string>()
  for (const { file, find, replace, times = 1 } of edits) {
    const path = resolve(root, file)
    const parts = (mutated.get(path) ?? readFileSync(path, 'utf8')).split(find)
    const found = parts.length - 1
    if (found !== times) {
      throw new Error(`The mutant "${name}" must find ${times} times in ${file}, but finds ${found} times: ${find}`)
    }
    mutated.set(path, parts.join(replace))
  }
  return mutated
}
