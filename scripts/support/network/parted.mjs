// PartedCluster: three member processes whose network can be partitioned, and their status.

import { join } from 'node:path'
import { setTimeout as pause } from 'node:timers/promises'
import { Network } from './network.mjs'

/** @typedef {{ role: string, term: number, applied: number, leader: string }} Said */

const members = [1, 2, 3]
const askMs = 1_000
const lookEveryMs = 25

export class PartedCluster {
  network
  #directory
  #servers
  #writes = 0

  /**
   * @param {string} directory
   * @param {ConstructorParameters<typeof Network>[1]} [track]
   * @param {Record<string, object>} [sections] Further sections for the configuration of each member.
   */
  constructor(directory, track, sections = {}) {
    this.network = new Network(members.length, track)
    this.#directory = directory
    this.#servers = members.map((id) => this.#start(id, sections))
  }

  /** @param {number} member */
  async kill(member) {
    await this.#servers[member - 1].end()
  }

  async close() {
    await Promise.all(this.#servers.map((server) => server.end()))
    this.network.close()
  }

  /** The status of each member; undefined if it does not answer. */
  async look() {
    const answers = await Promise.all(members.map((member) => this.network.ask(member, 'STATUS', askMs)))
    return answers.map((text) => {
      const of = (name) => new RegExp(`^${name}: (.*)$`, 'm').exec(text)?.[1]
      const [role, term] = [of('Role'), of('Term')]
      if (role === undefined || term === undefined) return undefined
      return { role, term: Number(term), applied: Number(of('Applied Index')), leader: of('Leader') ?? '' }
    })
  }

  async termMax() {
    return Math.max(...(await this.look()).map((said) => said?.term ?? 0))
  }

  /**
   * Sends a write and returns whether it was acknowledged.
   *
   * @param {number} member
   * @param {number} waitMs
   */
  async write(member, waitMs) {
    return (await this.network.ask(member, `PUT written ${++this.#writes}`, waitMs)).startsWith('+OK')
  }

  /**
   * Waits until exactly one member reports that it leads and accepts a write. Returns this member and the elapsed
   * milliseconds.
   *
   * @param {number} withinMs
   */
  async oneLeader(withinMs) {
    return this.#until(withinMs, 'one leader that takes writes', async (said) => {
      const leaders = members.filter((member) => said[member - 1]?.role === 'LEADER')
      const [leader] = leaders
      return leaders.length === 1 && leader !== undefined && (await this.write(leader, askMs)) ? leader : undefined
    }).then(({ found, ms }) => ({ leader: found, ms }))
  }

  /**
   * Waits until all members follow one leader in the same term and have applied the same entries. Returns the term.
   *
   * @param {number} withinMs
   */
  async allAsOne(withinMs) {
    const { found } = await this.#until(withinMs, 'members that agree', async (said) => {
      const [first] = said
      const isOne = said.every(
        (one) => one !== undefined && one.term === first?.term && one.applied === first.applied && one.leader !== ''
      )
      return isOne && said.filter((one) => one?.role === 'LEADER').length === 1 ? first?.term : undefined
    })
    return found
  }

  /**
   * @param {number} withinMs
   * @param {string} what
   * @param {(said: (Said | undefined)[]) => Promise<number | undefined>} look
   */
  async #until(withinMs, what, look) {
    const startMs = performance.now()
    for (;;) {
      const said = await this.look()
      const found = await look(said)
      const ms = Math.round(performance.now() - startMs)
      if (found !== undefined) return { found, ms }
      if (ms > withinMs) throw new Error(`no ${what} within ${withinMs} ms: ${JSON.stringify(said)}`)
      await pause(lookEveryMs)
    }
  }

  #start(id, more) {
    const sections = { node: { role: id === 1 ? 'leader' : 'follower' }, logging: { level: 'error' }, ...more }
    const server = this.network.serve(id, {
      id,
      directory: join(this.#directory, `node${id}`),
      peers: members,
      sections
    })
    server.child.stderr?.on('data', console.error)
    return server
  }
}
