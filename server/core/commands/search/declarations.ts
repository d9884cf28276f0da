import { fetched } from '../../../../lib/internal/collections.ts'
import { compiledOf, type IndexPosition, rangeOf, runQuery, type Schema } from '../../../../lib/internal/indexes.ts'
import { type Arguments, argument } from '../../../base/protocol/description.ts'
import { errorReply, ok } from '../../../base/protocol/reply.ts'
import { canAccessRange, needs } from '../../auth/access.ts'
import { refuse } from '../base/arguments.ts'
import type { Command } from '../base/command.ts'
import { eachKey, type Keyspace, type Steps } from '../base/keyspace.ts'
import { declaringCommand } from '../base/queries.ts'
import { deleteKey } from '../keys/delete.ts'
import { nameOf, readerOf, refuseOption } from './argument-reader.ts'
import { schemaIn } from './create-options.ts'
import { fail } from './errors.ts'
import { findIndex, schemaOf, unknownIndex, usedIndexes } from './search-index.ts'

/** Otherwise a user could drop the index of another, and DD could end halfway. */
function checkGrants({ caller }: Keyspace, schema: Schema): void {
  for (const span of compiledOf(schema).keys) {
    if (canAccessRange(caller.access, rangeOf(span), needs.read | needs.write)) continue
    refuse(errorReply('No permissions to read and write all keys with the prefixes of the index', 'NOPERM'))
  }
}

export const ftCreate: Command = {
  name: 'FT.CREATE',
  arity: -3,
  flags: ['write'],
  group: 'search',
  summary: 'Declares a search index on hashes or JSON documents.',
  usage:
    'index [ON HASH | JSON] [PREFIX count prefix [prefix ...]] [STOPWORDS count [word ...]] SCHEMA field [AS name] type [option ...] ...',
  ...declaringCommand({
    *run(db, args) {
      const name = nameOf(argument(args, 0)) || fail('The name of an index must not be empty')
      const schema = schemaIn(args)
      yield* db.indexes.open()
      const existing = yield* fetched(db.collections, () => db.indexes.named(name))
      if (existing !== undefined)
        fail(schemaOf(existing) ? 'Index already exists' : `An index by field has the name '${name}'. Choose another`)
      checkGrants(db, schema)
      yield* db.indexes.declare(name, { schema })
      return ok
    }
  })
}

function deletesDocuments(args: Arguments): boolean {
  const reader = readerOf(args, 1)
  while (!reader.isAtEnd) if (reader.option() !== 'DD') refuseOption('FT.DROPINDEX', reader.subject)
  return args.length > 1
}

const batchMax = { limit: 1_000, bytesMax: 2 ** 20 } as const

/** The index is dropped last, so the command can be repeated after a crash. */
function* deleteDocuments(db: Keyspace, args: Arguments): Steps<void> {
  if (!deletesDocuments(args)) return
  for (let after: IndexPosition | undefined; ; ) {
    const index = yield* findIndex(db, nameOf(argument(args, 0)))
    if (index === undefined) return
    const { all, reader, compiled } = index
    checkGrants(db, compiled.schema)
    const { matches, isCut } = yield* runQuery(reader, {
      all,
      after,
      acceptsKey: db.indexes.acceptsKey,
      ...batchMax
    })
    yield* eachKey(
      db,
      matches.map(({ key }) => Buffer.from(key, 'latin1')),
      (key) => deleteKey(db, key)
    )
    const last = matches.at(-1)
    if (last === undefined || (!isCut && matches.length < batchMax.limit)) return
    after = { term: '', key: last.key }
    yield* db.flush()
  }
}

export const ftDropIndex: Command = {
  name: 'FT.DROPINDEX',
  arity: -2,
  flags: ['write', 'allow_oom', 'dangerous'],
  group: 'search',
  summary: 'Removes a search index, and with DD its documents.',
  usage: 'index [DD]',
  ...declaringCommand({
    usedIndexes: (args) => (deletesDocuments(args) ? usedIndexes(args) : []),
    inEachShard: deleteDocuments,
    *run(db, args) {
      const name = nameOf(argument(args, 0))
      const { compiled } = (yield* findIndex(db, name)) ?? unknownIndex()
      checkGrants(db, compiled.schema)
      yield* db.indexes.drop(name)
      return ok
    }
  })
}
