// The 'msgpack' encoding, on top of the optional package msgpackr. The package is loaded when the encoding is first
// used. Loading is synchronous, because `db.space` and single calls may be the first to name it.
//
// The output is plain MessagePack that every implementation can read: no records, and no extensions except timestamps
// and those that the program registers with `addExtension`.

import { createRequire } from 'node:module'
import { types } from 'node:util'
import { invalid, VarveError } from '../base/errors.ts'
import { mismatch } from './codec.ts'
import { storable } from './storable.ts'

interface Packr {
  pack(value: unknown): Buffer
  unpack(bytes: Uint8Array): unknown
}

interface Msgpackr {
  readonly Packr: new (options: Readonly<Record<string, unknown>>) => Packr
}

export interface Msgpack {
  encode(value: unknown): Uint8Array
  decode(bytes: Buffer): unknown
}

/** Throws VARVE_MISSING_PACKAGE if msgpackr is not installed. */
export function loadMsgpack(require: (name: string) => unknown = createRequire(import.meta.url)): Msgpack {
  const { Packr } = requireMsgpackr(require)
  // copyBuffers: bytes inside a value get their own memory. Otherwise they would be views of the slab that holds the
  // value.
  const packr = new Packr({ useRecords: false, copyBuffers: true, int64AsType: 'auto' })
  const target = { hasExtension: extensionTest(packr) }
  return {
    encode: (value) => packr.pack(storable(value, target, invalid)),
    decode(bytes) {
      try {
        return packr.unpack(bytes)
      } catch (error) {
        throw mismatch("A value is not MessagePack (valueEncoding 'msgpack')", error)
      }
    }
  }
}

/** msgpackr packs these before it looks for an extension. */
const neverExtended = new Set<object>([Object.prototype, Array.prototype, Map.prototype])

/** They make an object look like one of a subclass with `toJSON`, to which msgpackr applies only the program's extensions. */
const probeFields: PropertyDescriptorMap = { constructor: { value: undefined }, toJSON: { value: () => null } }

/** msgpackr does not list its extensions, so an empty instance of each class is packed to see its form. */
function extensionTest(packr: Packr): (value: object) => boolean {
  const byPrototype = new WeakMap<object, boolean>()
  const probe = (prototype: object, value: object): boolean => {
    if (neverExtended.has(prototype)) return false
    try {
      const packed = packr.pack(Object.create(prototype, probeFields))
      if (packed.length > 0) return isOwnExtension(packed, value)
    } catch {
      // An extension that needs the fields of a real instance throws, or writes nothing.
    }
    return isOwnExtension(packr.pack(value), value)
  }
  return (value) => {
    const prototype: object | null = Object.getPrototypeOf(value)
    return prototype !== null && byPrototype.getOrInsertComputed(prototype, () => probe(prototype, value))
  }
}

/** msgpackr itself uses the type 0 for `undefined`, and -1 for dates. */
function isOwnExtension(packed: Buffer, value: object): boolean {
  const marker = packed[0] as number
  const isFixed = marker >= 0xd4 && marker <= 0xd8
  const hasLength = marker >= 0xc7 && marker <= 0xc9
  if (!isFixed && !hasLength) return false
  const type = packed.readInt8(isFixed ? 1 : 1 + 2 ** (marker - 0xc7))
  return type === -1 ? !types.isDate(value) : type !== 0
}

const uint8Marker = 0xcc

/**
 * The shortest forms of the numbers 48 to 57 are the bytes of the digits 0 to 9. They get a longer form, so that
 * `increment` can tell them from counters in decimal text.
 */
export function widenDigit(packed: Uint8Array): Uint8Array {
  const first = packed[0] as number
  return first >= 48 && first <= 57 ? Buffer.of(uint8Marker, first) : packed
}

function requireMsgpackr(require: (name: string) => unknown): Msgpackr {
  try {
    return require('msgpackr') as Msgpackr
  } catch (cause) {
    throw new VarveError(
      'VARVE_MISSING_PACKAGE',
      "valueEncoding 'msgpack' needs the package msgpackr, version 2, which could not be loaded. Run `npm install msgpackr`.",
      { cause }
    )
  }
}
