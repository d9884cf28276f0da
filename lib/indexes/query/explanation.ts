// Describes how a search has found its result.

import type { Explanation } from '../model/types.ts'
import type { Condition } from './condition.ts'
import type { Path } from './plans.ts'
import { conditionsIn } from './predicate.ts'
import type { Choice, Search, Sink } from './search.ts'

export function explanationOf(search: Search<Sink>, choice: Choice): Explanation {
  const { plans, selection, found } = search
  const { offset = 0, limit = found } = selection.query
  const paths = choice.kind === 'sorted' ? pathsOf(choice) : plans.inOrder
  return {
    indexes: [...new Set(conditionsOf(paths).map(({ index }) => index.record.name))],
    sorts: choice.kind === 'sorted',
    reason: reasonOf(search, choice),
    entriesRead: selection.entriesRead,
    keysVisited: plans.keysVisited,
    results: Math.max(0, Math.min(found - offset, limit))
  }
}

function reasonOf({ plans, selection }: Search<Sink>, choice: Choice): string {
  const inOrder = describe(plans.inOrder, plans.inOrder.length > 1 ? 'intersection' : 'union')
  const ordered = `Reading ${inOrder} gives the order of the result`
  switch (choice.kind) {
    case 'only':
      return `${ordered}, and no other range can be smaller.`
    case 'smallest':
      return `${ordered}, and no range is smaller than its ${choice.keys} keys.`
    case 'ended':
      return `${ordered}, and ended after ${selection.entriesRead} entries; every range has at least ${choice.keys} keys.`
    case 'sorted': {
      const tried =
        choice.tried === 0 ? '' : ` Reading ${inOrder} in order had not ended after ${choice.tried} entries.`
      return `The range of ${describe(pathsOf(choice), 'union')} is the smallest (keys: ${choice.cover.keys}).${tried}`
    }
  }
}

const pathsOf = ({ cover }: Choice & { kind: 'sorted' }): Path[] =>
  cover.parts.map(({ condition }) => condition ?? 'keys')

const conditionsOf = (paths: readonly Path[]): Condition[] => conditionsIn(paths.filter((path) => path !== 'keys'))

const nameOf = ({ index, attribute }: Condition): string =>
  attribute.prefix === '' ? `'${index.record.name}'` : `'${index.record.name}' (${attribute.name})`

function describe(paths: readonly Path[], combination: 'union' | 'intersection'): string {
  if (paths.includes('keys')) return 'the space'
  const names = [...new Set(conditionsOf(paths).map(nameOf))]
  if (names.length === 0) return 'nothing'
  return `${names.length === 1 ? 'the index' : `the ${combination} of`} ${names.join(' and ')}`
}
