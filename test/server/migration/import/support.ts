// Reads entries from texts and bytes as `varve import` does, without a server.
import { Readable } from 'node:stream'
import type { FileEntry } from '../../../../server/migration/import/entry.ts'
import type { TextFormat } from '../../../../server/migration/import/read.ts'
import { isEntry, type ReadOptions, readItems } from '../../../../server/migration/import/read.ts'
import { Report } from '../../../../server/migration/import/report.ts'

export interface Read {
  readonly entries: readonly FileEntry[]
  /** The message of the error that ended the reading; undefined if there was none. */
  readonly fault: string | undefined
  readonly report: readonly string[]
}

export const nowMs = Date.UTC(2030, 0, 1)

/** `input` is one text, or the chunks in which it arrives. */
export async function read(
  format: TextFormat,
  input: string | Buffer | readonly (string | Buffer)[],
  options: Partial<ReadOptions> = {}
): Promise<Read> {
  const report = new Report()
  const entries: FileEntry[] = []
  const chunks = (Array.isArray(input) ? input : [input]) as readonly (string | Buffer)[]
  const stream = Readable.from(chunks.map((chunk) => Buffer.from(chunk as string)))
  let fault: string | undefined
  try {
    for await (const items of readItems(format, stream, { file: 'file', nowMs, ...options, report })) {
      for (const item of items) {
        if (!isEntry(item)) throw new Error('a command among entries')
        entries.push(item)
      }
    }
  } catch (error) {
    fault = (error as Error).message
  }
  return { entries, fault, report: report.sentences }
}

/** Keys and values as text, for comparison. */
export const pairsOf = ({ entries }: Read): [string, string][] =>
  entries.map(({ key, value }) => [String(key), String(value)])
