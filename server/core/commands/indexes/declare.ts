// VARVE.INDEX CREATE and DROP. An index costs every write, and a unique one can refuse any, so both need a grant to write
// all keys.
import { checkedDeclaration, type FieldDeclaration } from '../../../../lib/internal/indexes.ts'
import type { Arguments } from '../../../base/protocol/description.ts'
import { queryLimits } from '../../../base/protocol/queries.ts'
import { integerReply, ok } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { declaringCommand } from '../base/queries.ts'
import { refuseAbove, refuseInvalid, Words } from './words.ts'

const metrics = new Map((['cosine', 'l2', 'ip'] as const).map((metric) => [metric.toUpperCase(), metric]))

const parsers = new Map(
  Object.entries<(words: Words, earlier: FieldDeclaration) => Partial<FieldDeclaration>>({
    ON: (words) => ({ fields: words.text('a field') }),
    COLUMNS(words) {
      const length = words.integer(1)
      refuseAbove(queryLimits.columnsMax, length, 'columns')
      return { fields: Array.from({ length }, () => words.text('a field')) }
    },
    UNIQUE: () => ({ unique: true }),
    HASHES: (words) => ({ hashes: words.takes('JSON') ? 'json' : true }),
    NUMERIC: (words, { numeric = [] }) => ({ numeric: [...numeric, words.text('a field')] }),
    VECTOR: (words) => ({ vector: { dimensions: words.integer(1), metric: words.oneOf(metrics, 'a metric') } }),
    VERSION(words) {
      const version = words.value('a version')
      const isValid = typeof version === 'string' || (typeof version === 'number' && Number.isFinite(version))
      return isValid ? { version } : words.fail('A version is a string or a number.')
    }
  })
)

function parseDeclaration(args: Arguments): [name: string, declaration: FieldDeclaration] {
  const words = new Words(args, queryLimits.declarationBytesMax)
  const name = words.text('a name')
  let given: FieldDeclaration = { fields: name }
  while (!words.isAtEnd) given = { ...given, ...words.oneOf(parsers, 'an option')(words, given) }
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
    rebuiltIndex: (args) => new Words(args).text('a name'),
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
      return integerReply((yield* db.indexes.drop(new Words(args).text('a name'))) ? 1 : 0)
    }
  })
}
