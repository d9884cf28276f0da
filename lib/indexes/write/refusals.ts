// Refuses the writes that an index cannot check: the error class, and the rule for a unique index without its function.

import { VarveError } from '../../base/errors.ts'
import type { Source } from '../../base/source.ts'
import type { IndexRecord } from '../model/records.ts'

/** A server answers it like a duplicate: only the request that has caused it fails. */
export class RefusedWrite extends VarveError {
  constructor(message: string) {
    super('VARVE_INVALID_ARGUMENT', message)
  }
}

/** A put of the stored value, as in a change of its expiry, cannot make a duplicate. It may throw a CacheMiss. */
export function isNewValue(before: Pick<Source, 'get'>, space: number, key: Uint8Array, value: Uint8Array): boolean {
  return before.get(space, key, true)?.value.equals(value) !== true
}

/** Refuses a put that a unique index by function cannot check. A server has no way to declare the function. */
export function undeclaredError({ name, space }: IndexRecord, isServed: boolean): VarveError {
  const place = space === '' ? 'the default space' : `the space '${space}'`
  const inDirectory = `varve index drop ${word(name)} --dir <dir>${space === '' ? '' : ` --space ${word(space)}`}`
  const remedy = isServed
    ? `Only a program that declares it can store values there. If none needs it, remove it with dropIndex('${name}'), or with "varve index drop ${word(name)}" on this database of the server.`
    : `Declare it after each open and before the first put, in the thread that owns the database. If the program has no such index any more, call dropIndex('${name}') on that space, or run "${inDirectory}".`
  return new RefusedWrite(
    `The unique index '${name}' of ${place} cannot check this write, because its function is not declared. ${remedy}`
  )
}

const word = (text: string): string => (/^[\w.:-]+$/.test(text) ? text : `'${text.replaceAll("'", "'\\''")}'`)
