// Continues a cluster that has lost its majority, from the directories of stopped survivors.
//
//   check all ─▶ record the new cluster in cluster.json ─▶ flush the log ─▶ one manifest edit
//             ─▶ retire the other survivors
//
// From the second step until the end, the server refuses the directory, and another call continues the work.

import { connect } from 'node:net'
import { type MemberOptions, Survivor } from '../../../../lib/internal/member.ts'
import { resolvedSocket } from '../../../../lib/internal/names.ts'
import { ChangeRefused, type Recovery } from '../../../base/topology/membership.ts'
import { parseAddress } from '../../transport/address.ts'
import { readAcknowledgements, readTermHistory } from '../membership/acknowledgement-file.ts'
import { type MemberList, storedOf, withAddresses } from '../membership/member-list.ts'
import type { Acknowledgement } from '../membership/peers.ts'
import { divergenceOf, type TermHistory } from '../membership/term-history.ts'
import { NodeMetadata } from '../node-metadata.ts'
import { isBehind, recoveredMemberList, type SurvivingLog, survivingLogOf } from './surviving-log.ts'

export interface RecoverOptions {
  /** The directory from which the cluster continues. */
  readonly directory: string
  readonly others: readonly string[]
  /** The names of members that are lost although something accepts connections at their address. */
  readonly lost: readonly string[]
  readonly keyFor: (directory: string) => Promise<MemberOptions>
  readonly clusterId: string
  readonly isDryRun: boolean
  readonly user: string
  readonly timeMs: number
  readonly onProgress: (done: number, total: number) => void
}

export interface Recovered extends Recovery {
  readonly clusterId: string
  readonly lastTerm: number
  /** The number of entries after the end of the log that are known to have been committed. There may be more. */
  readonly knownMissing: number
}

interface Examined extends SurvivingLog {
  readonly directory: string
  readonly survivor: Survivor
  readonly metadata: NodeMetadata
  readonly acknowledgements: readonly Acknowledgement[]
  readonly history: TermHistory
}

const connectMs = 2_000

/** Rejects with ChangeRefused, or with the error of a directory that is damaged or in use. */
export async function recoverCluster(options: RecoverOptions): Promise<Recovered> {
  const opened: Survivor[] = []
  const open = async (directory: string): Promise<Examined> => {
    const metadata = await NodeMetadata.read(directory)
    if (metadata === undefined) throw new ChangeRefused(`${directory} is not the data directory of a cluster member.`)
    const survivor = await Survivor.open(directory, await options.keyFor(directory))
    opened.push(survivor)
    return examine(directory, survivor, metadata)
  }
  try {
    const chosen = await open(options.directory)
    const others: Examined[] = []
    for (const directory of options.others) others.push(await open(directory))
    return await recoverFrom(chosen, others, options)
  } finally {
    for (const { member } of opened) await member.close()
  }
}

async function examine(directory: string, survivor: Survivor, metadata: NodeMetadata): Promise<Examined> {
  const log = survivingLogOf(survivor)
  const known = metadata.state.known?.roster ?? log.memberList
  const memberList =
    known.index > log.memberList.index
      ? { ...log.memberList, members: known.members }
      : withAddresses(log.memberList, known.members)
  const acknowledgements = await readAcknowledgements(directory, log.clusterId)
  const history = await readTermHistory(directory, log.clusterId)
  return { ...log, memberList, directory, survivor, metadata, acknowledgements, history }
}

/** A log that is behind may still be that of an old copy, which has accepted writes of its own. */
function isContainedIn(chosen: Examined, other: Examined): boolean {
  const { retired, isExpendable = retired === undefined } = other.metadata.state
  const isComparable = chosen.clusterId === other.clusterId && !isBehind(chosen, other)
  return isExpendable && isComparable && divergenceOf(chosen.history, other.history) === undefined
}

async function recoverFrom(chosen: Examined, others: readonly Examined[], options: RecoverOptions): Promise<Recovered> {
  const { metadata, survivor } = chosen
  const interrupted = metadata.state.recoveringTo === undefined ? undefined : metadata.state.known
  const known = interrupted ?? {
    clusterId: options.clusterId,
    roster: await checkedMemberList(chosen, others, options)
  }
  const { clusterId, roster: memberList } = known
  const recovery = memberList.recoveries.at(-1) as Recovery
  if (!options.isDryRun) {
    const forgotten = { bootstrap: undefined, lackOfRoom: undefined, successorId: undefined }
    await metadata.save({ ...forgotten, known, recoveringTo: clusterId, lastLeader: chosen.id })
    await survivor.refound(clusterId, storedOf(memberList.founding, memberList))
    const retired = `The cluster was recovered from member "${recovery.member}".`
    for (const other of others) {
      if (other.clusterId === recovery.formerClusterId)
        await other.metadata.save({ known, retired, isExpendable: isContainedIn(chosen, other) })
    }
    await metadata.save({ recoveringTo: undefined })
  }
  const committed = [chosen, ...others].flatMap(({ acknowledgements }) => acknowledgements.map(({ index }) => index))
  return {
    ...recovery,
    clusterId,
    lastTerm: chosen.lastTerm,
    knownMissing: Math.max(chosen.lastIndex, ...committed) - chosen.lastIndex
  }
}

async function checkedMemberList(
  chosen: Examined,
  others: readonly Examined[],
  options: RecoverOptions
): Promise<MemberList> {
  const { id, clusterId: formerClusterId, commitIndex, lastIndex, memberList } = chosen
  const fault = faultOf(chosen, others) ?? (await runningFault(memberList, options.lost))
  if (fault !== undefined) throw new ChangeRefused(fault)
  await chosen.survivor.verify(options.onProgress)
  const member = memberList.members.find((one) => one.id === id)?.name ?? String(id)
  const { timeMs, user } = options
  return recoveredMemberList(chosen, { timeMs, user, formerClusterId, member, commitIndex, lastIndex })
}

function faultOf(chosen: Examined, others: readonly Examined[]): string | undefined {
  const { directory, id, term, lastIndex } = chosen
  const instead = `Use another survivor, or start a new cluster from a copy: "varve checkpoint ${directory} <target> --take-over-archive".`
  const stranger = others.find(({ clusterId }) => clusterId !== chosen.clusterId)
  if (stranger !== undefined) return `${stranger.directory} and ${directory} belong to different clusters.`
  const { retired } = chosen.metadata.state
  if (retired !== undefined) return `${directory} is outdated. ${retired} ${instead}`
  const known = others.flatMap(({ acknowledgements }) => acknowledgements)
  if (known.some((one) => one.id === id && (one.term > term || one.index > lastIndex))) {
    return `${directory} is outdated: it is an old copy that lacks what its member had acknowledged. ${instead}`
  }
  if (!chosen.isVoter) return `${directory} belongs to a learner, which may lack any number of writes. ${instead}`
  const ahead = others.find((other) => isBehind(chosen, other))
  if (ahead === undefined) return undefined
  const end = (one: Examined): string => `${one.directory} (entry ${one.lastIndex} of term ${one.lastTerm})`
  const advice =
    ahead.isVoter && ahead.metadata.state.retired === undefined
      ? 'Name that directory first.'
      : 'That one cannot be recovered: start a new cluster from a checkpoint of it, or leave it out and lose its later entries.'
  return `${end(chosen)} is behind ${end(ahead)}. ${advice}`
}

/** Even one running member forbids a recovery: it may have a longer log, or make a majority with the survivors. */
async function runningFault({ members }: MemberList, lost: readonly string[]): Promise<string | undefined> {
  const places = members.flatMap(({ name, addresses }) =>
    lost.includes(name) ? [] : addresses.peer.map((at) => ({ name, at }))
  )
  const answers = await Promise.all(places.map(({ at }) => accepts(at)))
  const running = places.filter((_, i) => answers[i]).map(({ name, at }) => `${name} at ${at}`)
  if (running.length === 0) return undefined
  return (
    `These members answer: ${running.join(', ')}. If a majority can run, the cluster needs no recovery. ` +
    'Otherwise stop all nodes, and name the directories of all survivors.'
  )
}

function accepts(at: string): Promise<boolean> {
  const address = parseAddress(at)
  if (address === undefined) return Promise.resolve(false)
  return new Promise((resolve) => {
    const socket = resolvedSocket(address.host, (lookup) => connect({ ...lookup, ...address, timeout: connectMs }))
    const end = (isAccepted: boolean) => (): void => {
      socket.destroy()
      resolve(isAccepted)
    }
    socket.on('connect', end(true)).on('error', end(false)).on('timeout', end(false))
  })
}
