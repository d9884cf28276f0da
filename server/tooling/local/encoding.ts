// Decodes the text of a file. The encoding is that of a byte order mark, else UTF-16 if every other byte is zero, else
// UTF-8, else Windows-1252. A text that fits none of them is refused: no character is replaced silently.
//
// The decision is made at the first byte that is not ASCII, because all bytes before it mean the same in UTF-8 and
// Windows-1252. So a stream is decoded as it arrives.
import { isAscii, isUtf8 } from 'node:buffer'
import { badLine, exit, exitCodes } from '../terminal/exit.ts'

interface Options {
  readonly file: string
  /** Receives a sentence if the encoding is a guess or is not UTF-8. */
  readonly report?: { assume(sentence: string): void }
  /** The encoding that the user chose. Any label that TextDecoder knows. */
  readonly encoding?: string | undefined
}

const marks: readonly (readonly [mark: Buffer, encoding: string])[] = [
  [Buffer.from([0xef, 0xbb, 0xbf]), 'utf-8'],
  [Buffer.from([0xff, 0xfe]), 'utf-16le'],
  [Buffer.from([0xfe, 0xff]), 'utf-16be']
]

/** Yields the text of a stream of bytes, without its byte order mark. */
export async function* decodeStream(input: AsyncIterable<Buffer>, options: Options): AsyncGenerator<string> {
  let decoder: Decoder | undefined
  let head = Buffer.alloc(0)
  for await (const chunk of input) {
    if (decoder === undefined) {
      // Four bytes show a mark and whether the text is UTF-16.
      head = Buffer.concat([head, chunk])
      if (head.length < 4) continue
      decoder = decoderOf(head, options)
      yield decoder.write(head)
    } else yield decoder.write(chunk)
  }
  decoder ??= decoderOf(head, options)
  yield decoder.write(head.length < 4 ? head : Buffer.alloc(0)) + decoder.end()
}

/** Yields bytes as they are, except those of a text in UTF-16 or in an encoding that the user chose: as UTF-8. */
export async function* utf8Of(input: AsyncIterable<Buffer>, options: Options): AsyncGenerator<Buffer> {
  const chunks = input[Symbol.asyncIterator]()
  const first = await chunks.next()
  if (first.done === true) return
  const all = (async function* () {
    yield first.value
    for (let next = await chunks.next(); next.done !== true; next = await chunks.next()) yield next.value
  })()
  const isMarked = marks.some(([mark]) => first.value.subarray(0, mark.length).equals(mark))
  if (options.encoding === undefined && !isMarked && utf16Of(first.value) === undefined) yield* all
  else for await (const text of decodeStream(all, options)) yield Buffer.from(text)
}

/** Like `decodeStream`, for a short file. */
export function decodeWhole(bytes: Buffer, options: Options): string {
  const decoder = decoderOf(bytes, options)
  return decoder.write(bytes) + decoder.end()
}

interface Decoder {
  write(chunk: Buffer): string
  end(): string
}

function decoderOf(head: Buffer, { encoding, file, report }: Options): Decoder {
  if (encoding !== undefined) return new NamedDecoder(encoding, file)
  const marked = marks.find(([mark]) => head.subarray(0, mark.length).equals(mark))?.[1]
  const found = marked ?? utf16Of(head)
  if (found === undefined) return new GuessingDecoder(file, report)
  if (found !== 'utf-8') report?.assume(`The text is ${found.toUpperCase().replace(/(LE|BE)$/, '')}.`)
  return new NamedDecoder(found, file)
}

/** Recognises UTF-16 without a mark: its ASCII characters have one zero byte each. */
function utf16Of(head: Buffer): string | undefined {
  const [a, b, c, d] = head
  if (a !== 0 && b === 0 && c !== 0 && d === 0) return 'utf-16le'
  if (a === 0 && b !== 0 && c === 0 && d !== 0) return 'utf-16be'
  return undefined
}

class NamedDecoder implements Decoder {
  readonly #decoder: InstanceType<typeof TextDecoder>
  readonly #encoding: string
  readonly #file: string
  #line = 1

  constructor(encoding: string, file: string) {
    this.#encoding = encoding
    this.#file = file
    try {
      this.#decoder = new TextDecoder(encoding, { fatal: true })
    } catch {
      throw exit(
        exitCodes.usage,
        `${encoding} is no encoding that can be read. Examples: utf-8, utf-16le, windows-1252, windows-1251, shift_jis.`
      )
    }
  }

  write(chunk: Buffer): string {
    return this.#decode(chunk, true)
  }

  end(): string {
    return this.#decode(Buffer.alloc(0), false)
  }

  #decode(chunk: Buffer, stream: boolean): string {
    try {
      const isWindows = this.#decoder.encoding === 'windows-1252'
      const text = isWindows ? fromWindows(chunk.toString('latin1')) : this.#decoder.decode(chunk, { stream })
      this.#line += lineEndsIn(text)
      return text
    } catch {
      const line = this.#line + lineEndsBefore(chunk, this.#encoding)
      throw badLine(this.#file, line, `the text is not ${this.#encoding}: name its encoding with --encoding`)
    }
  }
}

/** Decodes UTF-8 or Windows-1252, whichever the first bytes that are not ASCII belong to. */
class GuessingDecoder implements Decoder {
  readonly #file: string
  readonly #report: Options['report']
  /** Undefined as long as all bytes are ASCII. */
  #encoding: 'utf-8' | 'windows-1252' | undefined
  /** The beginning of a character of UTF-8 whose last bytes are in the next chunk. */
  #cut = Buffer.alloc(0)
  #line = 1

  constructor(file: string, report: Options['report']) {
    this.#file = file
    this.#report = report
  }

  write(chunk: Buffer): string {
    if (this.#cut.length === 0 && isAscii(chunk)) return this.#counted(chunk.toString('latin1'))
    return this.#decode(this.#cut.length === 0 ? chunk : Buffer.concat([this.#cut, chunk]), false)
  }

  end(): string {
    return this.#decode(this.#cut, true)
  }

  #decode(bytes: Buffer, isEnd: boolean): string {
    const whole = bytes.subarray(0, bytes.length - (isEnd ? 0 : cutBytes(bytes)))
    this.#cut = Buffer.from(bytes.subarray(whole.length))
    if (isAscii(whole)) return this.#counted(whole.toString('latin1'))
    if (this.#encoding !== 'windows-1252' && isUtf8(whole)) {
      this.#encoding = 'utf-8'
      return this.#counted(whole.toString())
    }
    const text = whole.toString('latin1')
    this.#checkWindows(text)
    this.#encoding = 'windows-1252'
    return this.#counted(fromWindows(text))
  }

  /** Refuses bytes that are neither UTF-8 nor a plausible text in Windows-1252. */
  #checkWindows(text: string): void {
    const odd = oddInWindows.exec(text)
    const first = /[\x80-\xff]/.exec(text)
    if (odd === null && this.#encoding !== 'utf-8') {
      const line = this.#line + lineEndsIn(text.slice(0, first?.index))
      if (this.#encoding === undefined) {
        this.#report?.assume(
          `The text is Windows-1252, because line ${line} is not UTF-8: ${this.#excerpt(text, first?.index)}`
        )
      }
      return
    }
    const at = this.#encoding === 'utf-8' ? brokenAt(text) : (odd?.index ?? 0)
    const line = this.#line + lineEndsIn(text.slice(0, at))
    const others = this.#encoding === 'utf-8' || isMixed.test(text) ? ', though other lines are' : ''
    throw badLine(
      this.#file,
      line,
      `this line is not UTF-8${others}, and Windows-1252 would be a guess: ${this.#excerpt(text, at)} ` +
        'Name the encoding with --encoding, for example windows-1252, windows-1251 or macintosh'
    )
  }

  /** The word around a position as Windows-1252 shows it. */
  #excerpt(text: string, at = 0): string {
    const [before = ''] = /[^\s,;"]{0,20}$/.exec(text.slice(Math.max(0, at - 20), at)) ?? []
    const [after = ''] = /^[^\s,;"]{0,20}/.exec(text.slice(at, at + 20)) ?? []
    return `"${fromWindows(before + after)}".`
  }

  #counted(text: string): string {
    this.#line += lineEndsIn(text)
    return text
  }
}

/**
 * What Western text in Windows-1252 does not have, as the encodings show that produce it:
 *  - the five bytes without a character, signs and capitals within a word: DOS, old Macs, Central Europe
 *  - three letters with accents in a row: Cyrillic, Greek, Chinese, Korean
 *  - signs beside letters with accents, and low quotes or ƒ at every other byte: Japanese
 *  - Ã, Â and â before signs: UTF-8
 */
const oddInWindows = new RegExp(
  [
    '[\\x81\\x8d\\x8f\\x90\\x9d]',
    '[A-Za-z][\\x82-\\x84\\x86-\\x8c\\x8e\\x91\\x93-\\x95\\x98\\x99\\x9b\\x9f\\xa1-\\xac\\xae-\\xb3\\xb6\\xb8-\\xbf][a-z]',
    '[a-z][\\xc0-\\xde][a-z]',
    '[\\xc0-\\xff]{3}',
    '[\\xc0-\\xff][\\x82-\\x84\\x88\\x8a-\\x8c\\x8e\\x98\\x9f]',
    '[\\x83\\x88\\x8a\\x8c\\x8e\\x98\\x9f][\\xc0-\\xff]',
    '[\\x82\\x83].[\\x82\\x83]',
    '[\\xc2\\xc3][\\x80-\\xbf]',
    '\\xe2[\\x80-\\xbf]{2}'
  ].join('|')
)
const isMixed = /[\xc2\xc3][\x80-\xbf]|\xe2[\x80-\xbf]{2}/

/** The number of bytes at the end that begin a character of UTF-8 without finishing it. */
function cutBytes(bytes: Buffer): number {
  for (let back = 1; back <= Math.min(3, bytes.length); back++) {
    const byte = bytes[bytes.length - back] ?? 0
    if (byte < 0x80) return 0
    if (byte >= 0xc0) return back < (byte >= 0xf0 ? 4 : byte >= 0xe0 ? 3 : 2) ? back : 0
  }
  return 0
}

/** The position of the first byte that breaks UTF-8; the text has one character for each byte. */
function brokenAt(text: string): number {
  const characters =
    // biome-ignore lint/suspicious/noControlCharactersInRegex: bytes from 0 on are what this expression is about.
    /(?:[\x00-\x7f]|[\xc2-\xdf][\x80-\xbf]|[\xe0-\xef][\x80-\xbf]{2}|[\xf0-\xf4][\x80-\xbf]{3})*/y
  return characters.exec(text)?.[0].length ?? 0
}

/** The characters of Windows-1252 from 0x80 to 0x9f. All others have the numbers of their bytes. */
const windowsSigns = '€\x81‚ƒ„…†‡ˆ‰Š‹Œ\x8dŽ\x8f\x90‘’“”•–—˜™š›œ\x9džŸ'

/** Decodes a text whose characters stand for bytes. TextDecoder of Node.js 20 takes Windows-1252 for Latin-1. */
const fromWindows = (text: string): string =>
  text.replace(/[\x80-\x9f]/g, (byte) => windowsSigns[byte.charCodeAt(0) - 0x80] ?? byte)

export function lineEndsIn(text: string): number {
  let count = 0
  for (let at = text.indexOf('\n'); at !== -1; at = text.indexOf('\n', at + 1)) count++
  return count
}

/** The number of whole lines before the first error in a chunk. */
function lineEndsBefore(chunk: Buffer, encoding: string): number {
  const text = new TextDecoder(encoding).decode(chunk)
  const at = text.indexOf('\ufffd')
  return at === -1 ? 0 : lineEndsIn(text.slice(0, at))
}
