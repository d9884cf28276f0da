// For `varve ping`: finds the server that a configuration starts on this machine, for health checks. It
// sends no password, because another program may be listening on the port.

import { get } from 'node:http'
import { resolvedRequest } from '../../../lib/internal/names.ts'
import type { ServerConfig } from '../../base/config/config.ts'
import { withoutServiceLinks } from '../../base/config/environment.ts'
import type { Address } from '../../base/net/connection.ts'
import type { Assessment } from '../../base/topology/health/assessment.ts'
import { effectiveConfig } from '../local/server-config.ts'
import { connectionExit, exit, exitCodes } from '../terminal/exit.ts'
import { addressOf, type ClientFlags, contentOf } from './address.ts'
import { readSettings } from './settings.ts'
import type { Target } from './wire.ts'

export interface OwnServer {
  readonly target: Target
  /**
   * Ends the program with the reasons if the server is not ready. It does nothing if the configuration has no HTTP
   * port.
   */
  expectReady(): Promise<void>
  /** The text of /readyz; empty if the configuration has no HTTP port. */
  readiness(): Promise<string>
  /** The reasons of /clusterz; undefined if the server has no such route. */
  clusterProblems(): Promise<string[] | undefined>
  /** That of /clusterz; undefined if the server has none. */
  assessment(): Promise<Assessment | undefined>
}

export async function ownServer(file: string): Promise<OwnServer> {
  const { config } = await effectiveConfig(file, { opensSecrets: false })
  const { server, http } = config
  const ask = (path: string) =>
    http.port === undefined ? undefined : askHttp({ host: localHost(http.host), port: http.port }, path)
  return {
    target: ownTarget(config, server.port),
    expectReady: async () => {
      const [status, text] = (await ask('/readyz')) ?? [200, '']
      if (status !== 200) throw exit(exitCodes.failed, `The server is not ready.\n${text.trim()}`)
    },
    readiness: async () => (await ask('/readyz'))?.[1] ?? '',
    clusterProblems: async () => {
      const [status, text] = (await ask('/clusterz')) ?? [404, '']
      return status === 200 ? [] : status === 503 ? text.trim().split('\n') : undefined
    },
    assessment: async () => {
      const [status, text] = (await ask('/clusterz?verbose')) ?? [404, '']
      return status === 200 || status === 503 ? JSON.parse(text).cluster : undefined
    }
  }
}

/**
 * The server that the variables of this process describe, as in the container of a server. Undefined if there are no
 * such variables, or if flags or saved settings name a host, a user or certificates.
 */
export async function targetOfEnvironment(flags: ClientFlags): Promise<Target | undefined> {
  const {
    VARVE_SERVER_HOST: ownHost,
    VARVE_SERVER_PORT: ownPort,
    VARVE_SERVER_TCP: ownTcp,
    VARVE_TLS_CERT: ownCert
  } = withoutServiceLinks(process.env)
  const { host, user, tls, ca, cert } = { ...readSettings(), ...flags }
  if (!(ownHost || ownPort || ownTcp || ownCert) || flags.socket !== undefined || host || user || tls || ca || cert)
    return undefined
  const { config } = await effectiveConfig(undefined, { opensSecrets: false })
  const port = flags.port ?? (ownPort ? config.server.port : addressOf(flags).port)
  return { ...ownTarget(config, port), ...(flags.port === undefined ? {} : { socket: undefined }) }
}

function ownTarget(config: ServerConfig, port: number): Target {
  const { host, hasTcp, socket } = config.server
  return { host: localHost(host), port, tls: tlsOf(config), ...(hasTcp ? {} : { socket: socket?.path }) }
}

/** A server that listens on all addresses is reached through the loopback address. */
const localHost = (host: string): string => (host === '0.0.0.0' ? '127.0.0.1' : host === '::' ? '::1' : host)

function tlsOf({ tls: { cert, key } }: ServerConfig): Target['tls'] {
  if (cert === undefined || key === undefined) return undefined
  // The certificate names the server as remote clients know it, so names are not checked here. If the server requires a
  // client certificate, this client presents the server's own one.
  return { rejectUnauthorized: false, cert: contentOf(cert), key: contentOf(key) }
}

const timeoutMs = 5_000

function askHttp({ host, port }: Address, path: string): Promise<[status: number | undefined, text: string]> {
  return new Promise<[number | undefined, string]>((resolve, reject) => {
    const request = resolvedRequest(host, (lookup) => get({ ...lookup, host, port, path, timeout: timeoutMs }))
    request.on('response', (response) => {
      let body = ''
      response.setEncoding('utf8')
      response.on('data', (chunk: string) => {
        body += chunk
      })
      response.on('end', () => resolve([response.statusCode, body]))
      response.on('error', reject)
    })
    request.on('timeout', () => request.destroy(new Error(`${path} did not answer within ${timeoutMs} ms`)))
    request.on('error', reject)
  }).catch((error: unknown) => {
    throw connectionExit(error, { host, port })
  })
}
