// Writes append-only files for tests.
import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname, join } from 'node:path'
import { atOnce } from '../../../../lib/base/source.ts'
import { encodeRequest } from '../../../../server/base/protocol/resp-requests.ts'
import { encodeDump } from '../../../../server/core/commands/keys/dump-format.ts'
import { scratch } from '../../../support/directory.ts'

type Line = string | readonly (string | Buffer)[]

/** A text is a command with spaces between its words, or an annotation. */
export const logOf = (...lines: readonly Line[]): Buffer =>
  Buffer.concat(
    lines.map((line) =>
      typeof line !== 'string'
        ? encodeRequest(line)
        : line[0] === '#'
          ? Buffer.from(`${line}\r\n`)
          : encodeRequest(line.split(' '))
    )
  )

/** Returns a new directory with these files. */
export function directoryOf(files: Readonly<Record<string, string | Buffer>>): string {
  const directory = scratch()
  for (const [name, content] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true })
    writeFileSync(join(directory, name), content)
  }
  return directory
}

/** The files of an `appendonlydir`. */
export function partsOf(base: Buffer, ...increments: Buffer[]): Record<string, string | Buffer> {
  const baseName = `a.aof.1.base.${base[0] === 0x52 ? 'rdb' : 'aof'}`
  const lines = increments.map((_, i) => `file a.aof.${i + 1}.incr.aof seq ${i + 1} type i\n`)
  return {
    'a.aof.manifest': `file ${baseName} seq 1 type b\n${lines.join('')}`,
    [baseName]: base,
    ...Object.fromEntries(increments.map((log, i) => [`a.aof.${i + 1}.incr.aof`, log]))
  }
}

const short = (text: string): Buffer => Buffer.concat([Buffer.of(text.length), Buffer.from(text)])

/** The records of an RDB file. */
export const records = {
  string: (key: string, value: string): Buffer => Buffer.concat([Buffer.of(0), short(key), short(value)]),
  /** A value of a module, without fields. */
  module: (key: string): Buffer =>
    Buffer.concat([Buffer.of(7), short(key), Buffer.of(0x81), Buffer.alloc(8, 0x45), Buffer.of(0)]),
  database: (number: number): Buffer => Buffer.of(0xfe, number),
  expiry: (ms: number): Buffer => Buffer.concat([Buffer.of(0xfc), Buffer.from(BigUint64Array.of(BigInt(ms)).buffer)])
}

/** It has no checksum. */
export const rdbOf = (...all: Buffer[]): Buffer =>
  Buffer.concat([Buffer.from('REDIS0010'), ...all, Buffer.of(0xff), Buffer.alloc(8)])

export const dumpOf = (value: string): Buffer => atOnce(encodeDump(Buffer.from(value)))
