// The calls `list` and `value` for a directory. They are those of a server, and add `decoded` to the keys and values that
// are in a binary encoding of the library. A text that could be in one has that form as its `alternative`.

import type { Database } from '../../../../lib/index.ts'
import { encodeOrderedPrefix } from '../../../../lib/internal/tools.ts'
import { fullAccess } from '../../../core/auth/access.ts'
import { systemDatabase } from '../../../core/store/store.ts'
import { HttpError } from '../../answer.ts'
import { dataCalls, readData } from '../data/calls.ts'
import type { KeySpaces, Rights } from '../data/key-spaces.ts'
import type { Read } from '../data/reading.ts'
import { bytesIn, type Fields } from '../request.ts'
import { alternativeOf, decodedKey, decodedValue, isRatherMsgpack } from './encodings.ts'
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
    const key = bytesIn(fields, 'key')
    const value = await this.#call(dataCalls.value, fields)
    const cells = cellsOf(value, true)
    const values = cells.flatMap(({ bytes, isValue }) => (isValue ? [bytes] : []))
    const isInDoubt = values.some((bytes) => alternativeOf(bytes) !== undefined)
    const near = isInDoubt ? await valuesNear(this.spaceOf(fields['space']), key) : []
    const others = [...values.slice(0, nearCount), ...near]
    for (const { cell, bytes, isValue } of cells) {
      const alternative = alternativeOf(bytes)
      const isPreferred = alternative !== undefined && isValue && isRatherMsgpack(bytes, others)
      Object.assign(cell, { alternative, decoded: isPreferred ? alternative : decodedValue(bytes) })
    }
    return { ...value, decodedKey: decodedKey(key), edits: [] }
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

/** The number of values on each side of a key whose encoding is taken for its own. */
const nearCount = 5

async function valuesNear({ entries }: ShownSpace, key: Buffer): Promise<Buffer[]> {
  const sides = [{ gt: key }, { lt: key, reverse: true }]
  return (await Promise.all(sides.map((side) => entries.values({ ...side, limit: nearCount }).all()))).flat()
}

/**
 * A string and each cell of a collection have `bytes` and `length`. Only a whole one can be decoded. Names and members
 * are no values: they are text by default, whatever the encoding of their space is.
 */
function cellsOf(part: unknown, isValue: boolean): { cell: object; bytes: Buffer; isValue: boolean }[] {
  if (typeof part !== 'object' || part === null) return []
  if (!('bytes' in part && 'length' in part))
    // The fields of a stream's entry are a list of names and values in turn.
    return Object.entries(part).flatMap(([name, each]) => cellsOf(each, name === 'value' || Number(name) % 2 === 1))
  const bytes = Buffer.from(String(part.bytes), 'base64')
  return bytes.length === part.length ? [{ cell: part, bytes, isValue }] : []
}
