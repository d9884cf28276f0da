// The entries of a file as an import stores them, and the errors of files, which name the line.
import type { Part } from '../../tooling/connection/collections.ts'
import { printable } from '../../tooling/connection/range.ts'
import { badLine } from '../../tooling/terminal/exit.ts'
import type { Report } from './report.ts'

export interface FileEntry {
  /** In a file without lines, the offset. */
  readonly line: number
  readonly key: string | Buffer
  /** Empty for a collection. */
  readonly value: string | Buffer
  /** A large collection has several entries, one for each of its parts. */
  readonly part?: Part | undefined
  /** Milliseconds since 1970. */
  readonly expiresAt?: number | undefined
  /** The space of a data directory, if it is not the one that the options name. */
  readonly space?: string | undefined
  /** The number of the database, if the file names one and the options do not. */
  readonly db?: number | undefined
  /** Whether it is known that no member of its collection occurs twice, and that the elements of a stream fit together. */
  readonly isChecked?: boolean
  /** The value is a document of RedisJSON at the source, and not a string. */
  readonly isDocument?: boolean
}

export interface FileLibrary {
  readonly line: number
  readonly code: Buffer
  /** If it is given, the import goes on after the target has refused the library. */
  readonly onRefused?: ((error: unknown) => void) | undefined
}

/** A string is its own first and last part. */
export const isFirstPart = ({ part }: FileEntry): boolean => part === undefined || part.offset === 0
export const isLastPart = ({ part }: FileEntry): boolean =>
  part === undefined || part.offset + part.elements.length === part.size

export const timeUnits = ['seconds', 'milliseconds', 'microseconds'] as const
export type TimeUnit = (typeof timeUnits)[number]

/** How the fields of a record become an entry: the options of `varve import`. */
export interface Mapping {
  /** The name of the field with the key. */
  readonly key?: string | undefined
  /** The name of the field with the value. */
  readonly value?: string | undefined
  /** The unit of fields called `ttl`. */
  readonly ttlUnit?: 'seconds' | 'milliseconds' | undefined
  /** The unit of the numbers in fields such as `expiresAt`. */
  readonly timeUnit?: TimeUnit | undefined
}

/** What all readers of files need. */
export interface Reading extends Mapping {
  readonly db?: number | undefined
  /** The name of the file for messages. */
  readonly file: string
  readonly report: Report
  readonly isJsonLines?: boolean
  /** The time against which `ttl` fields count. */
  readonly nowMs: number
}

const shownBytesMax = 80

/** A key in a message. */
export function shown(key: string | Buffer): string {
  const bytes = Buffer.from(key as string)
  return `"${printable(bytes.subarray(0, shownBytesMax))}${bytes.length > shownBytesMax ? '…' : ''}"`
}

export function bytesOf(text: string, name: string, line: number, { file }: Reading): Buffer {
  const bytes = Buffer.from(text, 'base64')
  if (bytes.toString('base64url') === text.replace(/[\s=]/g, '').replaceAll('+', '-').replaceAll('/', '_')) return bytes
  throw badLine(file, line, `"${name}" is not base64`)
}
