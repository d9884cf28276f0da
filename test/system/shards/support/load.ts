// ShardLoad: two instances of varve/client that increment counters, use registers and write new keys all over the slots.
// No call may fail.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect } from 'vitest'
import { rangeOf, shardOf } from '../../../../server/base/topology/shards/map.ts'
import { slotCount, slotOf } from '../../../../server/base/topology/slots.ts'
import { Client } from '../../../../server/client/index.ts'
import { isLong } from '../../../support/campaign.ts'
import { commonContents } from '../../cluster/support/contents.ts'
import { History } from '../../cluster/support/history.ts'
import type { ShardProcesses } from './shards.ts'

/** A hash tag for each of `count` equal parts of the slots. */
export function spreadTags(count: number): string[] {
  return Array.from({ length: count }, (_, part) => {
    for (let n = 0; ; n++) if (Math.floor((slotOf(Buffer.from(`t${n}`)) * count) / slotCount) === part) return `{t${n}}`
  })
}

const tags = spreadTags(4)

export class ShardLoad {
  readonly history = new History()
  readonly #clients: readonly Client[]
  /** The replies to the increments of each counter. */
  readonly #sums = new Map(tags.map((tag) => [`${tag}counter`, [] as number[]]))
  readonly #rounds: number[] = []
  readonly #running: Promise<void>[]
  readonly #failures: unknown[] = []
  #isEnding = false

  private constructor(clients: readonly Client[]) {
    this.#clients = clients
    this.#running = clients.flatMap((client) =>
      tags.map((tag) => this.#work(client, tag).catch((error) => void this.#failures.push(error)))
    )
  }

  static async start({ nodes }: ShardProcesses): Promise<ShardLoad> {
    const addresses = nodes.map(({ port }) => `127.0.0.1:${port}`)
    const load = new ShardLoad(await Promise.all([1, 2].map(() => Client.connect({ addresses, timeoutMs: 120_000 }))))
    await load.progress()
    return load
  }

  get increments(): number {
    return [...this.#sums.values()].flat().length
  }

  /** Resolves when each worker has made a whole round of calls. */
  async progress(): Promise<void> {
    const before = [...this.#rounds]
    while (this.#failures.length === 0 && before.some((count, i) => (this.#rounds[i] ?? 0) < count + 2)) await sleep(10)
    expect(this.#failures).toEqual([])
  }

  /** Ends the load and all members. It checks what the clients saw, and that each key is stored by its owner alone. */
  async judge(shards: ShardProcesses): Promise<void> {
    await this.progress()
    this.#isEnding = true
    await Promise.all(this.#running)
    expect(this.#failures).toEqual([])
    expect(this.history.check()).toMatchObject({ verdict: 'linearizable' })
    for (const [key, sums] of this.#sums) {
      expect(sums.sort((a, b) => a - b)).toEqual(sums.map((_, i) => i + 1))
      expect(await this.#clients[0]?.get(key)).toBe(String(sums.length))
    }
    await this[Symbol.asyncDispose]()
    const stored = await storedKeys(shards)
    expect(this.history.acknowledged.filter((key) => !stored.has(key))).toEqual([])
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isEnding = true
    await Promise.all(this.#clients.map((client) => client.close()))
  }

  async #work(client: Client, tag: string): Promise<void> {
    const { history } = this
    const worker = this.#rounds.push(0) - 1
    for (let round = 1; !this.#isEnding; round++) {
      const [register, value] = [`${tag}register`, history.nextValue()]
      this.#sums.get(`${tag}counter`)?.push(await client.increment(`${tag}counter`))
      let calledAt = performance.now()
      const read = await client.get(register)
      history.read(register, read === undefined ? null : Number(read), calledAt, performance.now())
      calledAt = performance.now()
      await client.put(register, String(value))
      history.wrote(register, value, calledAt, performance.now())
      await client.put(`${tag}${value}`, 'once')
      history.acknowledged.push(`${tag}${value}`)
      this.#rounds[worker] = round
      await sleep(isLong ? 5 : 75)
    }
  }
}

/** Stops all members, and returns the keys in their directories. Each must be in the shard that owns its slot. */
export async function storedKeys(shards: ShardProcesses): Promise<Set<string>> {
  const map = await shards.map()
  const ownerOf = (key: string) => shardOf(map, rangeOf(map.ranges, slotOf(Buffer.from(key, 'latin1')))?.shardId)?.name
  const stored = new Set<string>()
  for (const [name, group] of shards.groups) {
    const index = await group.applied()
    await Promise.all(group.nodes.map((node) => group.kill(node)))
    const keys = [...(await commonContents(group.nodes, index)).values.keys()]
    expect(keys.filter((key) => ownerOf(key) !== name)).toEqual([])
    for (const key of keys) stored.add(key)
  }
  return stored
}
