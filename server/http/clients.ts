// Makes the sender of an HTTP request a client of this server. The console and the REST API both run their commands
// this way, so they have the logins, rights, limits, forwarding and observers of any other client.
import type { IncomingMessage } from 'node:http'
import type { Connection } from '../base/net/connection.ts'
import { LocalConnection } from '../base/net/local-connection.ts'
import type { Identity, Users } from '../core/auth/users.ts'
import { HttpError } from './answer.ts'

export type Accept = (socket: Connection, identity: Identity) => void

export interface Credentials {
  readonly user: string
  readonly password: Buffer
}

/** Returns the client's end of a connection within the process. The server sees the address of the HTTP client. */
export function connectAs(identity: Identity, { socket }: IncomingMessage, accept: Accept): Connection {
  const { client, server } = LocalConnection.pair(socket)
  accept(server, identity)
  return client
}

/** Undefined if the credentials are wrong. Failures count towards the same limit as those on the port for clients. */
export async function logIn(
  users: Users,
  { user, password }: Credentials,
  address: string,
  clientName: string,
  { denials }: Users = users
): Promise<Identity | undefined> {
  const login = await users.login(user, password, address)
  if ('identity' in login) return login.identity
  const client = `addr=${address} name=${clientName}`
  denials.add({ reason: 'auth', object: 'auth', context: 'toplevel', user, client, atMs: Date.now() })
  if (login.fault !== 'throttled') return undefined
  throw new HttpError(429, `Too many logins have failed. Try again in ${Math.ceil(login.waitMs / 1_000)} s.`)
}
