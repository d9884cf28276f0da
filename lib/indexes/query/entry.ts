// ReadEntry: an entry that a query or an iterator has read. It is decoded once, for the functions of the indexes and for
// the result, and only when needed: an entry that is not selected need not fit the encodings of the call.

import { bytesOf, isAscii } from '../../base/key-text.ts'
import { decodeBytes } from '../../bytes/codec.ts'
import type { Encodings } from '../../bytes/encodings.ts'
import { decodeValueAt, fromTextAt } from '../../bytes/explained.ts'
import type { Definition } from '../model/definition.ts'
import { ValueDocument } from '../model/document.ts'

/** The bytes of a value. For a text encoding, ASCII may be a string instead. */
export type Stored = Buffer | string

export class ReadEntry {
  readonly #primary: string
  readonly #stored: Stored
  readonly #encodings: Encodings
  #decoded: [unknown, unknown] | undefined

  constructor(primary: string, stored: Stored, encodings: Encodings) {
    this.#primary = primary
    this.#stored = stored
    this.#encodings = encodings
  }

  /** The key and the value. */
  decoded(): [unknown, unknown] {
    if (this.#decoded === undefined) {
      const { keyEncoding, valueEncoding } = this.#encodings
      // ASCII text is its own latin1 text.
      const isPlain = keyEncoding.kind === 'utf8' && isAscii(this.#primary)
      const key = isPlain ? this.#primary : bytesOf(this.#primary)
      const stored = this.#stored
      const value =
        typeof stored === 'string' ? fromTextAt(key, valueEncoding, stored) : decodeValueAt(key, valueEncoding, stored)
      this.#decoded = [isPlain ? key : decodeBytes(keyEncoding, key as Buffer), value]
    }
    return this.#decoded
  }

  termsIn(definition: Definition): ReadonlySet<string> {
    const { keyEncoding, valueEncoding } = definition.encodings
    const isAlike =
      valueEncoding === this.#encodings.valueEncoding &&
      definition.fields === undefined &&
      keyEncoding === this.#encodings.keyEncoding
    const decoded = isAlike ? this.#decodedIfFitting() : undefined
    if (decoded !== undefined) return definition.termsOfDecoded(this.#primary, decoded[1], decoded[0])
    const stored = this.#stored
    return (
      definition.attributes[0]?.termsOf(
        new ValueDocument(this.#primary, typeof stored === 'string' ? bytesOf(stored) : stored)
      ) ?? new Set()
    )
  }

  // The definition decides what bytes mean that do not fit.
  #decodedIfFitting(): [unknown, unknown] | undefined {
    try {
      return this.decoded()
    } catch {
      return undefined
    }
  }
}
