// Commands that call `db.indexes` directly, also in transactions and scripts:
//
//   DECLARE name json    DROP name
//   CHECK                for each index `name:documents`, with what `verify` has found and the marks that it lacks
import type { Steps } from '../../../lib/base/source.ts'
import { verifyIndex } from '../../../lib/indexes/write/verify.ts'
import { integerReply, ok, type Reply, textValue } from '../../../server/base/protocol/reply.ts'
import type { Command } from '../../../server/core/commands/base/command.ts'
import type { Keyspace } from '../../../server/core/commands/base/keyspace.ts'
import { commands } from '../../../server/core/commands/table.ts'
import type { Call, Words } from './decoding-client.ts'

function* check(db: Keyspace): Steps<Reply> {
  const at = yield* db.indexes.open()
  const budget = {
    get isSliceOver() {
      return db.isSliceOver
    },
    spend: (units: number) => db.indexes.spend(units)
  }
  const lines: string[] = []
  for (const index of db.indexes.all()) {
    const { record, isComplete, isOrphanFree } = index
    const { entries, missing, extra } = yield* verifyIndex(index, at, budget)
    const isWrong = (isComplete && missing > 0) || (isOrphanFree && extra > 0)
    const notes = [!isComplete && 'building', !isOrphanFree && 'sweeping', isWrong && `WRONG(-${missing}+${extra})`]
    lines.push([record.name, String(entries), ...notes].filter(Boolean).join(':'))
  }
  return textValue(lines.sort().join(' '))
}

const common = { group: 'varve', summary: '' } as const
const probes: Command[] = [
  { ...common, name: 'CHECK', arity: 1, flags: ['read'], run: check },
  {
    ...common,
    name: 'DECLARE',
    arity: 3,
    flags: ['write'],
    *run(db, [name, json]) {
      yield* db.indexes.declare(String(name), JSON.parse(String(json)))
      return ok
    }
  },
  {
    ...common,
    name: 'DROP',
    arity: 2,
    flags: ['write'],
    *run(db, [name]) {
      return integerReply(Number(yield* db.indexes.drop(String(name))))
    }
  }
]

export const withProbes = { commands: new Map([...commands, ...probes.map((one) => [one.name, one] as const)]) }

export const declaring = (name: string, declaration: object): Words => ['DECLARE', name, JSON.stringify(declaration)]

export const schemaField = (name: string, type: string): object => ({
  identifier: name,
  name,
  type,
  flags: [],
  separator: ',',
  weight: 1
})

export const pipeline = (call: Call, requests: readonly Words[]): Promise<unknown[]> =>
  Promise.all(requests.map((words) => call(...words)))

/** Resolves with the reply of EXEC. */
export const transaction = async (call: Call, requests: readonly Words[]): Promise<unknown> =>
  (await pipeline(call, [['MULTI'], ...requests, ['EXEC']])).at(-1)

/** The reply of CHECK once builds and sweeps have ended. */
export async function settled(call: Call, pass: () => unknown = () => {}): Promise<string> {
  for (; ; await pass()) {
    const state = String(await call('CHECK'))
    if (state.includes('WRONG') || !/building|sweeping/.test(state)) return state
  }
}
