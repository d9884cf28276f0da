// Reads the values of many keys with few calls of the engine, which overlaps their waits for memory.
import { noBytes, type Values } from '../../../../lib/internal/base.ts'
import type { Keyspace } from './keyspace.ts'

const keysAtOnce = { min: 8, max: 32 } as const

/**
 * The value of a plain string, or undefined for a missing key. Either counts as a call of `readAny`. Null means that the
 * command has to read the key itself.
 */
export type ValueAt = (index: number) => Values[number]

const readsNothing: ValueAt = () => null

/**
 * For `count` keys that are asked for in order. `keyAt` returns undefined for one that is to be left out. REQUIRES: the
 * command does not write these keys meanwhile.
 */
export function readTogether(db: Keyspace, count: number, keyAt: (index: number) => Buffer | undefined): ValueAt {
  if (count < keysAtOnce.min) return readsNothing
  let start = 0
  let keys: Buffer[] = []
  let values: Values | undefined
  return (index) => {
    if (index >= start + keys.length) {
      const next: Buffer[] = []
      for (let i = index; i < count && next.length < keysAtOnce.max; i++) next.push(keyAt(i) ?? noBytes)
      values = next.some((key) => key !== noBytes) ? db.workspace.getMany(db.database, next) : undefined
      start = index
      keys = next
    }
    const key = keys[index - start] as Buffer
    const value = values === undefined || key === noBytes ? null : values[index - start]
    if (value !== null) db.countRead(key, value)
    return value
  }
}
