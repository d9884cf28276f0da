// KeyCheck: finds out during a verification whether the user's keys open each catalogue and log object.

import { isUnset, unsetKey } from '../../options/unset-keys.ts'
import { Keyring, type StorageKeyOptions } from './keyring.ts'

/** How many of the verified catalogues and log objects are encrypted, and how many are plain. */
export interface VerifiedEncryption {
  readonly encrypted: number
  readonly plain: number
  /** Whether `storageKey` was given. It then opens all that are encrypted. */
  readonly isKeyChecked: boolean
}

/** @internal */
export class KeyCheck {
  /** undefined if no key was given. */
  readonly keyring: Keyring | undefined
  readonly #isKeyUnset: boolean
  readonly #counts = { encrypted: 0, plain: 0 }
  #refused: readonly [wrapped: string | undefined, place: string] | undefined

  constructor(options: StorageKeyOptions) {
    const keyring = new Keyring(options)
    this.keyring = options.storageKey === undefined ? undefined : keyring
    this.#isKeyUnset = isUnset(options, 'storageKey')
  }

  /** Counts an object by its wrapped key. Returns the keyring if it accepts the object. */
  take(wrapped: string | undefined, place: string): Keyring | undefined {
    this.#counts[wrapped === undefined ? 'plain' : 'encrypted']++
    if (this.keyring === undefined || this.keyring.accepts(wrapped)) return this.keyring
    this.#refused ??= [wrapped, place]
    return undefined
  }

  /** Throws for the first object that the keys do not open. Damage comes first, so that a lost key does not hide it. */
  conclude<Result extends { readonly ok: boolean }>(result: Result): Result & { encryption?: VerifiedEncryption } {
    if (!result.ok) return result
    if (this.#refused !== undefined) this.keyring?.check(...this.#refused)
    if (this.#isKeyUnset && this.#counts.encrypted > 0)
      throw unsetKey('storageKey', 'nothing has checked that a key opens this encrypted backup')
    const isKeyChecked = this.keyring !== undefined
    return isKeyChecked || this.#counts.encrypted > 0
      ? { ...result, encryption: { ...this.#counts, isKeyChecked } }
      : result
  }
}
