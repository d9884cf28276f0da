// CsvParser: splits text into the rows and cells of CSV. A row ends with LF or CRLF, and one file may contain both. In
// files of old Macs, rows end with CR. Cells in quotes may contain anything; a quote in them is written twice.
//
// The text arrives in chunks. A row that is not complete is parsed again from its beginning, but only after the text
// has doubled, so that the time stays proportional to the length of a long cell.
//
// The package csv-parse is not used, because with it a whole import has 0.8 of its rate for short rows and about half
// for long ones, even if the package reports neither lines nor quotes.

import type { Exit } from '../../tooling/terminal/exit.ts'
import { lineEndsIn } from './decoding.ts'

export interface Row {
  /** The line in which the row begins. */
  readonly line: number
  readonly cells: readonly string[]
  /** The indexes of cells that were quoted; undefined if there are none. */
  readonly quoted: ReadonlySet<number> | undefined
}

export interface CsvFormat {
  readonly separator: string
  /** Whether a row ends with CR alone. */
  readonly endsWithCr?: boolean
  /** Whether spaces after a separator are dropped. */
  readonly dropsSpaces?: boolean
}

type Fault = (line: number, what: string) => Exit

const incomplete = -1
/** A row whose quote is never closed reaches this. One more chunk still fits into the longest string of V8. */
const rowLengthMax = 2 ** 29 - 2 ** 20

export class CsvParser {
  readonly #format: CsvFormat
  readonly #lineEnd: string
  readonly #fault: Fault
  #text = ''
  /** The length at which an incomplete row is parsed again. */
  #parsesFrom = 0
  #line: number
  #cells: string[] = []
  #quoted: Set<number> | undefined

  /** `line` is the number of the first line of the text. */
  constructor(format: CsvFormat, line: number, fault: Fault) {
    this.#format = format
    this.#lineEnd = format.endsWithCr === true ? '\r' : '\n'
    this.#line = line
    this.#fault = fault
  }

  /** Returns the rows that the text completes. They have to be used up before the next call. */
  push(text: string): Iterable<Row> {
    this.#text += text
    return this.#text.length < this.#parsesFrom ? [] : this.#parse(false)
  }

  /** Returns the last rows. The last one may lack its line end. */
  end(): Iterable<Row> {
    return this.#parse(true)
  }

  /** Yields each row as soon as it is parsed, so that an error takes none of the rows before it away. */
  *#parse(isEnd: boolean): Generator<Row> {
    let at = 0
    while (at < this.#text.length) {
      this.#cells = []
      this.#quoted = undefined
      const next = this.#row(at, isEnd)
      if (next === incomplete) break
      yield { line: this.#line, cells: this.#cells, quoted: this.#quoted }
      this.#line += this.#quoted === undefined ? 1 : this.#lineEnds(at, next)
      at = next
    }
    this.#text = this.#text.slice(at)
    if (this.#text.length > rowLengthMax) {
      throw this.#fault(this.#line, `this row has more than ${rowLengthMax} characters. Close its quote, or shorten it`)
    }
    this.#parsesFrom = Math.min(this.#text.length * 2, rowLengthMax + 1)
  }

  #lineEnds(from: number, to: number): number {
    const text = this.#text.slice(from, to)
    return this.#lineEnd === '\n' ? lineEndsIn(text) : text.split('\r').length - 1
  }

  /** Parses the row at a position. Returns the position of the next row. */
  #row(from: number, isEnd: boolean): number {
    const text = this.#text
    const { separator, dropsSpaces } = this.#format
    const found = text.indexOf(this.#lineEnd, from)
    if (found === -1 && !isEnd) return incomplete
    let lineEnd = found === -1 ? text.length : found
    for (let at = from; ;) {
      const quote = this.#opening(at, lineEnd)
      if (quote !== undefined) {
        const end = this.#quotedCell(quote + 1, isEnd)
        if (end === incomplete) return incomplete
        if (end > lineEnd) {
          const next = text.indexOf(this.#lineEnd, end)
          if (next === -1 && !isEnd) return incomplete
          lineEnd = next === -1 ? text.length : next
        }
        if (text[end] !== separator) return Math.min(lineEnd + 1, text.length)
        at = end + 1
        continue
      }
      const end = text.indexOf(separator, at)
      const isLast = end === -1 || end >= lineEnd
      const cell = text.slice(at, isLast ? lineEnd - (this.#hasCr(at, lineEnd) ? 1 : 0) : end)
      this.#cells.push(dropsSpaces === true && this.#cells.length > 0 ? cell.trimStart() : cell)
      if (isLast) return Math.min(lineEnd + 1, text.length)
      at = end + 1
    }
  }

  /** Whether the row ends with CRLF. */
  #hasCr(from: number, lineEnd: number): boolean {
    return this.#lineEnd === '\n' && lineEnd > from && this.#text[lineEnd - 1] === '\r'
  }

  /** The position of the quote that opens a cell, possibly after spaces; undefined if the cell has no quotes. */
  #opening(from: number, lineEnd: number): number | undefined {
    let at = from
    while (at < lineEnd && this.#text[at] === ' ') at++
    return this.#text[at] === '"' ? at : undefined
  }

  /** Reads a quoted cell. Returns the position of the separator or line end behind it. */
  #quotedCell(from: number, isEnd: boolean): number {
    const text = this.#text
    let close = text.indexOf('"', from)
    let hasQuotes = false
    while (close !== -1 && text[close + 1] === '"') {
      hasQuotes = true
      close = text.indexOf('"', close + 2)
    }
    if (close === -1 || (close + 1 === text.length && !isEnd)) {
      if (!isEnd) return incomplete
      throw this.#fault(this.#line, 'a quote opens in this row and is never closed')
    }
    let end = close + 1
    while (text[end] === ' ') end++
    if (text[end] === '\r' && (text[end + 1] === '\n' || (isEnd && end + 1 === text.length))) end++
    else if (end + 1 >= text.length && !isEnd) return incomplete
    if (end < text.length && text[end] !== this.#format.separator && text[end] !== this.#lineEnd) {
      const line = this.#line + this.#lineEnds(from, end)
      throw this.#fault(line, 'text follows the closing quote of a cell; a quote within a quoted cell is written ""')
    }
    const cell = text.slice(from, close)
    this.#quoted ??= new Set()
    this.#quoted.add(this.#cells.length)
    this.#cells.push(hasQuotes ? cell.replaceAll('""', '"') : cell)
    return end
  }
}
