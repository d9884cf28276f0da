// CoveredStrings: reports the imported strings that an index ON JSON of the target covers. In Redis it would cover only
// the documents of JSON.SET. The indexes of a database are asked for at its first string that may be JSON.
import { atOnce } from '../../../lib/internal/base.ts'
import { JsonError, Meter, parseDocument, rootNode } from '../../../lib/internal/json.ts'
import { type FileEntry, shown } from './entry.ts'
import { type Item, isCommand, isEntry } from './read.ts'
import { isSelect } from './read-redis.ts'
import type { LineOrKey, Report } from './report.ts'

/** Where an entry goes. If both are undefined, that is the database or space that the options name. */
export type Place = Pick<FileEntry, 'db' | 'space'>

export type ListIndexes = (
  place: Place
) => Promise<readonly { readonly name: string; readonly declaration: string | null }[]>

interface JsonIndex {
  readonly name: string
  /** As latin1 text. */
  readonly prefixes: readonly string[]
}

type Text = string | Buffer

/** For the commands that store a string, the position of the value among the words. */
const valuePositions: Readonly<Record<string, number>> = { SET: 2, SETNX: 2, GETSET: 2, SETEX: 3, PSETEX: 3 }

function stringsOf(item: Item): (readonly [key: Text, value: Text])[] {
  if (isEntry(item)) return item.part === undefined && item.isDocument !== true ? [[item.key, item.value]] : []
  if (!isCommand(item)) return []
  const { words } = item
  const name = String(words[0]).toUpperCase()
  const pair = (keyAt: number, valueAt: number) => [words[keyAt] ?? '', words[valueAt] ?? ''] as const
  if (name === 'MSET' || name === 'MSETNX') return words.flatMap((_, at) => (at % 2 === 1 ? [pair(at, at + 1)] : []))
  if (name === 'MSETEX') {
    const end = 2 + 2 * Number(String(words[1]))
    return words.flatMap((_, at) => (at > 0 && at < end && at % 2 === 0 ? [pair(at, at + 1)] : []))
  }
  const valueAt = valuePositions[name]
  return valueAt === undefined ? [] : [pair(1, valueAt)]
}

const firstCodes: ReadonlySet<number | undefined> = new Set(Buffer.from('{[ \t\r\n'))

const mayBeDocument = (value: Text): boolean =>
  firstCodes.has(typeof value === 'string' ? value.charCodeAt(0) : value[0])

function isDocument(value: Text): boolean {
  try {
    const type = atOnce(parseDocument(typeof value === 'string' ? Buffer.from(value) : value, new Meter())).typeOf(
      rootNode
    )
    return type === 'object' || type === 'array'
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    // An index also covers a document that exceeds a limit.
    return !error.isSyntax
  }
}

export class CoveredStrings {
  readonly #list: ListIndexes
  readonly #report: Report
  readonly #hasLines: boolean
  readonly #indexes = new Map<string | number | undefined, readonly JsonIndex[]>()
  /** The database that the last SELECT of a file of commands has named. */
  #selected: number | undefined

  constructor(list: ListIndexes, report: Report, hasLines: boolean) {
    this.#list = list
    this.#report = report
    this.#hasLines = hasLines
  }

  /** If it returns a promise, that has to be awaited before the next call. */
  note(item: Item): Promise<void> | undefined {
    if (isCommand(item) && isSelect(item)) this.#selected = Number(String(item.words[1]))
    const place: Place = isEntry(item) ? item : { db: this.#selected }
    const indexes = this.#indexes.get(place.db ?? place.space)
    if (indexes?.length === 0) return undefined
    for (const [key, value] of stringsOf(item)) {
      if (!mayBeDocument(value)) continue
      if (indexes === undefined) return this.#load(place).then(() => this.note(item))
      const text = Buffer.from(key as string).toString('latin1')
      const index = indexes.find(({ prefixes }) => prefixes.some((prefix) => text.startsWith(prefix)))
      if (index === undefined || !isDocument(value)) continue
      const where: LineOrKey = this.#hasLines ? item.line : shown(key)
      this.#report.note(
        `strings with JSON text, which the index ${shown(index.name)} covers and its FT.DROPINDEX DD deletes`,
        where
      )
    }
    return undefined
  }

  /** The import does not need the list, which the rights of the user may refuse. */
  async #load(place: Place): Promise<void> {
    const statuses = await this.#list(place).catch(() => [])
    const indexes = statuses.flatMap(({ name, declaration }): JsonIndex[] => {
      const { schema } = JSON.parse(declaration ?? '{}') as { schema?: { on: string; prefixes: string[] } }
      return schema?.on === 'json' ? [{ name, prefixes: schema.prefixes }] : []
    })
    this.#indexes.set(place.db ?? place.space, indexes)
  }
}
