// Connection: one socket of a client to a server, after its handshake.

import type { Socket } from 'node:net'
import { noBytes, onAbort, permissionFault } from '../../lib/internal/base.ts'
import { lookupCause } from '../../lib/internal/names.ts'
import { endpointText } from '../base/net/addresses.ts'
import { withKeepAlive } from '../base/net/keep-alive.ts'
import { lacksCommand, wasNotExecuted } from '../base/protocol/not-executed.ts'
import { ReplyError, type ReplyValue } from '../base/protocol/resp-replies.ts'
import { encodeRequest, type RequestArgument } from '../base/protocol/resp-requests.ts'
import { Call, failedTargets } from './call.ts'
import { Channel, ChannelError, type EndReason } from './channel.ts'
import { type Target, unshardedId } from './endpoints.ts'
import { ClientError, errorOfReply } from './errors.ts'
import { followsLeader, type Settings } from './options.ts'

export interface ConnectionEvents {
  /** Replies arrived, so there may be room for more requests. */
  onReply(): void
  /** Called with each reply after the handshake. It has to settle the call, or send it again. */
  onAnswer(call: Call, reply: ReplyValue): void
  /** Calls are unanswered, and the server has been silent for `checkAfterMs`. It is repeated after that time. */
  onQuiet?(): void
  /** The connection ended. `unanswered` are the calls without a reply, in the order in which they were sent. */
  onEnd(unanswered: readonly Call[], error: ClientError): void
}

/** Time limit for the server to close its side after this side was closed. */
const lingerMs = 1_000

/** Takes the place of MULTI and of each command of a transaction, whose call has all the bytes. */
const queued = new Call(noBytes, false)

const shardErrors: ReadonlySet<string> = new Set(['MOVED', 'TRYAGAIN', 'CROSSSLOT'])

/**
 * Whether the reply means something else if the server belongs to a shard, which executes DELRANGE only for its own
 * slots.
 */
function dependsOnShards({ session, request }: Call, reply: ReplyValue): boolean {
  const inner: unknown = session !== undefined && Array.isArray(reply) ? reply[0] : reply
  if (inner instanceof ReplyError) return shardErrors.has(inner.code)
  return request[5] === 0x38 && request.toString('latin1', 0, 16) === '*3\r\n$8\r\nDELRANGE'
}

/**
 * The first refusal within a transaction says more than the reply to EXEC. If the server has discarded the transaction
 * because of its content, the result is EXECABORT, followed by that refusal.
 */
function replyOfTransaction(refusal: ReplyError, end: ReplyValue): ReplyError {
  const isDiscarded = end instanceof ReplyError && end.code === 'EXECABORT' && !wasNotExecuted(refusal.code)
  return isDiscarded ? new ReplyError(`EXECABORT ${refusal.code} ${refusal.message}`) : refusal
}

export class Connection {
  readonly #socket: Socket
  readonly #channel: Channel<Call>
  readonly #settings: Settings
  readonly #target: Target
  #events: ConnectionEvents | undefined
  #end: ClientError | undefined
  #shardId = unshardedId
  /** A repeated HELLO, which tells whether the server has become a shard, and the replies that wait for it. */
  #probe: { readonly hello: Call; readonly held: (readonly [Call, ReplyValue])[] } | undefined
  /** The first refusal within the transaction that is being answered. See `replyOfTransaction`. */
  #refusal: ReplyError | undefined
  /** Number of the requests without a reply that are not reads. */
  unansweredWrites = 0
  /** A server without RESP3 has no client sessions either. */
  isResp3 = false
  /** Whether the server was the leader at the handshake. */
  wasLeader = false

  private constructor(settings: Settings, target: Target) {
    this.#settings = settings
    this.#target = target
    const { environment, silenceMs, checkAfterMs, valueBytesMax } = settings
    this.#socket = withKeepAlive(environment.dial(target))
    this.#channel = new Channel(this.#socket, {
      clock: environment,
      silenceMs,
      quiet: followsLeader(settings) ? { afterMs: checkAfterMs, call: () => this.#events?.onQuiet?.() } : undefined,
      valueBytesMax,
      onReply: (call, reply) => this.#receive(call, reply),
      onReplies: () => this.#events?.onReply(),
      onEnd: (unanswered, reason) => this.#finish(unanswered, reason)
    })
  }

  /** Rejects with a ClientError: UNREACHABLE, DENIED or PROTOCOL. */
  static async open(
    settings: Settings,
    target: Target,
    events: ConnectionEvents,
    signal?: AbortSignal
  ): Promise<Connection> {
    const connection = new Connection(settings, target)
    const { connectTimeoutMs, environment } = settings
    const release = environment.after(connectTimeoutMs, () =>
      connection.destroy(unreachable(target, lookupCause(target.host) ?? `not within ${connectTimeoutMs} ms`))
    )
    const stopListening =
      signal && onAbort(signal, () => connection.destroy(unreachable(target, 'another server has answered first')))
    try {
      await connection.#connected()
      await connection.#shakeHands()
      if (settings.database) await connection.#select(settings.database)
      if (connection.#end !== undefined) throw connection.#end
      if (settings.shard !== undefined && settings.shard.id !== connection.#shardId)
        throw unreachable(target, 'it does not belong to the shard that the map names')
    } catch (error) {
      const cause = connection.#end ?? error
      connection.destroy(cause instanceof ClientError ? cause : unreachable(target, String(cause), cause))
      if (connection.#end !== undefined) failedTargets.set(connection.#end, target)
      throw connection.#end
    } finally {
      release()
      stopListening?.()
    }
    connection.#events = events
    return connection
  }

  get isOpen(): boolean {
    return this.#channel.isOpen
  }

  get isSharded(): boolean {
    return this.#shardId !== unshardedId
  }

  get isProbing(): boolean {
    return this.#probe !== undefined
  }

  get target(): Target {
    return this.#target
  }

  get unanswered(): number {
    return this.#channel.unanswered
  }

  /** Whether there are requests without a reply, and all are reads that were given up. */
  get isAbandoned(): boolean {
    if (this.unanswered === 0 || this.unansweredWrites > 0) return false
    return this.#channel.everyUnanswered(({ state }) => state === 'settled')
  }

  /** Whether requests are buffered for the write at the end of this turn. */
  get isWriting(): boolean {
    return this.#channel.isWriting
  }

  /** Size of the requests without a reply. */
  get unansweredBytes(): number {
    return this.#channel.unansweredBytes
  }

  /** REQUIRES: isOpen. */
  send(call: Call): void {
    call.state = 'sent'
    call.target = this.#target
    if (!call.isRead) this.unansweredWrites++
    for (let left = call.queuedCount; left > 0; left--) this.#channel.send(queued)
    this.#channel.send(call)
  }

  /** Asks whether the server has become a shard, unless that is known, impossible or being asked. */
  probe(): void {
    if (this.isSharded || !this.isResp3 || !this.isOpen || this.isProbing) return
    this.#probe = { hello: new Call(encodeRequest(['HELLO', 3]), true), held: [] }
    this.send(this.#probe.hello)
  }

  /** Closes the connection after everything that was sent is answered. Idempotent. */
  close(): Promise<void> {
    return this.#channel.close(lingerMs)
  }

  destroy(error: ClientError): void {
    this.#channel.destroy(error)
  }

  #connected(): Promise<void> {
    return new Promise((resolve, reject) => {
      this.#socket.once(this.#target.tls === undefined ? 'connect' : 'secureConnect', () => resolve())
      this.#socket.once('close', () => reject(this.#end))
    })
  }

  async #shakeHands(): Promise<void> {
    const { user, password, name } = this.#settings
    const auth = password === undefined ? [] : ['AUTH', user, password]
    const setName = name === '' ? [] : ['SETNAME', name]
    const greeted = this.#ask(['HELLO', 3, ...auth, ...setName])
    // With this capability a follower names the leader in its refusals. Servers that do not know it answer with an
    // error, which is ignored.
    const capable = followsLeader(this.#settings) ? this.#ask(['CLIENT', 'CAPA', 'redirect']) : undefined
    // A server that refuses HELLO may close the connection. Its reply says more than the lost connection does.
    capable?.catch(() => undefined)
    const hello = await greeted
    if (!(hello instanceof ReplyError)) {
      await capable
      this.#greetedBy(hello)
      return
    }
    const isOld = hello.code === 'NOPROTO' || lacksCommand(hello.code, hello.message)
    if (!isOld) throw errorOfReply(hello)
    if (password !== undefined) {
      const authenticated = await this.#ask(['AUTH', user, password])
      if (authenticated instanceof ReplyError) throw errorOfReply(authenticated)
    }
    // The reply is ignored: not every server supports connection names.
    if (name !== '') await this.#ask(['CLIENT', 'SETNAME', name])
  }

  async #select(database: number): Promise<void> {
    const reply = await this.#ask(['SELECT', database])
    if (reply instanceof ReplyError) throw errorOfReply(reply)
  }

  /** Sends a request of the handshake. The promise resolves with the reply, even if that is an error. */
  #ask(args: readonly RequestArgument[]): Promise<ReplyValue> {
    const call = new Call(encodeRequest(args), false)
    this.send(call)
    return call.promise
  }

  #greetedBy(hello: ReplyValue): void {
    for (const [field, value] of hello instanceof Map ? hello : []) {
      if (String(field) === 'proto') this.isResp3 = value === 3
      if (String(field) === 'role') this.wasLeader = String(value) === 'master'
      if (String(field) === 'shard') this.#shardId = String(value)
    }
    if (this.isSharded) this.#settings.onShard?.(this.#shardId, this.#target)
  }

  #receive(call: Call, received: ReplyValue): void {
    if (call === queued) {
      if (received instanceof ReplyError) this.#refusal ??= received
      return
    }
    const reply = this.#refusal === undefined ? received : replyOfTransaction(this.#refusal, received)
    this.#refusal = undefined
    if (call === this.#probe?.hello) {
      this.#greetedBy(reply)
      this.#endProbe()
      return
    }
    const isUnclear = !this.isSharded && dependsOnShards(call, reply)
    if (isUnclear) this.probe()
    if (this.#probe !== undefined && (isUnclear || this.#probe.held.length > 0)) this.#probe.held.push([call, reply])
    else this.#answer(call, reply)
  }

  #endProbe(): void {
    const held = this.#probe?.held ?? []
    this.#probe = undefined
    for (const [call, reply] of held) this.#answer(call, reply)
  }

  #answer(call: Call, reply: ReplyValue): void {
    if (!call.isRead) this.unansweredWrites--
    if (this.#events !== undefined) this.#events.onAnswer(call, reply)
    else call.resolve(reply)
  }

  #finish(sent: readonly Call[], reason: EndReason): void {
    // The replies that are held cannot be interpreted, so they count as lost.
    const { hello, held = [] } = this.#probe ?? {}
    const unanswered = [...held.map(([call]) => call), ...sent.filter((call) => call !== hello && call !== queued)]
    const error = clientErrorOf(reason, this.#target)
    this.#end = error
    if (this.#events === undefined) for (const call of unanswered) call.reject(error)
    else this.#events.onEnd(unanswered, error)
  }
}

function clientErrorOf(reason: EndReason, target: Target): ClientError {
  if (reason instanceof ClientError) return reason
  if (reason instanceof ReplyError) return errorOfReply(reason)
  if (reason instanceof ChannelError && reason.code === 'ERR_PROTOCOL')
    return new ClientError('PROTOCOL', reason.message, { cause: reason.cause })
  return unreachable(target, permissionFault(reason, 'it')?.slice(0, -1) ?? reason.message, reason)
}

export function unreachable(target: Target, why: string, cause?: unknown): ClientError {
  const error = new ClientError('UNREACHABLE', `No connection to ${endpointText(target)}: ${why}.`, { cause })
  failedTargets.set(error, target)
  return error
}
