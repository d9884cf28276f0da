// ChangingCluster: member processes in network namespaces, which can be partitioned, paused, killed and replaced. There
// are four machines for three members, so that a new member can join before an old one leaves.

import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Network } from '../../../../scripts/support/network/network.mjs'
import type { ServerProcess } from '../../../../scripts/support/servers.mjs'
import type { ReplyValue } from '../../../../server/base/protocol/resp-replies.ts'
import { DecodingClient } from '../../../server/support/decoding-client.ts'
import { temporaryDirectory } from '../../../support/directory.ts'
import { tracked } from '../../../support/varve.ts'

export interface Member {
  readonly id: number
  readonly machine: number
  readonly spawn: () => ServerProcess
  process: ServerProcess
}

const machines = [1, 2, 3, 4]
const relay = fileURLToPath(new URL('relay.mjs', import.meta.url))
/** A wait of this length has hung. */
const hungMs = 120_000

export class ChangingCluster {
  readonly network = new Network(machines.length, tracked)
  readonly #directory = temporaryDirectory()
  readonly #relay = this.network.spawn(0, [
    process.execPath,
    relay,
    ...machines.map((machine) => `${this.#pathOf(machine)}=${this.network.addressOf(machine)}`)
  ])
  members: readonly Member[] = [1, 2, 3].map((id) => this.#create(id, id, [1, 2, 3]))
  /** The last output of the members that have ended by themselves. */
  readonly crashes: string[] = []
  #lastId = 3
  #leaving: Member | undefined

  connect({ machine }: Member, timeoutMs: number): DecodingClient {
    return new DecodingClient({ path: this.#pathOf(machine) }, timeoutMs)
  }

  /** Polls until there is a result. */
  async until<Found>(what: string, look: () => Promise<Found | undefined> | Found | undefined): Promise<Found> {
    for (const endMs = performance.now() + hungMs; performance.now() < endMs; await pause(20)) {
      const found = await look()
      if (found !== undefined && found !== false) return found
    }
    throw new Error(`Waited in vain for ${what}.\n${this.members.map(lastOutput).join('\n')}`)
  }

  leader(): Promise<Member> {
    return this.until('a leader', async () => {
      const roles = await Promise.all(this.members.map(async (member) => (await this.#status(member)).get('role')))
      return this.members[roles.map(String).indexOf('leader')]
    })
  }

  async kill(member: Member): Promise<void> {
    await member.process.end()
  }

  restart(member: Member): void {
    member.process = member.spawn()
    this.#watch(member)
  }

  /** Adds a member on the free machine, and removes `old` once the new one votes. */
  async replace(old: Member): Promise<void> {
    const id = ++this.#lastId
    const used = this.members.map(({ machine }) => machine)
    const token = await this.until('a join token', async () => {
      const reply = await this.#ask(await this.leader(), 'VARVE.CLUSTER', 'ADD', String(id))
      return Buffer.isBuffer(reply) ? String(reply) : undefined
    })
    const free = machines.find((machine) => !used.includes(machine)) as number
    this.members = [...this.members, this.#create(id, free, used, token)]
    await this.until(`the vote of ${id}`, async () => /follower|leader/.test((await this.#roles())?.get(id) ?? ''))
    this.#leaving = old
    await this.until(`the removal of ${old.id}`, async () => {
      const leader = await this.leader()
      await this.#ask(leader, 'VARVE.CLUSTER', ...(leader === old ? ['TRANSFER'] : ['REMOVE', String(old.id)]))
      return (await this.#roles())?.has(old.id) === false
    })
    this.members = this.members.filter((member) => member !== old)
    await this.kill(old)
    rmSync(join(this.#directory.path, `data${old.id}`), { recursive: true })
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#relay.kill('SIGKILL')
    await Promise.all(this.members.map((member) => this.kill(member)))
    this.network.close()
    this.#directory[Symbol.dispose]()
  }

  /** The role of each member as the leader sees it; undefined if the leader does not answer. */
  async #roles(): Promise<Map<number, string> | undefined> {
    const members = (await this.#status(await this.leader())).get('members')
    if (!Array.isArray(members)) return undefined
    return new Map(members.map(fieldsOf).map((fields) => [Number(fields.get('name')), String(fields.get('role'))]))
  }

  async #status(member: Member): Promise<Map<string, ReplyValue | undefined>> {
    return fieldsOf(await this.#ask(member, 'VARVE.CLUSTER', 'STATUS'))
  }

  async #ask(member: Member, ...request: string[]): Promise<ReplyValue | undefined> {
    const connection = this.connect(member, 10_000)
    const replies = await connection.ask([request])
    connection.close()
    return replies?.[0]
  }

  #create(id: number, machine: number, known: readonly number[], token?: string): Member {
    const sections = token === undefined ? {} : { cluster: { join_token: token } }
    const directory = join(this.#directory.path, `data${id}`)
    const spawn = (): ServerProcess => this.network.serve(machine, { id, directory, peers: known, sections })
    return this.#watch({ id, machine, spawn, process: spawn() })
  }

  #watch(member: Member): Member {
    member.process.child.once('exit', (_, signal) => {
      if (signal !== 'SIGKILL' && member !== this.#leaving) this.crashes.push(lastOutput(member))
    })
    return member
  }

  #pathOf(machine: number): string {
    return join(this.#directory.path, `${machine}.sock`)
  }
}

const lastOutput = (member: Member): string => `${member.id}: ${member.process.output.slice(-4_000)}`

/** A map of RESP2 is a list of names and values. */
function fieldsOf(reply: ReplyValue | undefined): Map<string, ReplyValue | undefined> {
  const items: readonly ReplyValue[] = Array.isArray(reply) ? reply : []
  return new Map(items.flatMap((name, i) => (i % 2 === 0 ? [[String(name), items[i + 1]] as const] : [])))
}
