// The checks of `varve doctor` on the cluster of a member. They are warnings, because the machine and the directory
// that the doctor examines are not at fault.

import { type Assessment, concernsOf } from '../../base/topology/health/assessment.ts'
import { NodeMetadata } from '../../cluster/member/node-metadata.ts'
import { withTarget } from '../../tooling/connection/address.ts'
import { askState } from '../../tooling/connection/cluster-state.ts'
import { ownServer } from '../../tooling/connection/own-server.ts'
import { messageOf } from '../../tooling/terminal/exit.ts'
import { type Finding, warning, well } from './finding.ts'

const unchecked = 'the other members were not checked: run "varve cluster status"'

/** `file` is the configuration of the server that uses the directory. */
export async function clusterFindings(directory: string, file: string | undefined): Promise<Finding[]> {
  const isMember = await NodeMetadata.read(directory).then(Boolean, () => true)
  if (!isMember) return []
  try {
    const health = file === undefined ? undefined : await assessmentAt(file)
    if (health === undefined) return [warning('cluster', unchecked)]
    if (health.verdict === 'healthy') return [well('cluster', health.summary)]
    return concernsOf(health).map((text) => warning('cluster', text))
  } catch (error) {
    return [warning('cluster', `${unchecked}. ${messageOf(error)}`)]
  }
}

/** The doctor sends no password, so a server that requires one is asked on its HTTP port. */
async function assessmentAt(file: string): Promise<Assessment | undefined> {
  const server = await ownServer(file)
  return withTarget(server.target, askState).then(({ health }) => health, server.assessment)
}
