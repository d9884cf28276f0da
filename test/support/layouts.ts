// The options that decide how files are written, and values with which they take effect.
import { createHash } from 'node:crypto'
import type { OpenOptions, Stats } from '../../lib/index.ts'

export const format1 = { compression: 'none', largeValueBytes: 0 } as const

/** Each compression with value files for all but the shortest values, and files as format 1 has them. */
export const layouts = [
  { compression: 'lz4', largeValueBytes: 32 },
  { compression: 'zstd', largeValueBytes: 100 },
  { compression: 'none', largeValueBytes: 8 },
  format1
] as const satisfies readonly OpenOptions[]

export type Layout = (typeof layouts)[number]

/** The layouts in turn. */
export const layoutAt = (turn: number): Layout => layouts[turn % layouts.length] as Layout

/** Bytes that no compression shrinks. The same seed gives the same bytes. */
export const noiseBytes = (seed: number | string, bytes: number): Buffer =>
  createHash('shake128', { outputLength: bytes }).update(String(seed)).digest()

/** ASCII text that LZ4 does not shrink. Zstandard saves a quarter at most. */
export const noise = (seed: number | string, length: number): string =>
  noiseBytes(seed, length).toString('base64').slice(0, length)

/** The number of tables and value files. */
export const fileCountOf = ({ levels, values }: Stats): number =>
  levels.reduce((sum, { tables }) => sum + tables, values.files)
