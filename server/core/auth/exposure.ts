// Checks whether the server may listen on an address: without logins, every machine that can reach the address could
// read and change all data.
import { isLoopback } from '../../base/net/loopback.ts'

interface Exposure {
  readonly host: string
  /** Clients do not have to log in. */
  readonly isOpen: boolean
  /** The configuration explicitly allows an open server on a reachable address. */
  readonly isInsecure: boolean
}

/** Returns why the server must not listen on this host and what to change; undefined if it may listen. */
export function exposureFault({ host, isOpen, isInsecure }: Exposure): string | undefined {
  if (!isOpen || isInsecure || isLoopback(host)) return undefined
  return (
    `${host} can be reached by other machines, and this server requires no password. Set auth.password_file in the ` +
    'configuration (or VARVE_AUTH_PASSWORD_FILE), listen on 127.0.0.1, or set server.insecure (--insecure) if the network is private.'
  )
}

/** Redis over HTTP is never open, whatever its address. */
export const missingTokenFault =
  'http.rest needs a token. Set http.rest_token (VARVE_HTTP_REST_TOKEN) or auth.password.'
