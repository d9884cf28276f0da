// IoThread: the main thread's handle of one I/O thread, with the sockets that it has lent to it.
import { createRequire } from 'node:module'
import type { SecureContextOptions } from 'node:tls'
import { MessageChannel, type MessagePort, Worker } from 'node:worker_threads'
import type { Sharer } from '../connection.ts'
import type { ReactorConnection } from '../reactor-connection.ts'
import { Channel, channelMemory, type RecordReader } from './channel.ts'
import type { InputOrder } from './input-order.ts'
import { counted, type ThreadData, toMain, toThread } from './records.ts'
import { RemoteSocket, type SocketThread } from './remote-socket.ts'

export interface ThreadContext extends Pick<ThreadData, 'version' | 'reactors' | 'tls' | 'reading'> {
  readonly order: InputOrder
  readonly endedSharers: Set<Sharer>
  readonly share: SocketThread['share']
  onReport(kind: number, payload: Buffer): void
  /** The thread has ended without being asked to, and its connections are closed. */
  onFailure(thread: IoThread, error: unknown): void
  onFault(error: unknown): void
}

/** A turn leaves little garbage, and V8's default would take most of the thread's memory. */
const resourceLimits = { maxYoungGenerationSizeMb: 6 } as const

export class IoThread implements SocketThread, RecordReader {
  readonly order: InputOrder
  readonly counts: Float64Array = new Float64Array(new SharedArrayBuffer(8 * counted.length))
  readonly endedSharers: Set<Sharer>
  readonly share: SocketThread['share']
  socketCount = 0
  readonly #context: ThreadContext
  readonly #worker: Worker
  readonly #channel: Channel
  readonly #certificates: MessagePort
  readonly #exited: Promise<unknown>
  readonly #sockets: (RemoteSocket | undefined)[] = []
  readonly #freeIds: number[] = []
  readonly #written: RemoteSocket[] = []
  readonly #unseen: RemoteSocket[] = []
  /** The sockets that were open when the thread ended. The next round fails their connections. */
  #lost: RemoteSocket[] = []
  #isFlushPlanned = false
  #isClosing = false
  #hasExited = false

  constructor(context: ThreadContext) {
    const { order, version, reactors, tls, reading } = context
    const wakes = new MessageChannel()
    const renewals = new MessageChannel()
    const memory = channelMemory()
    const shared = { memory, counts: this.counts, mayHaveClosed: order.mayHaveClosed }
    const ports = { port: wakes.port2, certificates: renewals.port2 }
    this.order = order
    this.endedSharers = context.endedSharers
    this.share = context.share
    this.#context = context
    this.#worker = new Worker(createRequire(import.meta.url).resolve('#io-thread'), {
      name: 'varve-io',
      workerData: { ...shared, ...ports, version, reactors, tls, reading } satisfies ThreadData,
      transferList: Object.values(ports),
      execArgv: process.execArgv.filter((flag) => flag === '--enable-source-maps'),
      resourceLimits
    })
    this.#channel = new Channel(memory, wakes.port1, 0, order.plan)
    this.#certificates = renewals.port1
    let cause: unknown = new Error('It has exited.')
    this.#worker.on('error', (error) => {
      cause = error
    })
    this.#exited = new Promise((resolve) => this.#worker.once('exit', resolve)).then(() => this.#lose(cause))
  }

  get isReady(): boolean {
    return this.counts[counted.isReady] === 1
  }

  /** Returns undefined if the connection cannot be lent at present. */
  borrow(connection: ReactorConnection, isTls: boolean): RemoteSocket | undefined {
    const descriptor = connection.lend()
    if (descriptor === undefined) return undefined
    const id = this.#freeIds.pop() ?? this.#sockets.length
    const socket = new RemoteSocket(id, connection, this, connection.port)
    connection.port = this.#sockets[id] = socket
    this.socketCount++
    this.put(isTls ? toThread.openTls : toThread.openPlain, id, descriptor)
    return socket
  }

  renew(certificates: SecureContextOptions): void {
    this.#certificates.postMessage(certificates)
    this.put(toThread.renew, 0)
    this.flush()
  }

  put(kind: number, id: number, value = 0, payload?: Uint8Array): void {
    if (this.#hasExited) {
      if (kind === toThread.close) this.#release(id)
      return
    }
    this.#channel.put(kind, id, value, payload)
    this.#planFlush()
  }

  write(socket: RemoteSocket, bytes: Uint8Array): void {
    if (this.#hasExited) return
    this.#channel.putBytes(toThread.write, socket.id, bytes)
    if (!socket.isWritten) this.#written.push(socket)
    socket.isWritten = true
    this.#planFlush()
  }

  flush(): void {
    this.#channel.flush()
  }

  #planFlush(): void {
    if (this.#isFlushPlanned) return
    this.#isFlushPlanned = true
    process.nextTick(this.#endTurn)
  }

  readonly #endTurn = (): void => {
    for (const socket of this.#written) socket.offerLease()
    this.#written.length = 0
    this.#isFlushPlanned = false
    this.flush()
  }

  noteUnseen(socket: RemoteSocket): void {
    this.#unseen.push(socket)
  }

  showRequests(): void {
    for (const socket of this.#unseen) socket.showRequest()
    this.#unseen.length = 0
  }

  take(): void {
    this.#channel.take()
  }

  dispatch(): void {
    this.#channel.dispatch(this)
    if (this.#lost.length > 0) for (const socket of this.#lost.splice(0)) socket.fail()
  }

  record(kind: number, id: number, value: number, payload: Buffer): void {
    try {
      if (kind >= toMain.report) this.#context.onReport(kind, payload)
      else if (kind === toMain.closed) this.#release(id)
      else if (kind === toMain.fault) this.#context.onFault(new Error(`An I/O thread has a fault: ${payload}`))
      else this.#sockets[id]?.record(kind, value, payload)
    } catch (error) {
      if (kind < toMain.report && kind !== toMain.fault) this.#sockets[id]?.fail()
      this.#context.onFault(error)
    }
  }

  #release(id: number): void {
    const socket = this.#sockets[id]
    if (socket === undefined) return
    this.#sockets[id] = undefined
    this.#freeIds.push(id)
    this.socketCount--
    socket.release()
  }

  /** The requests that the thread has passed on still run, like those of any closed connection. */
  #lose(cause: unknown): void {
    if (this.#isClosing) return
    this.#hasExited = true
    const all = this.#sockets.filter((socket) => socket !== undefined)
    this.#lost = all.filter(({ isDestroyed }) => !isDestroyed)
    for (const { id, isDestroyed } of all) if (isDestroyed) this.#release(id)
    this.order.run()
    this.#context.onFailure(this, cause)
  }

  /** REQUIRES: it has no sockets. */
  async close(): Promise<void> {
    this.#isClosing = true
    this.put(toThread.exit, 0)
    await this.#exited
  }
}
