// Visitor: who has sent a call, and what the console allows it. The HTTP port is often open to more networks than the
// port for clients, so a login alone does not allow edits and commands.
import type { IncomingMessage } from 'node:http'
import { noAccess } from '../../core/auth/access.ts'
import { canRun } from '../../core/auth/command-rules.ts'
import type { Identity } from '../../core/auth/users.ts'
import type { ServerView } from '../../core/commands/base/caller.ts'
import type { Rights } from './data/key-spaces.ts'
import { isEncrypted, isLocal } from './request.ts'
import type { Tokens } from './tokens.ts'

export interface Policy {
  readonly server: ServerView
  /** Clients need a certificate, so a browser on this machine needs TLS, too. */
  readonly needsCertificate: boolean
  /** `http.console_writes` */
  readonly writers: 'local' | 'all' | 'none'
}

export interface Visitor extends Rights {
  /** Its connection may carry passwords and tokens. */
  readonly isSafe: boolean
  /** Empty unless it has logged in. */
  readonly token: string
  readonly user: Identity | undefined
  /** The user, or the guest of a server without users. Undefined if the visitor has no rights. */
  readonly identity: Identity | undefined
  /** Why it may not edit keys or run commands, whatever the rights of its user. */
  readonly writeObstacle: string | undefined
}

export function visitorOf(request: IncomingMessage, tokens: Tokens, policy: Policy): Visitor {
  const { server, needsCertificate } = policy
  const isSafe = isEncrypted(request) || (isLocal(request) && !needsCertificate)
  const token = String(request.headers['x-varve-token'])
  const user = isSafe ? tokens.identityOf(token) : undefined
  // Without a TCP port, the permissions of a socket's file or the bounds of the process decide who is a client.
  const isNeighbour = isLocal(request) && server.port !== 0
  const identity = user ?? (isSafe && isNeighbour && server.users.isOpen ? server.users.guest : undefined)
  const access = identity?.access ?? noAccess
  const mayRun = (name: string): boolean => {
    const [first = '', second] = name.split(' ')
    const container = server.commands.get(first)
    const command = second === undefined ? container : container?.subcommands?.get(second)
    return command !== undefined && canRun(access, command)
  }
  const writeObstacle = identity === undefined ? anonymous(server) : obstacleOf(policy, isNeighbour)
  return { isSafe, token: user === undefined ? '' : token, user, identity, access, mayRun, writeObstacle }
}

function anonymous({ users, port }: ServerView): string {
  if (!users.isOpen) return 'Log in first.'
  const reason =
    port === 0 ? 'and no TCP port, so it shows no data' : 'so it shows data only to browsers on its machine'
  return `This server has no users${port === 0 ? '' : ','} ${reason}. Set auth.password to log in.`
}

function obstacleOf({ writers }: Policy, isNeighbour: boolean): string | undefined {
  if (writers === 'none') return 'Edits and commands are turned off by http.console_writes.'
  if (writers === 'all' || isNeighbour) return undefined
  return 'Edits and commands from this browser need the setting http.console_writes: all on the server.'
}
