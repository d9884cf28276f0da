// varve/unstorage: a driver for unstorage. Items are stored as utf8, and raw items as their bytes. Lone
// surrogates, which varve refuses, become U+FFFD as in the other drivers.

import { isAnyArrayBuffer } from 'node:util/types'
import type { Driver, TransactionOptions } from 'unstorage'
import { lenientUtf8 } from '../bytes/encodings.ts'
import type { ExpiryOptions, Space } from '../index.ts'
import { expiryAfter } from './expiry.ts'
import { boundOf, Source, type SourceOptions } from './source.ts'

/** Options of `varveDriver`. */
export interface VarveDriverOptions extends SourceOptions {
  /** The seconds after which an item expires, unless its call has a `ttl` of its own. Default: 0, which means never. */
  readonly ttl?: number | undefined
}

/** As in the other drivers, a raw item can be read as text. */
const asText = { valueEncoding: lenientUtf8 }

/**
 * Creates a driver for unstorage.
 *
 * @example
 * const storage = createStorage({ driver: varveDriver({ path: './data' }) })
 */
export function varveDriver(options: VarveDriverOptions): Driver<VarveDriverOptions, Promise<Space>> {
  const { ttl, ...place } = { ...options }
  // Nitro passes the whole configuration of a mount, which includes the name of the driver.
  Reflect.deleteProperty(place, 'driver')
  const source = new Source(place, (db) =>
    db.space(place.space ?? 'unstorage', { keyEncoding: 'utf8', valueEncoding: 'utf8', ...boundOf(place) })
  )
  const expiryOf = (call: TransactionOptions | undefined): ExpiryOptions =>
    expiryAfter((call?.['ttl'] ?? ttl ?? 0) * 1000)
  return {
    name: 'varve',
    // Tools show these options. Those of an archive may have a key and credentials.
    options:
      (place.open?.encryptionKey ?? place.open?.archive)
        ? { ...options, open: { ...place.open, encryptionKey: undefined, archive: undefined } }
        : options,
    flags: { ttl: true },
    getInstance: () => source.space(),
    hasItem: async (key) => (await source.space()).has(key.toWellFormed()),
    getItem: async (key) => (await (await source.space()).get(key.toWellFormed(), asText)) ?? null,
    getItemRaw: async (key) =>
      (await (await source.space()).get(key.toWellFormed(), { valueEncoding: 'buffer' })) ?? null,
    async getItems(items) {
      const values = await (await source.space()).getMany(
        items.map(({ key }) => key.toWellFormed()),
        asText
      )
      return items.map(({ key }, i) => ({ key, value: values[i] ?? null }))
    },
    async getMeta(key) {
      const leftMs = await (await source.space()).ttl(key.toWellFormed())
      if (leftMs === undefined) return null
      return Number.isFinite(leftMs) ? { ttl: Math.ceil(leftMs / 1000) } : {}
    },
    getKeys: async (base) => (await source.space()).keys({ prefix: (base ?? '').toWellFormed() }).all(),
    setItem: async (key, value, call) =>
      (await source.space()).put(key.toWellFormed(), value.toWellFormed(), expiryOf(call)),
    setItemRaw: async (key, value, call) =>
      (await source.space()).put(key.toWellFormed(), bytesOf(value), { valueEncoding: 'buffer', ...expiryOf(call) }),
    async setItems(items, common) {
      const puts = items.map(({ key, value, options: own }) => ({
        type: 'put' as const,
        key: key.toWellFormed(),
        value: value.toWellFormed(),
        ...expiryOf({ ...common, ...own })
      }))
      await (await source.space()).batch(puts)
    },
    removeItem: async (key) => (await source.space()).del(key.toWellFormed()),
    clear: async (base) => (await source.space()).clear({ prefix: (base ?? '').toWellFormed() }),
    dispose: () => source.close()
  }
}

// `put` refuses values of other types.
function bytesOf(raw: unknown): Uint8Array {
  if (typeof raw === 'string') return Buffer.from(raw)
  if (ArrayBuffer.isView(raw)) return new Uint8Array(raw.buffer, raw.byteOffset, raw.byteLength)
  return isAnyArrayBuffer(raw) ? new Uint8Array(raw) : (raw as Uint8Array)
}

export default varveDriver
