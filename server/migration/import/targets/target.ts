// Where an import writes. In each target, the first part of a collection replaces its key.
import type { Item } from '../read.ts'

export interface Failure {
  /** The first item that may not have been written. */
  readonly item: Item
  readonly error: unknown
}

export interface Target {
  /** The number of entries or commands that are written. */
  readonly stored: number
  /** The first failure; nothing behind it should be sent. */
  readonly failure: Failure | undefined
  /** Undefined if the target can take another item, or else a promise for that. */
  room(): Promise<unknown> | undefined
  send(item: Item): void
  /** Resolves when all items are written or have failed. */
  drain(): Promise<unknown>
}

/** The request that stores a library of functions. */
export const loadOf = (code: Buffer): (string | Buffer)[] => ['FUNCTION', 'LOAD', 'REPLACE', code]
