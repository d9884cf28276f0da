// Findings: what is wrong with one member, as sentences for the operator. They name members and no addresses, because
// the console and /clusterz show them without a login.
import { sizeText } from '../../../../lib/internal/base.ts'
import type { CatchUp } from '../catch-up.ts'
import type { Condition } from '../condition.ts'
import type { Shortage } from '../shortage.ts'
import { type ClusterMember, type ClusterView, lagOf, leaderOf } from '../view.ts'

/** A voter with one of these does not count towards a majority. */
export const failures = [
  'offline',
  'no-space',
  'damaged',
  'stopped',
  'stalled',
  'falling-behind',
  'snapshot',
  'behind',
  'silent'
] as const

export type FindingKind =
  | (typeof failures)[number]
  | 'slow-disk'
  | 'slow-lookup'
  | 'failed-lookup'
  | 'cut'
  | 'certificate'
  | 'drained'
  | 'unchecked'

export interface MemberFinding {
  readonly kind: FindingKind
  /** The name of the member. */
  readonly member: string
  /** The cause, and the remedy if there is one. */
  readonly text: string
}

export type AssessedView = Pick<
  ClusterView,
  'members' | 'ownId' | 'peers' | 'lastIndex' | 'voterSets' | 'drains' | 'diskOf' | 'shortageOf' | 'catchUpOf'
>

export interface Observations {
  readonly view: AssessedView
  readonly conditionOf: (id: string) => Condition | undefined
}

type Found = readonly [kind: FindingKind, text: string]

/** A member that sends no reports is behind from this lag on, as in the alert VarveFollowerBehind. */
const lagRecordsMax = 10_000

export const isFailure = ({ kind }: MemberFinding): boolean => failures.some((failure) => failure === kind)

const rateText = (bytesPerSecond: number): string => `${sizeText(Math.round(bytesPerSecond))}/s`

function durationText(ms: number): string {
  if (ms < 1_000) return `${Math.round(ms)} ms`
  if (ms < 10_000) return `${(ms / 1_000).toFixed(1)} s`
  if (ms < 120_000) return `${Math.round(ms / 1_000)} s`
  return ms < 7_200_000 ? `${Math.round(ms / 60_000)} min` : `${(ms / 3_600_000).toFixed(1)} h`
}

function membersText(names: readonly string[]): string {
  return names.length === 1 ? `member ${names[0]}` : `members ${names.slice(0, -1).join(', ')} and ${names.at(-1)}`
}

/** For example "40 % of 5.0 GiB at 64.0 MiB/s, 48 s left". */
function snapshotText({ snapshot, receiveBytesPerSecond }: CatchUp): string | undefined {
  if (snapshot === undefined) return undefined
  const { bytes, receivedBytes, remainingMs } = snapshot
  const done = `${Math.floor((100 * receivedBytes) / Math.max(1, bytes))} % of ${sizeText(bytes)}`
  if (remainingMs === undefined) return `${done}, and nothing arrives at present`
  return `${done} at ${rateText(receiveBytesPerSecond)}, ${durationText(remainingMs)} left`
}

function catchUpFindings(name: string, catchUp: CatchUp): Found[] {
  const { obstacle, receiveBytesPerSecond, writeBytesPerSecond } = catchUp
  const rates = `It receives ${rateText(receiveBytesPerSecond)}, and the cluster writes ${rateText(writeBytesPerSecond)}.`
  const progress = snapshotText(catchUp)
  const found: Found[] = []
  if (obstacle === 'rate') {
    const remedy = 'Write less, raise replication.snapshot_rate, or give it a faster disk or network.'
    found.push(['falling-behind', `Member ${name} cannot catch up. ${rates} ${remedy}`])
  } else if (obstacle === 'log') {
    const cause = 'because the leader cannot keep the log until its snapshot has arrived'
    const remedy = "Write less, free space on the leader's disk, or raise replication.snapshot_rate or log_size."
    found.push(['falling-behind', `Member ${name} cannot catch up, ${cause}. ${rates} ${remedy}`])
  }
  if (progress !== undefined) found.push(['snapshot', `Member ${name} receives a snapshot: ${progress}.`])
  return found.length > 0 ? found : [['behind', `Member ${name} is catching up from the log. ${rates}`]]
}

function shortageText(name: string, { state, snapshotBytes, missingBytes, linkedBytes }: Shortage): string {
  const lack = `Member ${name} lacks ${sizeText(missingBytes)} of disk space for a snapshot of ${sizeText(snapshotBytes)}.`
  if (state === 'returning') return `${lack} It makes room by itself: it returns under a new id without its old tables.`
  if (state === 'blocked')
    return `${lack} It can delete its old tables only once the other members can admit it again. Bring all of them online, or enlarge its disk.`
  const linked =
    linkedBytes > 0 ? ` Checkpoints or backups on that disk hold ${sizeText(linkedBytes)} of its old tables.` : ''
  return `${lack} Free space on its disk, enlarge it, or delete data. It then returns by itself.${linked}`
}

const troubleTexts = {
  damaged: 'has a damaged table, and takes the tables of the leader once that is an intact member. Check its disk.',
  stopped:
    'stores no writes, because its disk is full or fails, it has no file descriptors left, or its archive has another writer. Its /readyz says which.',
  stalled: 'has a disk that does not answer. Check the device and the log of the kernel.',
  silent: 'is connected, but does not report: it is starting, or it hangs. Check its /readyz and its log.'
} as const

/** Why the member does not work, or that this is not known. A cause hides its effects. */
function stateFindings({ view, conditionOf }: Observations, { id, name }: ClusterMember): Found[] {
  const peer = view.peers.find((one) => one.id === id)
  if (peer?.isConnected === false)
    return [['offline', peer.versionFault ?? `Member ${name} is offline. Start it, or check the network.`]]
  const condition = conditionOf(id)
  const shortage = view.shortageOf?.(id)
  const catchUp = view.catchUpOf?.(id)
  const trouble = condition?.trouble
  if (shortage !== undefined) return [['no-space', shortageText(name, shortage)]]
  const progress = catchUp === undefined ? [] : catchUpFindings(name, catchUp)
  if (trouble === 'silent' && progress.length > 0) return progress
  if (trouble !== undefined && trouble !== 'stale')
    return [[trouble, `Member ${name} ${troubleTexts[trouble]}`], ...progress]
  // Without a leader, all members are stale.
  if (progress.length > 0 || leaderOf(view) === undefined) return progress
  const lag = (peer && lagOf(view, peer)) ?? 0
  if (trouble === 'stale' || (condition === undefined && lag > lagRecordsMax))
    return [['behind', `Member ${name} is online, but has not been up to date for seconds. Check its log.`]]
  if (condition !== undefined) return []
  return [['unchecked', `Member ${name} was not checked: it has not reported yet.`]]
}

function lookupFindings({ view, conditionOf }: Observations, { id, name }: ClusterMember): Found[] {
  const lookups = view.members.flatMap((asker) => {
    const lookup = conditionOf(asker.id)?.lookups.find((one) => one.id === id)
    return lookup === undefined ? [] : { ...lookup, by: asker.name }
  })
  const slow = lookups.filter(({ isSlow }) => isSlow)
  const askers = membersText((slow.length > 0 ? slow : lookups).map(({ by }) => by))
  const subject = `The lookup of the name of member ${name}`
  const slowest = durationText(Math.max(0, ...slow.map(({ ms }) => ms)))
  if (slow.length > 0)
    return [['slow-lookup', `${subject} is slow: it takes ${slowest} on ${askers}. Check the name server (DNS).`]]
  if (lookups.length === 0) return []
  return [['failed-lookup', `${subject} fails on ${askers}. If it runs, check its name and the name server (DNS).`]]
}

/** The connections that are missing between members that this one reaches. */
function cutFindings({ view, conditionOf }: Observations, { id, name }: ClusterMember): Found[] {
  const isOnline = (one: string): boolean => view.peers.every((peer) => peer.id !== one || peer.isConnected)
  const unreachable = conditionOf(id)?.unreachable ?? []
  const names = view.members.filter((one) => unreachable.includes(one.id) && isOnline(one.id)).map((one) => one.name)
  if (names.length === 0 || !isOnline(id)) return []
  return [['cut', `Member ${name} has no connection to ${membersText(names)}. Check the network between them.`]]
}

export function findingsOf(observations: Observations, member: ClusterMember): MemberFinding[] {
  const { view } = observations
  const { id, name } = member
  const found = [
    ...stateFindings(observations, member),
    ...lookupFindings(observations, member),
    ...cutFindings(observations, member)
  ]
  const certificate = observations.conditionOf(id)?.certificate
  if (certificate !== undefined)
    found.push(['certificate', `Member ${name} has a problem with its certificates. ${certificate}`])
  const disk = view.diskOf?.(id)
  if (disk?.isSlow === true && !found.some(([kind]) => kind === 'stalled' || kind === 'offline')) {
    const remedy = 'Check the device and its I/O limits.'
    found.push(['slow-disk', `Member ${name} has a slow disk: a sync takes ${durationText(disk.syncMs)}. ${remedy}`])
  }
  if (view.drains?.member?.id === id)
    found.push(['drained', `Member ${name} is drained. Restart it, or cancel the drain.`])
  return found.map(([kind, text]) => ({ kind, member: name, text }))
}
