// Reads the values of many keys with few calls of the engine, which overlaps their waits for memory.
import { type Entries, KeyList, noBytes } from '../../../../lib/internal/base.ts'
import type { Keyspace } from './keyspace.ts'

const keysAtOnce = { min: 8, max: 32 } as const
/** Longer keys are not worth a copy. */
const keyBytesMax = 1_024

/**
 * The value of a plain string, or undefined for a missing key. Either counts as a call of `readAny`. Null means that the
 * command has to read the key itself.
 */
export type ValueAt = (index: number) => Buffer | undefined | null

const readsNothing: ValueAt = () => null

/**
 * For `count` keys that are asked for in order. `keyAt` returns undefined for one that is to be left out. REQUIRES: the
 * command does not write these keys meanwhile.
 */
export function readTogether(db: Keyspace, count: number, keyAt: (index: number) => Buffer | undefined): ValueAt {
  if (count < keysAtOnce.min) return readsNothing
  let start = 0
  let keys: Buffer[] = []
  let entries: Entries | undefined
  return (index) => {
    if (index >= start + keys.length) {
      const next: Buffer[] = []
      for (let i = index; i < count && next.length < keysAtOnce.max; i++) next.push(keyAt(i) ?? noBytes)
      const isWorthIt = next.some((key) => key !== noBytes) && next.every(({ length }) => length <= keyBytesMax)
      entries = isWorthIt ? db.workspace.getMany(db.database, KeyList.of(next), (i) => next[i] as Buffer) : undefined
      start = index
      keys = next
    }
    const key = keys[index - start] as Buffer
    const entry = entries === undefined || key === noBytes ? null : entries[index - start]
    if (entry === null || entry?.isTyped === true) return null
    db.countRead(key, entry?.value)
    return entry?.value
  }
}
