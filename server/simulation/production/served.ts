// SimulatedServer: the production server of one process of a node, on connections in memory. Requests pass the codec, the
// commands and the forwarding to the leader as those of a socket do.
import { createHash } from 'node:crypto'
import { EventEmitter } from 'node:events'
import type { Clock } from '../../../lib/internal/base.ts'
import type { Connection } from '../../base/net/connection.ts'
import { ReplyParser, type ReplyValue } from '../../base/protocol/resp-replies.ts'
import { encodeRequest } from '../../base/protocol/resp-requests.ts'
import type { ServedShards } from '../../base/topology/shards/view.ts'
import type { ClusterMember } from '../../cluster/member/member.ts'
import { MemberView } from '../../cluster/member/view.ts'
import type { NodeId } from '../../cluster/raft/types.ts'
import { Server } from '../../start/server.ts'
import { hashText, Random } from '../random.ts'
import type { RequestWords } from '../transactions.ts'
import type { PeersContext } from './peers.ts'
import type { NodeSettings } from './settings.ts'

export interface ShardParts extends Pick<ServedShards, 'map' | 'calls' | 'start' | 'publish' | 'isDisplaced'> {
  close(): void
}

export interface ServerContext extends Pick<PeersContext, 'memberList' | 'isConnected'> {
  readonly id: NodeId
  readonly store: ClusterMember
  readonly quota: NodeSettings['quota']
  readonly nowMs: () => number
  /** Runs the task as an event of this process, unless it has ended. */
  readonly later: (ms: number, task: () => void) => void
  readonly sendPeerMessage: (to: NodeId, message: Buffer) => void
  /** The timers of the clock end with the process. */
  readonly startShard: (clock: Clock) => ShardParts | undefined
  readonly onFault: (error: unknown) => void
}

export class SimulatedServer {
  readonly view: MemberView
  readonly #shard: ShardParts | undefined
  readonly #server: Server
  readonly #connections = new Set<MemoryConnection>()

  constructor({
    id,
    store,
    quota,
    memberList,
    isConnected,
    nowMs,
    later,
    sendPeerMessage,
    startShard,
    onFault
  }: ServerContext) {
    const timer = (ms: number, call: () => void, repeats: boolean): (() => void) => {
      let isCancelled = false
      const fire = (): void => {
        if (isCancelled) return
        if (repeats) later(ms, fire)
        call()
      }
      later(Math.ceil(ms), fire)
      return () => {
        isCancelled = true
      }
    }
    const clock = {
      monotonicMs: nowMs,
      dateMs: nowMs,
      after: (ms: number, call: () => void) => timer(ms, call, false),
      everySecond: (call: () => void) => timer(1_000, call, true)
    }
    this.view = new MemberView({
      clusterId: 'lakes',
      ownId: id,
      members: () => memberList().members,
      memberList,
      states: store.states,
      status: () => store.raftStatus,
      applied: () => store.status().commitIndex,
      isConnected: (peer) => isConnected(id, peer),
      lastLeader: () => store.leadership.lastLeader,
      clock,
      tls: false,
      successors: () => store.successors(),
      transfer: (to) => store.handover.begin(to),
      sendPeerMessage: (to, message) => {
        if (!isConnected(id, to)) return false
        sendPeerMessage(to, Buffer.from(message))
        return true
      }
    })
    this.view.time = store.time
    store.cluster = this.view
    // The sessions of blocking pops store the run id, so it must not be random. Members accept only hexadecimal digits.
    const runId = createHash('sha1').update(`${id} ${nowMs()}`).digest('hex')
    this.#shard = startShard(clock)
    // The other parts serve only commands that no simulated client sends.
    const shards = this.#shard as unknown as ServedShards | undefined
    const numbers = new Random(hashText(runId))
    const environment = { ...quota, runId, clock, random: () => numbers.next() / 2 ** 32 }
    this.#server = Server.withoutListener({ ...environment, store, nodeId: id, shards, forwardsWrites: true, onFault })
  }

  connect(): MemoryConnection {
    const connection = new MemoryConnection()
    this.#connections.add(connection)
    connection.once('close', () => this.#connections.delete(connection))
    this.#server.accept(connection)
    return connection
  }

  /** Loads the Lua interpreter, which takes real time. No event of the simulation may run meanwhile. */
  async prepare(runPending: () => Promise<void>): Promise<void> {
    const connection = this.connect()
    let isDone = false
    connection.ask([['SCRIPT', 'LOAD', 'return']], () => {
      isDone = true
    })
    while (!isDone) await runPending()
    connection.destroy()
  }

  /** The process has ended. */
  end(): void {
    for (const connection of this.#connections) connection.destroy()
    this.#shard?.close()
    void this.#server.stop(0)
  }
}

/** The server's end of a connection. It takes all replies at once. */
export class MemoryConnection extends EventEmitter implements Connection {
  readonly remoteAddress = '127.0.0.1'
  readonly writableLength = 0
  readonly writableNeedDrain = false
  destroyed = false
  readonly #parser = new ReplyParser()
  #isPaused = false
  #asked:
    | {
        readonly count: number
        readonly replies: ReplyValue[]
        readonly respond: (replies: readonly ReplyValue[] | undefined) => void
      }
    | undefined

  /** Calls back with all replies, or with undefined when the connection ends. REQUIRES: the last call has its answer. */
  ask(requests: readonly RequestWords[], respond: (replies: readonly ReplyValue[] | undefined) => void): void {
    if (this.destroyed) {
      respond(undefined)
      return
    }
    this.#asked = { count: requests.length, replies: [], respond }
    this.emit('data', Buffer.concat(requests.map(encodeRequest)))
  }

  write(bytes: Uint8Array, done?: () => void): boolean {
    const asked = this.#asked
    asked?.replies.push(...this.#parser.push(Buffer.from(bytes)))
    if (done !== undefined) queueMicrotask(done)
    if (asked !== undefined && asked.replies.length >= asked.count) {
      this.#asked = undefined
      asked.respond(asked.replies)
    }
    return true
  }

  setKeepAlive(): void {}

  /** The client ends its side at once. */
  end(): void {
    this.destroy()
  }

  destroy(): void {
    if (this.destroyed) return
    this.destroyed = true
    this.#asked?.respond(undefined)
    this.#asked = undefined
    queueMicrotask(() => this.emit('close'))
  }

  pause(): void {
    this.#isPaused = true
  }

  resume(): void {
    this.#isPaused = false
  }

  isPaused(): boolean {
    return this.#isPaused
  }

  cork(): void {}

  uncork(): void {}

  setNoDelay(): void {}

  readonly setTimeout = (): void => {}
}
