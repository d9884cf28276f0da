// The text form of answers in a history, which is the same for the database and the model.
import { contract } from './keys.ts'
import type { Mode } from './program.ts'

export const noEntry = '-'
export const failure = (code: string): string => `failed ${code}`
export const listText = (items: readonly string[]): string => `[${items.join(' ')}]`

/** An item of an iterator, with the short name of its value. */
export const itemText = (mode: Mode, key: string, value: string): string =>
  mode === 'keys' ? key : mode === 'values' ? value : `${key}=${value}`

/** The short name of a value that the database returned. */
export const valueText = (value: string | undefined): string => (value === undefined ? noEntry : contract(value))

export const entryText = (value: string, sequence: number, expiresAt: number): string =>
  `${value} @${sequence} until ${expiresAt}`
