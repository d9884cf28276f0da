// Visitor: who has sent a call, and what the console allows it. The HTTP port is often open to more networks than the
// port for clients, so a login alone does not allow edits and commands.
//
// All access needs a secret: the token of a login, or that of the URL. A proxy can make any request look local, so the
// place of a browser only ever restricts what its secret allows.
import type { IncomingMessage } from 'node:http'
import { isLoopback } from '../../base/net/loopback.ts'
import { noAccess } from '../../core/auth/access.ts'
import { canRun, hasRole } from '../../core/auth/command-rules.ts'
import type { Identity } from '../../core/auth/users.ts'
import type { ServerView } from '../../core/commands/base/caller.ts'
import { tokenPathIn } from '../url-token.ts'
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
  /** That of its login, or the path of its URL's token. Empty if the visitor has no rights. */
  readonly token: string
  readonly user: Identity | undefined
  /** The user, or the guest of a server without users. Undefined if the visitor has no rights. */
  readonly identity: Identity | undefined
  /** Why it may not edit keys or run commands, whatever the rights of its user. */
  readonly writeObstacle: string | undefined
  /** Why it may not start the actions of the overview. */
  readonly actionObstacle: string | undefined
  /** Why its token has stopped working. */
  readonly ended: string | undefined
}

type Admission = Pick<Visitor, 'token' | 'user' | 'identity' | 'writeObstacle' | 'ended'>

const writesAreOff = 'Edits, commands and actions are turned off by http.console_writes.'
const showUrl = '"varve console-url" prints'

export function visitorOf(request: IncomingMessage, tokens: Tokens, policy: Policy): Visitor {
  const { server, needsCertificate, writers } = policy
  const isSafe = isEncrypted(request) || (isLocal(request) && !needsCertificate)
  const admission = server.users.isOpen
    ? admitByUrl(request, tokens, policy)
    : admitByLogin(request, tokens, policy, isSafe)
  const { user, identity } = admission
  const access = identity?.access ?? noAccess
  const mayRun = (name: string): boolean => {
    const [first = '', second] = name.split(' ')
    const container = server.commands.get(first)
    const command = second === undefined ? container : container?.subcommands?.get(second)
    return command !== undefined && canRun(access, command)
  }
  const needsAdmin = user !== undefined && hasRole(access, 'admin') ? undefined : 'Log in as an administrator first.'
  return { ...admission, isSafe, access, mayRun, actionObstacle: writers === 'none' ? writesAreOff : needsAdmin }
}

function refused(advice: string, ended?: string): Admission {
  const writeObstacle = ended === undefined ? advice : `${ended} ${advice}`
  return { token: '', user: undefined, identity: undefined, writeObstacle, ended: ended && writeObstacle }
}

function admitByLogin(request: IncomingMessage, tokens: Tokens, policy: Policy, isSafe: boolean): Admission {
  const token = isSafe ? String(request.headers['x-varve-token'] ?? '') : ''
  const user = tokens.identityOf(token)
  if (user === undefined) {
    const ended = tokens.endOf(token)
    if (ended !== undefined) return refused('Log in again.', ended)
    return refused('Log in first.', tokenPathIn(request.url) === '' ? undefined : 'This server has users.')
  }
  // Without a TCP port, the permissions of a socket's file or the bounds of the process decide who is a client.
  const isNeighbour = isLocal(request) && policy.server.port !== 0
  return { token, user, identity: user, writeObstacle: obstacleOf(policy, isNeighbour), ended: undefined }
}

function admitByUrl(request: IncomingMessage, { urlToken }: Tokens, policy: Policy): Admission {
  const { server, needsCertificate, writers } = policy
  if (tokenPathIn(request.url) === '')
    return refused(`This server has no users, so its data needs the URL with a token. ${showUrl} it.`)
  if (urlToken?.isIn(request.url) !== true)
    return refused(
      `${showUrl} the new URL.`,
      'The token in this URL is not valid. It changes at each start of the server.'
    )
  if (needsCertificate && !isEncrypted(request))
    return refused('This server needs a client certificate. Open this page with https://.')
  // The output of a server may be copied to other machines. Its token must not admit them if the port for clients does not.
  const isNeighbour = isLoopback(request.socket.remoteAddress ?? '')
  const admitsOthers = writers === 'all' || (server.port !== 0 && !isLoopback(server.host))
  if (!isNeighbour && !admitsOthers)
    return refused(
      'This server has no users, and its clients are on its own machine. Use an SSH tunnel, or set auth.password.'
    )
  const writeObstacle = obstacleOf(policy, isNeighbour)
  return { token: urlToken.path, user: undefined, identity: server.users.guest, writeObstacle, ended: undefined }
}

function obstacleOf({ writers }: Policy, isNeighbour: boolean): string | undefined {
  if (writers === 'none') return writesAreOff
  if (writers === 'all' || isNeighbour) return undefined
  return 'Edits and commands from this browser need the setting http.console_writes: all on the server.'
}
