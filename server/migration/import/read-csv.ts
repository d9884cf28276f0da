// Reads the entries of a CSV file. Its first rows decide how the whole file is read.

import { badLine } from '../../tooling/terminal/exit.ts'
import { Table } from './columns.ts'
import { CsvParser } from './csv.ts'
import { type Dialect, dialectOf } from './dialect.ts'
import type { FileEntry, Reading } from './entry.ts'

/** The length of the text that the dialect is recognised from. */
const sampleLength = 2 ** 16

export async function* readCsv(
  text: AsyncIterable<string>,
  separator: string | undefined,
  reading: Reading
): AsyncGenerator<Iterable<FileEntry>> {
  let sample = ''
  let rows: Rows | undefined
  for await (const chunk of text) {
    if (rows !== undefined) yield rows.push(chunk)
    else {
      sample += chunk
      if (sample.length < sampleLength) continue
      rows = new Rows(dialectOf(sample, separator, reading), reading)
      yield rows.push(sample)
    }
  }
  if (rows === undefined) {
    rows = new Rows(dialectOf(sample, separator, reading), reading)
    yield rows.push(sample)
  }
  yield rows.end()
}

/** Skips everything up to the header, and turns the rows below it into entries. */
class Rows {
  readonly #parser: CsvParser
  readonly #table: Table
  #skippedLength: number
  #rowsToSkip: number

  constructor({ format, header, headerAt, skippedLength }: Dialect, reading: Reading) {
    const fault = (line: number, what: string) => badLine(reading.file, line, what)
    this.#parser = new CsvParser(format, skippedLength === 0 ? 1 : 2, fault)
    this.#table = new Table(header, reading)
    this.#skippedLength = skippedLength
    this.#rowsToSkip = headerAt + 1
  }

  push(chunk: string): Generator<FileEntry> {
    const rows = this.#parser.push(chunk.slice(this.#skippedLength))
    this.#skippedLength = 0
    return this.#entriesOf(rows)
  }

  end(): Generator<FileEntry> {
    return this.#entriesOf(this.#parser.end())
  }

  *#entriesOf(rows: ReturnType<CsvParser['push']>): Generator<FileEntry> {
    for (const row of rows) {
      if (this.#rowsToSkip > 0) {
        this.#rowsToSkip--
        continue
      }
      const entry = this.#table.entryOf(row)
      if (entry !== undefined) yield entry
    }
  }
}
