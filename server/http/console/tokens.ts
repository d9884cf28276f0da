// Tokens: the logins of the console. The page keeps its token in the storage of its origin and sends it as a header.
// There is no cookie, so other web sites cannot act in the name of the user.
import { randomBytes } from 'node:crypto'
import type { Identity, Users } from '../../core/auth/users.ts'
import { HttpError } from '../answer.ts'
import { logIn } from '../clients.ts'

interface Login {
  readonly name: string
  readonly hashes: string | undefined
  readonly untilMs: number
}

const lifetimeMs = 8 * 3_600_000
/** A further login of a user ends its oldest one. */
const loginsPerUserMax = 32

export class Tokens {
  readonly #users: Users
  readonly #logins = new Map<string, Login>()

  constructor(users: Users) {
    this.#users = users
  }

  async logIn(name: string, password: string, address: string): Promise<string> {
    if (this.#users.isOpen)
      throw new HttpError(403, 'The server has no users. Set auth.password to create an administrator.')
    const identity = await logIn(this.#users, { user: name, password: Buffer.from(password) }, address, 'console')
    if (identity === undefined) throw new HttpError(401, 'The user name or the password is wrong.')
    for (const token of this.#logins.keys()) if (this.identityOf(token) === undefined) this.logOut(token)
    const own = [...this.#logins].filter(([, each]) => each.name === name)
    for (const [token] of own.slice(0, 1 - loginsPerUserMax)) this.logOut(token)
    const token = randomBytes(32).toString('base64url')
    this.#logins.set(token, {
      name,
      hashes: this.#users.passwordsOf(name),
      untilMs: performance.now() + lifetimeMs
    })
    return token
  }

  logOut(token: string): void {
    this.#logins.delete(token)
  }

  /** The user with its present rights. A login ends when the user is removed or disabled, or its passwords change. */
  identityOf(token: string): Identity | undefined {
    const login = this.#logins.get(token)
    if (login === undefined || performance.now() > login.untilMs) return undefined
    const isValid = this.#users.get(login.name)?.isOn === true && this.#users.passwordsOf(login.name) === login.hashes
    return isValid ? this.#users.identityOf(login.name) : undefined
  }
}
