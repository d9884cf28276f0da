// Valid payloads of RESTORE.

import { atOnce } from '../../../dist/lib/base/source.js'
import { checksumOf } from '../../../dist/server/base/rdb/checksum.js'
import { filled, MiB, most, times } from './shape.mjs'

/** @typedef {(string | Buffer)[]} Parts Each character of a string is one byte. */

const types = { string: 0, list: 1, set: 2, hash: 4, sortedSet: 5, integerSet: 11 }
const many = 1_000_000

/** @type {(length: number) => string} */
const lengthOf = (length) =>
  String.fromCharCode(0x80, length >>> 24, (length >>> 16) & 0xff, (length >>> 8) & 0xff, length & 0xff)

/** @type {(type: number, parts: Parts) => Buffer} */
function payloadOf(type, parts) {
  const all = [String.fromCharCode(type), ...parts, '\x0a\0']
  const body = Buffer.concat(all.map((part) => (typeof part === 'string' ? Buffer.from(part, 'latin1') : part)))
  return Buffer.concat([body, atOnce(checksumOf(body))])
}

/** @type {(type: number, end: string) => Buffer} `end` follows each element, as its value or score. */
const manyElements = (type, end) =>
  payloadOf(type, [lengthOf(many), times(many, (i) => `\x07${many + i}${end}`).join('')])

/** @type {(bytes: number) => Parts} A string in LZF: one literal byte, and copies of 264 bytes. */
function compressed(bytes) {
  const copies = Math.floor((bytes - 1) / 264)
  return ['\xc3', lengthOf(2 + 3 * copies), lengthOf(1 + 264 * copies), '\0x', '\xe0\xff\0'.repeat(copies)]
}

function manyIntegers() {
  const { buffer } = Uint32Array.from({ length: 2 + many }, (_, i) => [4, many][i] ?? i)
  return payloadOf(types.integerSet, [lengthOf(buffer.byteLength), Buffer.from(buffer)])
}

/** @type {Record<string, () => Buffer>} */
export const payloads = {
  'a long string': () => payloadOf(types.string, [lengthOf(31 * MiB), filled(31 * MiB)]),
  'a compressed string': () => payloadOf(types.string, compressed(most.valueBytes)),
  'a list of many elements': () => manyElements(types.list, ''),
  'a set of many elements': () => manyElements(types.set, ''),
  'a hash of many elements': () => manyElements(types.hash, '\x011'),
  'a sorted set of many elements': () => manyElements(types.sortedSet, '\0'.repeat(8)),
  'many integers': manyIntegers,
  'long elements': () =>
    payloadOf(types.set, [lengthOf(30), ...times(30, (i) => [lengthOf(MiB), filled(MiB, i)]).flat()]),
  'elements × compression': () => payloadOf(types.list, [lengthOf(500), ...times(500, () => compressed(MiB)).flat()])
}
