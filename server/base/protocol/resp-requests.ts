// Encodes RESP requests on the client's side, as arrays of bulk strings. The server decodes them in resp.ts.

import { digitCountOf, writeDigits } from '../../../lib/internal/base.ts'
import { carriageReturn, endLine, lineFeed } from './line-ends.ts'

export type RequestArgument = string | number | Uint8Array

const dollar = 0x24
const star = 0x2a
const zero = 0x30

/**
 * Encodes strings in UTF-8 and numbers in decimal.
 * @internal
 */
export function encodeRequest(args: readonly RequestArgument[]): Buffer {
  let bytes = headBytesMax
  for (const argument of args) bytes += headBytesMax + 2 + lengthMaxOf(argument)
  const request = Buffer.allocUnsafe(bytes)
  let at = writeHead(request, 0, star, args.length)
  for (const argument of args) at = write(request, at, argument)
  return request.subarray(0, at)
}

/** "$", a number of at most 16 digits, CRLF. */
const headBytesMax = 20

function lengthMaxOf(argument: RequestArgument): number {
  if (typeof argument === 'number') return 24
  return typeof argument === 'string' ? Buffer.byteLength(argument) : argument.length
}

function write(request: Buffer, from: number, argument: RequestArgument): number {
  const bytes = typeof argument === 'number' ? String(argument) : argument
  const length = typeof bytes === 'string' ? Buffer.byteLength(bytes) : bytes.length
  const at = writeHead(request, from, dollar, length)
  if (typeof bytes === 'string') request.utf8Write(bytes, at)
  else request.set(bytes, at)
  return endLine(request, at + length)
}

/**
 * Puts arguments in front of an encoded request: `head.count` encoded ones, and then some whole numbers.
 * @internal
 */
export function prefixRequest(head: EncodedArguments, numbers: readonly number[], request: Buffer): Buffer {
  let count = 0
  let lineEnd = 1
  for (; request[lineEnd] !== carriageReturn; lineEnd++) count = count * 10 + (request[lineEnd] as number) - zero
  count += head.count + numbers.length
  let added = 1 + digitCountOf(count) - lineEnd + head.bytes.length
  for (const number of numbers) added += digitCountOf(digitCountOf(number)) + digitCountOf(number) + 5
  const bytes = Buffer.allocUnsafe(added + request.length)
  // Copying the whole request needs no view of it. The new arguments overwrite its first line.
  bytes.set(request, added)
  let at = writeHead(bytes, 0, star, count)
  bytes.set(head.bytes, at)
  at += head.bytes.length
  for (const number of numbers) at = writeLine(bytes, writeHead(bytes, at, dollar, digitCountOf(number)), number)
  return bytes
}

/** @internal */
export interface EncodedArguments {
  readonly count: number
  readonly bytes: Buffer
}

/** @internal */
export function encodeArguments(args: readonly RequestArgument[]): EncodedArguments {
  const request = encodeRequest(args)
  return { count: args.length, bytes: request.subarray(request.indexOf(lineFeed) + 1) }
}

function writeHead(request: Buffer, at: number, type: number, number: number): number {
  request[at] = type
  return writeLine(request, at + 1, number)
}

/** For so few bytes, writing digits is faster than a string and a native call. */
function writeLine(request: Buffer, from: number, number: number): number {
  return endLine(request, writeDigits(request, from, number))
}
