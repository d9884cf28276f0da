// TransactionClients: run a workload such as that of transactions.ts, collections.ts or queues.ts on simulated servers. A
// client keeps its connection until an operation fails, and then opens another.
import { Queues } from '../queues.ts'
import type { Random } from '../random.ts'
import { type Phase, until } from '../runner.ts'
import type { Scheduler } from '../scheduler.ts'
import type { Workload } from '../transactions.ts'

export interface ClientsContext<Connection> {
  readonly scheduler: Scheduler
  readonly random: Random
  readonly thinkMsMax: number
  /** Returns undefined if the connection is refused. */
  readonly connect: () => Connection | undefined
}

const reconnectMs = 50
/** The time in which servers put back the elements of closed connections, although some messages are lost. */
const puttingBackMs = 6_000

export class TransactionClients<Connection extends { close(): void }> {
  readonly workload: Workload<Connection>
  isStopped = false
  readonly #context: ClientsContext<Connection>
  #working = 0
  /** The number of objects that `readAll` has not read yet. */
  #unread = 0

  constructor(workload: Workload<Connection>, context: ClientsContext<Connection>) {
    this.workload = workload
    this.#context = context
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
    if (workload instanceof Queues) void this.#awaitPutBacks(workload, clients)
  }

  async #awaitPutBacks(queues: Queues, clients: readonly Promise<void>[]): Promise<void> {
    this.#working++
    await Promise.all(clients)
    await this.#context.scheduler.pass(puttingBackMs)
    queues.countLosable()
    this.#working--
  }

  readAll(): void {
    const { objectCount } = this.workload
    this.#unread = objectCount
    void this.#work(
      () => this.#unread === 0,
      async (connection) => {
        const isRead = await this.workload.read(connection, objectCount - this.#unread)
        if (isRead) this.#unread--
        return isRead
      }
    )
  }

  /** Waits for `readAll`. A long run has thousands of objects, so each read has a time limit of its own. */
  *untilAllRead(): Generator<Phase> {
    while (this.#unread > 0) {
      const unread = this.#unread
      yield until('a last read of an object', () => this.#unread < unread)
    }
  }

  think(): Promise<void> {
    const { scheduler, random, thinkMsMax } = this.#context
    return scheduler.pass(random.between(1, thinkMsMax))
  }

  async #work(isDone: () => boolean, perform: (connection: Connection) => Promise<boolean>): Promise<void> {
    const { scheduler, connect } = this.#context
    this.#working++
    while (!isDone()) {
      await scheduler.pass(reconnectMs)
      const connection = connect()
      if (connection === undefined) continue
      while (!isDone() && (await perform(connection))) await this.think()
      connection.close()
    }
    this.#working--
  }
}
