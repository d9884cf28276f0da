// IndexModel: the model test of indexes, through varve/client. It alternates between concurrent random writes and
// random queries, while its caller kills members or moves slots. Sessions make each write happen once, so every result
// has to equal that of the model.
import { expect } from 'vitest'
import { Client } from '../../../server/client/index.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { type Draws, fields, keyOf, model, queryOf, type Row, rowOf } from './random-queries.ts'

const connect = (addresses: readonly string[], readFrom: 'leader' | 'follower') =>
  Client.connect<string, Row[1]>({ addresses, readFrom, valueEncoding: 'json', timeoutMs: 120_000 })
type Connected = Awaited<ReturnType<typeof connect>>

/** The hashes have keys before those of the documents, and no field in common with them. */
const hashCount = 20
const hourMs = 3_600_000
const byKey = ([a]: [string, unknown], [b]: [string, unknown]): number => (a < b ? -1 : 1)

export class IndexModel {
  readonly counts = { writes: 0, queries: 0 }
  readonly #writer: Connected
  readonly #readers: readonly Connected[]
  readonly #draws: Draws
  readonly #size: number
  readonly #documents = new Map<string, Row[1]>()
  /** The field `colour` of each hash that has it. */
  readonly #colours = new Map<string, string>()

  private constructor(writer: Connected, follower: Connected, seed: number, size: number) {
    this.#writer = writer
    this.#readers = [writer, follower]
    this.#draws = drawsOf(randomOf(seed))
    this.#size = size
  }

  /** Stores `size` documents and some hashes, and then builds the indexes. */
  static async start(addresses: readonly string[], seed: number, size = 300): Promise<IndexModel> {
    const test = new IndexModel(await connect(addresses, 'leader'), await connect(addresses, 'follower'), seed, size)
    await Promise.all(Array.from({ length: size }, (_, i) => test.#put(i)))
    await Promise.all(Array.from({ length: hashCount }, (_, i) => test.#setColour(`#${i}`, i % 2 === 0 ? 600 : 0)))
    await test.build(1)
    return test
  }

  /** Declares the indexes. A new version builds them again. */
  async build(version: number): Promise<void> {
    const indexes = fields.map((field) => this.#writer.index(field, field, { version }))
    indexes.push(this.#writer.index('colour', 'colour', { version, hashes: true }))
    await Promise.all(indexes.map(({ ready }) => ready))
  }

  /** Writes and queries until the work has ended, and once more. */
  async during(work: Promise<unknown>): Promise<void> {
    let isOver = false
    const rounds = async (): Promise<void> => {
      while (!isOver) await this.round()
      await this.round()
    }
    await Promise.all([work.finally(() => (isOver = true)), rounds()])
  }

  async round(): Promise<void> {
    const { below } = this.#draws
    const places = new Set(Array.from({ length: 8 }, () => below(this.#size)))
    await Promise.all([...[...places].map((i) => this.#writeDocument(i)), this.#writeHash(`#${below(hashCount)}`)])
    this.counts.writes += places.size + 1
    await Promise.all(this.#readers.map((reader) => this.#compare(reader)))
  }

  async verify(): Promise<void> {
    for (const reader of this.#readers) {
      for (const name of [...fields, 'colour'])
        expect(await reader.index(name).verify(), name).toMatchObject({ ok: true, missing: 0, extra: 0 })
      expect(await reader.query({ where: { city: { gte: 0 } } })).toEqual([...this.#documents].sort(byKey))
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.#readers.map((client) => client.close()))
  }

  #next(i: number): Row {
    const row = rowOf(this.#draws, i, this.#size)
    this.#documents.set(...row)
    return row
  }

  #put(i: number, options = {}): Promise<void> {
    return this.#writer.put(...this.#next(i), options)
  }

  #writeDocument(i: number): Promise<unknown> {
    const [client, key] = [this.#writer, keyOf(i)]
    const text = (): string => JSON.stringify(this.#next(i)[1])
    const removing = (write: () => Promise<unknown>) => (): Promise<unknown> => {
      this.#documents.delete(key)
      return write()
    }
    const expired = () => expect.poll(() => client.has(key), { timeout: 120_000, interval: 5 }).toBe(false)
    return this.#draws.oneOf<() => Promise<unknown>>([
      () => this.#put(i),
      () => this.#put(i, { ttl: hourMs }),
      () => client.call(['JSON.SET', key, '$', text()]),
      () => client.call(['EVAL', 'redis.call("SET", KEYS[1], ARGV[1])', 1, key, text()]),
      () =>
        client.batch([
          { type: 'del', key },
          { type: 'put', key, value: this.#next(i)[1] }
        ]),
      () => client.persist(key),
      removing(() => client.del(key)),
      removing(() => client.touch(key, { ttl: 2 }).then(expired))
    ])()
  }

  /** With some hundred other fields, the hash has subkeys. */
  #setColour(key: string, otherFields: number): Promise<unknown> {
    const colour = this.#draws.oneOf(['blue', 'green', 'red'])
    this.#colours.set(key, colour)
    const others = Array.from({ length: otherFields }, (_, i) => [`f${i}`, i]).flat()
    return this.#writer.call(['HSET', key, 'colour', JSON.stringify(colour), ...others])
  }

  #writeHash(key: string): Promise<unknown> {
    const kind = this.#draws.below(6)
    if (kind < 3) return this.#setColour(key, kind === 0 ? 600 : 0)
    if (kind === 3) return this.#writer.call(['HPEXPIRE', key, hourMs, 'FIELDS', 1, 'colour'])
    this.#colours.delete(key)
    return this.#writer.call(kind === 4 ? ['HDEL', key, 'colour'] : ['DEL', key])
  }

  async #compare(reader: Connected): Promise<void> {
    const rows = [...this.#documents].sort(byKey)
    const query = queryOf(this.#draws, rows)
    const colour = this.#draws.oneOf(['blue', 'green', 'red'])
    const all = model(rows, { ...query, limit: Number.POSITIVE_INFINITY }).result
    const paged: Row[] = []
    let cursor: string | undefined
    do {
      const page = await reader.page({ ...query, limit: Math.ceil(this.#size / 8), cursor })
      paged.push(...page.entries)
      cursor = page.cursor
    } while (cursor !== undefined)
    const found = [await reader.query(query), paged, await reader.count(query)]
    expect(JSON.stringify(found), JSON.stringify(query)).toBe(
      JSON.stringify([all.slice(0, query.limit), all, all.length])
    )
    const hashes = [...this.#colours].flatMap(([key, own]) => (own === colour ? key : []))
    expect((await reader.query({ where: { colour } })).map(([key]) => key)).toEqual(hashes.sort())
    this.counts.queries += 4
  }
}
