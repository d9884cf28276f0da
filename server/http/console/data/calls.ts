// The calls that read keys and values: `list` (listing.ts) and `value` (value.ts). They name bytes in base64.
import type { Source } from '../../../../lib/internal/base.ts'
import { NotGranted } from '../../../core/auth/access.ts'
import { collectionsIn, inTurns } from '../../../core/store/snapshot-collections.ts'
import { HttpError } from '../../answer.ts'
import type { Fields } from '../request.ts'
import type { KeySpaces, Rights } from './key-spaces.ts'
import { listKeys } from './listing.ts'
import type { Read } from './reading.ts'
import { readValue } from './value.ts'

export const dataCalls = { list: listKeys, value: readValue } as const

/** Runs one of `dataCalls` in the key space that the field `space` names, by default the first one. */
export async function readData<Result>(
  read: Read<Result>,
  fields: Fields,
  spaces: KeySpaces,
  rights: Rights
): Promise<Result> {
  const work = (source: Source, space: number): Promise<Result> =>
    inTurns(read({ source, space, store: collectionsIn(source, space), rights }, fields))
  try {
    return await spaces.read(fields['space'] ?? spaces.all[0]?.id ?? '', work)
  } catch (error) {
    if (error instanceof NotGranted) throw new HttpError(403, 'Your user may not read this key.')
    throw error instanceof Error && 'code' in error ? new HttpError(503, error.message) : error
  }
}
