// The operations of metamorphic programs. No operation depends on an earlier answer directly. If it needs one (a
// snapshot, an iterator, a sequence), it refers to a slot, which may be empty. So every part of a program is a valid
// program, and a line of its text (JSON) can be pasted into a test.
import { type Range, rankOf, spanOf } from './keys.ts'

/** The simulated time at the start of every program. */
export const startMs = 1_700_000_000_000

export type Expiry = { readonly ttl: number } | { readonly expiresAt: number }
/** `slot`: refers to the sequence or value that the last getEntry with this slot returned. */
export type Condition =
  { readonly absent: true } | { readonly value: string } | { readonly slot: number; readonly by: 'sequence' | 'value' }

export interface PutChange {
  readonly do: 'put'
  readonly space: number
  readonly key: string
  readonly value: string
  readonly expiry?: Expiry
}
export interface DelChange {
  readonly do: 'del'
  readonly space: number
  readonly key: string
}
export interface RangeChange {
  readonly do: 'deleteRange'
  readonly space: number
  readonly range: Range
}
export type Change = PutChange | DelChange | RangeChange

/**
 * wait: the next operation starts after this one was acknowledged. The first write into a space is always awaited,
 * because every write stores the name again until it is known to be stored.
 */
interface Way {
  readonly sync?: boolean
  readonly wait: boolean
}
export type Write = (Change & Way) | ({ readonly do: 'batch'; readonly changes: readonly Change[] } & Way)

interface Keyed {
  readonly space: number
  readonly key: string
}
export type Conditional =
  | (Keyed & { readonly do: 'putIf'; readonly value: string; readonly condition: Condition; readonly expiry?: Expiry })
  | (Keyed & { readonly do: 'delIf'; readonly condition: Condition })
  | (Keyed & { readonly do: 'increment'; readonly by: number })
  | (Keyed & { readonly do: 'touch'; readonly expiry: Expiry })
  | (Keyed & { readonly do: 'persist' })

export type Mode = 'entries' | 'keys' | 'values'
export interface Scan {
  readonly space: number
  readonly range: Range
  readonly mode: Mode
  readonly reverse?: boolean
  readonly limit?: number
}
interface At {
  /** The slot of a snapshot. */
  readonly snapshot?: number
}
export type Read =
  | (Keyed & At & { readonly do: 'get' | 'getSync' | 'has' })
  | (Keyed & At & { readonly do: 'getEntry'; readonly slot: number })
  | (Keyed & { readonly do: 'ttl' })
  | (At & { readonly do: 'getMany' | 'hasMany'; readonly space: number; readonly keys: readonly string[] })
  | (Scan & At & { readonly do: 'scan'; readonly style: 'all' | 'sync' | 'await' })
  | (At & { readonly do: 'count' | 'first' | 'last'; readonly space: number; readonly range: Range })
  /** Concurrent reads. */
  | { readonly do: 'together'; readonly reads: readonly Read[] }

export type Held =
  | { readonly do: 'openSnapshot' | 'closeSnapshot'; readonly snapshot: number }
  | (Scan & At & { readonly do: 'openIterator'; readonly slot: number })
  | { readonly do: 'next' | 'closeIterator'; readonly slot: number }
  | { readonly do: 'nextv'; readonly slot: number; readonly count: number }
  | { readonly do: 'seek'; readonly slot: number; readonly key: string }

export type Step =
  | Change
  | (Keyed & { readonly do: 'get' | 'has' })
  | { readonly do: 'getMany'; readonly space: number; readonly keys: readonly string[] }
  | (Scan & { readonly do: 'open'; readonly slot: number })
  | { readonly do: 'next'; readonly slot: number; readonly count: number }
  | { readonly do: 'seek'; readonly slot: number; readonly key: string }
  /** A write by another writer, or a step of the clock, during the first attempts of the transaction. */
  | { readonly do: 'outside'; readonly change: Change }
  | { readonly do: 'outsideAdvance'; readonly ms: number }

export interface TransactionOperation {
  readonly do: 'transaction'
  readonly steps: readonly Step[]
  /** The function of the transaction throws at its end. */
  readonly throws?: boolean
  readonly sync?: boolean
  readonly retries?: number
  /** The number of attempts in which the steps from outside happen. */
  readonly disturbed: number
}

export type Upkeep =
  | { readonly do: 'advance'; readonly ms: number }
  | { readonly do: 'flush'; readonly wait: boolean }
  | { readonly do: 'compact'; readonly space: number; readonly range: Range; readonly wait: boolean }
  | { readonly do: 'estimate'; readonly space: number; readonly range: Range }
  /** With a limit, removes only the first entries, or the last ones in reverse. */
  | {
      readonly do: 'clear'
      readonly space: number
      readonly range: Range
      readonly limit?: number
      readonly reverse?: boolean
    }
  /** Never the default space. The next write creates the space again. */
  | { readonly do: 'dropSpace'; readonly space: number }
  | { readonly do: 'spaces' }
  | { readonly do: 'drain' }
  /** `shift`: selects the set of options for reopening. */
  | { readonly do: 'reopen'; readonly shift: number }
  /** Opens the database read-only and returns its whole content, and then reopens it for writing. */
  | { readonly do: 'peek'; readonly shift: number }
  /** Returns the whole content of the copy. `moves`: the program continues with the copy. */
  | { readonly do: 'checkpoint' | 'backup'; readonly shift: number; readonly moves: boolean }
  /**
   * Everything must be there afterwards: before a power failure it is synced, and before the death of the process it is
   * acknowledged.
   */
  | { readonly do: 'crash'; readonly kind: 'power' | 'process'; readonly shift: number; readonly seed: number }

export type Operation = Write | Conditional | Read | Held | TransactionOperation | Upkeep
export type Program = readonly Operation[]

export const lineOf = (operation: Operation): string => JSON.stringify(operation)

function isIn(key: string, range: Range): boolean {
  const { start, end } = spanOf(range)
  const at = rankOf(key)
  return at >= start && at < end
}

/** Whether the operation concerns the key. */
export function touches(operation: Operation | Step, key: string): boolean {
  if ('key' in operation) return operation.key === key
  if ('keys' in operation) return operation.keys.includes(key)
  if ('range' in operation) return isIn(key, operation.range)
  if ('changes' in operation) return operation.changes.some((change) => touches(change, key))
  if ('reads' in operation) return operation.reads.some((read) => touches(read, key))
  if ('steps' in operation) return operation.steps.some((step) => touches(step, key))
  return 'change' in operation && touches(operation.change, key)
}
