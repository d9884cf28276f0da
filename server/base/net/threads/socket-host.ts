// SocketHost: the work of an I/O thread. It serves the sockets that the main thread has lent to it, and lets its reader
// answer the input of those that have a lease.
import { EventEmitter } from 'node:events'
import type { Socket } from 'node:net'
import { performance } from 'node:perf_hooks'
import type { SecureContextOptions } from 'node:tls'
import { receiveMessageOnPort } from 'node:worker_threads'
import native from '#native'
import { noop } from '../../../../lib/internal/base.ts'
import { Reactor } from '../reactor.ts'
import { TlsAcceptor } from '../tls.ts'
import { Channel, payloadBytesMax, type RecordReader } from './channel.ts'
import { type Host, HostedSocket } from './hosted-socket.ts'
import { socketOn } from './lent-socket.ts'
import { counted, type ThreadData, type ThreadTls, toMain, toThread } from './records.ts'

export interface Input<Profile> {
  readonly kept: Buffer | undefined
  readonly profile: Profile | undefined
}

export interface Answer {
  /** Undefined for a single write, which the main thread may run with those of other connections. */
  readonly reply: Buffer | undefined
  /** The number of the last command. */
  readonly command: number
}

/** Sends a record to the main thread. */
export type Report = (kind: number, payload: Uint8Array) => void

/** Answers requests on an I/O thread. */
export interface Reader<Profile> {
  profileOf(number: number, bytes: Buffer): Profile
  /** An input without an answer goes to the main thread as a whole. */
  answer(inputs: readonly Input<Profile>[], mayRead: boolean, report: Report): (Answer | undefined)[]
}

const cpuReadingMs = 100

/** The socket beneath a TLS socket, or a plain one itself. Addresses would not do, because a reset socket has none. */
const beneathOf = (socket: Socket): Socket => (socket as { _parent?: Socket | null })._parent ?? socket

export class SocketHost<Profile> implements Host<Profile>, RecordReader {
  readonly #data: ThreadData
  readonly #reader: Reader<Profile> | undefined
  readonly #channel: Channel
  readonly #reactor: Reactor
  readonly #tls: TlsAcceptor | undefined
  readonly #renewals = new EventEmitter<{ renew: [SecureContextOptions] }>()
  readonly #sockets: (HostedSocket<Profile> | undefined)[] = []
  readonly #bySocketBeneath = new WeakMap<Socket, HostedSocket<Profile>>()
  readonly #exit = Promise.withResolvers<void>()
  #keeping: HostedSocket<Profile>[] = []
  #isPlanned = false
  #cpuReadMs = Number.NEGATIVE_INFINITY

  private constructor(data: ThreadData, reader: Reader<Profile> | undefined) {
    this.#data = data
    this.#reader = reader
    this.#channel = new Channel(data.memory, data.port, 1, () => this.#receive())
    this.#channel.reuseSlab()
    this.#reactor = Reactor.withoutListener((error) => this.reportFault(error))
    this.#tls = data.tls && this.#acceptorOf(data.tls)
  }

  /** Resolves when the main thread has told it to exit. */
  static run<Profile>(data: ThreadData, reader: Reader<Profile> | undefined): Promise<void> {
    const host = new SocketHost(data, reader)
    data.counts[counted.isReady] = 1
    host.#receive()
    return host.#exit.promise
  }

  #acceptorOf({ mode = 'require', clientAuth, handshakeMs, certificates }: ThreadTls): TlsAcceptor {
    const onChange = (listener: (renewed: SecureContextOptions) => void): (() => void) => {
      this.#renewals.on('renew', listener)
      return noop
    }
    const serve = (secure: Socket): void => {
      const socket = this.#bySocketBeneath.get(beneathOf(secure)) as HostedSocket<Profile>
      this.put(toMain.secure, socket.id)
      socket.serve(secure)
    }
    return new TlsAcceptor(
      { clientAuth, files: { current: certificates, onChange } },
      { handshakeMs, onSecure: serve, onPlain: mode === 'require' ? undefined : serve }
    )
  }

  put(kind: number, id: number, value = 0): void {
    this.#channel.put(kind, id, value)
    this.#plan()
  }

  pass(id: number, chunk: Buffer, command?: number): void {
    this.#count(counted.reads, 1)
    if (command === undefined) this.#channel.putBytes(toMain.data, id, chunk)
    else this.#channel.put(toMain.shared, id, command, chunk)
    this.#plan()
  }

  keep(socket: HostedSocket<Profile>): void {
    this.#keeping.push(socket)
    this.#plan()
  }

  reportFault(error: unknown): void {
    const text = error instanceof Error ? (error.stack ?? error.message) : String(error)
    this.#channel.put(toMain.fault, 0, 0, Buffer.from(text).subarray(0, payloadBytesMax))
    this.#plan()
  }

  #count(at: number, count: number): void {
    const { counts } = this.#data
    counts[at] = (counts[at] as number) + count
  }

  #plan(): void {
    if (this.#isPlanned) return
    this.#isPlanned = true
    setImmediate(this.#endTurn)
  }

  #receive(): void {
    this.#channel.take()
    this.#channel.dispatch(this)
  }

  readonly #endTurn = (): void => {
    if (this.#keeping.length > 0) {
      // The flush lets the main thread work meanwhile. Its records may close a connection that has a lease.
      this.#channel.flush()
      this.#receive()
      this.#answer()
    }
    this.#isPlanned = false
    this.#channel.flush()
    const nowMs = performance.now()
    if (nowMs - this.#cpuReadMs < cpuReadingMs) return
    const { user, system } = process.threadCpuUsage()
    this.#cpuReadMs = nowMs
    this.#data.counts[counted.cpuMicros] = user + system
  }

  #answer(): void {
    const sockets = this.#keeping
    this.#keeping = []
    const { reactors, mayHaveClosed } = this.#data
    const isInOrder = !reactors.some((one) => native.hasEvents(one)) && Atomics.load(mayHaveClosed, 0) === 0
    // No window bounds the reports of reads, which pile up while the main thread stands still.
    const answers = this.#reader?.answer(sockets, isInOrder && !this.#channel.isFull, this.#report) ?? []
    for (let i = 0; i < sockets.length; i++) {
      const socket = sockets[i] as HostedSocket<Profile>
      const answer = answers[i]
      if (answer?.reply === undefined) socket.passKept(answer?.command)
      else this.#channel.putQuietly(toMain.answered, socket.id, answer.command)
    }
    // A client that has its reply finds its request in the statistics.
    this.#channel.flush()
    for (let i = 0; i < sockets.length; i++) {
      const reply = answers[i]?.reply
      if (reply === undefined) continue
      this.#count(counted.reads, 1)
      this.#count(counted.sends, 1)
      sockets[i]?.answer(reply)
    }
  }

  readonly #report = (kind: number, payload: Uint8Array): void => this.#channel.putQuietly(kind, 0, 0, payload)

  record(kind: number, id: number, value: number, payload: Buffer): void {
    const socket = this.#sockets[id] as HostedSocket<Profile>
    if (kind === toThread.write || kind === toThread.answer) {
      this.#count(counted.sends, 1)
      socket.write(payload)
      if (kind === toThread.answer) socket.noteTaken(value, true)
    } else if (kind === toThread.lease || kind === toThread.taken) socket.noteTaken(value, kind === toThread.lease)
    else if (kind === toThread.profile) socket.profile = this.#reader?.profileOf(value, payload)
    else if (kind === toThread.openPlain || kind === toThread.openTls) this.#open(id, value, kind === toThread.openTls)
    else if (kind === toThread.recall) socket.recall()
    else if (kind === toThread.finish) socket.finish()
    else if (kind === toThread.close) {
      this.#sockets[id] = undefined
      socket.close()
    } else if (kind === toThread.renew)
      this.#renewals.emit('renew', receiveMessageOnPort(this.#data.certificates)?.message)
    else if (kind === toThread.exit) this.#exit.resolve()
  }

  #open(id: number, descriptor: number, isTls: boolean): void {
    const socket = new HostedSocket(id, this)
    this.#sockets[id] = socket
    try {
      if (isTls) this.#beginHandshake(socket, socketOn(descriptor))
      else socket.serve(this.#reactor.borrow(descriptor))
    } catch (error) {
      socket.fail()
      this.reportFault(error)
    }
  }

  #beginHandshake(socket: HostedSocket<Profile>, beneath: Socket): void {
    socket.expect(beneath)
    this.#bySocketBeneath.set(beneath, socket)
    this.#tls?.accept(beneath)
  }
}
