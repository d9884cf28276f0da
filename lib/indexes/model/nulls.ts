// Nulls in an index by field. A column that has no string, number or boolean has the index key null, which sorts first.
// A *null term* is a term with such a column. An index stores only some of them, and queries find the others in the
// documents (query/lacked.ts). A unique index allows any number of entries with the same null term.
//
// The expiry of a field changes the terms of a hash without a write. So a hash with expiring fields stores no null terms,
// but the term `expiringTerm`, by which a query finds it.
//
// All of this is a storage format.

import type { FieldDeclaration } from './declaration.ts'

/** The columns in which a term may have null. With 'later', a document that lacks the first column has no terms. */
export type NullColumns = 'none' | 'later' | 'all'

export const nullTerm = '\x10'
/** The first byte of a term of several columns. */
export const rowTag = '\x60'
/** The first bytes of a term of several columns whose first one is null. */
export const nullRowPrefix: string = rowTag + nullTerm
/** It sorts behind all index keys. */
export const expiringTerm = '\x70'

/** Returns the null terms that a new index stores. Until format 6, every index has stored none. */
export const storedNullsOf = ({ fields, nulls }: FieldDeclaration): NullColumns =>
  nulls === true ? 'all' : typeof fields !== 'string' && fields.length > 1 ? 'later' : 'none'

export const hasNull = (key: unknown): boolean => key === null || (Array.isArray(key) && key.includes(null))

/** Callers take the result of `get` for the one holder of a key, such as the user with a token. */
export const nullLookupText = (name: string): string =>
  `get of the unique index '${name}' takes no null, because any number of entries may have it. Check the key first, or call iterator({ eq }).`

export const beginsWithNull = (term: string): boolean => term === nullTerm || term.startsWith(nullRowPrefix)

/** REQUIRES: it is a stored term. */
export function isNullTerm(term: string): boolean {
  if (!term.includes(nullTerm)) return false
  for (let at = 0; at < term.length;) {
    const tag = term[at]
    if (tag === nullTerm) return true
    if (tag === '\x40' || tag === '\x50') at = term.indexOf('\0', at) + 1 || term.length
    else at += tag === '\x30' ? 9 : 1
  }
  return false
}
