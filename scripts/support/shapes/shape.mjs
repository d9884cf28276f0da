// A shape is a request, or a call of the library, that is large in some of its dimensions. The standing test
// (test/system/server/request-shapes.test.ts) and `bench turns` run the same shapes.

/**
 * @typedef {readonly (string | number | Buffer)[]} Request Each character of a string is one byte.
 *
 * @typedef {object} Data
 * @property {string} name
 * @property {() => Request[]} requests
 * @property {Request[]} [probes] They show whether a shape has left the data for the next one. The first returns its size,
 *   which may shrink by 1 %, and the replies of the others must stay the same.
 *
 * @typedef {object} Shape
 * @property {string} name
 * @property {string} kind The dimensions in which it is large.
 * @property {Data} data What is stored before.
 * @property {boolean} changesData
 * @property {() => Request[]} requests
 */

export const MiB = 2 ** 20
export const heapFlag = '--max-old-space-size=128'
/** The other limits keep the defaults of a large machine, which a small heap has to survive too. */
export const limits = { bulk: '32MiB', request: '1GiB' }
/** The largest sizes that a server with these limits and this heap accepts. */
export const most = { arguments: 349_525, keyBytes: 65_535, valueBytes: 32 * MiB }

/** @type {<Item>(length: number, itemOf: (i: number) => Item) => Item[]} */
export const times = (length, itemOf) => Array.from({ length }, (_, i) => itemOf(i))

/** @type {(bytes: number, start?: string | number) => Buffer} */
export function filled(bytes, start = '') {
  const buffer = Buffer.alloc(bytes, 'x')
  buffer.write(String(start))
  return buffer
}

/** @type {(count: number, separator: string, start?: number) => string} Distinct words. */
export const terms = (count, separator, start = 0) => times(count, (i) => `w${start + i}`).join(separator)
