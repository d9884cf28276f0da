// VARVE.INDEX CREATE and DROP. An index costs every write, and a unique one can refuse any, so both need a grant to write
// all keys.
import { checkedDeclaration, type FieldDeclaration } from '../../../../lib/internal/indexes.ts'
import type { Arguments } from '../../../base/protocol/description.ts'
import { queryLimits } from '../../../base/protocol/queries.ts'
import { integerReply, ok } from '../../../base/protocol/reply.ts'
import type { ArgumentReader } from '../base/argument-reader.ts'
import type { Command } from '../base/command.ts'
import { declaringCommand } from '../base/queries.ts'
import {
  nameIn,
  readerOf,
  readInteger,
  readText,
  readValue,
  readWord,
  refuseAbove,
  refuseInvalid,
  refuseLast
} from './words.ts'

const metrics = new Map((['cosine', 'l2', 'ip'] as const).map((metric) => [metric.toUpperCase(), metric]))

const parsers = new Map(
  Object.entries<(reader: ArgumentReader, earlier: FieldDeclaration) => Partial<FieldDeclaration>>({
    ON: (reader) => ({ fields: readText(reader, 'a field') }),
    COLUMNS(reader) {
      const length = readInteger(reader, 1)
      refuseAbove(queryLimits.columnsMax, length, 'columns')
      return { fields: Array.from({ length }, () => readText(reader, 'a field')) }
    },
    UNIQUE: () => ({ unique: true }),
    HASHES: (reader) => ({ hashes: reader.take('JSON') !== undefined ? 'json' : true }),
    NUMERIC: (reader, { numeric = [] }) => ({ numeric: [...numeric, readText(reader, 'a field')] }),
    VECTOR: (reader) => ({
      vector: { dimensions: readInteger(reader, 1), metric: readWord(reader, metrics, 'a metric') }
    }),
    VERSION(reader) {
      const version = readValue(reader, 'a version')
      const isValid = typeof version === 'string' || (typeof version === 'number' && Number.isFinite(version))
      return isValid ? { version } : refuseLast(reader, 'A version is a string or a number.')
    }
  })
)

function parseDeclaration(args: Arguments): [name: string, declaration: FieldDeclaration] {
  const reader = readerOf(args, queryLimits.declarationBytesMax)
  const name = readText(reader, 'a name')
  let given: FieldDeclaration = { fields: name }
  while (!reader.isAtEnd) given = { ...given, ...readWord(reader, parsers, 'an option')(reader, given) }
  try {
    return [name, checkedDeclaration(name, given)]
  } catch (error) {
    return refuseInvalid(error)
  }
}

export const create: Command = {
  name: 'VARVE.INDEX CREATE',
  arity: -3,
  flags: ['write'],
  rangesIn: () => [{}],
  group: 'varve',
  summary: 'Declares an index by field, or replaces one with another declaration.',
  usage:
    'name [ON field | COLUMNS n field ...] [UNIQUE] [HASHES [JSON]] [NUMERIC field ...] [VECTOR dimensions metric] [VERSION version]',
  ...declaringCommand({
    rebuiltIndex: nameIn,
    *run(db, args) {
      yield* db.indexes.declare(...parseDeclaration(args))
      return ok
    }
  })
}

export const drop: Command = {
  name: 'VARVE.INDEX DROP',
  arity: 3,
  flags: ['write', 'allow_oom'],
  rangesIn: () => [{}],
  group: 'varve',
  summary: 'Removes an index, but not its documents.',
  usage: 'name',
  ...declaringCommand({
    *run(db, args) {
      return integerReply((yield* db.indexes.drop(nameIn(args))) ? 1 : 0)
    }
  })
}
