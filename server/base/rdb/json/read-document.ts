// Reads a value of RedisJSON as JSON text. A module's value consists of fields, each with its kind before it.
//
//   version 0   RedisJSON 1: a tree of nodes, each as its type and its contents
//   version 2   the text · 0, or 1 and two strings about a search index
//   version 3   the text
//   version 4   from Redis 8.8 on: CBOR
import { renewingCounter, type Steps } from '../../../../lib/internal/base.ts'
import { JsonError, Meter, parseDocument } from '../../../../lib/internal/json.ts'
import { unsupported } from '../fault.ts'
import type { RdbInput } from '../input.ts'
import { CborReader } from './cbor.ts'
import { damaged, JsonWriter } from './writer.ts'

/** The name of the module's type, also in the reply of TYPE. */
export const jsonTypeName = 'ReJSON-RL'

const kinds = { end: 0, signed: 1, unsigned: 2, double: 4, string: 5 } as const
const nodeTypes = {
  null: 1,
  string: 2,
  double: 4,
  integer: 8,
  boolean: 16,
  object: 32,
  array: 64,
  member: 128
} as const

/** The input is behind the id of the type. @throws RdbFault */
export function* readDocument(input: RdbInput, version: number): Steps<Buffer> {
  const meter = new Meter(renewingCounter(), Number.POSITIVE_INFINITY)
  try {
    const text = yield* readText(input, version, meter)
    field(input, 'end')
    return (yield* parseDocument(text, meter)).bytes
  } catch (error) {
    if (!(error instanceof JsonError)) throw error
    return error.isSyntax ? damaged() : unsupported(`a JSON document exceeds a limit: ${error.message}`)
  }
}

function* readText(input: RdbInput, version: number, meter: Meter): Steps<Buffer> {
  if (version === 2 || version === 3) {
    const text = yield* field(input, 'string').pacedString()
    if (version === 2 && field(input, 'unsigned').length() > 0)
      for (let i = 0; i < 2; i++) field(input, 'string').skipString()
    return text
  }
  const writer = new JsonWriter(meter, input.stringBytesLeft)
  if (version === 0) yield* readNode(input, writer)
  else if (version === 4) yield* new CborReader(yield* field(input, 'string').pacedString(), writer).convert()
  else unsupported(`varve does not read the encoding ${version} of RedisJSON`)
  return writer.text
}

/** Moves to the contents of the next field. Redis marks signed integers as unsigned, too. */
function field(input: RdbInput, kind: keyof typeof kinds): RdbInput {
  const found = input.length()
  return found === kinds[kind] || (kind === 'signed' && found === kinds.unsigned) ? input : damaged()
}

function readNode(input: RdbInput, writer: JsonWriter): Steps<void> {
  const number = (): number => field(input, 'unsigned').length()
  const child = (): Steps<void> => readNode(input, writer)
  const name = (): Steps<void> => (number() === nodeTypes.member ? readString(input, writer) : damaged())
  switch (number()) {
    case nodeTypes.null:
      return writer.token('null')
    case nodeTypes.string:
      return readString(input, writer)
    case nodeTypes.double:
      return writer.double(field(input, 'double').double())
    case nodeTypes.integer:
      return writer.token(String(BigInt.asIntN(64, field(input, 'signed').uint64())))
    case nodeTypes.boolean:
      return field(input, 'string').isCompressed ? damaged() : writer.token(String(input.string()[0] === 0x31))
    case nodeTypes.object:
      return writer.children(number(), child, name)
    case nodeTypes.array:
      return writer.children(number(), child)
    default:
      return damaged()
  }
}

function* readString(input: RdbInput, writer: JsonWriter): Steps<void> {
  yield* writer.string(yield* field(input, 'string').pacedString())
}
