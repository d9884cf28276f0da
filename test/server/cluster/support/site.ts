// Site: nodes with real sockets and directories in this process. Like `varve serve`, it starts a node again that has to
// rejoin its cluster.
import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { onTestFinished } from 'vitest'
import { steadyPorts } from '../../../../scripts/support/ports.mjs'
import { systemClock } from '../../../../server/base/net/clock.ts'
import type { InvitationRequest, MembershipControl } from '../../../../server/base/topology/membership.ts'
import { Excluded } from '../../../../server/cluster/member/membership/exclusion.ts'
import { type ClusterNode, type NodeOptions, startNode } from '../../../../server/cluster/member/node.ts'
import { StoreError } from '../../../../server/core/store/store.ts'
import { clusterScratch, excludeStallsFromTimers } from '../../support/stalls.ts'

/** Shorter than the time limit of a test, so that the failure can name the condition and what the nodes said. */
const untilMsMax = 240_000

export class Site {
  readonly root = clusterScratch()
  readonly nodes = new Map<number, ClusterNode>()
  /** Warnings, reasons for waiting, refusals and failures, each after the number of its node. */
  readonly said: string[] = []
  /** The port of each node, by its number. Those from 7 on are spare. */
  readonly ports: number[]
  readonly #ending = new AbortController()
  readonly #pending: Promise<unknown>[] = []
  #invitations = 0

  private constructor(ports: number[]) {
    this.ports = ports
    excludeStallsFromTimers()
    onTestFinished(async () => {
      this.#ending.abort()
      await Promise.allSettled(this.#pending)
      await this.stop(...this.nodes.keys())
      rmSync(this.root, { recursive: true, force: true })
    })
  }

  static async empty(): Promise<Site> {
    return new Site(await steadyPorts(10))
  }

  /** Three members that have applied `first` = `1`. */
  static async ofThree(options: Pick<NodeOptions, 'electionTimeoutMs'> = {}): Promise<Site> {
    const site = await Site.empty()
    await Promise.all([1, 2, 3].map((n) => site.start(n, options)))
    await site.put('first', '1')
    for (const n of [1, 2, 3]) await site.get(n, 'first')
    return site
  }

  directory(n: number | string): string {
    return join(this.root, `data${n}`)
  }

  node(n: number): ClusterNode {
    return this.nodes.get(n) as ClusterNode
  }

  start(n: number, options: Partial<NodeOptions> = {}): Promise<ClusterNode> {
    const port = this.ports[n] as number
    const say = (sentence: string): void => void this.said.push(`${n}: ${sentence}`)
    const started = startNode({
      directory: this.directory(n),
      name: String(n),
      wantsToLead: n === 1,
      listen: { host: '127.0.0.1', port },
      clientAddress: `clients.invalid:${port}`,
      peers: [1, 2, 3]
        .filter((other) => other !== n)
        .map((other) => ({ addresses: [`127.0.0.1:${this.ports[other]}`] })),
      engine: { memtableBytes: 128 << 10 },
      clock: systemClock,
      clientTls: false,
      insecure: false,
      signal: this.#ending.signal,
      onWaiting: say,
      onWarning: say,
      onNotice: ({ kind, fault }) => kind === 'refused' && say(fault.message),
      onFailure: (error) =>
        void this.#pending.push(this.#failed(n, options, error).catch(({ message }) => say(message))),
      ...options
    }).then((node) => {
      this.nodes.set(n, node)
      return node
    })
    this.#pending.push(started.catch(() => undefined))
    return started
  }

  async #failed(n: number, options: Partial<NodeOptions>, error: Error): Promise<void> {
    if (!this.nodes.has(n)) return
    await this.stop(n)
    if (error instanceof Excluded && error.code === 'MUST_REJOIN') await this.start(n, options)
    else throw error
  }

  async startAll(...numbers: number[]): Promise<void> {
    await Promise.all(numbers.map((n) => this.start(n)))
  }

  /** Stops nodes at the same moment, without a transfer of the leadership. */
  async stop(...numbers: number[]): Promise<void> {
    const nodes = numbers.flatMap((n) => this.nodes.get(n) ?? [])
    for (const n of numbers) this.nodes.delete(n)
    for (const { store } of nodes) store.halt()
    await Promise.all(nodes.map((node) => node.close()))
  }

  /** Resolves when all starts have ended, also those of nodes that have failed and start again by themselves. */
  async settled(): Promise<void> {
    for (const work of this.#pending) await work
  }

  wipe(n: number | string): void {
    rmSync(this.directory(n), { recursive: true, force: true })
  }

  copy(from: number | string, to: number | string): void {
    this.wipe(to)
    cpSync(this.directory(from), this.directory(to), { recursive: true })
  }

  async until(holds: () => boolean): Promise<void> {
    for (const endMs = performance.now() + untilMsMax; !holds(); await sleep(5)) {
      this.#ending.signal.throwIfAborted()
      if (performance.now() > endMs) throw new Error(`${holds} does not hold.\n${this.said.join('\n')}`)
    }
  }

  says(pattern: RegExp): Promise<void> {
    return this.until(() => this.said.some((line) => pattern.test(line)))
  }

  /** Resolves once all running nodes have applied exactly these voters, and are connected. */
  voters(...numbers: number[]): Promise<void> {
    return this.until(() => {
      const ids = numbers.map((n) => Number(this.nodes.get(n)?.view.ownId)).sort((a, b) => a - b)
      return [...this.nodes.values()].every(({ store, view }) => {
        const { voters, votersOutgoing } = store.raftStatus.membership
        const isConnected = view.peers.every((peer) => peer.isConnected || !ids.includes(Number(peer.id)))
        return String(voters) === String(ids) && votersOutgoing.length === 0 && isConnected
      })
    })
  }

  /** Repeats the work if the leader changes, as it may on a busy machine. */
  async atLeader<Result>(work: (leader: ClusterNode) => Promise<Result>): Promise<Result> {
    for (; ; await sleep(5)) {
      const find = (): ClusterNode | undefined => [...this.nodes.values()].find(({ store }) => store.leadership.isReady)
      await this.until(() => find() !== undefined)
      const leader = find()
      try {
        if (leader !== undefined) return await work(leader)
      } catch (error) {
        if (!(error instanceof StoreError || /Try again|leadership first/.test(String(error)))) throw error
      }
    }
  }

  change(work: (control: MembershipControl) => Promise<void>): Promise<void> {
    return this.atLeader(({ view }) => work(view.membership as MembershipControl))
  }

  async invite(n: number, as: InvitationRequest['as'] = 'voter', validMs = 600_000): Promise<{ joinToken: string }> {
    const token = `secret-token-${++this.#invitations}`
    await this.change((control) => control.invite({ name: String(n), as, token, validMs }))
    return { joinToken: token }
  }

  async remove(n: number): Promise<void> {
    const isMember = ({ view }: ClusterNode): boolean => view.members.some(({ name }) => name === String(n))
    await this.atLeader(async (leader) => {
      if (leader === this.nodes.get(n)) await leader.view.transferLeadership()
      if (isMember(leader)) await leader.view.membership?.remove(String(n))
    })
    await this.until(() => ![...this.nodes.values()].some(isMember))
  }

  put(key: string, value: string): Promise<void> {
    return this.atLeader(({ store }) =>
      store.write([{ type: 'put', key: Buffer.from(key), value: Buffer.from(value) }])
    )
  }

  async get(n: number, key: string): Promise<string | undefined> {
    const [value] = await this.atLeader(() => this.node(n).store.getMany([Buffer.from(key)]))
    return value && Buffer.from(value).toString()
  }
}
