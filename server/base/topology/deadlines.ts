// The time limits of a cluster. Slow disks lengthen each step of Raft, so a limit is a fixed time plus the time of some
// syncs. For example, a call waits 2 s for a leader, but 8 s if a majority needs a second for a sync.
//
// The limits depend on each other: a wait has to outlast the work that it waits for. `orders` lists these pairs.
import { assert } from '../../../lib/internal/base.ts'

export interface Deadline {
  readonly baseMs: number
  readonly syncs: number
}

export const deadlines = {
  /** A handover waits for the accepted writes, which need up to two syncs. It then goes on without them. */
  acceptedWrites: { baseMs: 750, syncs: 2 },
  /** A handover is given up. Its successor needs syncs too, for the last entries and for its term. */
  handover: { baseMs: 1_500, syncs: 5 },
  /** A stopping leader waits for its handover, and for the votes of its successor. Its owner may cut that short (member/node.ts). */
  stoppingLeader: { baseMs: 1_500, syncs: 7 },
  /** Any other caller of a transfer of the leadership waits for the same. */
  transfer: { baseMs: 5_000, syncs: 7 },
  /** A call waits for a leader, until its first commit. An election usually takes less than a second. */
  leader: { baseMs: 2_000, syncs: 6 },
  /** A write waits for room in the leader's backlog, whose entries need up to two syncs. */
  backlog: { baseMs: 2_000, syncs: 2 },
  /** A read waits until the entries before it are applied. A burst of writes may delay that. */
  apply: { baseMs: 10_000, syncs: 6 },
  /** A call waits for a record with the log's time. That may follow an earlier one, and each needs two syncs. */
  logTime: { baseMs: 10_000, syncs: 4 },
  /** The same without a leader or a majority, and for a read that can do without the record. */
  briefLogTime: { baseMs: 2_000, syncs: 4 },
  /** A read waits for the repair of a damaged table. */
  repair: { baseMs: 10_000, syncs: 0 },
  /** A member whose read barriers do not end counts as stale. That outlasts an election, and a read may need two syncs. */
  freshness: { baseMs: 4_000, syncs: 2 },
  /** A shard waits for the answer of another one. That may include two commits, each with a wait for a leader. */
  shardCall: { baseMs: 5_000, syncs: 12 }
} as const satisfies Record<string, Deadline>

/** `syncMs`: how long the syncs take that a commit waits for. */
export const msOf = ({ baseMs, syncs }: Deadline, syncMs = 0): number => baseMs + syncs * syncMs

const twice = ({ baseMs, syncs }: Deadline): Deadline => ({ baseMs: 2 * baseMs, syncs: 2 * syncs })

const orders: readonly (readonly [shorter: Deadline, longer: Deadline, reason: string])[] = [
  [deadlines.acceptedWrites, deadlines.handover, 'the transfer has to begin before the handover is given up'],
  [deadlines.handover, deadlines.leader, 'the writes that a handover holds must not time out'],
  [deadlines.handover, deadlines.stoppingLeader, 'a leader must not stop during its handover'],
  [deadlines.stoppingLeader, deadlines.transfer, 'only a stopping leader has reason to hurry'],
  [deadlines.leader, deadlines.apply, 'the time of a read includes its wait for a leader'],
  [deadlines.briefLogTime, deadlines.logTime, 'a call waits longer if there is a leader'],
  [twice(deadlines.leader), deadlines.shardCall, 'a shard has to get the error of the other one, and not its own']
]

for (const [shorter, longer, reason] of orders)
  assert(shorter.baseMs <= longer.baseMs && shorter.syncs <= longer.syncs, reason)
