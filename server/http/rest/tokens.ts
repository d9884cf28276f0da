// RestTokens: finds the user of a request. A token is `user:password`, so nothing is stored for it, and it is valid
// wherever and as long as that login is. A server without users has one token, which its configuration sets.
//
// Only the header Authorization carries a token. A browser sends it to another origin only after a preflight request,
// which this server never approves. So such a page can neither guess tokens nor get its address throttled.
import type { IncomingMessage } from 'node:http'
import { invalid } from '../../../lib/internal/base.ts'
import { missingTokenFault } from '../../core/auth/exposure.ts'
import { isImported } from '../../core/auth/password.ts'
import { type Identity, Users } from '../../core/auth/users.ts'
import { HttpError } from '../answer.ts'
import { type Credentials, logIn } from '../clients.ts'
import { percentDecoded } from './request.ts'

export interface Bearer {
  readonly identity: Identity
  /** Undefined on a server without users. */
  readonly credentials: Credentials | undefined
  readonly address: string
}

export const tokenOf = (user: string, password: string): string =>
  `${encodeURIComponent(user)}:${encodeURIComponent(password)}`

export class RestTokens {
  readonly #users: Users
  /** Has the configured token as the password of its only user, so that guesses are throttled like any login. */
  readonly #configured = new Users()

  private constructor(users: Users) {
    this.#users = users
  }

  static async open(users: Users, token: string | undefined): Promise<RestTokens> {
    const tokens = new RestTokens(users)
    if (!users.isOpen) return tokens
    if (token === undefined) throw invalid(missingTokenFault)
    await tokens.#configured.seed(users.guest.name, Buffer.from(token))
    return tokens
  }

  /** Throws an HttpError unless the request has a valid token. */
  async bearerOf({ headers, socket }: IncomingMessage): Promise<Bearer> {
    const token = /^Bearer +(\S.*)$/i.exec(headers.authorization ?? '')?.[1]
    if (token === undefined) throw new HttpError(401, 'Send the header "Authorization: Bearer <token>".')
    const users = this.#users
    const address = socket.remoteAddress ?? ''
    if (users.isOpen) {
      const given = { user: users.guest.name, password: Buffer.from(token, 'latin1') }
      if (this.#configured.isOpen || (await logIn(this.#configured, given, address, 'rest', users)) === undefined)
        throw new HttpError(401, 'The token is wrong. This server has no users, and takes that of http.rest_token.')
      return { identity: users.guest, credentials: undefined, address }
    }
    const [user = '', password] = token.split(/:(.*)/)
    if (password === undefined) throw new HttpError(401, 'This server has users, so a token is <user>:<password>.')
    const credentials = { user: percentDecoded(user).toString(), password: percentDecoded(password) }
    const identity = await logIn(users, credentials, address, 'rest')
    if (identity === undefined) throw new HttpError(401, 'The token has a wrong user or password, or its user is off.')
    return { identity, credentials, address }
  }

  /** Calls the listener when the token has become invalid, until the returned function is called. */
  onRevoked({ identity, credentials, address }: Bearer, listener: () => void): () => void {
    const users = this.#users
    const hashesOf = (): string[] =>
      users.get(identity.name)?.isOn === true ? (users.passwordsOf(identity.name) ?? '').split(',') : []
    let hashes = hashesOf()
    return users.onChange(() => {
      if (credentials === undefined) return users.isOpen ? undefined : listener()
      const before = hashes
      hashes = hashesOf()
      const kept = before.filter((hash) => hashes.includes(hash))
      if (kept.length === before.length) return
      // A login takes a while, in which a blocked command could take an element. So it decides only the unclear cases:
      // one of several passwords has gone, or another member may have replaced an imported hash.
      if (hashes.length === 0 || (kept.length === 0 && !before.some(isImported))) return listener()
      const { user, password } = credentials
      users.login(user, password, address).then((login) => 'fault' in login && listener(), listener)
    })
  }
}
