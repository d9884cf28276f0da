// ConsoleApi: answers the calls of the console's page, POST /console/<call> with JSON.
//
//   state           is open to all; it has more fields for users
//   history         is open to all, but the number of keys needs the right to count them
//   login, logout   need TLS or a browser on this machine, as does every use of a token
//   keys, entry     need the commands SCAN and GET, and keep to the user's grants; without users, a browser on this machine
//   action          needs the token of an administrator

import type { IncomingMessage } from 'node:http'
import { type Access, NotGranted, noAccess } from '../../auth/access.ts'
import { roles } from '../../auth/categories.ts'
import { canRun, hasRole } from '../../auth/command-rules.ts'
import type { Identity } from '../../auth/users.ts'
import type { ServerView } from '../../commands/base/caller.ts'
import { Caller } from '../../commands/base/caller.ts'
import { scan } from '../../commands/keys/scan.ts'
import { get } from '../../commands/strings/get.ts'
import { accept } from '../../execute/accept.ts'
import { dispatch } from '../../execute/dispatch.ts'
import { databaseIndexes, type Store } from '../../store/store.ts'
import { Refusal } from '../answer.ts'
import type { Checks } from '../metrics/all.ts'
import { Figures } from './figures.ts'
import { entryOf, keysOf } from './keys.ts'
import { overviewOf } from './overview.ts'
import { type Fields, isEncrypted, isLocal } from './request.ts'
import { Tokens } from './tokens.ts'
import { TreeActivity, type TreeDatabase } from './tree.ts'

export interface ConsoleSources {
  readonly server: ServerView
  readonly store: Store
  readonly database: TreeDatabase
  /** Clients need a certificate, so a browser on this machine needs TLS, too. */
  readonly needsCertificate: boolean
  /** Those of /readyz. */
  readonly checks: () => Checks
  readonly onAction: (action: { user: string; action: string; member: string }) => void
}

const needsTls =
  'A login needs TLS here. Open this page with https://, which works if the server has tls.cert and tls.key.'

export class ConsoleApi {
  readonly #sources: ConsoleSources
  readonly #tokens: Tokens
  readonly #tree: TreeActivity
  readonly #figures: Figures

  constructor(sources: ConsoleSources) {
    this.#sources = sources
    this.#tokens = new Tokens(sources.server.users)
    this.#tree = new TreeActivity(sources.database)
    this.#figures = new Figures(sources.server, sources.checks)
  }

  async call(name: string, fields: Fields, request: IncomingMessage): Promise<object> {
    const { server, needsCertificate } = this.#sources
    const isSafe = isEncrypted(request) || (isLocal(request) && !needsCertificate)
    const token = String(request.headers['x-varve-token'])
    const user = isSafe ? this.#tokens.identityOf(token) : undefined
    const access = user?.access ?? (isSafe && isLocal(request) ? server.users.guest.access : noAccess)
    switch (name) {
      case 'state': {
        const visitor = {
          user: user?.name,
          role: roles.findLast((role) => hasRole(access, role) || (role === 'read' && canRun(access, scan))) ?? 'none',
          mayWrite: hasRole(access, 'write'),
          hasCommandLine: true,
          hasUsers: !server.users.isOpen,
          obstacle: isSafe ? undefined : needsTls
        }
        const spaces = databaseIndexes.map((index) => ({ id: String(index), name: `Database ${index}` }))
        return {
          ...overviewOf(server, access),
          ...this.#figures.stateFor(access),
          tree: this.#tree.state,
          visitor,
          spaces
        }
      }
      case 'history':
        return this.#figures.historyFor(access, Number(fields['after']))
      case 'login':
        if (!isSafe) throw new Refusal(403, needsTls)
        return {
          token: await this.#tokens.logIn(
            fields['user'] ?? '',
            fields['password'] ?? '',
            request.socket.remoteAddress ?? ''
          )
        }
      case 'logout':
        this.#tokens.logOut(token)
        return {}
      case 'keys':
        return this.#read(access, fields, keysOf)
      case 'entry':
        return this.#read(access, fields, entryOf)
      case 'action':
        if (user === undefined || !hasRole(access, 'admin')) throw new Refusal(403, 'Log in as an administrator first.')
        return { result: await this.#act(fields, user) }
      default:
        throw new Refusal(404, 'The console has no such call.')
    }
  }

  #read(access: Access, fields: Fields, read: typeof keysOf): Promise<object> {
    if (!canRun(access, read === keysOf ? scan : get)) throw new Refusal(403, 'Log in as a user that may read keys.')
    return read(this.#sources.store, access, fields).catch((error: Error) => {
      if (error instanceof NotGranted) throw new Refusal(403, error.message)
      throw 'code' in error ? new Refusal(503, error.message) : error
    })
  }

  async #act({ action = '', member = '' }: Fields, user: Identity): Promise<string> {
    if (!['compact', 'backup', 'transfer', 'add', 'remove'].includes(action))
      throw new Refusal(400, 'The console has no such action.')
    this.#sources.onAction({ user: user.name, action, member })
    if (action === 'backup') return this.#command(user, 'VARVE.BACKUP', 'START')
    if (action !== 'compact') return this.#command(user, 'VARVE.CLUSTER', action, member)
    this.#tree.compact()
    return ''
  }

  /** Runs a command with the same checks as for a client, and returns the text of its reply. */
  async #command(user: Identity, name: string, ...words: string[]): Promise<string> {
    const caller = Caller.detached(this.#sources.server, user)
    const args = words.map((word) => Buffer.from(word))
    const [reply] = await dispatch([accept({ kind: 'request', name, args }, caller, 'resp')], caller)
    if (reply?.kind === 'error') throw new Refusal(409, reply.message)
    if (reply?.kind === 'unknown-outcome')
      throw new Refusal(409, 'The leader has changed meanwhile. Check the list of members for the result.')
    return reply?.kind === 'value' ? Buffer.from(reply.value).toString() : ''
  }
}
