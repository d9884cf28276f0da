// The checks of `varve doctor` on the member of a shard: the record in its directory, and what it knows while it runs.

import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { healthOfRecord, problemOf } from '../../base/topology/shards/health.ts'
import { shardOf } from '../../base/topology/shards/map.ts'
import type { ShardsStatus } from '../../base/topology/shards/status.ts'
import { recordAt } from '../../cluster/shards/copies/directory.ts'
import { withTarget } from '../../tooling/connection/address.ts'
import { ownServer } from '../../tooling/connection/own-server.ts'
import { removedNote } from '../../tooling/connection/shards.ts'
import { keyFor } from '../../tooling/local/storage-key.ts'
import { messageOf } from '../../tooling/terminal/exit.ts'
import { problemsOf } from '../shards/report.ts'
import { request } from '../shards/requests.ts'
import { bad, type Finding, warning, well } from './finding.ts'

const unchecked = 'the owners of the slots were not checked: run "varve shards status --check"'

/** `file` is the configuration of the server, if that has the settings of a shard. */
export async function shardFindings(directory: string, file: string | undefined): Promise<Finding[]> {
  if (!existsSync(join(directory, 'CURRENT'))) return []
  // The directory of a running member cannot be opened. Another check reports the other causes.
  const record = await recordAt(directory, await keyFor(directory)).catch(() => undefined)
  if (record !== undefined) {
    const name = shardOf(record.map, record.shardId)?.name
    const problem = problemOf(name ?? 'This removed shard', healthOfRecord(record))
    if (problem !== undefined) return [bad('shards', problem)]
    if (name === undefined) return [warning('shards', removedNote)]
  }
  if (file !== undefined) return clusterFindings(file)
  return record === undefined ? [] : [warning('shards', unchecked)]
}

async function clusterFindings(file: string): Promise<Finding[]> {
  try {
    const server = await ownServer(file)
    // The doctor sends no password, so a server that requires one is asked on its HTTP port.
    const problems = await withTarget(server.target, (wire) => request<ShardsStatus>(wire, 'PROGRESS')).then(
      (status) => (status?.map.removedIds.includes(status.ownId) ? [removedNote] : status && problemsOf(status)),
      () => server.clusterProblems()
    )
    if (problems === undefined) return [warning('shards', unchecked)]
    if (problems.length === 0) return [well('shards', 'each slot has one owner, which all shards reach')]
    return problems.map((problem) => bad('shards', problem))
  } catch (error) {
    return [warning('shards', `${unchecked}. ${messageOf(error)}`)]
  }
}
