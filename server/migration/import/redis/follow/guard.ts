// The rule that protects the data of the target. A copy empties the target, so an import copies by itself only if the
// source provably has every write that the target has applied (history.ts), or if the first copy is not complete.
// Numbers of keys prove nothing, and appear only in the messages.
import { endpointText } from '../../../../base/net/addresses.ts'
import { exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { plural } from '../../../../tooling/terminal/output.ts'
import { keyCountsOf } from '../live/keys.ts'
import { type Info, infoIn } from '../live/nodes.ts'
import { Restart } from './attempt.ts'
import {
  canContinue,
  isLagging,
  type Position,
  sharedOffset,
  standingOf,
  standingOfAll,
  standings,
  writeOffsetOf
} from './history.ts'
import { backlogGone, type Master, slotsMoved } from './source.ts'
import { type Records, stateOf, type TargetConnection } from './target.ts'

export interface Sides {
  readonly masters: readonly Master[]
  readonly connections: readonly TargetConnection[]
  /** REQUIRES: they were read before the INFO of the masters, because a running import goes on. */
  readonly records: Records
}

/** The positions up to which any shard has applied the streams. The list is empty until the first copy is complete. */
export const positionsIn = (records: Records): Position[] =>
  records.flatMap((record) => Object.values(stateOf(record)?.positions ?? {})).filter(({ id }) => id !== '')

/** Says why the replication streams cannot bring the target up to date. Returns undefined if they can. */
export function obstacleToResuming({ masters, records }: Sides): string | undefined {
  if (records.some((record) => record === undefined || (stateOf(record) ?? record).stamp !== record.stamp))
    return 'slots of the target have moved'
  if (records.some((record) => stateOf(record)?.phase !== 'following')) return 'the last copy is not complete'
  for (const { name, info } of masters) {
    for (const position of records.map((record) => stateOf(record)?.positions[name])) {
      if (position === undefined) return slotsMoved
      if (!canContinue(info, position)) return backlogGone
    }
  }
  return undefined
}

const detaching = '--detach ends the import with the data that the target has.'
const startingOver =
  'Only if you know that the source has all that the target has, use --follow --start-over, which erases the target.'

/** Throws unless the rule allows the import to go on with these masters. */
export async function checkSource(sides: Sides): Promise<void> {
  const { masters, records } = sides
  const positions = positionsIn(records)
  const lagging = masters.find(({ info }) => positions.some((position) => isLagging(info, position)))
  if (lagging !== undefined)
    throw new Restart(`${sourceText(lagging)} is a replica that is behind the target`, { needsCopy: false })
  const lacking = positions.find((position) => standingOfAll(masters, [position]) < standings.continued)
  // Version 0.4.0 stores no positions during any copy.
  const mayBeLaterCopy = records.map(stateOf).some((state) => state && Object.keys(state.positions).length === 0)
  if (lacking === undefined && !mayBeLaterCopy) return
  const counts = await countsOf(sides)
  const behind = lacking && masters.find(({ info }) => standingOf(info, lacking) === standings.behind)
  const { origin } = lacking ?? {}
  const isElsewhere = origin && !masters.some(({ source }) => endpointText(source) === endpointText(origin))
  const mayHaveAll = !behind && !isElsewhere && counts.source >= counts.target
  const sentences = [
    lacking === undefined
      ? 'An earlier version has left an incomplete copy, and has not recorded whether it had replaced a complete one.'
      : behind
        ? lossText(behind, lacking)
        : unknownText(sides, lacking),
    `${counts.text} Nothing was erased.`,
    lacking && 'If another server has the imported writes, run the command with its URL.',
    detaching,
    mayHaveAll && startingOver
  ]
  throw exit(exitCodes.failed, sentences.filter(Boolean).join(' '))
}

/** The error of --finish for a target that needs a copy. REQUIRES: `checkSource` has passed. */
export async function copyIsNeeded(reason: string, sides: Sides): Promise<Error> {
  const fault = `The target cannot catch up, because ${reason}.`
  if (positionsIn(sides.records).length > 0)
    return exit(exitCodes.failed, `${fault} The source has all imported writes, and --follow --finish copies it again.`)
  const counts = await countsOf(sides)
  const advice = counts.source >= counts.target ? '--follow --finish replaces them by a new copy.' : detaching
  return exit(exitCodes.failed, `${fault} ${counts.text} ${advice}`)
}

const sourceText = ({ source }: Master): string => `the source ${endpointText(source)}`

const lossText = (master: Master, position: Position): string =>
  `The target has writes that ${sourceText(master)} has lost, as in a failover or a restart from an older snapshot. ` +
  `The source has the imported history up to offset ${sharedOffset(master.info, position.id)}, ` +
  `and the target up to ${writeOffsetOf(position)}.`

function unknownText({ masters }: Sides, { id, origin }: Position): string {
  const imported = `The target has an open import of the replication id ${id}${origin ? ` from ${endpointText(origin)}` : ''}`
  const [only] = masters
  if (only === undefined || only.isInCluster)
    return `${imported}, which no master of the source continues. The source is another cluster, or that master was restarted or removed.`
  return (
    `${imported}, which ${sourceText(only)} with the id ${only.info.get('master_replid')} does not continue. ` +
    'It is another server, or it has restarted without an RDB file of that history.'
  )
}

const keysIn = (infos: readonly Info[]): number =>
  infos.flatMap((info) => [...keyCountsOf(info).values()]).reduce((sum, count) => sum + count, 0)

async function countsOf({ masters, connections }: Sides): Promise<{ source: number; target: number; text: string }> {
  const replies = await Promise.all(connections.map((connection) => connection.call('INFO', 'keyspace')))
  const source = keysIn(masters.map(({ info }) => info))
  const target = keysIn(replies.map(infoIn))
  return {
    source,
    target,
    text: `The source has ${plural(source, 'key')}, and the target has ${plural(target, 'key')}.`
  }
}
