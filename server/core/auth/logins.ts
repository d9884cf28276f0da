// Remembers recent logins, so that clients that connect again cost no scrypt hash. An entry is a hash with a
// random key of this process, so the entries alone cannot be used to guess passwords.
import { hash, randomBytes } from 'node:crypto'
import type { User } from './user.ts'

const loginsMax = 1_000

/** A long name or password is replaced by its hash, because a string has a limited length. */
function textOf(given: string | Buffer): string {
  if (given.length > 1_024) return hash('sha256', given)
  return typeof given === 'string' ? given : given.toString('latin1')
}

export const passwordsOf = (user: User | undefined): string => (user?.isOn === true ? user.hashes.join() : '')

/** A bounded set of logins. An entry is valid as long as the user has the same passwords. */
class LoginSet {
  readonly #passwords = new Map<string, string>()

  has(digest: string, user: User | undefined): boolean {
    return this.#passwords.get(digest) === passwordsOf(user)
  }

  add(digest: string, user: User | undefined): void {
    this.#passwords.delete(digest)
    this.#passwords.set(digest, passwordsOf(user))
    if (this.#passwords.size <= loginsMax) return
    const [oldest] = this.#passwords.keys()
    if (oldest !== undefined) this.#passwords.delete(oldest)
  }
}

export class Logins {
  readonly #key = randomBytes(32).toString('base64')
  readonly right = new LoginSet()
  readonly wrong = new LoginSet()
  /** Logins that the throttle refused before their password was checked. */
  readonly unchecked = new LoginSet()

  /** Each request over HTTP logs in, and an HMAC costs ten times as much. With the lengths, no input begins with another. */
  digestOf(user: string, password: Buffer): string {
    const lengths = `${user.length} ${password.length} `
    return hash('sha256', this.#key + lengths + textOf(user) + textOf(password), 'base64')
  }
}
