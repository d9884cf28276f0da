// The steps of `long_copy` that run under the limit of memory. The overwrite at position p changes the entry
// `scattered(p)`, so the number of overwrites tells the value of every entry.

import * as varve from '../../../dist/lib/index.js'
import { scattered } from '../../support/data.mjs'
import { Dataset } from '../../support/dataset.mjs'

/** @type {import('../../../dist/lib/index.js').Database<string, Buffer>} */
let db
/** @type {Dataset} */
let data
let entries = 0
const batchEntries = 100

/** @param {{ path: string, shape: import('../../support/dataset.mjs').Shape, options: object }} database */
export async function open({ path, shape, options }) {
  data = new Dataset(shape)
  entries = shape.entries
  db = await varve.open(path, { valueEncoding: 'buffer', events: { 'archive-error': () => {} }, ...options })
}

/**
 * A write that fails ends the process, and so the drill.
 *
 * @param {{ start: number, end: number, version: 0 | 1 }} span
 */
export async function write({ start, end, version }) {
  for (let from = start; from < end; from += batchEntries) {
    const puts = Array.from({ length: Math.min(batchEntries, end - from) }, (_, i) => {
      const number = version === 0 ? from + i : scattered(from + i, entries)
      return { type: 'put', key: data.key(number), value: data.value(number, version) }
    })
    await db.batch(puts)
  }
  return db.stats().archive
}

export const drain = () => db.drain()
export const backup = ({ url, options }) => db.backup(url, options)
export const restore = ({ url, path, options }) => varve.restore(url, path, options)

export async function close() {
  if (db.stats().archive) await db.flushArchive()
  await db.close()
}

/** @param {number} overwrites */
export async function check(overwrites) {
  const versions = new Uint8Array(entries)
  for (let position = 0; position < overwrites; position++) versions[scattered(position, entries)] = 1
  let number = 0
  for await (const [, value] of db.iterator()) data.check(number, value, [versions[number++]])
  return number
}
