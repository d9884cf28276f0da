// What the JSON commands share: their definition, their paths, and the documents at their keys.

import { fetched } from '../../../../lib/internal/collections.ts'
import {
  compilePath,
  Edits,
  type JsonDocument,
  JsonError,
  type JsonPath,
  jsonLimits,
  Meter,
  parseDocument,
  rootNode
} from '../../../../lib/internal/json.ts'
import { type Arguments, argument, oneKey } from '../../../base/protocol/description.ts'
import { errorReply, type Reply } from '../../../base/protocol/reply.ts'
import type { Entry } from '../../store/store.ts'
import { refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { type Keyspace, type Steps, wrongType } from '../base/keyspace.ts'
import { bitmapOf, isCollection, valueBytesMax } from '../base/strings.ts'

/** One execution of a command, for one key. */
export interface Call {
  readonly db: Keyspace
  readonly key: Buffer
  readonly meter: Meter
}

interface JsonCommand extends Omit<Command, 'run' | 'group'> {
  /** A JsonError becomes the reply, so it has to write last. */
  readonly run: (call: Call, args: Arguments) => Steps<Reply>
}

/** A filter reveals values, so a write keeps the default key flags, which also need the grant to read. */
export const jsonCommand = (command: JsonCommand): Command => ({
  keys: oneKey,
  ...command,
  group: 'json',
  run: (db, args) => run(command, db, args)
})

function* run(command: JsonCommand, db: Keyspace, args: Arguments): Steps<Reply> {
  try {
    return yield* command.run(callOn(db, argument(args, 0)), args)
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    return errorReply(error.message)
  }
}

export const callOn = (db: Keyspace, key: Buffer): Call => ({ db, key, meter: new Meter(db.collections) })

export const wrongArity = (name: string): Reply =>
  errorReply(`wrong number of arguments for '${name.toLowerCase()}' command`)
export const noKey: Reply = errorReply("could not perform this operation on a key that doesn't exist")
export const noPath: Reply = errorReply('Path does not exist')
export const noFormat: Reply = errorReply('the option FORMAT is not supported; values are sent as JSON text')

/** Without an argument it is the root, as a legacy path. */
export function pathOf({ meter }: Call, bytes: Buffer | undefined): JsonPath {
  if (bytes?.length === 1 && bytes[0] === 0x24) return compilePath('$')
  const path = compilePath(bytes?.toString('utf8', 0, 4 * jsonLimits.pathLength) ?? '.')
  meter.add(1_000 * path.text.length)
  return path
}

/** A string that is no JSON has the wrong type. */
function* documentIn(value: Buffer, meter: Meter): Steps<JsonDocument> {
  try {
    return yield* parseDocument(value, meter)
  } catch (error) {
    if (error instanceof JsonError && error.isSyntax) refuse(wrongType)
    throw error
  }
}

/** Keeps a new document from overwriting a string of another kind. One that only exceeds a limit may be replaced. */
export function* checkReplaceable({ db }: Call, value: Buffer): Steps<void> {
  try {
    yield* documentIn(value, new Meter(db.collections))
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
  }
}

export function* readDocument({ db, key, meter }: Call): Steps<JsonDocument | undefined> {
  const entry = db.read(key)
  return entry && (yield* documentIn(entry.value, meter))
}

/** Whether the JSON commands read the value as an object or an array. */
export function* holdsDocument(db: Keyspace, key: Buffer): Steps<boolean> {
  const entry = yield* fetched(db.collections, () => db.getAny(key))
  if (entry === undefined || isCollection(entry)) return false
  // The first and last bytes rule out most strings, so that a long bitmap is not read.
  const bitmap = bitmapOf(db, key, entry)
  const length = Math.min(bitmap.length, 16)
  const head = Buffer.alloc(length)
  const tail = Buffer.alloc(length)
  yield* bitmap.copyInto(head, 0)
  if (!/^\s*([[{]|$)/.test(head.toString('latin1'))) return false
  yield* bitmap.copyInto(tail, bitmap.length - length)
  if (!/(^|[\]}])\s*$/.test(tail.toString('latin1'))) return false
  const { value } = yield* fetched(db.collections, () => db.whole(key, entry))
  try {
    const type = (yield* parseDocument(value, new Meter(db.collections))).typeOf(rootNode)
    return type === 'object' || type === 'array'
  } catch (error) {
    if (error instanceof JsonError) return false
    throw error
  }
}

export function entryToChange({ db, key }: Call): Steps<Entry | undefined> {
  db.collections.expectWrites?.()
  return fetched(db.collections, () => db.get(key))
}

export function* editsOf({ db, meter }: Call, value: Buffer): Steps<Edits> {
  return new Edits(yield* documentIn(value, meter), valueBytesMax(db.caller))
}

/** The changed text. `added` is the value that the edits take their texts from, if any. */
export function* editedText({ meter }: Call, edits: Edits, added?: JsonDocument): Steps<Buffer> {
  const { depth, nodeCount } = edits.document
  const text = yield* edits.apply(meter)
  if (added === undefined) return text
  const mayExceedLimits =
    depth + added.depth > jsonLimits.depth || nodeCount + edits.count * added.nodeCount > jsonLimits.values
  return mayExceedLimits ? (yield* parseDocument(text, meter)).bytes : text
}
