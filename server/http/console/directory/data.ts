// The calls `list` and `value` for a directory. They are those of a server, and add `decoded` to the keys and values that
// are in a binary encoding of the library.

import type { Database } from '../../../../lib/index.ts'
import { encodeOrderedPrefix } from '../../../../lib/internal/tools.ts'
import { fullAccess } from '../../../core/auth/access.ts'
import { systemDatabase } from '../../../core/store/store.ts'
import { HttpError } from '../../answer.ts'
import { dataCalls, readData } from '../data/calls.ts'
import type { KeySpaces, Rights } from '../data/key-spaces.ts'
import type { Read } from '../data/reading.ts'
import { bytesIn, type Fields } from '../request.ts'
import { decodedKey, decodedValue } from './encodings.ts'
import type { ShownSpace } from './spaces.ts'

const rights: Rights = { access: fullAccess, mayRun: () => true }

export class DirectoryData implements KeySpaces {
  readonly all: readonly ShownSpace[]
  readonly #database: Database<Buffer, Buffer>

  constructor(database: Database<Buffer, Buffer>, spaces: readonly ShownSpace[]) {
    this.#database = database
    this.all = spaces
  }

  spaceOf(id = this.all[0]?.id): ShownSpace {
    const space = this.all.find((each) => each.id === id)
    if (space === undefined) throw new HttpError(404, 'The directory has no such space.')
    return space
  }

  read: KeySpaces['read'] = async (id, work) => {
    const ids = { 0: this.spaceOf(id).entries.storedId, [systemDatabase]: this.#database.systemBytes.storedId }
    const source = this.#database.source({ idOf: (space) => ids[space as 0], snapshot: this.#database.snapshot() })
    try {
      return await work(source, 0)
    } finally {
      source.close()
    }
  }

  #call<Result>(read: Read<Result>, fields: Fields): Promise<Result> {
    return readData(read, fields, this, rights)
  }

  async list(fields: Fields): Promise<object> {
    const [first] = await this.spaceOf(fields['space']).entries.keys({ limit: 1, collections: true }).all()
    const isOrdered = first !== undefined && decodedKey(first) !== undefined
    const listed = await this.#call(dataCalls.list, isOrdered ? forOrderedKeys(fields) : fields)
    const items = listed.items.map((item) =>
      'key' in item ? { ...item, decoded: decodedKey(Buffer.from(item.key, 'base64')) } : item
    )
    return { ...listed, items }
  }

  async value(fields: Fields): Promise<object> {
    const value = withDecodedCells(await this.#call(dataCalls.value, fields)) as object
    return { ...value, decodedKey: decodedKey(bytesIn(fields, 'key')), edits: [] }
  }
}

/**
 * A ":" in an ordered key may be a byte of a number, so there are no folders. A search in JSON is a prefix, and any other
 * pattern may match within the key.
 */
function forOrderedKeys(fields: Fields): Fields {
  const search = bytesIn(fields, 'pattern').toString()
  const flat = { ...fields, tree: 'false' }
  if (search === '') return flat
  try {
    return {
      ...flat,
      prefix: encodeOrderedPrefix(JSON.parse(search.replace(/\*$/, ''))).toString('base64'),
      pattern: ''
    }
  } catch {
    return { ...flat, pattern: Buffer.from(`*${search}*`).toString('base64') }
  }
}

/** A string and each cell of a collection have `bytes` and `length`. Only a whole one can be decoded. */
function withDecodedCells(part: unknown): unknown {
  if (Array.isArray(part)) return part.map(withDecodedCells)
  if (typeof part !== 'object' || part === null) return part
  if (!('bytes' in part && 'length' in part))
    return Object.fromEntries(Object.entries(part).map(([name, each]) => [name, withDecodedCells(each)]))
  const bytes = Buffer.from(String(part.bytes), 'base64')
  return bytes.length === part.length ? { ...part, decoded: decodedValue(bytes) } : part
}
