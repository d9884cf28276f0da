// RestApi: serves the REST protocol of Upstash, which docs/server/http.md describes.
//
//   token ─▶ path and body ─▶ a connection within the process ─▶ admit, execute ─▶ JSON or events
//
// 1. Each request has a new connection, so it leaves no state for another.
// 2. No body is kept before its token is accepted.
// 3. Clients repeat a request whose HTTP connection breaks, even a write. So a failure gets a response, also if its
//    outcome is unknown or the server stops.
// 4. Reads whose replies find no room are dropped and repeated. If they waited in their connection, they would hold the
//    server's memory for replies, which the requests ahead of them need to finish. Other commands have to wait there.
import { once } from 'node:events'
import type { IncomingMessage, ServerResponse } from 'node:http'
import { type SecureContextOptions, TLSSocket } from 'node:tls'
import { Registry } from '../../../lib/internal/base.ts'
import type { Connection } from '../../base/net/connection.ts'
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { Identity } from '../../core/auth/users.ts'
import type { Caller, ServerView } from '../../core/commands/base/caller.ts'
import { HttpError } from '../answer.ts'
import { connectAs } from '../clients.ts'
import { Budget, NoRoom, Share } from './budget.ts'
import { allOnlyRead, mayBlock } from './commands.ts'
import { streamEvents } from './events.ts'
import { type Encoding, outcomeJson, outcomesJson } from './json-replies.ts'
import { bodyBytesMax, replyBytesMax } from './limits.ts'
import { Pacer } from './pacer.ts'
import { bodyOf, type RestRequest, readRequest, type Words } from './request.ts'
import { RespConnection } from './resp-connection.ts'
import { refuse, send, setHead } from './response.ts'
import { type Ask, isError, type Runner, runnerOn } from './runner.ts'
import { MemberPool } from './shards/member-pool.ts'
import { ShardRouter } from './shards/router.ts'
import type { Bearer, RestTokens } from './tokens.ts'

export interface RestOptions {
  readonly server: {
    readonly view: ServerView
    readonly isStopping: boolean
    readonly certificates: SecureContextOptions | undefined
    accept(socket: Connection, socketPath: undefined, identity: Identity): Caller | undefined
  }
  readonly tokens: RestTokens
  readonly needsTls: boolean
  readonly forwardsWrites: boolean
  /** `cluster.reads` is `local`. */
  readonly hasStaleReads: boolean
}

/** A request whose token is accepted. */
interface Call {
  readonly request: IncomingMessage
  readonly response: ServerResponse
  readonly bearer: Bearer
  readonly input: Share
  readonly output: Share
  readonly end: () => void
  readonly hasEnded: () => boolean
  /** Its latest connection. */
  connection: RespConnection | undefined
  caller: Caller | undefined
  /** Only for shards, because a signal costs more than a short command. */
  ending: AbortController | undefined
}

type Commands = Exclude<RestRequest, { kind: 'events' }>

/** A waiting body is refused before Node.js closes its connection, which it does after a minute. */
const bodyWaitTicksMax = 50
const closeMs = 1_000
/** A request whose token is revoked has this time for its reply. It may be the one that has changed the password. */
const revokedMs = 200
const waitingMax = 64
const mayHaveRun = 'The commands may have run.'
const longBody = `The body is longer than ${bodyBytesMax / 2 ** 20} MiB. Divide it, or use the Redis protocol.`
const longReply = `The replies are longer than ${replyBytesMax / 2 ** 20} MiB. Read less at a time. ${mayHaveRun}`
const unavailableCodes = ['OUTCOME_UNKNOWN', 'TRYAGAIN', 'CLUSTERDOWN']
const codesByStatus: Readonly<Record<number, string>> = { 401: 'WRONGPASS', 413: 'TOO_LARGE', 429: 'BUSY' }

export class RestApi {
  readonly #options: RestOptions
  readonly #pool: MemberPool
  readonly #input: Budget
  readonly #output: Budget
  readonly #pacer: Pacer
  /** The number of waiting requests of each HTTP connection. */
  readonly #waiting = new WeakMap<object, number>()
  /** By the numbers of their shares of the output. */
  readonly #unfinished = new Registry<ServerResponse>()
  /** Calls that wait for memory have no connection to the server, but they hold sockets that probes need. */
  #callCount = 0

  constructor(options: RestOptions) {
    const { limits } = options.server.view
    this.#options = options
    this.#pool = new MemberPool(() => options.server.certificates)
    this.#input = new Budget({
      bytesMax: () => limits.inputBytesTotalMax,
      refusal:
        'The requests over HTTP need more memory than limits.input. Send less at a time, or raise it. Nothing has run.',
      dataBytesMax: bodyBytesMax,
      tooLong: longBody,
      waitTicksMax: bodyWaitTicksMax
    })
    this.#output = new Budget({
      bytesMax: () => limits.outputBytesTotalMax,
      refusal: `The replies over HTTP need more memory than limits.output. Read less at a time, or raise it. ${mayHaveRun}`,
      dataBytesMax: replyBytesMax,
      tooLong: longReply
    })
    this.#pacer = new Pacer(this.#output)
  }

  /** Never rejects. */
  async serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const input = new Share(this.#input)
    const output = new Share(this.#output)
    try {
      if (response.socket === null) await this.#waitForSocket(request, response)
      this.#unfinished.add(output.number, response)
      response.on('close', () => this.#unfinished.delete(output.number))
      await this.#answer(request, response, input, output)
    } catch (error) {
      if (!(error instanceof HttpError)) this.#options.server.view.onFault(error)
      const { status, message } =
        error instanceof HttpError ? error : { status: 500, message: 'A fault of the server; its log says more.' }
      if (response.headersSent) response.destroy()
      else refuse(response, status, `${codesByStatus[status] ?? 'ERR'} ${message}`)
    } finally {
      input.release()
      output.release()
    }
  }

  /** Gives the last responses a moment to be sent. REQUIRES: the server has stopped. */
  async close(): Promise<void> {
    await this.#finished()
    this.#pool.close()
    this.#input.refuseAll()
    this.#output.refuseAll()
    await this.#finished()
  }

  async #finished(): Promise<void> {
    let timer: NodeJS.Timeout | undefined
    await Promise.race([
      Promise.allSettled([...this.#unfinished.values()].map((response) => once(response, 'close'))),
      new Promise((resolve) => (timer = setTimeout(resolve, closeMs)))
    ])
    clearTimeout(timer)
  }

  /**
   * With HTTP pipelining, a response gets the socket after the one before it. Node.js stops reading further requests
   * only when responses pile up, so those above the limit are answered at once.
   */
  async #waitForSocket({ socket }: IncomingMessage, response: ServerResponse): Promise<void> {
    const count = (): number => this.#waiting.get(socket) ?? 0
    if (count() >= waitingMax) throw new HttpError(503, 'Too many requests wait on this connection. Use /pipeline.')
    this.#waiting.set(socket, count() + 1)
    await once(response, 'socket')
    this.#waiting.set(socket, count() - 1)
  }

  async #answer(request: IncomingMessage, response: ServerResponse, input: Share, output: Share): Promise<void> {
    const { tokens, needsTls } = this.#options
    if (!['GET', 'POST', 'PUT'].includes(request.method ?? '')) throw new HttpError(405, 'Use GET, POST or PUT.')
    if (needsTls && !(request.socket instanceof TLSSocket))
      throw new HttpError(403, 'This server requires TLS. Use a URL that begins with https://.')
    const bearer = await tokens.bearerOf(request)
    const encoding = encodingOf(request)
    if (this.#callCount >= this.#options.server.view.limits.connectionsMax) throw this.#turnAway(response)
    let isEnded = false
    const end = (): void => {
      isEnded = true
      call.connection?.close()
      // Without a reason, each call would create an exception with its stack.
      call.ending?.abort('ended')
      input.stopWaiting()
      output.stopWaiting()
    }
    let grace: NodeJS.Timeout | undefined
    const hasEnded = (): boolean => isEnded || grace !== undefined
    const call: Call = {
      request,
      response,
      bearer,
      input,
      output,
      end,
      hasEnded,
      connection: undefined,
      caller: undefined,
      ending: undefined
    }
    const stopWatching = tokens.onRevoked(bearer, () => {
      grace ??= setTimeout(end, revokedMs).unref()
      this.#unblock(call)
    })
    response.on('close', end)
    this.#callCount++
    try {
      const outcome = await this.#readAndRun(call)
      input.release()
      if (outcome.kind === 'events') return await streamEvents(outcome.words, this.#connect(call), response, output)
      const { kind, reply } = outcome
      output.complete()
      setHead(response, !isError(reply) ? 200 : unavailableCodes.includes(reply.code) ? 503 : 400)
      const isList = kind !== 'single' && Array.isArray(reply)
      await send(response, isList ? outcomesJson(reply, encoding) : outcomeJson(reply, encoding), true, output)
    } finally {
      this.#callCount--
      stopWatching()
      clearTimeout(grace)
      end()
    }
  }

  /** A blocked command takes nothing more. If it has just taken an element, its reply is still sent. */
  #unblock({ caller, output, end }: Call): void {
    const { view } = this.#options.server
    const wait = caller && view.waits.of(caller)
    if (wait !== undefined) wait.end('release')
    // It waits at another shard, or has not begun to wait.
    else if ([...output.awaited].some((words) => mayBlock(view, words))) end()
  }

  /** The result does not refer to the body, so a slow reader does not keep it in memory. */
  async #readAndRun(
    call: Call
  ): Promise<Exclude<RestRequest, Commands> | { kind: Commands['kind']; reply: ReplyValue }> {
    const { request, input, output } = call
    const { view } = this.#options.server
    const body = await bodyOf(request, input)
    const read = await readRequest(request, body, input)
    if (read.kind === 'events') return read
    input.complete()
    output.isRepeatable = await allOnlyRead(view, read.commands)
    if (read.kind !== 'multi-exec') {
      const applies = (): boolean => !output.isWaiting && [...output.awaited].some((words) => mayBlock(view, words))
      input.delay = output.delay = { cause: 'blocking command', applies, cut: call.end }
    }
    await this.#pace(call)
    let reply = await this.#attempt(read, call)
    while (reply === undefined) {
      await output.startOver()
      reply = await this.#attempt(read, call)
    }
    call.end()
    // A broken connection to another shard may still be writing from the body.
    if (view.cluster?.shards === undefined) view.store.discard(body)
    return { kind: read.kind, reply }
  }

  /** A complete write begins even if its client closes the connection during the wait. */
  async #pace({ response, output, end }: Call): Promise<void> {
    output.onTake = this.#pacer.received
    const turn = this.#pacer.begin()
    if (turn === undefined || output.isRepeatable) return turn
    response.off('close', end)
    await turn
    if (this.#unfinished.has(output.number)) response.on('close', end)
    else setImmediate(end)
  }

  /** Returns undefined if the replies were dropped for lack of room. */
  async #attempt(read: Commands, call: Call): Promise<ReplyValue | undefined> {
    const connection = this.#connect(call)
    try {
      return await run(read, this.#runnerOf(connection, call))
    } catch (error) {
      if (!(error instanceof NoRoom)) throw error
      // The call would keep the unfinished reply in memory.
      call.connection = undefined
      connection.close()
      return undefined
    }
  }

  #connect(call: Call): RespConnection {
    const { request, response, hasEnded } = call
    const { identity } = call.bearer
    if (hasEnded()) throw new HttpError(401, 'The token was revoked.')
    const { server, hasStaleReads } = this.#options
    let caller: Caller | undefined
    const socket = connectAs(identity, request, (serverEnd) => {
      if (!server.isStopping) caller = server.accept(serverEnd, undefined, identity)
    })
    if (caller === undefined) {
      socket.destroy()
      throw this.#turnAway(response)
    }
    call.caller = caller
    // Clients send this header, even if it is empty, unless their option readYourWrites is off.
    caller.readsLatest = hasStaleReads && request.headers['upstash-sync-token'] !== undefined
    call.connection = new RespConnection(socket)
    return call.connection
  }

  #turnAway(response: ServerResponse): HttpError {
    response.setHeader('connection', 'close')
    const cause = this.#options.server.isStopping ? 'is stopping' : 'has reached limits.connections (maxclients)'
    return new HttpError(503, `The server ${cause}. Nothing has run; try again.`)
  }

  #runnerOf(connection: RespConnection, call: Call): Runner {
    const { bearer, output: share } = call
    const { view } = this.#options.server
    const ask: Ask = (commands) => connection.ask(commands, share)
    if (view.cluster?.shards?.map === undefined) return runnerOn(ask)
    const here = { ask, takesWrites: this.#options.forwardsWrites }
    call.ending ??= new AbortController()
    const borrower = { credentials: bearer.credentials, share, signal: call.ending.signal }
    return new ShardRouter(view, view.cluster.shards.map, here, this.#pool, borrower)
  }
}

function encodingOf({ headers }: IncomingMessage): Encoding {
  if (String(headers['upstash-response-format'] ?? 'json').toLowerCase() !== 'json')
    throw new HttpError(400, 'Replies are JSON only. For binary values, send the header "Upstash-Encoding: base64".')
  return String(headers['upstash-encoding']).toLowerCase() === 'base64' ? 'base64' : 'utf8'
}

async function run({ kind, commands }: Commands, runner: Runner): Promise<ReplyValue> {
  const accepted = commands.filter((command): command is Words => !isError(command))
  if (kind === 'multi-exec') return commands.find(isError) ?? runner.transaction(accepted)
  const replies = await runner.pipeline(accepted)
  let next = 0
  const all = commands.map((command) => (isError(command) ? command : (replies[next++] as ReplyValue)))
  return kind === 'single' ? (all[0] as ReplyValue) : all
}
