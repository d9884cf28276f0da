// VARVE.COUNT and VARVE.EXPLAIN, which run a query without keeping its entries.
import type { Explanation } from '../../../../lib/index.ts'
import { explain as explainPlanned, totalOf } from '../../../../lib/internal/indexes.ts'
import { arrayReply, integerReply, mapReply, type Reply, textValue } from '../../../base/protocol/reply.ts'
import type { Command } from '../base/command.ts'
import { queryCommand } from '../base/queries.ts'
import { readsAllKeys } from './access.ts'
import { type Clauses, clausesUsage, parseClauses, usedIndexes } from './clauses.ts'
import { withPlanned } from './planning.ts'

const description = { arity: -1, flags: ['read'], group: 'varve', usage: clausesUsage } as const

export const count: Command = {
  name: 'VARVE.COUNT',
  summary: 'The number of entries on all pages of a query.',
  ...description,
  ...queryCommand({
    parse: parseClauses,
    usedIndexes,
    *part(db, clauses) {
      const total = yield* withPlanned(db, clauses, (reader, planned) =>
        totalOf(reader, { ...planned, after: undefined, limit: undefined })
      )
      return { rows: [], summary: total }
    },
    reply: (parts) => integerReply(parts.reduce((sum, { summary }) => sum + summary, 0))
  })
}

/** The numbers of index keys would tell whether some forbidden entry has a value. */
const withheld = {
  reason: 'Only a user who may read all keys can see the reason and the costs.',
  entriesRead: 0,
  keysVisited: 0
}

export const explain: Command = {
  name: 'VARVE.EXPLAIN',
  summary: 'Runs a query, and returns its plan and cost.',
  ...description,
  ...queryCommand({
    parse: parseClauses,
    usedIndexes,
    *part(db, clauses) {
      const plan = yield* withPlanned(db, clauses, explainPlanned)
      return { rows: [], summary: readsAllKeys(db) ? plan : { ...plan, ...withheld } }
    },
    reply: (parts, clauses) =>
      planReply(
        parts.map(({ summary }) => summary),
        clauses
      )
  })
}

function planReply(plans: readonly Explanation[], { query }: Clauses): Reply {
  const sum = (name: 'entriesRead' | 'keysVisited' | 'results'): number =>
    plans.reduce((all, plan) => all + plan[name], 0)
  const { reason } = plans.reduce((costliest, plan) => (plan.entriesRead > costliest.entriesRead ? plan : costliest))
  return mapReply({
    indexes: arrayReply([...new Set(plans.flatMap(({ indexes }) => indexes))].map(textValue)),
    sorts: integerReply(plans.some(({ sorts }) => sorts) ? 1 : 0),
    reason: textValue(plans.length === 1 ? reason : `In the busiest of ${plans.length} shards: ${reason}`),
    entries_read: integerReply(sum('entriesRead')),
    keys_visited: integerReply(sum('keysVisited')),
    results: integerReply(Math.min(sum('results'), query.limit ?? Number.POSITIVE_INFINITY))
  })
}
