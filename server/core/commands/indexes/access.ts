// How the commands of this folder find an index.
import { nearest } from '../../../../lib/internal/base.ts'
import type { StoredIndex } from '../../../../lib/internal/indexes.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import { refuse } from '../base/arguments.ts'
import type { Keyspace } from '../base/keyspace.ts'

const shownLengthMax = 64

export function indexNamed({ indexes }: Keyspace, name: string): StoredIndex {
  const index = indexes.named(name)
  if (index !== undefined) return index
  if (indexes.byFunction().some((record) => record.name === name))
    refuse(
      errorReply(`The index '${name}' has a function, which a server cannot run. Declare it by field.`, 'BADQUERY')
    )
  return refuseMissing(
    name,
    indexes.all().map(({ record }) => record.name)
  )
}

export function refuseMissing(name: string, known: readonly string[]): never {
  const shown = name.slice(0, shownLengthMax)
  const meant = nearest(
    shown,
    known.filter(({ length }) => length <= shownLengthMax)
  )
  const advice = meant === undefined ? 'Declare it first.' : `Did you mean '${meant}'?`
  return refuse(errorReply(`There is no index '${shown}'. ${advice}`, 'NOINDEX'))
}
