// Decodes the text of an import as it arrives. The encoding is UTF-8 unless the user names another one. Bytes that do
// not fit it end the import: no character is replaced, and no encoding is guessed.
import { TextDecoder } from 'node:util'
import { badLine, type Exit, exit, exitCodes } from '../../tooling/terminal/exit.ts'

interface Options {
  readonly file: string
  /** Any label that TextDecoder knows. */
  readonly encoding?: string | undefined
}

/** Yields the text without its byte order mark. Nothing of a chunk with a wrong byte is yielded. */
export async function* decodeStream(input: AsyncIterable<Buffer>, options: Options): AsyncGenerator<string> {
  const decoder = decoderOf(options.encoding, { fatal: true })
  let line = 1
  let start = ''
  let previous: Buffer | undefined
  const decode = (chunk?: Buffer): string => {
    try {
      return decoder.decode(chunk, { stream: chunk !== undefined })
    } catch {
      throw wrongEncoding(options, line + lineEndsBeforeFault(decoder.encoding, previous, chunk))
    }
  }
  for await (const chunk of input) {
    const text = decode(chunk)
    // UTF-16 without a mark may be valid UTF-8. Data may contain zeros, but not in the first four characters of a file.
    start += text.slice(0, 4 - start.length)
    if (start.includes('\0')) throw wrongEncoding(options, 1)
    line += lineEndsIn(text)
    previous = chunk
    yield text
  }
  yield decode()
}

/** Commands of Redis may contain any bytes. They are decoded, and then sent as UTF-8, only if an encoding is named. */
export async function* commandBytesOf(input: AsyncIterable<Buffer>, options: Options): AsyncGenerator<Buffer> {
  if (options.encoding === undefined) yield* input
  else for await (const text of decodeStream(input, options)) yield Buffer.from(text)
}

export function decoderOf(encoding: string | undefined, options: { readonly fatal: boolean }): TextDecoder {
  try {
    return new TextDecoder(encoding, options)
  } catch {
    throw exit(
      exitCodes.usage,
      `${encoding} is no encoding that can be read. Examples: utf-8, utf-16le, windows-1252, windows-1251, shift_jis.`
    )
  }
}

export const wrongEncoding = ({ file, encoding = 'UTF-8' }: Options, line: number): Exit =>
  badLine(
    file,
    line,
    `this line is not ${encoding}. If the whole file has another encoding, name it with --encoding, such as ` +
      'windows-1252 or utf-16le; otherwise correct the line. Then import the whole file again'
  )

/** The error of a fatal decoder has no position. `previous` is needed for a character that spans both chunks. */
function lineEndsBeforeFault(encoding: string, previous: Buffer | undefined, chunk: Buffer | undefined): number {
  const decoder = new TextDecoder(encoding)
  decoder.decode(previous, { stream: true })
  const [before = ''] = decoder.decode(chunk).split('\ufffd', 1)
  return lineEndsIn(before)
}

export function lineEndsIn(text: string): number {
  let count = 0
  for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) count++
  return count
}
