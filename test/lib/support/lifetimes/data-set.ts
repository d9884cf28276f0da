// DataSet: the entries of a cell, with their model. There is one implementation for each way to remove them.
import { isValueAt, type Value } from './keys.ts'

export interface DataSet {
  /** Puts the entries of one step. If it rejects, neither the database nor the model has them. */
  put(serials: readonly number[]): Promise<void>
  /** Removes as many entries as a generation has. In most data sets they are those of this generation. */
  remove(generation: number): Promise<void>
  /** Takes the place of `remove` on a full disk, if that needs puts. */
  makeRoom?(generation: number): Promise<void>
  /** Scans so many keys from the end at which the oldest entries were, as the consumer of a queue does. */
  scanOldest?(count: number): Promise<void>
  /** Reads all entries once, and returns how they differ from the model. */
  compare(): Promise<string[]>
}

/** The serial of the value of each key. */
export type Model = Map<string, number>

export const sorted = (model: Model): [string, number][] => [...model].sort(([a], [b]) => (a < b ? -1 : 1))

/** Describes the first difference, if there is one. */
export function differenceOf(
  name: string,
  found: readonly (readonly [string, Value])[],
  expected: readonly (readonly [string, number])[]
): string[] {
  if (found.length !== expected.length) return [`${name} has ${found.length} entries instead of ${expected.length}`]
  const wrong = found.find(([key, value], at) => key !== expected[at]?.[0] || !isValueAt(expected[at][1], value))
  return wrong === undefined ? [] : [`${name} has a wrong entry at ${wrong[0]}`]
}
