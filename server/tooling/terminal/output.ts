// Output of the commands: results go to stdout, everything else to stderr. JSON is one object per line.
// Text may contain stored data, so its control characters are escaped here. Bytes are printed as they are.

import type { Writable } from 'node:stream'
import { withControlsEscaped } from '../../base/protocol/printable.ts'
import { exitCodes } from './exit.ts'

/** Writes the text and its line break at once, so that output on stderr cannot appear between them. */
export function print(line: string | Uint8Array): void {
  if (typeof line === 'string') process.stdout.write(`${withControlsEscaped(line)}\n`)
  else {
    process.stdout.write(line)
    process.stdout.write('\n')
  }
}

export const printJson = (value: unknown): void => print(JSON.stringify(value))

export const say = (line: string): void => {
  process.stderr.write(`${withControlsEscaped(line)}\n`)
}

export { sizeText } from '../../../lib/internal/base.ts'

export const entriesOf = (count: number): string => (count === 1 ? '1 entry' : `${count} entries`)

export const plural = (count: number, one: string): string => `${count} ${count === 1 ? one : `${one}s`}`

/** Pads the cells so that they form columns. */
export function alignedRows(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0]?.map((_, column) => Math.max(...rows.map((row) => row[column]?.length ?? 0))) ?? []
  return rows.map((row) =>
    row
      .map((cell, column) => cell.padEnd(widths[column] ?? 0))
      .join('  ')
      .trimEnd()
  )
}

/** Resolves when the stream can take more data, or is closed. */
export async function wrote(stream: Writable): Promise<void> {
  if (!stream.writableNeedDrain || stream.destroyed) return
  await new Promise<void>((resolve) => {
    const go = (): void => {
      stream.off('drain', go)
      stream.off('close', go)
      resolve()
    }
    stream.once('drain', go)
    stream.once('close', go)
  })
}

/** Ends the program without an error when the reader of stdout has gone, as in `varve inspect … | head`. */
export function endQuietlyWithReader(): void {
  process.stdout.on('error', endWithReader)
}

/** The examples at the end of a command's help. */
export const examples = (...lines: readonly string[]): string =>
  `\nExamples:\n${lines.map((line) => `  $ ${line}`).join('\n')}`

function endWithReader(error: NodeJS.ErrnoException): void {
  if (error.code === 'EPIPE') process.exit(0)
  if (error.code !== 'ENOSPC') throw error
  say('The output cannot be written: the disk is full.')
  process.exit(exitCodes.failed)
}

/** For `varve serve`, which must keep running when the readers of its output have gone. */
export function outliveReaders(): void {
  process.stdout.off('error', endWithReader)
  for (const stream of [process.stdout, process.stderr]) stream.on('error', () => {})
}
