// The store that the contract tests examine, with short functions for operations and ranges.
import type {
  BasicStore,
  DecisionView,
  PageLimits,
  Pinned,
  Range,
  StoreOperation
} from '../../../../server/core/store/store.ts'

export const bytes = (text: string): Buffer => Buffer.from(text, 'latin1')
export const put = (key: string, value: string, expiresAt?: number): StoreOperation => ({
  type: 'put',
  key: bytes(key),
  value: bytes(value),
  ...(expiresAt === undefined ? {} : { expiresAt })
})
export const del = (key: string): StoreOperation => ({ type: 'del', key: bytes(key) })
export const deleteRange = (gte?: string, lt?: string): StoreOperation => ({
  type: 'deleteRange',
  range: rangeOf(gte, lt)
})
export const rangeOf = (gte?: string, lt?: string): Range => ({
  ...(gte === undefined ? {} : { gte: bytes(gte) }),
  ...(lt === undefined ? {} : { lt: bytes(lt) })
})
export const text = (value: Uint8Array | undefined): string | undefined =>
  value && Buffer.from(value).toString('latin1')
/** Limits that no page of the tests reaches. */
export const all: PageLimits = { entriesMax: 10_000, bytesMax: 2 ** 24 }

export interface Opened {
  readonly store: BasicStore
  readonly close: () => Promise<void>
  /** The time of day of the store, if it does not use the clock of the machine. */
  readonly nowMs?: () => number
}

/** A store with short forms of its reads. Every test gets an empty store. */
export class Subject {
  readonly #open: () => Promise<Opened>
  #opened: Opened | undefined

  constructor(open: () => Promise<Opened>) {
    this.#open = open
  }

  get store(): BasicStore {
    if (this.#opened === undefined) throw new Error('The store is open only during a test.')
    return this.#opened.store
  }

  get nowMs(): number {
    return this.#opened?.nowMs?.() ?? Date.now()
  }

  async open(): Promise<void> {
    this.#opened = await this.#open()
  }

  async close(): Promise<void> {
    await this.#opened?.close()
    this.#opened = undefined
  }

  async values(...keys: string[]): Promise<(string | undefined)[]> {
    return (await this.store.getMany(keys.map(bytes))).map(text)
  }

  async pinned<T>(use: (view: Pinned) => Promise<T>): Promise<T> {
    const view = this.store.pin()
    try {
      return await use(view)
    } finally {
      await view.close()
    }
  }

  /** The entries of a range, as `key=value`. */
  async content(range: Range & { reverse?: boolean } = {}, limits = all): Promise<(string | undefined)[]> {
    return (await this.pinned((view) => view.page(range, limits))).map(([key, value]) => `${text(key)}=${text(value)}`)
  }
}

/** A decision that increments the number at a key and returns it. */
export const add = (key: string) => ({
  keys: [bytes(key)],
  decide: (view: DecisionView): number => {
    const sum = Number(text(view.get(bytes(key))?.value) ?? 0) + 1
    view.put(bytes(key), bytes(String(sum)))
    return sum
  }
})
