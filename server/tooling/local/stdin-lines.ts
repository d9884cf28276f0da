// Reads the lines of a file or a pipe on stdin as UTF-8.
import { createInterface } from 'node:readline'
import { textInFile } from '../../../lib/internal/tools.ts'
import { badLine } from '../terminal/exit.ts'

/** Each line is decoded alone, so the caller gets all lines before one that is refused. */
export async function* linesOfStdin(): AsyncGenerator<string> {
  let number = 0
  for await (const bytes of createInterface({ input: process.stdin.setEncoding('latin1') })) {
    number++
    const line = textInFile(Buffer.from(bytes, 'latin1'))
    if (line === undefined) throw badLine('stdin', number, 'this line is not text in UTF-8. Save the file as UTF-8')
    yield line
  }
}
