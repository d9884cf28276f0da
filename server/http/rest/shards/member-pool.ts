// MemberPool: connections to the members of other shards. They log in with the credentials of a token, and only
// requests with that token use them again. The router sends them no command that leaves state in a connection.
import type { Socket } from 'node:net'
import type { SecureContextOptions } from 'node:tls'
import { endpointText } from '../../../base/net/addresses.ts'
import { ReplyError } from '../../../base/protocol/resp-replies.ts'
import type { ShardMember } from '../../../base/topology/shards/map.ts'
import { realEnvironment } from '../../../client/environment.ts'
import type { Credentials } from '../../clients.ts'
import type { Share } from '../budget.ts'
import { RespConnection } from '../resp-connection.ts'
import { type Ask, isError } from '../runner.ts'

/** The request that uses a connection. */
export interface Borrower {
  readonly credentials: Credentials | undefined
  readonly share: Share
  readonly signal: AbortSignal
}

interface Idle {
  readonly key: string
  readonly connection: RespConnection
  readonly timer: NodeJS.Timeout
}

const loginMs = 3_000
const idleMs = 5_000
const idleMax = 128

export class MemberPool {
  readonly #certificates: () => SecureContextOptions | undefined
  readonly #open = new Set<RespConnection>()
  readonly #idle = new Set<Idle>()
  readonly #probes = new MemberProbes((member) => this.#dial(member))
  #isClosed = false

  constructor(certificates: () => SecureContextOptions | undefined) {
    this.#certificates = certificates
  }

  /** Lends `work` a connection. Returns an error instead of calling it if the login fails. */
  async use<Result>(
    member: ShardMember,
    borrower: Borrower,
    work: (ask: Ask) => Promise<Result>
  ): Promise<Result | ReplyError> {
    const { credentials, share, signal } = borrower
    if (this.#isClosed || signal.aborted) return new ReplyError('ERR the request has ended before this command ran')
    const key = `${endpointText(member)} ${credentials?.user} ${credentials?.password.toString('hex')}`
    const idle = this.#take(key)
    const connection = idle ?? this.#connect(member)
    const close = (): void => connection.close()
    let isReusable = false
    signal.addEventListener('abort', close)
    const stopProbing = this.#probes.onSilence(member, close)
    try {
      const refusal = idle === undefined ? await greet(connection, member, borrower) : undefined
      if (refusal !== undefined) return refusal
      const result = await work((commands) => connection.ask(commands, share))
      // A failed transaction may still be open, and a user that was removed and added again needs a new login.
      isReusable = !isError(result) && !(Array.isArray(result) && isError(result[0]) && result[0].code === 'NOAUTH')
      return result
    } finally {
      stopProbing()
      signal.removeEventListener('abort', close)
      if (isReusable && connection.isOpen && this.#idle.size < idleMax) this.#keep(key, connection)
      else close()
    }
  }

  close(): void {
    this.#isClosed = true
    for (const { timer } of this.#idle) clearTimeout(timer)
    for (const connection of this.#open) connection.close()
  }

  #dial({ host, port, tls }: ShardMember): Socket {
    return realEnvironment.dial({ host, port, tls: tls ? { ...this.#certificates() } : undefined })
  }

  #connect(member: ShardMember): RespConnection {
    const socket = this.#dial(member)
    const connection = new RespConnection(socket.setNoDelay(true).setKeepAlive(true, idleMs))
    this.#open.add(connection)
    socket.once('close', () => this.#open.delete(connection))
    return connection
  }

  #take(key: string): RespConnection | undefined {
    const idle = [...this.#idle].findLast((each) => each.key === key && each.connection.isOpen)
    if (idle === undefined) return undefined
    this.#idle.delete(idle)
    clearTimeout(idle.timer)
    return idle.connection
  }

  #keep(key: string, connection: RespConnection): void {
    const expire = (): void => {
      this.#idle.delete(idle)
      connection.close()
    }
    const idle = { key, connection, timer: setTimeout(expire, idleMs) }
    this.#idle.add(idle)
  }
}

/**
 * Logs in on a new connection, or sends PING if there are no credentials. Returns an error if that fails. No command
 * has been sent by then, so a member that cannot be reached gives TRYAGAIN.
 */
async function greet(
  connection: RespConnection,
  member: ShardMember,
  { credentials, share }: Borrower
): Promise<ReplyError | undefined> {
  const words =
    credentials === undefined
      ? [Buffer.from('PING')]
      : [Buffer.from('AUTH'), Buffer.from(credentials.user), credentials.password]
  const timer = setTimeout(() => connection.close(), loginMs)
  const [reply] = await connection.ask([words], share).finally(() => clearTimeout(timer))
  if (!isError(reply)) return undefined
  const shard = `the shard at ${endpointText(member)}`
  if (reply.code === 'OUTCOME_UNKNOWN') return new ReplyError(`TRYAGAIN ${shard} cannot be reached`)
  return new ReplyError(`${reply.code} ${shard} refuses the login: ${reply.message}`)
}

/** The pause before the first probe, and between two probes. */
const pauseMs = 5_000
const answerMs = 10_000

interface Watch {
  readonly listeners: Set<() => void>
  timer?: NodeJS.Timeout
  socket?: Socket
}

/**
 * Ends the wait for a member that hangs. A command may block for any time, so it has no time limit. Instead, its member
 * has to answer PING on another connection. All requests that wait for a member share its probes.
 */
class MemberProbes {
  readonly #dial: (member: ShardMember) => Socket
  readonly #watches = new Map<string, Watch>()

  constructor(dial: (member: ShardMember) => Socket) {
    this.#dial = dial
  }

  /** Calls the listener if the member misses a probe, until the returned function is called. */
  onSilence(member: ShardMember, listener: () => void): () => void {
    const key = endpointText(member)
    const watch: Watch = this.#watches.get(key) ?? { listeners: new Set() }
    this.#watches.set(key, watch)
    watch.listeners.add(listener)
    watch.timer ??= setTimeout(() => this.#probe(member, watch), pauseMs)
    return () => {
      watch.listeners.delete(listener)
      if (watch.listeners.size > 0) return
      this.#watches.delete(key)
      clearTimeout(watch.timer)
      watch.socket?.destroy()
    }
  }

  /**
   * Sends PING on a new connection. Any reply counts as an answer, even an error. After a refused connection it waits
   * the whole time too, so that a stopping member can finish its commands.
   */
  #probe(member: ShardMember, watch: Watch): void {
    const socket = this.#dial(member)
    const finish = (): void => {
      socket.destroy()
      clearTimeout(watch.timer)
      watch.timer = setTimeout(() => this.#probe(member, watch), pauseMs)
    }
    watch.socket = socket.on('error', () => {}).once('data', finish)
    watch.timer = setTimeout(() => {
      finish()
      for (const listener of watch.listeners) listener()
    }, answerMs)
    socket.write('*1\r\n$4\r\nPING\r\n')
  }
}
