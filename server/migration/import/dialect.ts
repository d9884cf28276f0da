// Finds out how a CSV file is written from its first rows: the separator, the line ends, and where the header is. The
// header is the first row that names the wanted columns; the separator is the one with which there is such a row.

import { badLine, exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { headerRank, namesOf } from './columns.ts'
import { type CsvFormat, CsvParser, type Row } from './csv.ts'
import type { Reading } from './entry.ts'

export interface Dialect {
  readonly format: CsvFormat
  /** The header and its place among the rows. */
  readonly header: Row
  readonly headerAt: number
  /** The length of a first line like `sep=;`, with its line end. */
  readonly skippedLength: number
}

interface Probe {
  readonly separator: string
  readonly rows: readonly Row[]
  /** The place of the best header; -1 if there is none. */
  readonly headerAt: number
  readonly rank: number
}

/** How many rows are searched for the header. */
const probedRowsMax = 50

const separators: ReadonlyMap<string, string> = new Map([
  [',', 'commas'],
  [';', 'semicolons'],
  ['\t', 'tabs'],
  ['|', 'vertical bars']
])

/** `sample` is the beginning of the text. `separator` is the choice of the user. */
export function dialectOf(sample: string, separator: string | undefined, reading: Reading): Dialect {
  const [sepLine = '', named] = /^"?sep=(.)"?(?:\r\n|\n|\r)/i.exec(sample) ?? []
  const text = sample.slice(sepLine.length)
  const firstLine = sepLine === '' ? 1 : 2
  const endsWithCr = isLoneCr(text)
  const chosen = separator ?? named
  const probes = (chosen === undefined ? [...separators.keys()] : [chosen]).map((each) =>
    probe(text, { separator: each, endsWithCr }, firstLine, reading)
  )
  const [best] = probes.sort(compareProbes)
  const header = best?.rows[best.headerAt]
  if (best === undefined || header === undefined) throw headerFault(probes, reading)
  const dropsSpaces = hasSpacesBehindSeparators(best.rows.slice(best.headerAt))
  const { report } = reading
  if (separator === undefined && best.separator !== ',') {
    report.assume(`The cells are separated by ${separators.get(best.separator) ?? `"${best.separator}"`}.`)
  }
  if (dropsSpaces) report.assume('The space behind each separator is not part of the cells.')
  if (best.headerAt > 0) report.skip('rows above the header', firstLine, best.headerAt)
  const format = { separator: best.separator, endsWithCr, dropsSpaces }
  return { format, header, headerAt: best.headerAt, skippedLength: sepLine.length }
}

/** Whether the first line end outside of quotes is a CR alone, as on old Macs. */
function isLoneCr(text: string): boolean {
  let isQuoted = false
  for (const { 0: sign, index } of text.matchAll(/["\r\n]/g)) {
    if (sign === '"') isQuoted = !isQuoted
    else if (!isQuoted) return sign === '\r' && index + 1 < text.length && text[index + 1] !== '\n'
  }
  return false
}

function probe(text: string, format: CsvFormat, firstLine: number, reading: Reading): Probe {
  const rows = firstRows(text, format, firstLine)
  const ranks = rows.map(({ cells }) => headerRank(cells, reading))
  const rank = Math.max(0, ...ranks)
  return { separator: format.separator, rows, rank, headerAt: rank === 0 ? -1 : ranks.indexOf(rank as 1 | 2) }
}

/** The first rows, up to one that cannot be parsed with this separator. */
function firstRows(text: string, format: CsvFormat, firstLine: number): readonly Row[] {
  const parser = new CsvParser(format, firstLine, (_, what) => exit(exitCodes.failed, what))
  const rows: Row[] = []
  const lineEnd = format.endsWithCr === true ? '\r' : '\n'
  try {
    for (let at = 0; at < text.length && rows.length < probedRowsMax;) {
      const end = text.indexOf(lineEnd, at)
      const next = end === -1 ? text.length : end + 1
      for (const row of parser.push(text.slice(at, next))) rows.push(row)
      at = next
    }
    if (rows.length < probedRowsMax) for (const row of parser.end()) rows.push(row)
  } catch {
    // The real parser reports the error if this separator is chosen.
  }
  return rows
}

function compareProbes(a: Probe, b: Probe): number {
  if (a.rank !== b.rank) return b.rank - a.rank
  // Rows may contain the names of the header, so the first row that has them counts.
  return a.headerAt - b.headerAt || columnsIn(b) - columnsIn(a)
}

const columnsIn = ({ rows, headerAt }: Probe): number =>
  headerAt === -1 ? Math.max(0, ...rows.map(({ cells }) => cells.length)) : (rows[headerAt]?.cells.length ?? 0)

function headerFault(probes: readonly Probe[], reading: Reading): Error {
  const { file, key, value } = reading
  const rows = probes[0]?.rows ?? []
  const widest = Math.max(0, ...rows.map(({ cells }) => namesOf(cells).length))
  const row = rows.find(({ cells }) => namesOf(cells).length === widest)
  if (row === undefined || widest === 0) return badLine(file, 1, 'the header "key,value" is missing')
  const names = namesOf(row.cells).join(', ')
  if (key === undefined && value === undefined) {
    return badLine(
      file,
      row.line,
      `the header must name key and value, not ${names}; --key and --value choose other columns`
    )
  }
  const wanted = [key ?? 'key', ...(value === undefined ? [] : [value])].join(' and ')
  return badLine(file, row.line, `no header names ${wanted}; the columns seem to be ${names}`)
}

/** Whether a space follows every separator, as in "key, value". Quoted cells are without their spaces already. */
function hasSpacesBehindSeparators([header, ...rows]: readonly Row[]): boolean {
  const later = (row: Row): boolean[] =>
    row.cells.flatMap((cell, at) => (at === 0 || cell === '' || row.quoted?.has(at) ? [] : [cell.startsWith(' ')]))
  if (header === undefined) return false
  const inHeader = later(header)
  return inHeader.length > 0 && [...inHeader, ...rows.flatMap(later)].every(Boolean)
}
