// Keyring: the user's keys with which a restore, or the writer of an archive, opens catalogues and log objects.

import { invalid, keyError } from '../../base/errors.ts'
import { type DataKey, type Random, unwrap, wrap } from '../../disk/data-key.ts'
import { isUnset, unsetKey } from '../../options/unset-keys.ts'
import { type EncryptionKey, flag, parseKey } from '../../options/values.ts'

/** The options of `restore` and `verifyBackup` for the backups of an encrypted database. */
export interface StorageKeyOptions {
  /**
   * The `encryptionKey` that the database had when the backup was made. A moment of an archive may need several keys. The
   * restored database gets the first.
   */
  readonly storageKey?: EncryptionKey | readonly EncryptionKey[] | undefined
  /** With `storageKey`: also accepts backups and log objects in plain text, which anyone could forge. Default false. */
  readonly allowPlain?: boolean | undefined
}

/** @internal */
export const storageKeyOptionNames: readonly string[] = ['storageKey', 'allowPlain']

/** @internal */
export class Keyring {
  readonly #keys: readonly Buffer[]
  readonly #allowsPlain: boolean
  readonly #advice: string | undefined

  /** `advice` ends the errors, in place of the advice about the options of `restore`. */
  constructor(options: StorageKeyOptions, advice?: string) {
    const { storageKey, allowPlain } = options
    // Only with allowPlain would the key have encrypted a plain backup.
    if (allowPlain === true && isUnset(options, 'storageKey'))
      throw unsetKey('storageKey', 'a restored database would not be encrypted')
    const given: readonly unknown[] = storageKey === undefined ? [] : [storageKey].flat()
    if (given.length === 0 && storageKey !== undefined) throw invalid('storageKey must have at least one key.')
    this.#keys = given.map((key) => parseKey(key, 'storageKey'))
    this.#allowsPlain = flag('allowPlain', allowPlain, false) || given.length === 0
    this.#advice = advice
  }

  /** undefined if no key fits. */
  unwrap(wrapped: string): DataKey | undefined {
    return this.#keys.map((key) => unwrap(key, wrapped)).find((found) => found !== undefined)
  }

  /** Whether it may read an object with this wrapped key, or a plain one. */
  accepts(wrapped: string | undefined): boolean {
    return wrapped === undefined ? this.#allowsPlain : this.unwrap(wrapped) !== undefined
  }

  /** Throws unless it `accepts` the object at this path or URL. */
  check(wrapped: string | undefined, place: string): void {
    if (this.accepts(wrapped)) return
    if (wrapped === undefined) {
      const advice = this.#advice ?? 'Leave storageKey out, or set allowPlain if you trust it.'
      throw keyError(place, `is not encrypted, but a key of the database was given. ${advice}`)
    }
    const what = this.#keys.length === 0 ? 'an encrypted database' : 'a database with another key'
    throw keyError(place, `was written by ${what}. ${this.#advice ?? 'Give the key that it had then as storageKey.'}`)
  }

  /**
   * The data key of a restored database; undefined without keys. It is that of the backup only if the first key opens it,
   * because the other keys may have leaked. `begun` is the wrapped key that an interrupted restore has made.
   */
  keyOfRestored(
    { dataKey }: { readonly dataKey?: DataKey | undefined },
    random: Random,
    begun?: string
  ): DataKey | undefined {
    const [first] = this.#keys
    if (first === undefined) return undefined
    const opened = (wrapped: string | undefined) => (wrapped === undefined ? undefined : unwrap(first, wrapped))
    return opened(dataKey?.wrapped) ?? opened(begun) ?? wrap(first, random)
  }
}
