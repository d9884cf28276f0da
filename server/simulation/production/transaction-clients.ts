// TransactionClients: run the workload of transactions.ts or collections.ts on the servers of all nodes, over the virtual
// network. A client stays with its node until an operation fails, and then takes any other.
import { Collections } from '../collections.ts'
import { pickOf, type Random } from '../random.ts'
import { type ClientConnection, Transactions } from '../transactions.ts'
import type { ProductionCluster } from './cluster.ts'
import type { ProductionNode } from './node.ts'
import type { MemoryConnection } from './served.ts'

const thinkMsMax = 20
const timeoutMs = 1_500
const reconnectMs = 50

export class TransactionClients {
  readonly workload: Transactions | Collections
  isStopped = false
  readonly #cluster: ProductionCluster
  readonly #random: Random
  #working = 0

  constructor(cluster: ProductionCluster, random: Random, usesCollections: boolean) {
    this.#cluster = cluster
    this.#random = random
    const now = (): number => cluster.scheduler.events
    const context = { random, groupsInUse: 3, now, think: () => this.#think(), hasLongScripts: false }
    this.workload = usesCollections ? new Collections(context) : new Transactions(context)
  }

  get isIdle(): boolean {
    return this.#working === 0
  }

  start(count: number): void {
    for (let i = 0; i < count; i++)
      void this.#work(
        () => this.isStopped,
        (connection) => this.workload.perform(connection)
      )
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
    return {
      ask: (requests) =>
        new Promise((resolve) => {
          scheduler.after(timeoutMs, () => resolve(undefined))
          const send = (): void =>
            connection.ask(requests, (replies) => {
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
