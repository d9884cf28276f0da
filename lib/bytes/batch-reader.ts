// Decodes the batches of a log record. batch.ts describes the layout.
import { textOf } from '../base/key-text.ts'
import type { WrittenKey } from '../base/source.ts'
import { splitKey } from './codec.ts'

interface LoggedPut {
  readonly type: 'put'
  readonly key: Uint8Array
  readonly expiresAt?: number
  readonly value?: Uint8Array
  /** The value is the head of a collection. Such a put always has its value. */
  readonly isTyped?: true
}

export type LoggedOperation = { readonly space: number } & (
  | LoggedPut
  | { readonly type: 'del'; readonly key: Uint8Array; readonly hasExpired?: true }
  | { readonly type: 'deleteRange'; readonly range: { readonly gte: Uint8Array; readonly lt?: Uint8Array } }
)

/** The key lies in this part of the bytes, without its space. */
export type KeyFilter = (bytes: Uint8Array, start: number, end: number) => boolean

export const batchHeaderBytes = 8
export const kinds = {
  putExpiring: 2,
  tombstone: 3,
  rangeTombstone: 4,
  expire: 5,
  typed: 9,
  typedExpiring: 10
} as const

/**
 * Keys and values are views of `payload`. The first `skipped` operations are passed without being decoded, and so are
 * those of single keys that `isWanted` rejects.
 * REQUIRES: the engine has accepted the payload.
 */
export function* operationsOf(
  payload: Uint8Array,
  withValues = false,
  skipped = 0,
  isWanted?: KeyFilter
): Generator<LoggedOperation, void> {
  const numbers = new DataView(payload.buffer, payload.byteOffset, payload.length)
  let at = 0
  let toSkip = skipped
  const passField = (): number => {
    let length = 0
    for (let factor = 1, byte = 128; byte >= 128; factor *= 128) {
      byte = numbers.getUint8(at++)
      length += (byte & 127) * factor
    }
    at += length
    return length
  }
  const field = (): Uint8Array => {
    const length = passField()
    return payload.subarray(at - length, at)
  }
  const hasWanted = (keyBytes: number, filter: KeyFilter): boolean => {
    let start = at - keyBytes
    while ((payload[start] as number) >= 128) start++
    return filter(payload, start + 1, at)
  }
  while (at < payload.length) {
    const batchEnd = at + batchHeaderBytes + numbers.getUint32(at, true)
    for (at += batchHeaderBytes; at < batchEnd;) {
      const kind = payload[at++]
      const keyBytes = passField()
      if (toSkip-- > 0 || (isWanted !== undefined && kind !== kinds.rangeTombstone && !hasWanted(keyBytes, isWanted))) {
        if (kind === kinds.expire || kind === kinds.putExpiring || kind === kinds.typedExpiring) at += 8
        if (kind !== kinds.expire && kind !== kinds.tombstone) passField()
        continue
      }
      const { space, key } = splitKey(payload, at - keyBytes, at)
      if (kind === kinds.tombstone) yield { type: 'del', space, key }
      else if (kind === kinds.expire) {
        at += 8
        yield { type: 'del', space, key, hasExpired: true }
      } else if (kind === kinds.rangeTombstone) {
        const end = splitKey(field())
        yield { type: 'deleteRange', space, range: end.space === space ? { gte: key, lt: end.key } : { gte: key } }
      } else if (kind === kinds.typed || kind === kinds.typedExpiring) {
        const expiry = kind === kinds.typed ? undefined : { expiresAt: Number(numbers.getBigUint64(at, true)) }
        if (expiry !== undefined) at += 8
        const value = field()
        yield { type: 'put', space, key, ...expiry, value, isTyped: true }
      } else if (kind === kinds.putExpiring) {
        const expiresAt = Number(numbers.getBigUint64(at, true))
        at += 8
        const value = field()
        yield withValues ? { type: 'put', space, key, expiresAt, value } : { type: 'put', space, key, expiresAt }
      } else {
        const value = field()
        yield withValues ? { type: 'put', space, key, value } : { type: 'put', space, key }
      }
    }
  }
}

/** The position after a key or a value, which begins with its length. */
export function endOfField(payload: Uint8Array, start: number): number {
  let at = start
  let length = 0
  for (let factor = 1, byte = 128; byte >= 128; factor *= 128) {
    byte = payload[at++] as number
    length += (byte & 127) * factor
  }
  return at + length
}

export function writtenKeyOf(operation: LoggedOperation, sequence: number): WrittenKey {
  if (operation.type !== 'deleteRange')
    return { key: textOf(operation.key), sequence, expires: 'expiresAt' in operation }
  const { gte, lt } = operation.range
  return { key: textOf(gte), sequence, expires: false, range: { end: lt && textOf(lt) } }
}
