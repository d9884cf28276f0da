// Index: the object that `client.index` returns.
import { checkFurther, noop, withInherited } from '../../../lib/internal/base.ts'
import {
  hasNull,
  type IndexKey,
  type IndexOptions,
  type IndexRange,
  type IndexVerification,
  nullLookupText
} from '../../../lib/internal/client.ts'
import type { CallOptions } from '../call.ts'
import type { CallEncodings, KeyIn, ValueIn } from '../call-options.ts'
import { decodeKey, type KeyEncoding, type ValueEncoding } from '../encoding.ts'
import { ClientError, invalid } from '../errors.ts'
import { type Catalog, type Declared, droppedError } from './catalog.ts'
import { IndexIterator } from './iterator.ts'
import { progressReporter } from './progress.ts'
import { RemoteQuery } from './query.ts'
import { verificationOf } from './replies.ts'
import { callNames, checkedName, checkNames, conditionNames, readNames } from './requests.ts'
import type { AnyQuery, IndexReadOptions } from './types.ts'

const verifyTimeoutMs = 3_600_000

/** A secondary index of a server. `Wanted` is the type of its keys. */
export class Index<Key = string, Value = string, Wanted = IndexKey> {
  readonly name: string
  readonly #catalog: Catalog
  readonly #declared: Declared | undefined
  readonly #onProgress: IndexOptions['onProgress']
  #ready: Promise<void> | undefined

  /** @internal */
  constructor(catalog: Catalog, name: string, declared?: Declared, onProgress?: IndexOptions['onProgress']) {
    this.name = checkedName(name)
    this.#catalog = catalog
    this.#declared = declared
    this.#onProgress = onProgress
    if (onProgress !== undefined) declared?.stored?.then(() => this.ready).catch(noop)
  }

  /**
   * Resolves when the index has all entries. Rejects if it could not be declared or built, and with DUPLICATE_KEY if a
   * unique index has duplicates from the time before it. After a rejection, the next use asks again.
   */
  get ready(): Promise<void> {
    if (this.#ready === undefined) {
      this.#ready = this.#awaitBuild()
      this.#ready.catch(() => {
        this.#ready = undefined
      })
    }
    return this.#ready
  }

  /** Resolves to the value of the first entry that has this index key, or to undefined if there is none. A unique index refuses null. */
  async get<V extends ValueEncoding = ValueEncoding>(
    key: Wanted,
    options?: CallOptions & CallEncodings<KeyEncoding, V>
  ): Promise<ValueIn<V, Value> | undefined> {
    if (options !== undefined) checkNames(`A read of the index '${this.name}'`, options, readNames)
    this.#checkPresent()
    if (hasNull(key) && (await this.#isUnique(options))) throw invalid(nullLookupText(this.name))
    const query = {
      where: { [this.name]: { eq: key as IndexKey } },
      limit: 1,
      ...options,
      keyEncoding: 'buffer' as const
    }
    const [entry] = await new RemoteQuery(this.#catalog, query).entries()
    return entry?.[1] as ValueIn<V, Value> | undefined
  }

  /**
   * Iterates over the entries `[key, value]` whose index keys are in a range, in the order of the index keys and then
   * of their own keys. An entry appears once for each of its index keys in the range.
   */
  iterator<K extends KeyEncoding = KeyEncoding, V extends ValueEncoding = ValueEncoding>(
    options: IndexRange<Wanted> & IndexReadOptions & CallEncodings<K, V> = {},
    ...further: []
  ): IndexIterator<KeyIn<K, Key>, ValueIn<V, Value>> {
    checkFurther('iterator of an index', further, invalid)
    const query = { ...this.#queryOf(withInherited(options), readNames), orderBy: this.name }
    return new IndexIterator(new RemoteQuery(this.#catalog, query, true), options.signal)
  }

  /** Resolves to the number of entries that have an index key in a range. */
  async count(options: IndexRange<Wanted> & CallOptions = {}, ...further: []): Promise<number> {
    checkFurther('count of an index', further, invalid)
    return new RemoteQuery(this.#catalog, this.#queryOf(withInherited(options), callNames)).count()
  }

  /** Waits for the build, and compares the index with all entries. Default of `timeoutMs`: one hour. */
  async verify(options: CallOptions = {}): Promise<IndexVerification<Key>> {
    checkNames('verify', options, callNames)
    this.#checkPresent()
    await this.#catalog.built(this.name, options)
    const { router } = this.#catalog
    const { timeoutMs = verifyTimeoutMs, signal } = options
    const reply = await router.readAlone(['VARVE.INDEX', 'VERIFY', this.name], timeoutMs, signal)
    return verificationOf(reply, (key) => decodeKey(router.settings.keyEncoding, key) as Key)
  }

  async #awaitBuild(): Promise<void> {
    this.#checkPresent()
    const report = progressReporter(this.#onProgress)
    const built = this.#catalog.watch(this.name, (status) => {
      if (this.#declared !== undefined && status.declaration !== JSON.stringify(this.#declared.declaration))
        throw droppedError(this.name)
      report(status)
    })
    const { state, error } = await built.catch((cause: ClientError) => {
      throw cause.reply === 'NOINDEX' && this.#declared !== undefined ? droppedError(this.name) : cause
    })
    if (state === 'duplicates') throw new ClientError('DUPLICATE_KEY', error ?? state, { index: this.name })
    if (state !== 'ready' || error !== null) throw new ClientError('REFUSED', error ?? state)
  }

  async #isUnique(options: CallOptions | undefined): Promise<boolean> {
    const [status] = await this.#catalog.statuses([this.name], options)
    return JSON.parse(status?.declaration ?? 'null')?.unique === true
  }

  #checkPresent(): void {
    if (this.#declared?.isGone === true) throw droppedError(this.name)
  }

  #queryOf(options: object, otherNames: readonly string[]): AnyQuery {
    checkNames(`A read of the index '${this.name}'`, options, [...conditionNames, ...otherNames])
    this.#checkPresent()
    const pick = (names: readonly string[]): object =>
      Object.fromEntries(Object.entries(options).filter(([name]) => names.includes(name)))
    return { ...pick(otherNames), where: { [this.name]: pick(conditionNames) } }
  }
}
