// The records in the system space of a member's database, for example its users. They are replicated through the log,
// so every member has them.

import type { Member } from '../../../lib/internal/member.ts'
import type { Write } from '../../../lib/internal/workspace.ts'
import { type SystemRecords, systemDatabase } from '../../core/store/store.ts'

export interface SystemRecordsContext {
  readonly database: Member['database']
  /** Resolves once every entry committed before the call is applied here. */
  readonly readBarrier: () => Promise<unknown>
  readonly write: (write: Write) => Promise<void>
  /** Runs a read whose result a listener keeps. If it fails, the listeners are called again later. */
  readonly readKept: <Result>(read: () => Result) => Result
}

export interface MemberRecords extends SystemRecords {
  /** Tells the listeners that an applied entry may have changed the records. */
  changed(): void
}

export function memberRecords({ database, readBarrier, write, readKept }: SystemRecordsContext): MemberRecords {
  const listeners: (() => void)[] = []
  const { system } = database
  const space = systemDatabase
  const under = (prefix: string) => system.iterator({ gte: prefix, lt: `${prefix}\u{10ffff}` })
  return {
    list: async (prefix) => {
      await readBarrier()
      return under(prefix).all()
    },
    listApplied: (prefix) => readKept(() => [...under(prefix)]),
    put: (key, value) =>
      write({
        type: 'put',
        space,
        key: Buffer.from(key),
        value: Buffer.from(JSON.stringify(value)),
        expiresAt: undefined
      }),
    del: (key) => write({ type: 'del', space, key: Buffer.from(key) }),
    onChange: (listener) => void listeners.push(listener),
    changed: () => {
      for (const listener of listeners) listener()
    }
  }
}
