// Defines the commands that concern all shards: queries, and the declarations of indexes. Without shards each is a plain
// `run`. With shards, `dispatch` hands it to forwarding/shards/, and `run` is left to transactions and scripts.
import type { Arguments } from '../../../base/protocol/description.ts'
import { errorReply } from '../../../base/protocol/reply.ts'
import type { Caller } from './caller.ts'
import type { AcrossShards, Command, Part, Ranked } from './command.ts'
import type { Keyspace, ReplyOrSteps, Steps } from './keyspace.ts'
import { checkAllSlots, lacksSlots } from './slots.ts'

export type { Part, Ranked }

/** Each function may throw a CommandRefusal. That of any shard is the reply. */
export interface Query<Request, Row extends Ranked, Summary> extends Partial<Pick<AcrossShards, 'usedIndexes'>> {
  parse(args: Arguments): Request | Steps<Request>
  /** Unless `isWhole`, there are other parts, so it has to return the first `offset + limit` rows and skip none. */
  part(db: Keyspace, request: Request, isWhole: boolean): Steps<Part<Row, Summary>>
  /** There is at least one part, and no key is in two of them. */
  reply(parts: readonly Part<Row, Summary>[], request: Request, client: Pick<Caller, 'version'>): ReplyOrSteps
}

export interface IndexChange extends Partial<Pick<AcrossShards, 'usedIndexes' | 'rebuiltIndex'>> {
  /** Runs first in each shard, if the command uses an index. It may be repeated, and must not declare or drop one. */
  readonly inEachShard?: (db: Keyspace, args: Arguments) => Steps<void>
  /** Declares or drops indexes. It runs in one shard, whose declarations the others then copy. */
  readonly run: NonNullable<Command['run']>
}

type Definition = Required<Pick<Command, 'run' | 'acrossShards'>>

const notAlone = errorReply(
  'This command concerns all shards. Send it by itself, outside of transactions, scripts and client sessions.',
  'CROSSSLOT'
)

function* finished<Value>(outcome: Value | Steps<Value>): Steps<Value> {
  const hasSteps = typeof outcome === 'object' && outcome !== null && 'next' in outcome
  return hasSteps ? yield* outcome as Steps<Value> : (outcome as Value)
}

/** The members of a command with the flag `read`. */
export function queryCommand<Request, Row extends Ranked, Summary>(query: Query<Request, Row, Summary>): Definition {
  return {
    *run(db, args) {
      checkAllSlots(db.ownership)
      if (lacksSlots(db.ownership)) return notAlone
      const request = yield* finished(query.parse(args))
      return yield* finished(query.reply([yield* query.part(db, request, true)], request, db))
    },
    acrossShards: {
      usedIndexes: (args) => query.usedIndexes?.(args),
      *part(db, args) {
        return yield* query.part(db, yield* finished(query.parse(args)), false)
      },
      *merge(parts, args, caller) {
        const request = yield* finished(query.parse(args))
        return yield* finished(query.reply(parts as Part<Row, Summary>[], request, caller))
      }
    }
  }
}

/** The members of a command with the flag `write`. */
export function declaringCommand({ usedIndexes = () => [], rebuiltIndex, inEachShard, run }: IndexChange): Definition {
  function* part(db: Keyspace, args: Arguments): Steps<Part> {
    if (inEachShard !== undefined) yield* inEachShard(db, args)
    return { rows: [], summary: undefined }
  }
  return {
    *run(db, args) {
      checkAllSlots(db.ownership)
      if (lacksSlots(db.ownership)) return notAlone
      yield* part(db, args)
      return yield* finished(run(db, args))
    },
    acrossShards: { usedIndexes, rebuiltIndex, part, declare: run }
  }
}

export interface RowWindow {
  readonly offset?: number | undefined
  readonly limit?: number | undefined
  /** The ranks descend. */
  readonly reverse?: boolean | undefined
}

const comparisonsPerSlice = 10_000

/** The rows of all parts in the order of their ranks. */
export function* mergedRows<Row extends Ranked>(
  parts: readonly Part<Row>[],
  { offset = 0, limit = Number.POSITIVE_INFINITY, reverse = false }: RowWindow = {}
): Steps<Row[]> {
  if (parts.length === 1) {
    const { rows, skipped = 0 } = parts[0] as Part<Row>
    return rows.slice(offset - skipped, offset - skipped + limit)
  }
  const cursors = parts.map(({ rows }) => ({ rows, at: 0 }))
  const rowsPerSlice = Math.ceil(comparisonsPerSlice / parts.length)
  const merged: Row[] = []
  for (let taken = 1; merged.length < limit; taken++) {
    let best: Row | undefined
    let bestCursor: { at: number } | undefined
    for (const cursor of cursors) {
      const row = cursor.rows[cursor.at]
      if (row === undefined || (best !== undefined && (reverse ? row.rank <= best.rank : row.rank >= best.rank)))
        continue
      best = row
      bestCursor = cursor
    }
    if (best === undefined || bestCursor === undefined) break
    bestCursor.at++
    if (taken > offset) merged.push(best)
    if (taken % rowsPerSlice === 0) yield
  }
  return merged
}

export const planWithheld = 'Only a user who may read all keys can see the plan and its costs.'
