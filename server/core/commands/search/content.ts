// The fields of a document in the reply of FT.SEARCH.
import { fetched, repeat } from '../../../../lib/internal/collections.ts'
import type { CompiledSchema, Document, HashDocument } from '../../../../lib/internal/indexes.ts'
import {
  compilePath,
  JsonError,
  type JsonPath,
  Meter,
  parseDocument,
  stringBytesOf
} from '../../../../lib/internal/json.ts'
import type { Keyspace, Steps } from '../base/keyspace.ts'
import { fail, shortened } from './errors.ts'
import { searchLimits } from './limits.ts'
import type { SearchRequest } from './search-options.ts'
import type { Translator } from './translator.ts'

export function pathOf(text: string): JsonPath {
  try {
    return compilePath(text)
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    return fail(`Invalid JSONPath '${text}': ${error.message}`)
  }
}

/** An item of RETURN that is read from the document. */
interface Column {
  readonly name: Buffer
  readonly identifier: string
  readonly path: JsonPath | undefined
}

const root = Buffer.from('$')
const fieldsPerStep = 256
/** The memory of a name and a value besides their bytes. */
const fieldOverheadBytes = 200

function checkReplyBytes(bytes: number): void {
  if (bytes > searchLimits.replyBytes)
    fail(`The reply has more than ${searchLimits.replyBytes} bytes. Use a smaller LIMIT, or RETURN fewer fields`)
}

export class Content {
  readonly #db: Keyspace
  readonly #distances: Translator['distances']
  /** Undefined: the whole document. */
  readonly #columns: readonly Column[] | undefined
  /** From dialect 3 on, a path returns an array of all its matches. */
  readonly #wantsArrays: boolean
  #bytes = 0

  static *create(
    db: Keyspace,
    { fields, schema }: CompiledSchema,
    { returned, dialect }: SearchRequest['options'],
    distances: Translator['distances']
  ): Steps<Content> {
    if (returned === undefined) return new Content(db, dialect, distances, undefined)
    const returnedDistances: Translator['distances'] = []
    const columns: Column[] = []
    for (const { identifier, name } of returned) {
      const distance = distances.find(([other]) => other === identifier)
      if (distance !== undefined) {
        returnedDistances.push([name, distance[1]])
        continue
      }
      const field = fields.get(identifier)
      const path = field?.path ?? (schema.on === 'json' && identifier[0] === '$' ? pathOf(identifier) : undefined)
      columns.push({ name: Buffer.from(name), identifier: field?.declared.identifier ?? identifier, path })
      db.collections.spend(path === field?.path ? 1 : 10 + identifier.length)
      if (db.isSliceOver) yield
    }
    return new Content(db, dialect, returnedDistances, columns)
  }

  private constructor(
    db: Keyspace,
    dialect: number,
    distances: Translator['distances'],
    columns: readonly Column[] | undefined
  ) {
    this.#db = db
    this.#wantsArrays = dialect >= 3
    this.#distances = distances
    this.#columns = columns
  }

  /** Names and values in turn. */
  *of(document: Document): Steps<Buffer[]> {
    const store = this.#db.collections
    const fields: Buffer[] = []
    for (const [name, { distanceTo }] of this.#distances) {
      const distance = yield* fetched(store, () => distanceTo(document))
      if (distance !== undefined)
        this.#add(fields, Buffer.from(name), Buffer.from(String(Number(distance.toPrecision(12)))))
    }
    if (this.#columns === undefined) {
      if (document.kind === 'hash') yield* this.#addHash(fields, document as HashDocument)
      else this.#add(fields, root, this.#wantsArrays ? arrayOf([document.bytes]) : document.bytes)
    } else if (document.kind === 'hash') {
      for (const { name, identifier } of this.#columns) {
        this.#add(fields, name, (yield* fetched(store, () => document.field(identifier)))?.value)
        if (store.isSliceOver) yield
      }
    } else yield* this.#addPaths(fields, document, this.#columns)
    return fields
  }

  #add(fields: Buffer[], name: Buffer, value: Buffer | undefined): void {
    this.#db.collections.spend(1 + ((value?.length ?? 0) >>> 11))
    if (value === undefined) return
    this.#bytes += name.length + value.length + fieldOverheadBytes
    checkReplyBytes(this.#bytes)
    fields.push(name, value)
  }

  #addHash(fields: Buffer[], document: HashDocument): Steps<void> {
    let cursor = 0
    return repeat(this.#db.collections, () => {
      const scanned = document.hash().scan(cursor, fieldsPerStep)
      for (const [name, value] of scanned.elements) this.#add(fields, name, value)
      cursor = scanned.cursor
      return cursor !== 0
    })
  }

  /** It reads the text of the document, so that numbers keep their digits. */
  *#addPaths(fields: Buffer[], { bytes, key }: Document, columns: readonly Column[]): Steps<void> {
    if (columns.length === 0) return
    try {
      const meter = new Meter(this.#db.collections)
      const json = yield* parseDocument(bytes, meter)
      for (const { name, path } of columns) {
        const nodes = path === undefined ? [] : yield* path.find(json, meter)
        const [first] = nodes
        if (first === undefined) continue
        const type = json.typeOf(first)
        if (this.#wantsArrays) this.#add(fields, name, arrayOf(nodes.map((node) => json.textOf(node))))
        else if (type === 'string') this.#add(fields, name, yield* stringBytesOf(json, first, meter))
        else if (type === 'boolean')
          this.#add(fields, name, Buffer.from(String(json.textOf(first)) === 'true' ? '1' : '0'))
        else if (type !== 'null') this.#add(fields, name, json.textOf(first))
      }
    } catch (error) {
      if (!(error instanceof JsonError)) throw error
      fail(`Cannot return the fields of '${shortened(key)}': ${error.message}`)
    }
  }
}

function arrayOf(texts: readonly Buffer[]): Buffer {
  const length = texts.reduce((sum, text) => sum + text.length + 1, 1)
  checkReplyBytes(length)
  const array = Buffer.alloc(length, ',')
  let at = array.write('[')
  for (const text of texts) at += text.copy(array, at) + 1
  array.write(']', length - 1)
  return array
}
