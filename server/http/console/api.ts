// ConsoleApi: answers the calls of the console's page, POST /console/<call> with JSON.
//
//   state           is open to all; it has more fields for users
//   history         is open to all, but the number of keys needs the right to count them
//   shards          the status of all shards, for users that may read
//   login, logout   need TLS or a browser on this machine, as does every use of a login
//   list, value     read data, as far as the user's commands and grants allow; so do keys and entry
//   indexes, query  list the indexes and run a query, on an ordinary connection of the user
//   edit, command   use an ordinary connection of the user; visitor.ts decides from which browsers
//   usage           the syntax of the commands
//   disconnect      closes the connection of a command line
//   action          needs the login of an administrator
//
// On a server without users, the token of the URL takes the place of a login.

import type { IncomingMessage } from 'node:http'
import type { CommandDescription } from '../../base/protocol/description.ts'
import { canAccessKey, needs } from '../../core/auth/access.ts'
import { roles } from '../../core/auth/categories.ts'
import { hasRole } from '../../core/auth/command-rules.ts'
import type { Identity } from '../../core/auth/users.ts'
import { Caller } from '../../core/commands/base/caller.ts'
import { accept } from '../../core/execute/accept.ts'
import { dispatch } from '../../core/execute/dispatch.ts'
import type { Store } from '../../core/store/store.ts'
import { HttpError } from '../answer.ts'
import type { Accept } from '../clients.ts'
import type { Checks } from '../metrics/all.ts'
import { type Connect, PageConnection } from './commands/connection.ts'
import { converse } from './commands/conversation.ts'
import { allowedEdits, creatableTypes, planOf } from './commands/edits.ts'
import { Outcomes } from './commands/outcomes.ts'
import { listIndexes, runQuery } from './commands/queries.ts'
import { Sessions } from './commands/sessions.ts'
import { runEdit } from './commands/transaction.ts'
import { dataCalls, readData } from './data/calls.ts'
import { databaseOf, databasesOf, type KeySpaces } from './data/key-spaces.ts'
import type { Read } from './data/reading.ts'
import { Figures } from './figures.ts'
import { entryOf, keysOf } from './keys.ts'
import { overviewOf } from './overview.ts'
import { bodyBytes, bytesIn, type Fields } from './request.ts'
import { ConsoleShards } from './shards.ts'
import { Tokens } from './tokens.ts'
import { TreeActivity, type TreeDatabase } from './tree.ts'
import { type Policy, type Visitor, visitorOf } from './visitor.ts'

export interface ConsoleSources extends Policy {
  readonly store: Store
  readonly database: TreeDatabase
  readonly accept: Accept
  /** Those of /readyz. */
  readonly checks: () => Checks
  readonly onAction: (action: { user: string; action: string; member: string }) => void
}

const needsTls =
  'A login needs TLS here. Open this page with https://, which works if the server has tls.cert and tls.key.'

/** The name, the syntax of the arguments and the summary of each command and subcommand. */
const usageOf = (commands: ReadonlyMap<string, CommandDescription>): string[][] =>
  [...commands.values()]
    .flatMap((command) => [command, ...(command.subcommands?.values() ?? [])])
    .map(({ name, usage = '', summary }) => [name, usage, summary])

export class ConsoleApi {
  readonly #sources: ConsoleSources
  readonly #tokens: Tokens
  readonly #tree: TreeActivity
  readonly #figures: Figures
  readonly #spaces: KeySpaces
  readonly #outcomes = new Outcomes()
  readonly #shards: ConsoleShards
  readonly #sessions = new Sessions()

  constructor(sources: ConsoleSources) {
    this.#sources = sources
    this.#tokens = new Tokens(sources.server.users, (token) => this.#sessions.close(token))
    this.#tree = new TreeActivity(sources.database)
    this.#figures = new Figures(sources.server, sources.checks)
    this.#shards = new ConsoleShards(sources.server)
    this.#spaces = databasesOf(sources.store.reads)
  }

  /** The path of the page. It has a token while the server has no users. */
  get path(): string {
    return `${this.#tokens.urlToken?.path ?? ''}/`
  }

  close(): void {
    this.#tokens.close()
  }

  /** Only a visitor that may write can make the server hold a long body. */
  bodyBytesMax(name: string, request: IncomingMessage): number {
    const mayBeLong = name === 'edit' && visitorOf(request, this.#tokens, this.#sources).writeObstacle === undefined
    return mayBeLong ? bodyBytes.edit : bodyBytes.usual
  }

  async call(name: string, fields: Fields, request: IncomingMessage): Promise<object> {
    const answer = (): Promise<object> => this.#answer(name, fields, request)
    // Other visitors could displace the outcomes of those who write.
    const isKept = 'callId' in fields && visitorOf(request, this.#tokens, this.#sources).writeObstacle === undefined
    return isKept ? this.#outcomes.once(fields, answer) : answer()
  }

  async #answer(name: string, fields: Fields, request: IncomingMessage): Promise<object> {
    const { server } = this.#sources
    const visitor = visitorOf(request, this.#tokens, this.#sources)
    const { isSafe, token, access } = visitor
    switch (name) {
      case 'state':
        return {
          ...overviewOf(server, access),
          ...this.#figures.stateFor(access),
          shard: this.#shards.state,
          tree: this.#tree.state,
          visitor: this.#describe(visitor),
          spaces: this.#spaces.all
        }
      case 'shards':
        return this.#shards.statusFor(access)
      case 'history':
        return this.#figures.historyFor(access, Number(fields['after']))
      case 'login':
        if (!isSafe) throw new HttpError(403, needsTls)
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
      case 'list':
        return this.#read(dataCalls.list, fields, visitor)
      case 'value': {
        const value = await this.#read(dataCalls.value, fields, visitor)
        const mayEdit = visitor.writeObstacle === undefined && canAccessKey(access, bytesIn(fields, 'key'), needs.write)
        return { ...value, edits: mayEdit ? allowedEdits(value.type, visitor.mayRun) : [] }
      }
      case 'keys':
      case 'entry':
        return this.#read(name === 'keys' ? keysOf : entryOf, { ...fields, space: fields['database'] }, visitor)
      case 'indexes':
      case 'query':
        return converse(this.#readingConnector(visitor, request), databaseOf(fields['space'] ?? '0'), (ask) =>
          name === 'query' ? runQuery(ask, fields) : listIndexes(ask)
        )
      case 'edit':
        return this.#edit(fields, this.#connector(visitor, request))
      case 'command':
        return this.#sessions.run(fields, token, this.#connector(visitor, request))
      case 'usage':
        if (visitor.identity === undefined) throw new HttpError(403, visitor.writeObstacle ?? '')
        return { commands: usageOf(server.commands) }
      case 'disconnect':
        if (visitor.identity !== undefined) this.#sessions.close(token, fields['session'] ?? '')
        return {}
      case 'action':
        return { result: await this.#act(fields, visitor) }
      default:
        throw new HttpError(404, 'The console has no such call.')
    }
  }

  #describe({ user, access, isSafe, mayRun, writeObstacle, actionObstacle, ended }: Visitor): object {
    const mayAddKeys = writeObstacle === undefined && access.keys.some(({ only }) => only !== 'read')
    return {
      user: user?.name,
      role: roles.findLast((role) => hasRole(access, role) || (role === 'read' && mayRun('SCAN'))) ?? 'none',
      newKeyTypes: mayAddKeys ? creatableTypes(mayRun) : [],
      hasCommandLine: true,
      hasQueries: true,
      hasUsers: !this.#sources.server.users.isOpen,
      obstacle: isSafe ? undefined : needsTls,
      writeObstacle,
      mayAct: actionObstacle === undefined,
      ended
    }
  }

  #read<Result>(read: Read<Result>, fields: Fields, visitor: Visitor): Promise<Result> {
    if (visitor.identity === undefined) throw new HttpError(403, visitor.writeObstacle ?? '')
    const field = ['key', 'id'].find((name) => name in fields)
    if (field !== undefined) this.#shards.checkOwns(bytesIn(fields, field))
    return readData(read, fields, this.#spaces, visitor)
  }

  async #edit(fields: Fields, connect: Connect): Promise<object> {
    const plan = planOf(fields)
    this.#shards.checkOwns(bytesIn(fields, 'key'))
    await converse(connect, databaseOf(fields['space'] ?? '0'), (ask) => runEdit(plan, ask))
    return {}
  }

  #connector(visitor: Visitor, request: IncomingMessage): Connect {
    if (visitor.writeObstacle !== undefined) throw new HttpError(403, visitor.writeObstacle)
    return this.#readingConnector(visitor, request)
  }

  /** Only for commands that the console chooses, and that do not write. */
  #readingConnector({ identity, writeObstacle }: Visitor, request: IncomingMessage): Connect {
    if (identity === undefined) throw new HttpError(403, writeObstacle ?? '')
    return (events) => new PageConnection(identity, request, this.#sources.accept, events)
  }

  async #act({ action = '', member = '' }: Fields, { user, actionObstacle }: Visitor): Promise<string> {
    if (user === undefined || actionObstacle !== undefined) throw new HttpError(403, actionObstacle ?? '')
    if (!['compact', 'backup', 'transfer', 'add', 'remove'].includes(action))
      throw new HttpError(400, 'The console has no such action.')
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
    if (reply?.kind === 'error') throw new HttpError(409, reply.message)
    if (reply?.kind === 'unknown-outcome')
      throw new HttpError(409, 'The leader has changed meanwhile. Check the list of members for the result.')
    return reply?.kind === 'value' ? Buffer.from(reply.value).toString() : ''
  }
}
