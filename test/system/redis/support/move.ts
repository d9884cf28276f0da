// A move from a Redis that can crash and return at its address, for the tests of what a following import may erase.
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { expect } from 'vitest'
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import { type ServerProcess, startRedisProcess } from '../../../../scripts/support/servers.mjs'
import type { Wire } from '../../../../server/tooling/connection/wire.ts'
import { run } from '../../../server/cli/support/in-process.ts'
import { startServer } from '../../../server/cli/support/local-server.ts'
import { scratch } from '../../../support/directory.ts'
import { connectTo, contentOf, type Reachable } from './content.ts'
import { follow, importArgs } from './following.ts'
import { type Product, redis7 } from './products.ts'

/** Without PINGs, the offset changes only when the test writes. */
const defaults = '--bind 127.0.0.1 --repl-diskless-sync no --repl-ping-replica-period 3600 --repl-timeout 7200 --hz 100'

export class Redis {
  readonly port: number
  wire!: Wire
  readonly #directory = scratch()
  readonly #args: readonly string[]
  readonly #product: Product
  #process: ServerProcess | undefined

  constructor(product: Product, port: number, options: readonly string[]) {
    this.port = port
    this.#product = product
    this.#args = [...defaults.split(' '), '--save', '', '--port', `${port}`, '--dir', this.#directory, ...options]
  }

  async start(): Promise<void> {
    this.#process = await startRedisProcess([...this.#args], { program: this.#product.tool('redis-server') })
    this.wire = await connectTo(this)
  }

  async kill(): Promise<void> {
    const process = this.#process
    this.#process = undefined
    if (process !== undefined) await this.wire.close().then(() => process.end())
  }

  /** It returns with its last RDB file, which a replica's first copy has made too, or with its append-only file. */
  restart = (): Promise<void> => this.kill().then(() => this.start())

  async restartEmpty(): Promise<void> {
    await this.kill()
    rmSync(join(this.#directory, 'dump.rdb'), { force: true })
    await this.start()
  }

  /** Each call has its own connection, because Sentinel closes those of a node whose role it changes. */
  async call(line: string): Promise<unknown> {
    await using wire = await connectTo(this)
    return await wire.request(line.split(' '))
  }

  field = async (name: string) => new RegExp(`^${name}:(.*)`, 'm').exec(String(await this.call('INFO all')))?.[1]

  says = (line: string, text: string): Promise<void> =>
    expect.poll(async () => String(await this.call(line))).toContain(text)
}

export const keysOf = async (...servers: Reachable[]): Promise<object> =>
  Object.assign({}, ...(await Promise.all(servers.map(async (one) => (await contentOf(one, { databases: [0] })).keys))))

/** A target, and any number of sources and imports, which all end with it. */
export async function startMove(product: Product = redis7) {
  const target = await startServer()
  const ends: (() => Promise<void>)[] = [() => target[Symbol.asyncDispose]()]
  return {
    target,
    async redis(...options: string[]): Promise<Redis> {
      const redis = new Redis(product, (await steadyPorts(1))[0] as number, options)
      ends.push(() => redis.kill())
      await redis.start()
      return redis
    },
    async replicaOf(master: Redis): Promise<Redis> {
      const replica = await this.redis('--replicaof', '127.0.0.1', `${master.port}`)
      await replica.says('INFO', 'master_link_status:up')
      return replica
    },
    follow(source: Reachable, ...flags: string[]) {
      const running = follow(importArgs(source, target), '--compare', 'none', ...flags)
      ends.push(running.kill)
      return running
    },
    run: (source: Reachable, flags: string) => run([...importArgs(source, target), ...flags.split(' ')]),
    /** Resolves when the target has exactly the keys of the sources. */
    equals: async (...sources: Reachable[]) => expect.poll(() => keysOf(target)).toEqual(await keysOf(...sources)),
    async [Symbol.asyncDispose]() {
      for (const end of ends.reverse()) await end()
    }
  }
}

export type Move = Awaited<ReturnType<typeof startMove>>

/** The import record of a server, or null. */
export async function recordOf(server: Reachable): Promise<{ owner: string; state: string } | null> {
  await using wire = await connectTo(server)
  return JSON.parse(String(await wire.call('VARVE.IMPORT', 'STATE')))
}
