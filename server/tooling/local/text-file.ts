// Reads configuration and password files in the encodings that editors save, by the rules of `varve import`.
import { readFileSync } from 'node:fs'
import { messageOf } from '../terminal/exit.ts'
import { decodeWhole } from './encoding.ts'

/** Throws the error of the system, or one that names the line that cannot be decoded. It never quotes the text. */
export function readTextFile(file: string): string {
  const bytes = readFileSync(file)
  try {
    return decodeWhole(bytes, { file })
  } catch (error) {
    const line = Number.parseInt(messageOf(error).slice(file.length + 1), 10)
    throw new Error(`line ${line} of ${file} is not UTF-8, and its encoding is ambiguous. Save the file as UTF-8`)
  }
}
