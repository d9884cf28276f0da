// What an import reads: a file, or the database of another store.
import type { Item } from './read.ts'

export interface Input {
  /** The name for messages. */
  readonly name: string
  /** Names the place of an item in a message. The default is the name and the line. */
  placeOf?(item: Item): string
  /** How a running server was read. */
  readonly method?: string
  readonly noun: 'entries' | 'commands'
  /** The size of the input in any unit; undefined if it is not known. */
  readonly total: number | undefined
  /** How much of `total` has been read. */
  done(): number
  /** Yields the items in batches. A batch has to be used up before the next one. */
  items(): AsyncIterable<Iterable<Item>>
  close(): Promise<void>
}
