// The HTTP server for operators: health, metrics and the console. It has its own port, so that probes and scrapes work
// even when the data port has no free connections.
//
//   /livez     200 as long as the event loop runs
//   /readyz    200 while the server accepts requests, else 503 with the reasons; ?verbose lists every check as JSON
//              ?serving turns the checks of `excusedChecks` into warnings
//   /canstop   like /readyz: 200 if the cluster can do without this member
//   /clusterz  like /readyz: 200 if each slot has one owner, which all shards reach
//   /metrics   all metrics in the text format of Prometheus
//   /          the console (console/routes.ts), also at /<token>/
//   all else   the REST API, if it is on (rest/api.ts)
import type { IncomingMessage, Server, ServerResponse } from 'node:http'
import { createServer } from 'node:http'
import type { Socket } from 'node:net'
import { highWaterMark } from '../base/net/connection.ts'
import { keepAliveOptions } from '../base/net/keep-alive.ts'
import { TlsAcceptor, type TlsOptions } from '../base/net/tls.ts'
import type { Answer } from './answer.ts'
import { tokenPathIn } from './url-token.ts'

export interface AdminOptions {
  readonly host: string
  /** 0 selects a free port. */
  readonly port: number
  /** Name of each check → why it fails, or undefined. Without it and `metrics`, the port has only the console. */
  readonly checks?: () => Checks
  /** Faults that /readyz and /clusterz name, but that do not change their status. */
  readonly warnings?: () => Checks
  /** The names of the checks that /readyz?serving takes as warnings. */
  readonly excusedChecks?: () => readonly string[]
  /** The checks of /canstop. Left out: nothing speaks against a stop. */
  readonly stopChecks?: () => Promise<Checks>
  /** The checks of /clusterz. Left out: `checks`. */
  readonly clusterChecks?: () => Checks
  /** The field `cluster` of /clusterz?verbose. */
  readonly assessment?: () => object | undefined
  readonly metrics?: () => Promise<string>
  /** Resolves with undefined for requests that are not for the console. */
  readonly console?: ((request: IncomingMessage) => Promise<Answer | undefined>) | undefined
  readonly rest?: RestRoute | undefined
  /** Adds HTTPS. The port still accepts plain HTTP, which probes use. */
  readonly tls?: TlsOptions | undefined
  readonly onFault: (error: unknown) => void
}

export interface RestRoute {
  clientsMax(): number
  serve(request: IncomingMessage, response: ServerResponse): void
}

const plain = 'text/plain; charset=utf-8'
const json = 'application/json'
const exposition = 'text/plain; version=0.0.4; charset=utf-8'

/** Probes and scrapes need few connections; Node.js closes further ones. */
const connectionsMax = 100
const timeoutMs = 5_000
/** A request of the REST API may have a long body. */
const restTimeoutMs = 60_000
const headerBytesMax = 8 * 2 ** 10

const ownPaths = /^\/(livez|readyz|canstop|clusterz|metrics|console(\/.*)?)(\?|$)/
const restIsOff = JSON.stringify({ error: 'ERR Redis over HTTP is off. Turn it on with http.rest (--http-rest).' })
const consoleIsBusy = JSON.stringify({ error: 'The console has too many calls in progress. Try again.' })

const isForRest = ({ method, url = '/' }: IncomingMessage): boolean =>
  /^\/(\?|$)/.test(url) ? method !== 'GET' && method !== 'HEAD' : !ownPaths.test(url) && tokenPathIn(url) === ''

export class AdminServer {
  readonly #http: Server
  readonly #options: AdminOptions
  readonly #tls: TlsAcceptor | undefined
  #consoleCalls = 0

  private constructor(options: AdminOptions) {
    this.#options = options
    const requestTimeout = options.rest === undefined ? timeoutMs : restTimeoutMs
    this.#http = createServer(
      { maxHeaderSize: headerBytesMax, highWaterMark, requestTimeout, headersTimeout: timeoutMs, ...keepAliveOptions },
      (request, response) => void this.#serve(request, response)
    )
    this.#http.maxConnections = connectionsMax
    this.#http.keepAliveTimeout = timeoutMs
    this.#tls = options.tls && this.#acceptTls(options.tls)
    this.#http.on('connection', () => {
      this.#http.maxConnections = connectionsMax + (options.rest?.clientsMax() ?? 0)
    })
  }

  /** Puts a TlsAcceptor between the listening socket and the HTTP parser of Node.js. */
  #acceptTls(tls: TlsOptions): TlsAcceptor {
    const listeners = this.#http.listeners('connection')
    const parse = (socket: Socket): void => {
      for (const listener of listeners) listener.call(this.#http, socket)
    }
    const acceptor = new TlsAcceptor(tls, { handshakeMs: timeoutMs, onSecure: parse, onPlain: parse })
    this.#http.removeAllListeners('connection').on('connection', (socket) => acceptor.accept(socket))
    return acceptor
  }

  /** Resolves once the server listens; rejects with the error of the system if the address cannot be used. */
  static async listen(options: AdminOptions): Promise<AdminServer> {
    const server = new AdminServer(options)
    const http = server.#http
    await new Promise<void>((resolve, reject) => {
      http.once('error', reject)
      http.listen({ host: options.host, port: options.port }, () => {
        http.off('error', reject)
        http.on('error', options.onFault)
        resolve()
      })
    })
    return server
  }

  get address(): { readonly host: string; readonly port: number } {
    const address = this.#http.address()
    if (address === null || typeof address === 'string') throw new Error('the HTTP port is closed')
    return { host: address.address, port: address.port }
  }

  /** Closes all connections, including active ones. Idempotent. */
  async stop(): Promise<void> {
    const closed = new Promise<void>((resolve) => this.#http.close(() => resolve()))
    this.#tls?.close()
    this.#http.closeAllConnections()
    await closed
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.stop()
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const { rest } = this.#options
    if (rest !== undefined && isForRest(request)) return rest.serve(request, response)
    let answer: Answer
    try {
      answer = (await this.#answerConsole(request)) ?? (await this.#answer(request))
    } catch (error) {
      this.#options.onFault(error)
      answer = { status: 500, type: plain, body: 'a fault of the server; its log says more\n' }
    }
    const { status, type, body, headers } = answer
    response.writeHead(status, {
      ...headers,
      'content-type': type,
      'content-length': Buffer.byteLength(body),
      'cache-control': 'no-store',
      ...(status === 405 ? { allow: 'GET, HEAD', connection: 'close' } : {})
    })
    response.end(request.method === 'HEAD' ? undefined : body)
  }

  /** The console keeps the body of a call without a login, so the connections for the REST API must not add calls. */
  async #answerConsole(request: IncomingMessage): Promise<Answer | undefined> {
    const { console: answer, rest } = this.#options
    if (answer === undefined || rest === undefined || request.method !== 'POST') return answer?.(request)
    if (this.#consoleCalls >= connectionsMax) return { status: 503, type: json, body: consoleIsBusy }
    this.#consoleCalls++
    return answer(request).finally(() => this.#consoleCalls--)
  }

  async #answer(request: IncomingMessage): Promise<Answer> {
    const { method, url = '/', headers } = request
    const { checks, metrics } = this.#options
    if (checks === undefined || metrics === undefined) return { status: 404, type: plain, body: 'not found\n' }
    if (headers.authorization !== undefined && isForRest(request)) return { status: 404, type: json, body: restIsOff }
    if (method !== 'GET' && method !== 'HEAD') return { status: 405, type: plain, body: 'GET or HEAD\n' }
    const [path, query = ''] = url.split('?', 2)
    const parameters = new URLSearchParams(query)
    const isVerbose = parameters.has('verbose')
    switch (path) {
      case '/livez':
        return isVerbose ? verbose({ loop: undefined }) : { status: 200, type: plain, body: 'ok\n' }
      case '/readyz': {
        const faults = { ...checks() }
        const warnings = { ...this.#options.warnings?.() }
        const excused = parameters.has('serving') ? this.#options.excusedChecks?.() : undefined
        for (const name of excused ?? []) {
          warnings[name] = faults[name]
          delete faults[name]
        }
        return (isVerbose ? verbose : brief)(faults, warnings)
      }
      case '/canstop':
        return (isVerbose ? verbose : brief)((await this.#options.stopChecks?.()) ?? {})
      case '/clusterz': {
        const { clusterChecks = checks, warnings, assessment } = this.#options
        return (isVerbose ? verbose : brief)(clusterChecks(), warnings?.(), assessment?.())
      }
      case '/metrics':
        return { status: 200, type: exposition, body: await metrics() }
      default:
        return { status: 404, type: plain, body: 'there are /livez, /readyz, /canstop, /clusterz and /metrics\n' }
    }
  }
}

type Checks = Readonly<Record<string, string | undefined>>

const reasonsOf = (checks: Checks): string[] =>
  Object.entries(checks).flatMap(([name, reason]) => (reason === undefined ? [] : [`${name}: ${reason}`]))

function brief(checks: Checks, warnings: Checks = {}): Answer {
  const reasons = reasonsOf(checks)
  const lines = [...reasons, ...reasonsOf(warnings).map((line) => `warning: ${line}`)]
  return { status: reasons.length === 0 ? 200 : 503, type: plain, body: `${lines.join('\n') || 'ok'}\n` }
}

function verbose(checks: Checks, warnings: Checks = {}, cluster?: object): Answer {
  const ok = reasonsOf(checks).length === 0
  const told = Object.entries(checks).map(([name, reason]) => [
    name,
    reason === undefined ? { ok: true } : { ok: false, reason }
  ])
  const result = { ok, checks: Object.fromEntries(told), ...(reasonsOf(warnings).length > 0 && { warnings }), cluster }
  return { status: ok ? 200 : 503, type: json, body: `${JSON.stringify(result)}\n` }
}
