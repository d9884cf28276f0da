// Stores in which the subkeys or the head of a collection are missing or older than the rest.
import { expect } from 'vitest'
import { VarveError } from '../../../../lib/base/errors.ts'
import type { Entry } from '../../../../lib/base/source.ts'
import { seedOf } from '../../../support/campaign.ts'
import { MemoryStore } from './store.ts'

export const key = Buffer.from('key')
export const seed = seedOf('damaged collections')
const readsMax = 200_000

/** Ends a loop that reads for ever. */
export class WatchedStore extends MemoryStore {
  override spend(): void {
    if (++this.counts.reads > readsMax) throw new Error('It reads without end.')
  }

  below(count: number): number {
    return Math.floor(this.random() * count)
  }
}

export interface State {
  readonly head: Entry
  readonly subkeys: ReadonlyMap<string, Buffer>
}

export function storeWith({ head, subkeys }: State, number = 1): WatchedStore {
  const store = new WatchedStore(seed + number)
  store.heads.set('key', head)
  for (const [name, value] of subkeys) store.subkeys.set(name, value)
  return store
}

/** The last state, in which the head or a range of subkeys is missing or older. */
export function damagedOf(history: readonly State[], number: number): WatchedStore {
  const last = history.at(-1) as State
  const store = storeWith(last, number)
  const older = history[store.below(history.length - 1)] as State
  if (number % 5 === 0) store.heads.set('key', older.head)
  else {
    const names = [...new Set([...last.subkeys.keys(), ...older.subkeys.keys()])].sort()
    const differing =
      number % 5 === 1 ? names : names.filter((name) => last.subkeys.get(name) !== older.subkeys.get(name))
    const start = store.below(differing.length)
    for (const name of differing.slice(start, start + (number % 2 === 0 ? 1 : 20))) {
      const value = number % 5 === 1 ? undefined : older.subkeys.get(name)
      if (value === undefined) store.subkeys.delete(name)
      else store.subkeys.set(name, value)
    }
  }
  return store
}

/** Whether the call has reported damage. It may throw nothing else. */
export function isRefused(call: () => unknown): boolean {
  try {
    call()
    return false
  } catch (error) {
    if (!(error instanceof VarveError) || error.code !== 'VARVE_CORRUPTION') throw error
    expect(error.message).toContain("the key 'key' is damaged")
    return true
  }
}
