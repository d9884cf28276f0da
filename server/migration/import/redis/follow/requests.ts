// Turns the keys of a snapshot and the commands of the stream into requests for the target, with shifted expiry times
// (store/import-record.ts). Redis 7.0 and later send all of these times as milliseconds since 1970.
import { atOnce, noBytes } from '../../../../../lib/internal/base.ts'
import type { AnyElement } from '../../../../../lib/internal/collections.ts'
import { type Arguments, type CommandRequest, wordOf } from '../../../../base/protocol/description.ts'
import { malformed, RdbFault } from '../../../../base/rdb/fault.ts'
import { bytesOf, RdbInput } from '../../../../base/rdb/input.ts'
import { type RdbCollection, readValue, typeIn } from '../../../../base/rdb/read-value.ts'
import { type Expiring, isShifted, shiftedTime } from '../../../../core/store/import-record.ts'
import { printable } from '../../../../tooling/connection/range.ts'
import { type Exit, exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { type FileEntry, shown } from '../../entry.ts'
import { requestsOf } from '../../targets/server.ts'
import type { SourceVersion } from '../aof/source-version.ts'
import { translate } from '../aof/translate.ts'

export const notApplied = (what: string): Exit =>
  exit(
    exitCodes.failed,
    `The target cannot apply ${what}. The import has stopped before it. If the target can be changed to accept it, ` +
      'run the same command again. Otherwise remove the cause at the source, and begin anew with --detach and FLUSHALL on the target.'
  )

export const refusalOf = ({ name, args: [key] }: CommandRequest, reason: string): Exit =>
  notApplied(`${printable(Buffer.from(name))}${key === undefined ? '' : ` ${shown(key)}`}: ${reason}`)

export const requestsOfEntry = (entry: FileEntry): CommandRequest[] =>
  requestsOf(entry).map(([name, ...words]) =>
    withShiftedTimes({
      name: String(name),
      args: words.map((one) => (Buffer.isBuffer(one) ? one : Buffer.from(`${one}`)))
    })
  )

export function requestsOfCommand(command: CommandRequest, version: SourceVersion): readonly CommandRequest[] {
  if (command.name === 'REPLCONF' || command.name === 'SCRIPT') return []
  if (command.name === 'RESTORE') return restoring(command)
  const requests = translate(command, version)
  if (typeof requests === 'string') throw refusalOf(command, requests)
  return requests.map(withShiftedTimes)
}

const isRelative = 'its expiry time is not in milliseconds since 1970'

function withShiftedTimes(request: CommandRequest): CommandRequest {
  const { name, args } = request
  switch (name) {
    case 'SET':
      return withShiftedOption(request, 2, 'key')
    case 'HSETEX':
    case 'HGETEX':
      return withShiftedOption(request, 1, 'field')
    // NX, XX, GT and LT are dropped. The source has checked them, and shifted times of keys may compare differently.
    case 'PEXPIREAT':
      return { name, args: shiftedAt(request, 1, 'key').slice(0, 2) }
    case 'HPEXPIREAT':
      return { name, args: shiftedAt(request, 1, 'field') }
    // The source has set the field. Valkey does that also for an expired one, which the target still holds.
    case 'HSETNX':
      return { name: 'HSET', args }
    default:
      if (/^(H?P?EXPIRE(AT)?|P?SETEX|GETEX)$/.test(name)) throw refusalOf(request, isRelative)
      return request
  }
}

/**
 * Replaces the time of a PXAT option by its shifted time. REQUIRES: the options come before the fields, and only expiry
 * options have values, as after `translate`.
 */
function withShiftedOption(request: CommandRequest, from: number, of: Expiring): CommandRequest {
  const { name, args } = request
  for (let at = from; at < args.length; at++) {
    const word = wordOf(args[at] as Buffer)
    if (word === 'FIELDS') break
    if (word === 'PXAT') return { name, args: shiftedAt(request, at + 1, of) }
    if (word === 'EX' || word === 'PX' || word === 'EXAT') throw refusalOf(request, isRelative)
  }
  return request
}

function shiftedAt(request: CommandRequest, at: number, of: Expiring): Arguments {
  const timeMs = Number(String(request.args[at]))
  if (Number.isNaN(timeMs)) throw refusalOf(request, isRelative)
  if (!isShifted(timeMs, of)) return request.args.with(at, Buffer.from(String(shiftedTime(timeMs, of))))
  const year = new Date(timeMs).getUTCFullYear()
  throw refusalOf(request, `it expires in the year ${year}, which the import uses to store other expiry times`)
}

/**
 * The requests for RESTORE. A hash is written like a key of the snapshot, because its payload may contain expiry times
 * of fields, which have to be shifted too.
 */
function restoring(request: CommandRequest): readonly CommandRequest[] {
  const [key = noBytes, time, payload = noBytes, ...options] = request.args
  const expiresAt = Number(String(time)) || undefined
  if (expiresAt !== undefined && !options.map(wordOf).includes('ABSTTL')) throw refusalOf(request, isRelative)
  try {
    const value = valueOfDump(payload)
    if (Buffer.isBuffer(value) || value.type !== 'hash')
      return [expiresAt === undefined ? request : { name: request.name, args: shiftedAt(request, 1, 'key') }]
    const elements = [...elementsOf(value)]
    const part = { type: value.type, elements, offset: 0, size: elements.length }
    return requestsOfEntry({ line: 0, key, value: noBytes, part, expiresAt })
  } catch (error) {
    throw error instanceof RdbFault ? refusalOf(request, error.message) : error
  }
}

const footerBytes = 10
const valueBytesMax = 512 * 2 ** 20

export function valueOfDump(payload: Buffer): Buffer | RdbCollection {
  if (payload.length <= footerBytes) malformed('its payload is too short')
  const input = new RdbInput(bytesOf(payload.subarray(0, -footerBytes)), { bytesMax: valueBytesMax })
  return readValue(input, typeIn(payload.readUInt16LE(payload.length - footerBytes), input.byte()))
}

export function* elementsOf(value: RdbCollection): Generator<AnyElement> {
  while (!value.isRead) yield* atOnce(value.read())
}
