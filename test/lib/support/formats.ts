// Reads and changes the format version that a manifest states.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { lineOf } from './databases.ts'
import type { Files } from './machine.ts'

const currentIn = (current: Buffer | undefined): string => /MANIFEST-\d+/.exec(String(current))?.[0] as string
const manifestAt = (path: string): string => join(path, currentIn(readFileSync(join(path, 'CURRENT'))))

/** The format in the first line of a manifest or catalogue. */
export const statedFormat = (bytes: Buffer | undefined): number => Number(/"format":(\d+)/.exec(String(bytes))?.[1])

export const formatAt = (path: string): number => statedFormat(readFileSync(manifestAt(path)))

export const formatIn = (files: Files): number => statedFormat(files.get(currentIn(files.get('CURRENT'))))

export const cataloguedFormats = (backups: string): number[] =>
  readdirSync(join(backups, 'backups')).map((name) => statedFormat(readFileSync(join(backups, 'backups', name))))

function stating(manifest: Buffer, format: number): Buffer {
  const end = manifest.indexOf('\n')
  const first = manifest.toString('utf8', 9, end).replace(/"format":\d+/, `"format":${format}`)
  return Buffer.concat([Buffer.from(lineOf(first)), manifest.subarray(end + 1)])
}

/** Makes a closed database one of an earlier format. */
export const stateFormat = (path: string, format: number): void =>
  writeFileSync(manifestAt(path), stating(readFileSync(manifestAt(path)), format))

export function withFormat(files: Files, format: number): Files {
  const name = currentIn(files.get('CURRENT'))
  return new Map([...files, [name, stating(files.get(name) as Buffer, format)]])
}
