// Encodes replies of RESP2 as JSON, in short pieces of text.
import { StringDecoder } from 'node:string_decoder'
import { ReplyError, type ReplyValue } from '../../base/protocol/resp-replies.ts'
import { pieceBytes } from './limits.ts'

export type Encoding = 'utf8' | 'base64'

export const errorText = ({ code, message }: ReplyError): string => `${code} ${message}`.trim()

/** `{"result":…}` or `{"error":"…"}`. Clients expect the status OK as it is, but only outside of arrays. */
export function* outcomeJson(reply: ReplyValue, encoding: Encoding): Generator<string> {
  if (reply instanceof ReplyError) yield JSON.stringify({ error: errorText(reply) })
  else if (reply === 'OK') yield '{"result":"OK"}'
  else {
    yield '{"result":'
    yield* valueJson(reply, encoding)
    yield '}'
  }
}

export const outcomesJson = (replies: readonly ReplyValue[], encoding: Encoding): Iterable<string> =>
  arrayJson(replies, encoding, outcomeJson)

export function valueJson(value: ReplyValue, encoding: Encoding): Iterable<string> {
  if (Buffer.isBuffer(value))
    return value.length > pieceBytes ? longStringJson(value, encoding) : [JSON.stringify(value.toString(encoding))]
  if (Array.isArray(value)) return arrayJson(value, encoding, valueJson)
  if (value instanceof ReplyError) return valueJson(errorText(value), encoding)
  return typeof value === 'string' ? valueJson(Buffer.from(value), encoding) : [String(value)]
}

function* arrayJson(items: readonly ReplyValue[], encoding: Encoding, itemJson: typeof valueJson): Generator<string> {
  yield '['
  for (let i = 0; i < items.length; i++) {
    if (i > 0) yield ','
    yield* itemJson(items[i] as ReplyValue, encoding)
  }
  yield ']'
}

function* longStringJson(bytes: Buffer, encoding: Encoding): Generator<string> {
  yield '"'
  for (const piece of textPieces(bytes, encoding)) yield JSON.stringify(piece).slice(1, -1)
  yield '"'
}

export function* textPieces(bytes: Buffer, encoding: Encoding): Generator<string> {
  const decoder = new StringDecoder(encoding)
  for (let at = 0; at < bytes.length; at += pieceBytes) yield decoder.write(bytes.subarray(at, at + pieceBytes))
  yield decoder.end()
}
