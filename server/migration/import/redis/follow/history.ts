// What INFO proves about a node of the source: whether it has all writes that the target has applied.
//
// A replication id names a history of writes, and an offset a point in it. A node takes a new id whenever it begins to
// accept writes. If it was promoted, or has loaded an RDB file, it reports the former id as `master_replid2`, and the
// first offset that does not belong to that history as `second_repl_offset`. It remembers only one former id, and none
// after a start from an append-only file.
import type { Endpoint } from '../../../../base/net/addresses.ts'
import type { Info } from '../live/nodes.ts'

/** A point in the replication stream of a master. A stored one may lack the optional fields. */
export interface Position {
  /** The replication id. */
  readonly id: string
  readonly offset: number
  /** The database that the stream has selected there. */
  readonly database: number
  /** The offset of the last write. The stream of an idle master goes on with PINGs. */
  readonly writeOffset?: number | undefined
  readonly origin?: Origin | undefined
}

/** The node from which a stream is received. */
export interface Origin extends Endpoint {
  /** The address in the URL of the import. After a failover, it is not that of the node. */
  readonly url: string
  /** See `runOf`. */
  readonly run?: string | undefined
}

/** The positions during the first copy, when the target has applied nothing that a source could lack. */
export const beforeAnyHistory: Readonly<Record<string, Position>> = { all: { id: '', offset: 0, database: 0 } }

export const writeOffsetOf = ({ offset, writeOffset = offset }: Position): number => writeOffset

const numberIn = (info: Info, name: string): number => Number(info.get(name))

/**
 * Names the time for which a process has been a master. It changes when the process restarts, or receives data from
 * another master. A master that has had no replica for `repl-backlog-ttl` forgets its ids, and is recognised by this.
 */
export function runOf(info: Info): string | undefined {
  const parts = [info.get('run_id'), info.get('total_net_repl_input_bytes')]
  return info.get('role') === 'master' && parts.every(Boolean) ? parts.join('/') : undefined
}

/** The last offset up to which the node has the history with this id. Undefined if it does not know the id. */
export function sharedOffset(info: Info, id: string): number | undefined {
  if (id === info.get('master_replid')) return numberIn(info, 'master_repl_offset')
  return id === info.get('master_replid2') ? numberIn(info, 'second_repl_offset') - 1 : undefined
}

/** How the data of a node relates to a position. A higher number is a closer relation. */
export const standings = {
  /** Nothing shows that the node has the history of the position. */
  unknown: 0,
  /** It has only an earlier part of the history. */
  behind: 1,
  /** It has all writes up to the position, and has been promoted or restarted since. */
  continued: 2,
  /** It has all writes up to the position, and nothing has interrupted its history. */
  same: 3
} as const

export function standingOf(info: Info, position: Position): number {
  const shared = sharedOffset(info, position.id)
  if (shared === undefined) {
    const run = numberIn(info, 'second_repl_offset') < 0 ? runOf(info) : undefined
    const isSameRun = run !== undefined && run === position.origin?.run
    return isSameRun && numberIn(info, 'master_repl_offset') >= position.offset ? standings.same : standings.unknown
  }
  if (shared < writeOffsetOf(position)) return standings.behind
  return position.id === info.get('master_replid') ? standings.same : standings.continued
}

/**
 * The lowest standing of the positions, each with the node that is closest to it. The slots of the nodes are ignored,
 * because a move of slots loses no write.
 */
export const standingOfAll = (nodes: readonly { readonly info: Info }[], positions: readonly Position[]): number =>
  Math.min(...positions.map((position) => Math.max(...nodes.map(({ info }) => standingOf(info, position)))))

/** Whether the stream of the node passes through the position. */
export const isOnStream = (info: Info, { id, offset }: Position): boolean => offset <= (sharedOffset(info, id) ?? -1)

/** Whether the node can send its stream from the position on. */
export const canContinue = (info: Info, position: Position): boolean =>
  isOnStream(info, position) &&
  numberIn(info, 'repl_backlog_active') === 1 &&
  position.offset + 1 >= numberIn(info, 'repl_backlog_first_byte_offset')

/** Whether the node is a replica that has yet to receive the stream up to the position. */
export const isLagging = (info: Info, position: Position): boolean =>
  info.get('role') !== 'master' && position.id === info.get('master_replid') && !isOnStream(info, position)
