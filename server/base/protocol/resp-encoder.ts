// Encodes replies as RESP2 or RESP3. Types that RESP2 lacks are represented by others: maps as flat arrays, texts as
// bulk strings, booleans as integers.
import { copy, copyAll, writeDigits } from '../../../lib/internal/base.ts'
import type { BulkStrings } from './bulk-strings.ts'
import { endLine } from './line-ends.ts'
import { readOnlyText } from './not-executed.ts'
import { numberText } from './number-text.ts'
import { type ErrorCode, type Reply, textValue } from './reply.ts'

/** Replies are encoded into this scratch buffer and copied when their length is known. */
const scratchBytes = 64 * 2 ** 10
/**
 * A scratch buffer that grew is kept up to this size. Allocating it again for every long reply would create garbage of
 * that size.
 */
const keptScratchBytesMax = 4 * 2 ** 20
let scratch = Buffer.allocUnsafeSlow(scratchBytes)
let at = 0

export function encodeResp(replies: readonly Reply[], version: 2 | 3): Buffer {
  const only = replies[0]
  if (replies.length === 1 && only?.kind === 'encoded') return only.bytes
  at = 0
  for (let i = 0; i < replies.length; i++) write(replies[i] as Reply, version)
  const bytes = Buffer.allocUnsafe(at)
  copy(scratch, 0, at, bytes, 0)
  if (scratch.length > keptScratchBytesMax) scratch = Buffer.allocUnsafeSlow(scratchBytes)
  return bytes
}

function write(reply: Reply, version: 2 | 3): void {
  switch (reply.kind) {
    case 'value':
      writeBulk(reply.value)
      return
    case 'array':
      writeItems(0x2a, reply.items, version)
      return
    case 'integer':
      writeInteger(reply.value)
      return
    case 'ok':
      writeText('+OK\r\n')
      return
    case 'pong':
      writeText('+PONG\r\n')
      return
    case 'missing':
      writeText(version === 3 ? '_\r\n' : '$-1\r\n')
      return
    case 'missing-array':
      writeText(version === 3 ? '_\r\n' : '*-1\r\n')
      return
    case 'simple':
      writeText(`+${oneLine(reply.text)}\r\n`)
      return
    case 'error':
      writeUtf8(`-${oneLine(errorText(reply.code, reply.message))}\r\n`)
      return
    case 'boolean':
      writeBoolean(reply.value, version)
      return
    case 'double':
      writeDouble(reply.text ?? numberText(reply.value, 17), version)
      return
    case 'bulk-strings':
      writeBulkStrings(reply.values)
      return
    case 'set':
      writeItems(version === 3 ? 0x7e : 0x2a, reply.items, version)
      return
    case 'push':
      writeItems(version === 3 ? 0x3e : 0x2a, reply.items, version)
      return
    case 'map':
      writeMap(reply.pairs, version)
      return
    case 'text':
      writeLongText(reply.text, version)
      return
    case 'lines':
      writeItems(0x2a, reply.lines.map(textValue), version)
      return
    case 'entries':
      writeEntries(reply.entries)
      return
    case 'encoded':
      writeBytes(reply.bytes)
      return
    case 'unknown-outcome':
    case 'unanswered':
      return
    case 'many':
      for (const each of reply.replies) write(each, version)
  }
}

function writeBoolean(value: boolean, version: 2 | 3): void {
  if (version === 3) writeText(value ? '#t\r\n' : '#f\r\n')
  else writeNumber(0x3a, value ? 1 : 0)
}

function writeDouble(text: string, version: 2 | 3): void {
  if (version === 3) writeText(',')
  else writeNumber(0x24, text.length)
  writeText(text)
  writeEnd()
}

function writeInteger(value: number | bigint): void {
  const number = typeof value === 'number' ? value : Number(value)
  if (Number.isSafeInteger(number)) writeNumber(0x3a, number)
  else writeText(`:${value}\r\n`)
}

function writeItems(head: number, items: readonly Reply[], version: 2 | 3): void {
  writeNumber(head, items.length)
  for (let i = 0; i < items.length; i++) write(items[i] as Reply, version)
}

function writeBulkStrings(values: BulkStrings): void {
  writeNumber(0x2a, values.count)
  for (const chunk of values.chunks) writeBytes(chunk)
}

function writeEntries(entries: readonly (readonly [key: Uint8Array, value: Uint8Array])[]): void {
  writeNumber(0x2a, 2 * entries.length)
  for (const [key, value] of entries) {
    writeBulk(key)
    writeBulk(value)
  }
}

function writeMap(pairs: readonly (readonly [Reply, Reply])[], version: 2 | 3): void {
  if (version === 3) writeNumber(0x25, pairs.length)
  else writeNumber(0x2a, 2 * pairs.length)
  for (const [key, value] of pairs) {
    write(key, version)
    write(value, version)
  }
}

function writeLongText(text: string, version: 2 | 3): void {
  if (version === 2) {
    writeBulk(Buffer.from(text))
    return
  }
  const bytes = Buffer.from(`txt:${text}`)
  writeNumber(0x3d, bytes.length)
  writeBytes(bytes)
  writeEnd()
}

function writeBulk(value: Uint8Array): void {
  const { length } = value
  reserve(length + 32)
  const target = scratch
  target[at] = 0x24
  at = endLine(target, copyAll(value, target, endLine(target, writeDigits(target, at + 1, length))))
}

/** Writes the type byte, the number and CRLF. REQUIRES: the number is a safe integer. */
function writeNumber(head: number, value: number): void {
  reserve(32)
  const target = scratch
  let start = at
  target[start++] = head
  if (value < 0) target[start++] = 0x2d
  at = endLine(target, writeDigits(target, start, Math.abs(value)))
}

function writeEnd(): void {
  reserve(2)
  at = endLine(scratch, at)
}

function writeBytes(bytes: Uint8Array): void {
  reserve(bytes.length)
  at = copyAll(bytes, scratch, at)
}

/** For short latin1 texts. */
function writeText(text: string): void {
  reserve(text.length)
  const target = scratch
  const start = at
  for (let i = 0; i < text.length; i++) target[start + i] = text.charCodeAt(i)
  at = start + text.length
}

function writeUtf8(text: string): void {
  writeBytes(Buffer.from(text))
}

function reserve(bytes: number): void {
  if (at + bytes <= scratch.length) return
  const grown = Buffer.allocUnsafeSlow(Math.max(2 * scratch.length, at + bytes))
  scratch.copy(grown, 0, 0, at)
  scratch = grown
}

/** The error codes that Redis clients know. */
function errorText(code: ErrorCode, message: string): string {
  if (code === 'NOT_LEADER') return readOnlyText(message)
  if (code === '') return message
  return code === 'NO_LEADER' ? `CLUSTERDOWN ${message}` : `${code} ${message}`
}

/** As in Redis, line breaks within the text become spaces, and those at its end are removed. */
const oneLine = (text: string): string => text.replace(/[\r\n]+$/, '').replace(/[\r\n]/g, ' ')
