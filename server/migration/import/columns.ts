// Finds the columns of a table by the names in its header, and turns its rows into entries.

import { badLine } from '../../tooling/terminal/exit.ts'
import { markColumn, marks, unprotect } from '../export/formulas.ts'
import type { Row } from './csv.ts'
import type { FileEntry, Mapping, Reading } from './entry.ts'
import { type ExpiryField, expiryFieldOf } from './expiry.ts'
import { earlier, expiryIn } from './records.ts'

interface Columns {
  readonly key: number
  /** Undefined: the value is the whole row as JSON. */
  readonly value: number | undefined
  readonly expiries: readonly { readonly at: number; readonly name: string; readonly field: ExpiryField }[]
  readonly ignored: readonly string[]
}

const plain = (name: string): string => name.trim().toLowerCase()

/** The names of a header, without empty columns at its end. */
export function namesOf(cells: readonly string[]): string[] {
  const names = cells.map((cell) => cell.trim())
  while (names.length > 0 && names.at(-1) === '') names.pop()
  return names
}

/**
 * How well a row serves as the header: 2 if it has the columns of key and value, 1 if it has that of the key and the
 * value can be the rest of the row, else 0.
 */
export function headerRank(cells: readonly string[], { key = 'key', value }: Mapping): 0 | 1 | 2 {
  const names = cells.map(plain)
  if (!names.includes(plain(key))) return 0
  if (names.includes(plain(value ?? 'value'))) return 2
  return value === undefined && namesOf(cells).length > 1 ? 1 : 0
}

/** Turns the rows below a header into entries. */
export class Table {
  readonly #names: readonly string[]
  /** The column in which an export marks the cells that it has protected; -1 if there is none. */
  readonly #markAt: number
  readonly #columns: Columns
  readonly #reading: Reading
  /** Exporters that quote every cell quote the empty ones, too. */
  readonly #quotesAll: boolean

  constructor(header: Row, reading: Reading) {
    this.#names = namesOf(header.cells)
    this.#reading = reading
    this.#quotesAll = header.quoted !== undefined
    this.#markAt = this.#names.findIndex((name) => plain(name).replace(/[\s_-]/g, '') === plain(markColumn))
    this.#columns = columnsOf(this.#names, this.#markAt, header.line, reading)
    const { value, ignored } = this.#columns
    if (value === undefined) reading.report.assume('Each value is the whole row as JSON.')
    else if (reading.value === undefined && plain(this.#names[value] ?? '') !== 'value') {
      reading.report.assume(`The values are those of the column "${this.#names[value]}".`)
    }
    if (ignored.length > 0) reading.report.assume(`These columns are not imported: ${ignored.join(', ')}.`)
  }

  /** Returns undefined for a row of empty cells. */
  entryOf(row: Row): FileEntry | undefined {
    const { line, quoted } = row
    const cells = this.#markAt === -1 ? row.cells : this.#unprotected(row)
    const { file, report } = this.#reading
    const isDeliberate = (at: number): boolean => !this.#quotesAll && quoted?.has(at) === true
    const { key, value, expiries } = this.#columns
    const name = cells[key] ?? ''
    if (name.trim() === '' && !isDeliberate(key) && cells.every((cell) => cell.trim() === '')) {
      report.skip('blank rows', line)
      return undefined
    }
    this.#checkWidth(line, cells)
    if (name === '' && !isDeliberate(key)) {
      throw badLine(file, line, 'the key is empty; write "" if that is meant, or remove the row')
    }
    if (/^(grand )?(total|sum)s?:?$/i.test(name.trim())) report.note('rows that look like totals', line)
    let expiresAt: number | undefined
    for (const { at, name, field } of expiries) {
      expiresAt = earlier(expiresAt, expiryIn(field, name, cells[at] ?? '', line, this.#reading), this.#reading)
    }
    const entry = { line, key: name, value: value === undefined ? this.#rowAsJson(cells) : (cells[value] ?? '') }
    return expiresAt === undefined ? entry : { ...entry, expiresAt }
  }

  /** The cells without the apostrophes that an export has added. */
  #unprotected({ line, cells }: Row): readonly string[] {
    const { file, report } = this.#reading
    const marked = marks.get(plain(cells[this.#markAt] ?? ''))
    if (marked === undefined) {
      this.#checkWidth(line, cells)
      throw badLine(file, line, `${markColumn} must be key, value, both or empty`)
    }
    if (marked.length === 0) return cells
    report.assume(`The apostrophes that the column ${markColumn} names are removed.`)
    return cells.map((cell, at) => (marked.includes(plain(this.#names[at] ?? '')) ? unprotect(cell) : cell))
  }

  /** Empty cells beyond the header come from a separator at the end of each row. */
  #checkWidth(line: number, cells: readonly string[]): void {
    const width = this.#names.length
    if (cells.length === width) return
    // Spreadsheets may leave out an empty last cell.
    if (cells.length === width - 1 && this.#markAt === width - 1) return
    if (cells.length > width && cells.slice(width).every((cell) => cell.trim() === '')) return
    throw badLine(
      this.#reading.file,
      line,
      `the row has ${cells.length === 1 ? '1 cell' : `${cells.length} cells`} and the header ${width}; ` +
        'a cell with separators or line breaks in it needs quotes'
    )
  }

  #rowAsJson(cells: readonly string[]): string {
    const fields = this.#names.map((name, at) => `${JSON.stringify(name)}:${JSON.stringify(cells[at] ?? '')}`)
    return `{${fields.filter((_, at) => at !== this.#markAt).join(',')}}`
  }
}

function columnsOf(names: readonly string[], markAt: number, line: number, reading: Reading): Columns {
  const key = columnOf(names, reading.key ?? 'key', line, reading) ?? -1
  const named = columnOf(names, reading.value ?? 'value', line, reading)
  const expiries = names.flatMap((name, at) => {
    const field = at === key || at === named ? undefined : expiryFieldOf(name)
    return field === undefined ? [] : [{ at, name, field }]
  })
  const others = names.flatMap((name, at) =>
    at === key || at === named || at === markAt || expiries.some((expiry) => expiry.at === at) ? [] : [{ at, name }]
  )
  if (named !== undefined)
    return { key, value: named, expiries, ignored: others.map(({ name }) => name || '(no name)') }
  // One other column is the value; several are stored together.
  const [only] = others
  if (others.length === 1) return { key, value: only?.at, expiries, ignored: [] }
  for (const { name } of others) columnOf(names, name, line, reading)
  return { key, value: undefined, expiries, ignored: [] }
}

function columnOf(names: readonly string[], wanted: string, line: number, { file }: Reading): number | undefined {
  const found = names.flatMap((name, at) => (plain(name) === plain(wanted) ? [at] : []))
  const exact = found.filter((at) => names[at] === wanted.trim())
  const [at, second] = exact.length > 0 ? exact : found
  if (second !== undefined) throw badLine(file, line, `several columns are called ${wanted}: rename all but one`)
  return at
}
