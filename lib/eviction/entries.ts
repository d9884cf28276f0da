// Reads the keys and sizes of stored entries on a thread, a page at a time.

import native from '#native'
import { keyHash } from '../base/hash.ts'
import { trailerOf } from '../collections/structures/field-expiry/trailer.ts'
import { headFlags, idAt, nextPageAt } from '../collections/structures/head.ts'
import { viewOf } from '../collections/structures/memory.ts'
import { attempt } from '../disk/fs.ts'
import { outcome } from '../disk/jobs.ts'
import type { EvictionContext, SizedEntry } from './types.ts'

/** About what a table needs for an entry besides its key and value. */
export const entryOverheadBytes = 16
export const pageEntries = 2_048
const factsPerEntry = 5

export interface EntryPage {
  readonly entries: readonly SizedEntry[]
  /** Where the next page starts; null after the last one. */
  readonly next: Uint8Array | null
}

/** `headBytes` is 0 for a plain value. */
export function collectionIdAt(source: Buffer, start: number, headBytes: number): string | undefined {
  const isLarge = headBytes >= nextPageAt && ((source[start + 1] as number) & headFlags.large) !== 0
  return isLarge ? source.latin1Slice(start + idAt, start + nextPageAt) : undefined
}

const hasTimerAt = (source: Buffer, start: number, headBytes: number): boolean =>
  headBytes > 0 && ((source[start + 1] as number) & headFlags.expiring) !== 0

export function keyExpiryAt(source: Buffer, start: number, headBytes: number, expiresAt: number): number {
  if (!hasTimerAt(source, start, headBytes)) return expiresAt
  return trailerOf({ value: viewOf(source, start, start + headBytes), isTyped: true })?.keyMs ?? expiresAt
}

/** The page shows the state at the time of the call. */
export async function readPage(
  { engine, time }: EvictionContext,
  space: number,
  start: Uint8Array | null,
  end: Uint8Array | null
): Promise<EntryPage> {
  const page = await outcome(attempt(() => native.listEntries(engine, space, start, end, -1, time.now(), pageEntries)))
  const source = page.bytes
  const facts = new Float64Array(new Uint8Array(page.facts).buffer)
  const entries: SizedEntry[] = []
  for (let at = 0, keyStart = 0; at < facts.length; at += factsPerEntry) {
    const keyEnd = (keyStart + (facts[at] as number)) | 0
    const headBytes = (facts[at + 1] as number) | 0
    const expiresAt = facts[at + 4] || Number.POSITIVE_INFINITY
    entries.push({
      space,
      source,
      keyStart,
      keyEnd,
      hash: keyHash(source, keyStart, keyEnd),
      bytes: keyEnd - keyStart + (facts[at + 2] as number) + entryOverheadBytes,
      sequence: facts[at + 3] as number,
      keyExpiresAt: keyExpiryAt(source, keyEnd, headBytes, expiresAt),
      expiresAt,
      collectionId: collectionIdAt(source, keyEnd, headBytes),
      hasTimer: hasTimerAt(source, keyEnd, headBytes)
    })
    keyStart = keyEnd + headBytes
  }
  const last = page.done ? undefined : entries.at(-1)
  return { entries, next: last === undefined ? null : Buffer.concat([keyOf(last), Buffer.of(0)]) }
}

export const keyOf = ({ source, keyStart, keyEnd }: SizedEntry): Buffer => viewOf(source, keyStart, keyEnd)
