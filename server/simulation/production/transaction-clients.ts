// TransactionClients: run the workload of transactions.ts, collections.ts or queues.ts on the servers of all nodes, over the
// virtual network. A client stays with its node until an operation fails, and then takes any other.
import { Collections } from '../collections.ts'
import { Queues } from '../queues.ts'
import { pickOf, type Random } from '../random.ts'
import { type ClientConnection, Transactions } from '../transactions.ts'
import type { ProductionCluster } from './cluster.ts'
import type { ProductionNode } from './node.ts'
import type { MemoryConnection } from './served.ts'
import type { ProductionTuning } from './settings.ts'

const thinkMsMax = 20
const timeoutMs = 1_500
const reconnectMs = 50
/** The time in which servers put back the elements of closed connections, although some messages are lost. */
const puttingBackMs = 6_000

export class TransactionClients {
  readonly workload: Transactions | Collections | Queues
  isStopped = false
  readonly #cluster: ProductionCluster
  readonly #random: Random
  #working = 0

  constructor(cluster: ProductionCluster, random: Random, kind: ProductionTuning['workload']) {
    this.#cluster = cluster
    this.#random = random
    const now = (): number => cluster.scheduler.events
    const context = { random, groupsInUse: 3, now, think: () => this.#think(), hasLongScripts: false }
    if (kind === 'queues') this.workload = new Queues({ random, nowMs: () => cluster.scheduler.nowMs })
    else this.workload = kind === 'collections' ? new Collections(context) : new Transactions(context)
  }

  get isIdle(): boolean {
    return this.#working === 0
  }

  start(count: number): void {
    const { workload } = this
    const clients = Array.from({ length: count }, () =>
      this.#work(
        () => this.isStopped,
        (connection) => workload.perform(connection)
      )
    )
    if (workload instanceof Queues) void this.#settle(workload, clients)
  }

  async #settle(queues: Queues, clients: readonly Promise<void>[]): Promise<void> {
    this.#working++
    await Promise.all(clients)
    await this.#pass(puttingBackMs)
    queues.settled()
    this.#working--
  }

  /** Reads every group once. */
  readAll(): void {
    const { groupCount } = this.workload
    let group = 0
    void this.#work(
      () => group === groupCount,
      async (connection) => {
        const isRead = await this.workload.read(connection, group)
        if (isRead) group++
        return isRead
      }
    )
  }

  async #work(isDone: () => boolean, perform: (connection: ClientConnection) => Promise<boolean>): Promise<void> {
    this.#working++
    while (!isDone()) {
      await this.#pass(reconnectMs)
      const node = pickOf(this.#cluster.nodes, this.#random.next())
      const connection = node?.isPaused === false ? node.server?.connect() : undefined
      if (node === undefined || connection === undefined) continue
      const client = this.#clientOf(node, connection)
      while (!isDone() && (await perform(client))) await this.#think()
      node.operate(() => connection.destroy())
    }
    this.#working--
  }

  #clientOf(node: ProductionNode, connection: MemoryConnection): ClientConnection {
    const { scheduler, network, trace } = this.#cluster
    const { server } = node
    return {
      hasServerEnded: () => node.server !== server,
      ask: (requests, withinMs = timeoutMs) =>
        new Promise((resolve) => {
          let isAnswered = false
          const onClose = (): void => resolve(undefined)
          // A paused process that ends drops its input, and never answers it.
          if (this.workload instanceof Queues) connection.once('close', onClose)
          // An element must not get lost in a reply that is on its way, so such a client reads to the end of its connection.
          const close = (): void => node.operate(() => isAnswered || connection.destroy())
          scheduler.after(withinMs, this.workload instanceof Queues ? close : () => resolve(undefined))
          const send = (): void =>
            connection.ask(requests, (replies) => {
              isAnswered = true
              connection.off('close', onClose)
              trace.note('replies', node.id, replies?.length ?? 0)
              scheduler.after(network.delayMs(), () => resolve(replies))
            })
          scheduler.after(network.delayMs(), () => (connection.destroyed ? send() : node.operate(send)))
        })
    }
  }

  #think(): Promise<void> {
    return this.#pass(this.#random.between(1, thinkMsMax))
  }

  #pass(ms: number): Promise<void> {
    return new Promise((resolve) => this.#cluster.scheduler.after(ms, resolve))
  }
}
