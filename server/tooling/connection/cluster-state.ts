// Reads the reply of VARVE.CLUSTER STATUS.
import type { ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { CatchUpObstacle } from '../../base/topology/catch-up.ts'
import type { Assessment, Verdict } from '../../base/topology/health/assessment.ts'
import type { MemberFinding } from '../../base/topology/health/findings.ts'
import type { Shortage } from '../../base/topology/shortage.ts'
import { itemsIn, mapIn, pairsIn, textIn } from './replies.ts'
import type { Wire } from './wire.ts'

/** The rates are bytes per second. The fields from `source` on describe a snapshot. */
export interface CatchUpState {
  readonly from: 'snapshot' | 'log'
  readonly receiveRate: number
  readonly writeRate: number
  readonly obstacle: CatchUpObstacle | undefined
  readonly source: string | undefined
  readonly bytes: number | undefined
  readonly receivedBytes: number | undefined
  readonly remainingMs: number | undefined
}

export interface MemberState {
  readonly name: string
  readonly id: string
  readonly host: string
  readonly port: number
  readonly tls: boolean
  readonly role: string
  readonly online: boolean
  /** Log records that the member has not received yet; null unless the leader answered, because only it knows. */
  readonly lag: number | null
  /** Only while the member has no room for a snapshot that it needs. */
  readonly shortage?: Shortage | undefined
  /** Set while the lookups of the member's name are slow or fail on the member that answered. */
  readonly lookup?: {
    readonly state: string
    readonly host: string
    readonly ms: number
    readonly error: string | undefined
  }
  /** Undefined unless the member is online and behind. */
  readonly catchUp?: CatchUpState | undefined
  readonly standing: string | undefined
  readonly version: number | undefined
  /** The version of its package. Undefined if it has not been reached, or it or the member that answered runs 0.8.0 or earlier. */
  readonly release: string | undefined
  /** Undefined if the member is offline. */
  readonly encrypted: boolean | undefined
  /** How long a sync of its log takes. Undefined if it has not synced for a minute, or is offline. */
  readonly syncMs: number | undefined
  readonly slowDisk: boolean | undefined
}

/** The cluster as `varve cluster status --json` prints it. */
export interface ClusterState {
  readonly cluster: string
  readonly clusterId: string
  readonly member: string
  readonly role: string
  readonly leader: string | null
  readonly lastLeader: string | null
  readonly term: number
  readonly lastIndex: number
  readonly commitIndex: number
  readonly appliedIndex: number
  readonly members: readonly MemberState[]
  readonly version: number | undefined
  readonly drained: string | undefined
  readonly recoveries: readonly Record<string, string | number>[] | undefined
  /** The join tokens that are neither used nor expired. */
  readonly tokens: readonly Record<string, string | number>[] | undefined
  readonly health: Assessment
}

const numberIn = (reply: ReplyValue | undefined): number | undefined => (typeof reply === 'number' ? reply : undefined)

export async function askState(wire: Wire): Promise<ClusterState> {
  const fields = mapIn(await wire.call('VARVE.CLUSTER', 'STATUS'))
  const text = (name: string): string => textIn(fields.get(name)) ?? ''
  const records = (name: string): Record<string, string | number>[] | undefined =>
    fields.has(name) ? itemsIn(fields.get(name)).map((one) => Object.fromEntries(pairsIn(one))) : undefined
  return {
    cluster: text('cluster'),
    clusterId: text('cluster_id'),
    member: text('member'),
    role: text('role'),
    leader: textIn(fields.get('leader')) ?? null,
    lastLeader: textIn(fields.get('last_leader')) ?? null,
    term: Number(fields.get('term')),
    lastIndex: Number(fields.get('last_index')),
    commitIndex: Number(fields.get('commit_index')),
    appliedIndex: Number(fields.get('applied_index')),
    members: itemsIn(fields.get('members')).map(memberIn),
    version: numberIn(fields.get('version')),
    drained: textIn(fields.get('drained')),
    recoveries: records('recoveries'),
    tokens: records('tokens'),
    health: healthIn(mapIn(fields.get('health')))
  }
}

const healthIn = (fields: ReadonlyMap<string, ReplyValue>): Assessment => ({
  verdict: textIn(fields.get('verdict')) as Verdict,
  summary: textIn(fields.get('summary')) ?? '',
  failuresTolerated: Number(fields.get('failures_tolerated')),
  findings: itemsIn(fields.get('findings')).map((one) => Object.fromEntries(pairsIn(one)) as unknown as MemberFinding)
})

const shortageIn = (fields: ReadonlyMap<string, ReplyValue>): Shortage => ({
  state: textIn(fields.get('state')) as Shortage['state'],
  snapshotBytes: Number(fields.get('snapshot_bytes')),
  missingBytes: Number(fields.get('missing_bytes')),
  linkedBytes: Number(fields.get('linked_bytes'))
})

const catchUpIn = (fields: ReturnType<typeof mapIn>): CatchUpState => ({
  from: textIn(fields.get('from')) as CatchUpState['from'],
  receiveRate: Number(fields.get('receive_rate')),
  writeRate: Number(fields.get('write_rate')),
  obstacle: textIn(fields.get('obstacle')) as CatchUpState['obstacle'],
  source: textIn(fields.get('source')),
  bytes: numberIn(fields.get('bytes')),
  receivedBytes: numberIn(fields.get('received_bytes')),
  remainingMs: numberIn(fields.get('remaining_ms'))
})

function memberIn(reply: ReplyValue): MemberState {
  const fields = mapIn(reply)
  const text = (name: string): string => textIn(fields.get(name)) ?? ''
  return {
    name: text('name'),
    id: text('id'),
    host: text('host'),
    port: Number(fields.get('port')),
    tls: fields.get('tls') === 1,
    role: text('role'),
    online: fields.get('online') === 1,
    lag: numberIn(fields.get('lag')) ?? null,
    shortage: fields.has('shortage') ? shortageIn(mapIn(fields.get('shortage'))) : undefined,
    ...(fields.has('lookup') && {
      lookup: {
        state: text('lookup'),
        host: text('lookup_host'),
        ms: Number(fields.get('lookup_ms')),
        error: textIn(fields.get('lookup_error'))
      }
    }),
    catchUp: fields.has('catch_up') ? catchUpIn(mapIn(fields.get('catch_up'))) : undefined,
    standing: textIn(fields.get('standing')),
    version: numberIn(fields.get('version')),
    release: textIn(fields.get('release')),
    encrypted: fields.has('encrypted') ? fields.get('encrypted') === 1 : undefined,
    syncMs: numberIn(fields.get('sync_ms')),
    slowDisk: fields.has('slow_disk') ? fields.get('slow_disk') === 1 : undefined
  }
}
