// StoredOptions: the options that decide what the files of a database contain. The manifest keeps them, so a program or
// tool that opens the database without them does not remove its history or rewrite its files in another way.

import { invalid } from '../base/errors.ts'
import type { CompressionName, Settings } from './options.ts'

const names = ['historyBytes', 'logExpiries', 'compression', 'largeValueBytes', 'tableBytes'] as const

/** Has only the options that were given at some time, so the others follow the defaults of each version. */
export type StoredOptions = Partial<Pick<Settings, (typeof names)[number]>> & {
  /** The compression of spaces, by their ids. In a change of the options, null removes the choice. */
  readonly spaces?: Readonly<Record<number, CompressionName | null>>
}

/** Applies a change. Returns undefined if there are no options. */
export function changedOptions(stored: StoredOptions = {}, change: StoredOptions = {}): StoredOptions | undefined {
  const { spaces: _, ...options } = { ...stored, ...change }
  const spaces = Object.entries({ ...stored.spaces, ...change.spaces }).filter(([, name]) => name !== null)
  if (spaces.length > 0) return { ...options, spaces: Object.fromEntries(spaces) }
  return Object.keys(options).length > 0 ? options : undefined
}

/** The options that an `open` for writing stores. */
export function optionsAtOpen(stored: StoredOptions = {}, settings: Settings): StoredOptions | undefined {
  const given: StoredOptions = Object.fromEntries(
    names.filter((name) => settings.given[name] !== undefined).map((name) => [name, settings[name]])
  )
  const endsExpiries = given.historyBytes === 0 && stored.logExpiries === true
  const options = changedOptions(stored, endsExpiries ? { logExpiries: false, ...given } : given)
  if (options?.logExpiries === true && !options.historyBytes) {
    throw invalid('logExpiries needs historyBytes, because it reads the puts from the history of changes.')
  }
  return options
}

export const changesOptions = (stored: StoredOptions = {}, next: StoredOptions = {}): boolean =>
  names.some((name) => stored[name] !== next[name])

export function settingsWith(settings: Settings, { spaces: _, ...options }: StoredOptions = {}): Settings {
  const merged = { ...settings, ...options }
  if (!merged.shared) return Object.freeze(merged)
  // Every process has a copy of the memtables, and a takeover replays them.
  merged.memtableBytesMax = merged.memtableBytes
  // The feeds of other processes continue at the next owner, which knows nothing of them when it opens the log.
  merged.historyBytes = Math.max(merged.historyBytes, 2 * merged.memtableBytes, 1 << 20)
  return Object.freeze(merged)
}
