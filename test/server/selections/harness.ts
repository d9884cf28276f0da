// What the tests of selections share: six entries behind each kind of host, and the outcome of one call.
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import ts from 'typescript'
import { expect, vi } from 'vitest'
import type { Database } from '../../../lib/index.ts'
import { root } from '../../support/varve.ts'
import { opened, served } from '../start/support.ts'
import { all } from './forms.ts'

/** The tests pass what the types forbid. */
export type Loose = Record<string, (...args: unknown[]) => Loose & Promise<Loose>>

export interface Outcome {
  readonly result?: unknown
  /** The message of the refusal. */
  readonly refusal?: string
  readonly code?: string
}

/** Runs a call, which must not warn. Other errors than that of an invalid argument are thrown. */
export async function outcomeOf(call: () => unknown): Promise<Outcome> {
  using spy = vi.spyOn(process, 'emitWarning').mockImplementation(() => {})
  try {
    return { result: await call() }
  } catch (error) {
    const { code, message } = error as { code?: string; message: string }
    if (!code?.endsWith('INVALID_ARGUMENT')) throw error
    return { refusal: message, code }
  } finally {
    expect(spy.mock.calls).toEqual([])
  }
}

export const hostNames = ['database', 'space', 'transaction', 'client'] as const
export type HostName = (typeof hostNames)[number]

/** The code of a refusal. */
export const codeOf = (name: HostName): string => (name === 'client' ? 'INVALID_ARGUMENT' : 'VARVE_INVALID_ARGUMENT')

export interface Site {
  readonly db: Database<string, unknown>
  /** The space that has the entries. */
  readonly space: Pick<Database<string, unknown>, 'keys' | 'put' | 'batch' | 'index'>
  /** Calls a function with the host. A transaction commits even if the function fails, as if it had caught the error. */
  use(call: (host: Loose) => unknown): Promise<unknown>
  /** Returns the keys that are missing, and restores them. */
  deleted(): Promise<string[]>
}

export async function siteOf(name: HostName): Promise<Site> {
  const db = await opened<unknown>({ valueEncoding: 'json' })
  const space = name === 'space' ? db.space('entries') : db
  const entryOf = (key: string) => ({ state: key.startsWith('job') ? 'done' : 'active', n: Number(key.at(-1)), key })
  const deleted = async (): Promise<string[]> => {
    const left = await space.keys().all()
    const missing = all.filter((key) => !left.includes(key))
    await space.batch(missing.map((key) => ({ type: 'put', key, value: entryOf(key) }) as const))
    return missing
  }
  await deleted()
  const host = name === 'client' ? await (await served({ db })).client({ valueEncoding: 'json' }) : space
  await Promise.all([host.index('state', 'state').ready, host.index('byKey', 'key').ready])
  const use = async (call: (host: Loose) => unknown): Promise<unknown> => {
    if (name !== 'transaction') return call(host as unknown as Loose)
    const [ended] = await db.transaction((tx) => Promise.allSettled([(async () => call(tx as unknown as Loose))()]))
    if (ended.status === 'rejected') throw ended.reason
    return ended.value
  }
  return { db, space, use, deleted }
}

/** The names of the published methods of all classes in some sources. */
export function publicMethodsIn(...paths: string[]): string[] {
  const members = paths.flatMap((path) =>
    ts
      .createSourceFile(path, readFileSync(join(root, path), 'utf8'), ts.ScriptTarget.Latest, true)
      .statements.filter(ts.isClassDeclaration)
      .flatMap((declaration) => declaration.members.filter(ts.isMethodDeclaration))
  )
  const isPublished = (method: ts.MethodDeclaration): boolean =>
    ts.isIdentifier(method.name) && !method.getFullText().slice(0, method.getLeadingTriviaWidth()).includes('@internal')
  return [...new Set(members.filter(isPublished).map((method) => method.name.getText()))].sort()
}
