// CollectionLoad: clients that run the simulation's workload of collections on all members, and never retry.
import { setTimeout as pause } from 'node:timers/promises'
import { expect } from 'vitest'
import { Collections } from '../../../../server/simulation/collections.ts'
import { Random } from '../../../../server/simulation/random.ts'
import type { ClientConnection } from '../../../../server/simulation/transactions.ts'
import { DecodingClient } from '../../../server/support/decoding-client.ts'
import type { Load, Member } from './load.ts'

const clientCount = 6
const timeoutMs = 30_000
const answeredPerRoundMin = 30

export class CollectionLoad {
  readonly workload: Collections
  readonly #load: Load
  #running: Promise<unknown> = Promise.resolve()
  #isEnding = false
  #groupsRead = 0

  /** It ignores replies whenever `load` does. */
  constructor(load: Load, seed: number) {
    this.#load = load
    this.workload = new Collections({ random: new Random(seed), objectsInUse: 4, now: () => performance.now() })
  }

  /** Resolves when the clients have done some work. They go on until `end`. */
  async begin(): Promise<void> {
    const { members } = this.#load
    const { counts } = this.workload
    const enough = counts.answered + answeredPerRoundMin
    this.#isEnding = false
    const clients = Array.from({ length: clientCount }, (_, i) => this.#work(members[i % members.length] as Member))
    this.#running = Promise.all(clients)
    await expect.poll(() => counts.answered, { timeout: 120_000, interval: 5 }).toBeGreaterThanOrEqual(enough)
  }

  async end(): Promise<void> {
    this.#isEnding = true
    await this.#running
  }

  /** Reads the collections of the round from every member, and checks the whole history. */
  async check(): Promise<void> {
    const { objectCount } = this.workload
    for (const { port } of this.#load.members) {
      const connection = new DecodingClient({ port }, timeoutMs)
      for (let group = this.#groupsRead; group < objectCount; group++)
        await expect.poll(() => this.workload.read(connection, group), { timeout: 120_000 }).toBe(true)
      connection.close()
    }
    this.#groupsRead = objectCount - 4
    const { verdict, ...rest } = this.workload.check()
    expect(verdict, 'key' in rest ? rest.key : '').toBe('linearizable')
  }

  async #work({ port }: Member): Promise<void> {
    for (; !this.#isEnding; await pause(20)) {
      const connection = new DecodingClient({ port }, timeoutMs)
      const client: ClientConnection = {
        ask: async (requests) => {
          const replies = await connection.ask(requests)
          return this.#load.ignoresReplies ? undefined : replies
        }
      }
      // A member that is down must not fill the history with operations that it never got.
      let isWell = (await client.ask([['PING']]))?.[0] === 'PONG'
      for (; isWell && !this.#isEnding; await this.#load.throttle()) isWell = await this.workload.perform(client)
      connection.close()
    }
  }
}
