// Starts servers and clients for a test and closes them after it.

import { expect } from 'vitest'
import type { ServerClock } from '../../../server/base/net/clock.ts'
import { DatabaseStore, type DatabaseStoreOptions } from '../../../server/core/store/stand-alone.ts'
import type { ServerOptions } from '../../../server/start/server.ts'
import { Server } from '../../../server/start/server.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { peerAt } from './ask.ts'
import { MemoryStore } from './memory-store.ts'
import type { RawClient } from './raw-client.ts'

export { atEnd }

export async function databaseStore(path = scratch(), options: DatabaseStoreOptions = {}): Promise<DatabaseStore> {
  const store = await DatabaseStore.open(path, options)
  atEnd(() => store.close())
  return store
}

/** Starts a server, by default on a port that the system chooses. An internal error of the server fails the test. */
export async function served(options: Partial<ServerOptions> = {}): Promise<Server> {
  const faults: unknown[] = []
  const store = options.store ?? new MemoryStore()
  const server = await Server.listen({
    ...options,
    store,
    port: options.port ?? 0,
    onFault: (error) => faults.push(error)
  })
  atEnd(async () => {
    await server.stop()
    expect(faults).toEqual([])
  })
  return server
}

export function clientOf(server: Server): Promise<RawClient> {
  return peerAt(server.address, { allowHalfOpen: true })
}

/** A clock that the test advances. */
export class FakeClock implements ServerClock {
  /** Moves only the date. */
  offMs = 0
  #nowMs = 1_000_000
  readonly #calls = new Set<() => void>()
  #timers: { readonly atMs: number; readonly call: () => void }[] = []

  readonly monotonicMs = (): number => this.#nowMs
  readonly dateMs = (): number => this.#nowMs + this.offMs

  everySecond(call: () => void): () => void {
    this.#calls.add(call)
    return () => this.#calls.delete(call)
  }

  readonly after = (ms: number, call: () => void): (() => void) => {
    const timer = { atMs: this.#nowMs + ms, call }
    this.#timers.push(timer)
    return () => {
      this.#timers = this.#timers.filter((other) => other !== timer)
    }
  }

  /** Advances the clock, and calls no timer. */
  jump(ms: number): void {
    this.#nowMs += ms
  }

  /** Advances the clock second by second. */
  pass(seconds: number): void {
    for (let i = 0; i < seconds; i++) {
      this.#nowMs += 1_000
      const due = this.#timers.filter(({ atMs }) => atMs <= this.#nowMs)
      this.#timers = this.#timers.filter(({ atMs }) => atMs > this.#nowMs)
      for (const { call } of due) call()
      for (const call of this.#calls) call()
    }
  }
}
