// Remembers recent logins, so that clients that connect again cost no scrypt hash. An entry is an HMAC under a
// random key of this process, so the entries alone cannot be used to guess passwords.
import { createHmac, randomBytes } from 'node:crypto'
import type { User } from './user.ts'

const loginsMax = 1_000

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
  readonly #key = randomBytes(32)
  readonly right = new LoginSet()
  readonly wrong = new LoginSet()
  /** Logins that the throttle refused before their password was checked. */
  readonly unchecked = new LoginSet()

  digestOf(user: string, password: Buffer): string {
    const name = Buffer.from(user)
    const lengths = Buffer.alloc(8)
    lengths.writeUInt32LE(name.length)
    lengths.writeUInt32LE(password.length, 4)
    return createHmac('sha256', this.#key).update(lengths).update(name).update(password).digest('base64')
  }
}
