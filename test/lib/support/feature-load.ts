// FeatureLoad: uses indexes, a cache, expiry and a change feed during a fault of the disk, and checks them afterwards.
import { expect } from 'vitest'
import type { Database } from '../../../lib/database/database.ts'
import { noise } from '../../support/layouts.ts'

type Call = (db: Database) => Promise<unknown>

const maxBytes = 20_000
const usersOf = (db: Database) => db.space<string, { n: number; group: number }>('users', { valueEncoding: 'json' })
const cacheOf = (db: Database) => db.space('cache', { maxBytes })
const byNumber = (db: Database) => usersOf(db).index('n', 'n', { unique: true })
const byGroup = (db: Database) => usersOf(db).index('group', 'group')
const puts = <Value>(first: number, count: number, make: (n: number) => Value) =>
  Array.from(
    { length: count },
    (_, i) => ({ type: 'put', key: `k${100 + first + i}`, value: make(first + i) }) as const
  )
const users = (first: number) => puts(first, 40, (n) => ({ n, group: n % 5 }))

const writes = (round: number): Call[] => [
  async (db) => usersOf(db).batch(users(30 * round)),
  async (db) => cacheOf(db).batch(puts(30 * round, 30, (n) => noise(`${n}`, 1000))),
  async (db) => db.space('fed').batch(puts(3 * round, 5, () => `round ${round}`)),
  async (db) => db.space('fed').put(`expiring ${round}`, 'v', { ttl: 50 * round ** 8 })
]

export class FeatureLoad {
  /** What the feed has reported of the space 'fed'. */
  readonly #mirror = new Map<string, unknown>()
  #token: string | undefined

  /** Stores users and one index. The other is built during the fault. */
  static async prepare(db: Database): Promise<void> {
    await usersOf(db).batch(users(0))
    await byGroup(db).ready
  }

  /** A feed ends with an error of the disk, and the next one continues at its token. */
  readonly #follow: Call = async (db) => {
    const feed = db.space('fed').changes({ since: this.#token ?? 'start', follow: false })
    for await (const change of feed) {
      if (change.type === 'put') this.#mirror.set(change.key, change.value)
      else if ('key' in change) this.#mirror.delete(change.key)
      this.#token = feed.token
    }
  }

  readonly before: readonly Call[] = [async (db) => byNumber(db).ready, ...writes(1), this.#follow]

  readonly after: readonly Call[] = [
    ...writes(2),
    async (db) => usersOf(db).deleteRange({ gte: 'k110', lt: 'k150' }),
    async (db) => byGroup(db).get(1),
    this.#follow
  ]

  /** Evictions and expiries have to catch up without a further write. */
  async check(db: Database): Promise<void> {
    expect(await db.space('cache').count(), 'values of 1000 bytes in the cache').toBeLessThanOrEqual(21)
    await this.#follow(db)
    expect(this.#mirror, 'the mirror of the feed').toEqual(new Map(await db.space('fed').iterator().all()))
    expect([...this.#mirror.keys()].filter((key) => key.startsWith('expiring'))).toEqual([])
    for (const index of [byNumber(db), byGroup(db)]) {
      await index.ready
      expect(await index.verify()).toMatchObject({ ok: true, entries: await usersOf(db).count(), extra: 0 })
    }
    await expect(usersOf(db).put('twin', { n: 0, group: 0 })).rejects.toMatchObject({ code: 'VARVE_DUPLICATE_KEY' })
  }
}
