// Tokens: the logins of the console. The page keeps its token in the storage of its origin and sends it as a header.
// There is no cookie, so other web sites cannot act in the name of the user. A server without users has one token in
// its URL instead.
//
// A login ends at the moment of its cause, not at its next call, and nothing brings it back.
import { randomBytes } from 'node:crypto'
import type { Identity, Users } from '../../core/auth/users.ts'
import { HttpError } from '../answer.ts'
import { logIn } from '../clients.ts'
import { UrlToken } from '../url-token.ts'

interface Login {
  readonly name: string
  readonly hashes: string | undefined
  /** The latest count of its user. A leader of 0.8.0 drops the count, so only a rise is a revocation. */
  revocations: number
  readonly expiry: NodeJS.Timeout
}

const lifetimeHours = 8
/** A further login of a user ends its oldest one. */
const loginsPerUserMax = 32
const causesMax = 1_000

export class Tokens {
  readonly #users: Users
  readonly #onEnd: (token: string) => void
  readonly #logins = new Map<string, Login>()
  /** Why the latest logins have ended, by their tokens. */
  readonly #causes = new Map<string, string>()
  readonly #stopWatching: () => void
  #urlToken: UrlToken | undefined

  /** `onEnd` gets the token of a login, or the path of a URL's token. */
  constructor(users: Users, onEnd: (token: string) => void) {
    this.#users = users
    this.#onEnd = onEnd
    this.#stopWatching = users.onChange(() => this.#followUsers())
    this.#followUsers()
  }

  /** Undefined while the server has users. */
  get urlToken(): UrlToken | undefined {
    return this.#urlToken
  }

  async logIn(name: string, password: string, address: string): Promise<string> {
    if (this.#users.isOpen)
      throw new HttpError(403, 'The server has no users. Set auth.password to create an administrator.')
    const identity = await logIn(this.#users, { user: name, password: Buffer.from(password) }, address, 'console')
    if (identity === undefined) throw new HttpError(401, 'The user name or the password is wrong.')
    const own = [...this.#logins].filter(([, each]) => each.name === name)
    for (const [token] of own.slice(0, 1 - loginsPerUserMax))
      this.#end(token, `its user has ${loginsPerUserMax} newer ones`)
    const token = randomBytes(32).toString('base64url')
    const expire = (): void => this.#end(token, `it was ${lifetimeHours} hours old`)
    this.#logins.set(token, {
      name,
      hashes: this.#users.passwordsOf(name),
      revocations: this.#revocationsOf(name),
      expiry: setTimeout(expire, lifetimeHours * 3_600_000).unref()
    })
    return token
  }

  logOut(token: string): void {
    // A duplicated tab has the same token.
    this.#end(token, 'its user has logged out')
  }

  /** The user with its present rights. */
  identityOf(token: string): Identity | undefined {
    const login = this.#logins.get(token)
    return login && this.#users.identityOf(login.name)
  }

  /** Why the login of this token has ended, as a sentence. Undefined if it lasts, or if the token is empty. */
  endOf(token: string): string | undefined {
    if (token === '' || this.#logins.has(token)) return undefined
    const cause = this.#causes.get(token)
    return cause === undefined
      ? 'The login has ended, probably because the server has restarted.'
      : `The login has ended, because ${cause}.`
  }

  close(): void {
    this.#stopWatching()
    for (const token of this.#logins.keys()) this.#end(token, 'the server is stopping')
  }

  #followUsers(): void {
    for (const [token, login] of this.#logins) {
      const cause = this.#causeOfEnd(login)
      if (cause === undefined) login.revocations = this.#revocationsOf(login.name)
      else this.#end(token, cause)
    }
    if (this.#users.isOpen) this.#urlToken ??= new UrlToken()
    else if (this.#urlToken !== undefined) {
      this.#onEnd(this.#urlToken.path)
      this.#urlToken = undefined
    }
  }

  #causeOfEnd({ name, hashes, revocations }: Login): string | undefined {
    const user = this.#users.get(name)
    if (user === undefined) return 'its user was removed'
    if (!user.isOn) return 'its user was turned off'
    if (this.#users.passwordsOf(name) !== hashes) return 'the password of its user was changed'
    if (this.#revocationsOf(name) > revocations) return 'its user was turned off or had another password for a while'
    return undefined
  }

  #revocationsOf(name: string): number {
    return this.#users.get(name)?.revocations ?? 0
  }

  #end(token: string, cause: string): void {
    const login = this.#logins.get(token)
    if (login === undefined) return
    clearTimeout(login.expiry)
    this.#logins.delete(token)
    this.#causes.set(token, cause)
    const [oldest = ''] = this.#causes.keys()
    if (this.#causes.size > causesMax) this.#causes.delete(oldest)
    this.#onEnd(token)
  }
}
