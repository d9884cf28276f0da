// Reads the files of secrets and encryption keys, and explains why one cannot be read. No message has a secret, also
// if it was given in place of the name of its file.

import { readFileSync } from 'node:fs'
import { messageOf } from '../../../lib/internal/base.ts'
import { parseKey, textInFile } from '../../../lib/internal/tools.ts'
import { readTextFile } from './text-file.ts'

export const isEncryptionKey = (name: string): boolean => name.endsWith('.encryption_key')

/** `name` is the configuration key of the secret. */
export const readSecretFile = (path: string, name: string): string =>
  isEncryptionKey(name) ? readKeyFile(path) : readTextFile(path)

/** Returns the key in hex. The file has its 32 bytes, or their text. */
export function readKeyFile(path: string): string {
  const bytes = readFileSync(path)
  // Fewer than one in 10^13 random keys consist of such bytes.
  if (/^[ -~\r\n]{32}$/.test(bytes.toString('latin1'))) {
    throw new Error(
      `${path} has a text of 32 characters, but a key in hex has 64. If a program uses these very bytes as its key, ` +
        `keep the file, and write them in hex to another one: od -An -v -tx1 ${path} | tr -d ' \\n'`
    )
  }
  try {
    return parseKey(bytes).toString('hex')
  } catch {
    const size = bytes.length === 0 ? 'is empty' : `has ${bytes.length} bytes`
    const saving = textInFile(bytes) === undefined ? '. If it is a text, save the file as UTF-8' : ''
    throw new Error(
      `${path} ${size}, but must contain 32 bytes in hex or base64, or the 32 random bytes themselves${saving}`
    )
  }
}

const looksLikePath = (text: string): boolean => /^(\.{0,2}[/\\]|~[/\\]|[a-z]:[/\\])|\.[a-z]{2,4}$/i.test(text)
const looksLikeBase64 = (text: string): boolean => /^(?=.*[A-Z])(?=.*\d)[A-Za-z\d+/]{32,}=*$/.test(text.trim())

/** Whether the name of a file that does not exist may be the secret itself. */
export const mayBeSecret = (path: string): boolean => !looksLikePath(path) || looksLikeBase64(path)

/** A clause without a full stop. */
export function secretFileFault(path: string, error: unknown, what: 'key' | 'secret'): string {
  const { code = '' } = error as { readonly code?: string }
  if (!['ENOENT', 'ENAMETOOLONG', 'ENOTDIR'].includes(code) || !mayBeSecret(path)) return messageOf(error)
  return `${code}: there is no such file. It takes the name of a file, not the ${what} itself`
}
