// The interface of codecs, and the requests that they decode, independent of the protocol.
import { SlabBuffer } from '../../../lib/internal/base.ts'
import type { Reply } from './reply.ts'

/** Between its first arguments and the others, a part of a request lacks a multiple of this number, so keys keep their step. */
export const partArgumentsUnit = 6

export type Decoded =
  | {
      readonly kind: 'request'
      /** In upper case. */
      readonly name: string
      /** The name as the client wrote it, in latin1, if that differs. Used in error messages. */
      readonly spelt?: string | undefined
      readonly args: readonly Buffer[]
      /** @see CommandRequest */
      readonly clientName?: string | undefined
      /** Set if it is only a part of a long request. @see RespCodec.copy */
      readonly part?: 'inner' | 'last'
    }
  /** Consecutive requests `GET key` or `SET key value` that are not decoded one by one: items `from` to `count` - 1. */
  | {
      readonly kind: 'burst'
      readonly name: 'GET' | 'SET'
      readonly source: Buffer
      /**
       * The spans of each item in `source`: offset and length of the key, and for SET also of the value. Several bursts
       * share the array, so it must not be changed.
       */
      readonly spans: Uint32Array
      readonly from: number
      readonly count: number
    }
  | { readonly kind: 'refused'; readonly reason: string; readonly code?: 'ERR' | 'TOO_LARGE' }
  /**
   * The input is malformed, and nothing after it can be decoded. The client gets an error reply, and the connection
   * closes.
   */
  | { readonly kind: 'fatal'; readonly reason: string }
  /** The input belongs to another protocol, such as HTTP. The connection closes without a reply. */
  | { readonly kind: 'foreign' }

export type Single = Exclude<Decoded, { readonly kind: 'burst' }>

export interface RequestLimits {
  /** The longest line without its line break. */
  readonly lineBytesMax: number
  readonly bulkBytesMax: number
  readonly argumentsMax: number
  /** All arguments together. */
  readonly requestBytesMax: number
  /** The limits can be configured, so errors name their settings. */
  readonly hasSettings?: boolean
}

export const requestSetting = 'limits.request (client-query-buffer-limit)'

/** What a command may hold in memory, however low `requestBytesMax` is. */
export const heldBytesMin: number = 64 * 2 ** 20

/** Decodes requests and encodes replies. Each connection has its own codec, which holds the unfinished request. */
export interface Codec {
  readonly name: 'line' | 'resp'
  /** The limits are lower before the login. */
  limits: RequestLimits
  /** Returns the requests that end in this chunk, in order. */
  push(chunk: Buffer): Decoded[]
  encode(replies: readonly Reply[]): Buffer
  /**
   * Encodes replies in chunks of about `bytes` bytes, each when it is requested. `onEncoded` is called for each part
   * when its memory is no longer needed. The array of replies is emptied.
   */
  chunks(replies: Reply[], bytes: number, onEncoded?: (part: Reply) => void): Iterator<Buffer, void>
  /** Whether the input ends within a request. */
  readonly isUnfinished: boolean
  /** The approximate memory that the unfinished request takes, in bytes. */
  readonly heldBytes: number
}

/**
 * Copies parts of a chunk. A chunk lies in a buffer that connections share, and any part of it that is kept would keep
 * the whole buffer in memory.
 */
export function ownCopies(parts: readonly Buffer[]): Buffer[] {
  // Not allocated from Node's pool for short buffers, because that is shared memory, too.
  const all = Buffer.allocUnsafeSlow(parts.reduce((sum, { length }) => sum + length, 0))
  const { buffer } = all
  let end = 0
  return parts.map((part) => {
    all.set(part, end)
    end += part.length
    return new SlabBuffer(buffer, end - part.length, part.length)
  })
}

/** Whether the bytes are this latin1 text. For a short text, that is faster than making a string of them. */
export function spells(bytes: Uint8Array, text: string, start = 0, end = bytes.length): boolean {
  if (end - start !== text.length) return false
  for (let i = 0; i < text.length; i++) if (bytes[start + i] !== text.charCodeAt(i)) return false
  return true
}

/**
 * For a word that is kept and compared often. V8 interns the names of properties as it does literals, and then compares
 * them by their addresses.
 */
export function upperCaseOf(word: string): string {
  const upper = word.toUpperCase()
  return /^[A-Z]+$/.test(upper) ? (Object.keys({ __proto__: null, [upper]: 0 })[0] as string) : upper
}
