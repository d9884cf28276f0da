// GrantedStore: the store as seen by a user whose grants do not cover all keys. The planner checks the keys that a
// request names; this class checks every access again and filters pages, so commands that walk over the whole store
// (KEYS, SCAN, DBSIZE, RANDOMKEY) need no code for grants.
import type {
  Decision,
  DecisionView,
  Entry,
  Key,
  Operation,
  PageLimits,
  Pinned,
  Range,
  Store,
  StoreStatus,
  WriteOptions
} from '../store/store.ts'
import { systemDatabase } from '../store/store.ts'
import { type Access, canAccessKey, canAccessRange, grantedRanges } from './access.ts'

/** Access was refused: an expected answer to a request, not a fault of the server. */
export class NotGranted extends Error {
  constructor() {
    super('this user has no permissions to access one of the keys used as arguments')
  }
}

type CurrentAccess = () => Access

export class GrantedStore implements Store {
  readonly #store: Store
  readonly #access: CurrentAccess

  /** `access` is called at every operation, because grants may change while the connection is open. */
  constructor(store: Store, access: CurrentAccess) {
    this.#store = store
    this.#access = access
  }

  async getMany(keys: readonly Key[], bytesMax?: number): Promise<readonly (Uint8Array | undefined)[]> {
    checkKeys(this.#access(), keys)
    return this.#store.getMany(keys, bytesMax)
  }

  getManyNow(keys: readonly Key[], bytesMax: number): readonly (Uint8Array | undefined)[] | undefined {
    checkKeys(this.#access(), keys)
    return this.#store.getManyNow?.(keys, bytesMax)
  }

  discard(bytes: Uint8Array): void {
    this.#store.discard?.(bytes)
  }

  async getEntries(keys: readonly Key[]): Promise<readonly (Entry | undefined)[]> {
    checkKeys(this.#access(), keys)
    return this.#store.getEntries(keys)
  }

  async write(operations: readonly Operation[], options?: WriteOptions): Promise<void> {
    const access = this.#access()
    for (const operation of operations) {
      if (operation.type === 'deleteRange') checkRange(access, operation.range)
      else checkKey(access, operation.key)
    }
    return this.#store.write(operations, options)
  }

  async decide<Result>(decision: Decision<Result>, options?: WriteOptions): Promise<Result> {
    const access = this.#access()
    checkKeys(access, decision.keys)
    return this.#store.decide({ ...decision, decide: (view) => decision.decide(grantedView(view, access)) }, options)
  }

  pin(): Pinned {
    return new GrantedPin(this.#store, this.#access)
  }

  status(): StoreStatus {
    return this.#store.status()
  }

  /** Does nothing: the underlying store is closed by its owner. */
  close(): Promise<void> {
    return Promise.resolve()
  }
}

function checkKey(access: Access, key: Key): void {
  if (!canAccessKey(access, key)) throw new NotGranted()
}

function checkKeys(access: Access, keys: readonly Key[]): void {
  for (const key of keys) checkKey(access, key)
}

function checkRange(access: Access, range: Range): void {
  if (!canAccessRange(access, range)) throw new NotGranted()
}

const grantedView = (view: DecisionView, access: Access): DecisionView => ({
  nowMs: view.nowMs,
  database: view.database ?? 0,
  in: (database) => (database === systemDatabase ? view.in(database) : grantedView(view.in(database), access)),
  swap: (database) => {
    checkRange(access, {})
    view.swap(database)
  },
  afterWrite: (call) => view.afterWrite(call),
  get: (key) => view.get(key),
  put: (key, value, expiresAt) => {
    checkKey(access, key)
    view.put(key, value, expiresAt)
  },
  del: (key) => {
    checkKey(access, key)
    view.del(key)
  },
  deleteRange: (range) => {
    checkRange(access, range)
    view.deleteRange(range)
  }
})

type PageRange = Range & { readonly reverse?: boolean; readonly values?: boolean }
type Page = readonly (readonly [key: Buffer, value: Buffer])[]

class GrantedPin implements Pinned {
  readonly #store: Store
  readonly #pinned: Pinned
  readonly #access: CurrentAccess

  constructor(store: Store, access: CurrentAccess) {
    this.#store = store
    this.#pinned = store.pin()
    this.#access = access
  }

  async getEntries(keys: readonly Key[]): Promise<readonly (Entry | undefined)[]> {
    checkKeys(this.#access(), keys)
    return this.#pinned.getEntries === undefined ? this.#store.getEntries(keys) : this.#pinned.getEntries(keys)
  }

  async page(range: PageRange, { entriesMax, bytesMax }: PageLimits): Promise<Page> {
    const access = this.#access()
    if (access.isEveryKey) return this.#pinned.page(range, { entriesMax, bytesMax })
    const granted = grantedRanges(access)
    const page: (readonly [Buffer, Buffer])[] = []
    let bytes = 0
    for (const each of range.reverse ? [...granted].reverse() : granted) {
      const common = intersectionOf(range, each)
      if (common === undefined) continue
      const left = { entriesMax: entriesMax - page.length, bytesMax: bytesMax - bytes }
      for (const entry of await this.#pinned.page(common, left)) {
        page.push(entry)
        bytes += entry[0].length + entry[1].length
      }
      if (page.length >= entriesMax || bytes >= bytesMax) break
    }
    return page
  }

  close(): Promise<void> {
    return this.#pinned.close()
  }
}

/** The intersection of two ranges; undefined if it is empty. */
function intersectionOf(range: PageRange, granted: Range): PageRange | undefined {
  const gte = laterOf(range.gte, granted.gte)
  const lt = earlierOf(range.lt, granted.lt)
  if (gte !== undefined && lt !== undefined && Buffer.compare(gte, lt) >= 0) return undefined
  return { ...range, ...(gte === undefined ? {} : { gte }), ...(lt === undefined ? {} : { lt }) }
}

const laterOf = (a: Key | undefined, b: Key | undefined): Key | undefined =>
  a === undefined || (b !== undefined && Buffer.compare(b, a) > 0) ? b : a

const earlierOf = (a: Key | undefined, b: Key | undefined): Key | undefined =>
  a === undefined || (b !== undefined && Buffer.compare(b, a) < 0) ? b : a
