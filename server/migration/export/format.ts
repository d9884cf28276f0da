// Writes entries as lines of JSON or as rows of CSV, which `varve import` reads back to the same content.
import { type Part, summaryOf } from '../../tooling/connection/collections.ts'
import { jsonEntry, jsonPart, type PageEntry, printable, textOrBase64 } from '../../tooling/connection/range.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import type { Counts } from './counts.ts'
import { isFormula, markColumn, markOf, protect } from './formulas.ts'

/** Returns the pages of the export from its beginning, at each call. */
export type AllPages = () => AsyncIterable<readonly PageEntry[]>

export type TextFormat = 'jsonl' | 'csv'

export interface Format {
  readonly header: string
  /** The number of cells so far that a spreadsheet would have computed. */
  readonly protectedCells: number
  lineOf(entry: PageEntry): string
  /** A line with elements of the entry's collection. */
  lineOfPart(entry: PageEntry, part: Part): string
}

const jsonLines: Format = {
  header: '',
  protectedCells: 0,
  lineOf: (entry) => `${jsonEntry(entry)}\n`,
  lineOfPart: ({ key, expiresAt }, part) => `${jsonPart(key, part, expiresAt)}\n`
}

const textLengthMax = 2 ** 16

/** Yields the header, the lines of each page together, and those of large collections in between. */
export async function* linesOf(pages: ReturnType<AllPages>, format: Format, counts: Counts): AsyncGenerator<string> {
  yield format.header
  for await (const page of pages) {
    let text = ''
    for (const entry of page) {
      const { key, collection } = entry
      if (collection === undefined) text += format.lineOf(entry)
      else {
        const { type, elementCount: size } = collection
        let offset = 0
        for await (const elements of collection.portions()) {
          if (elements.length > 0) text += format.lineOfPart(entry, { type, size, offset, elements })
          offset += elements.length
          counts.types.elements += elements.length
          if (text.length < textLengthMax) continue
          yield text
          text = ''
        }
        if (offset !== size) throw damaged(key, size, offset)
      }
      counts.add(entry)
    }
    yield text
  }
}

export const damaged = (key: Buffer, size: number, found: number): Error =>
  exit(exitCodes.damaged, `${printable(key)} should have ${size} elements, but has ${found}. Run "varve verify".`)

/** With `isRaw`, CSV is not protected from spreadsheets. */
export async function formatOf(format: TextFormat, pages: AllPages, isRaw: boolean): Promise<Format> {
  if (format === 'jsonl') return jsonLines
  return new Csv(await columnsOf(pages, isRaw), isRaw)
}

interface Columns {
  readonly hasExpiry: boolean
  readonly hasMarks: boolean
}

/** CSV has a further column only if an entry needs it, which takes a pass over the entries to find out. */
async function columnsOf(pages: AllPages, isRaw: boolean): Promise<Columns> {
  let hasExpiry = false
  let hasMarks = false
  for await (const page of pages()) {
    for (const { key, collection } of page) if (collection !== undefined) throw noCollections(key, collection)
    hasExpiry ||= page.some(({ expiresAt }) => expiresAt !== undefined)
    hasMarks ||= !isRaw && page.some(({ key, value = '' }) => isFormula(`${key}`) || isFormula(`${value}`))
    if (hasExpiry && (hasMarks || isRaw)) break
  }
  return { hasExpiry, hasMarks }
}

const noCollections = (key: Buffer, collection: Pick<Part, 'type' | 'size'>): Error =>
  exit(
    exitCodes.failed,
    `CSV holds only strings, and ${printable(key)} is a ${summaryOf(collection)}: export as jsonl or rdb, or add --skip-collections.`
  )

class Csv implements Format {
  readonly header: string
  protectedCells = 0
  readonly #columns: Columns
  readonly #isRaw: boolean

  constructor(columns: Columns, isRaw: boolean) {
    this.header = `key,value${columns.hasExpiry ? ',expiresAt' : ''}${columns.hasMarks ? `,${markColumn}` : ''}\n`
    this.#columns = columns
    this.#isRaw = isRaw
  }

  lineOf(entry: PageEntry): string {
    const { hasExpiry, hasMarks } = this.#columns
    const [key = '', value = ''] = textsOf(entry)
    const guardsKey = !this.#isRaw && isFormula(key)
    const guardsValue = !this.#isRaw && isFormula(value)
    // Only a server without snapshots can have got such an entry since the first pass.
    if ((guardsKey || guardsValue) && !hasMarks) {
      throw exit(exitCodes.failed, `The entry of ${printable(entry.key)} changed during the export: run it again.`)
    }
    this.protectedCells += Number(guardsKey) + Number(guardsValue)
    const name = guardsKey ? protect(key) : key
    // An import skips rows of blank cells, except for a key in quotes.
    const first = name.trim() === '' ? quoted(name) : this.#cellOf(name)
    const second = this.#cellOf(guardsValue ? protect(value) : value)
    const expiry = hasExpiry ? `,${entry.expiresAt ?? ''}` : ''
    return `${first},${second}${expiry}${hasMarks ? `,${markOf(guardsKey, guardsValue)}` : ''}\n`
  }

  lineOfPart({ key }: PageEntry, part: Part): never {
    throw noCollections(key, part)
  }

  /** Spreadsheets may split a bare cell at semicolons and tabs too, and compute its parts. */
  #cellOf(text: string): string {
    const hidesFormula = !this.#isRaw && /[;\t]/.test(text) && text.split(/[;\t]/).some(isFormula)
    return hidesFormula || /[",\r\n]/.test(text) ? quoted(text) : text
  }
}

/** CSV holds text only: an entry that is not valid UTF-8 ends the export. */
const textsOf = ({ key, value = Buffer.alloc(0) }: PageEntry): string[] =>
  [key, value].map((bytes) => {
    const { text, isBase64 } = textOrBase64(bytes)
    if (isBase64) throw exit(exitCodes.failed, `The entry of ${printable(key)} is no text: export it as jsonl.`)
    return text
  })

const quoted = (text: string): string => `"${text.replaceAll('"', '""')}"`
