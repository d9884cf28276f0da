// Processes of several releases of an application that share a database, and the rule for their indexes.
import assert from 'node:assert/strict'
import { setTimeout as pause } from 'node:timers/promises'
import type { Components } from '../../../lib/components/components.ts'
import { Database } from '../../../lib/database/database.ts'
import { openIn } from '../../../lib/database/open.ts'
import type { OpenOptions, VarveError } from '../../../lib/index.ts'
import { realEnvironment, settingsOf } from '../../../lib/options/options.ts'
import { openSharingProcess } from '../../../lib/sharing/processes/sharing-process.ts'

/** Opens a shared database. As the owner it soon refuses a function that it lacks, while no call of it times out. */
export async function openRelease<Value>(path: string, options: OpenOptions = {}): Promise<Database<string, Value>> {
  const openOwned = async (directory: string, given: OpenOptions): Promise<Components> =>
    Reflect.get(await openIn(directory, { ...given, ownerTimeoutMs: 50 }, realEnvironment), 'components')
  const settings = settingsOf({
    shared: true,
    valueEncoding: 'json',
    durability: 'os',
    ownerTimeoutMs: 600_000,
    ...options
  })
  return new Database(await openSharingProcess(path, settings, { openOwned, isGuest: false, opens: new Map() }))
}

/** Whether a call has rejected because of what another release has done to this index. */
export function isSuspension(error: unknown, name: string): boolean {
  const { code, message } = (error ?? {}) as VarveError
  return (code === 'VARVE_CLOSED' || code === 'VARVE_OWNER_ONLY') && message.includes(`The index '${name}'`)
}

/** Repeats a call until the owner has noticed the end of the other release. */
export async function whenRestored<Result>(name: string, call: () => Promise<Result>): Promise<Result> {
  for (let attempts = 1; ; attempts++) {
    try {
      return await call()
    } catch (error) {
      if (!isSuspension(error, name) || attempts === 30_000) throw error
      await pause(2)
    }
  }
}

export type Row = Readonly<Record<'a' | 'b' | 'c', string>>

export interface Declared {
  readonly name: string
  readonly field: keyof Row
  readonly by: 'field' | 'function'
  readonly unique: boolean
}

const functions = { a: (row: Row) => row.a, b: (row: Row) => row.b, c: (row: Row) => row.c }
let rows = 0

export const newRow = (): Row => ({ a: `a${++rows}`, b: `b${rows}`, c: `c${rows}` })

export const declareIn = (db: Database<string, Row>, { name, field, by, unique }: Declared) =>
  db.index(name, by === 'field' ? field : functions[field], { unique })

/** Checks that the index holds for the writes and queries of the process. If `mayReject`, they may name it instead. */
export async function checkRule(db: Database<string, Row>, declared: Declared, mayReject: boolean): Promise<void> {
  const { name, field, unique } = declared
  const attempt = async (call: () => Promise<unknown>, isExcused = mayReject): Promise<unknown> =>
    isExcused ? call().catch((error) => assert(isSuspension(error, name), error)) : whenRestored(name, call)
  const row = newRow()
  await attempt(() => db.put(row.a, row), mayReject && unique)
  const entries = await db.iterator().all()
  const [key, taken] = entries.at(-1) as [string, Row]
  if (unique) {
    const duplicate = { ...newRow(), [field]: taken[field] }
    const unlessDuplicate = (error: VarveError): void => {
      if (error.code !== 'VARVE_DUPLICATE_KEY') throw error
    }
    await attempt(() => db.put('duplicate', duplicate).then(() => assert.fail('stored a duplicate'), unlessDuplicate))
  }
  await attempt(async () => assert.deepEqual(await db.query({ where: { [name]: taken[field] } }), [[key, taken]]))
  await attempt(async () => assert.equal(await db.transaction((tx) => tx.index(name).count()), entries.length))
}
