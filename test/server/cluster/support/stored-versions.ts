// Makes nodes found a cluster with an earlier cluster version, which a release would otherwise choose only beside an
// earlier one.
import { randomUUID } from 'node:crypto'
import { NodeMetadata } from '../../../../server/cluster/member/node-metadata.ts'

export interface Founder {
  readonly directory: string
  readonly peerPort: number
}

/** Stores the formed plan of a bootstrap. The nodes are called 1, 2 and so on, and only the first may hold data. */
export async function planCluster(version: number, founders: readonly Founder[], holdsData = false): Promise<void> {
  const members = founders.map(({ peerPort }, at) => ({
    id: at + 1,
    name: String(at + 1),
    addresses: { peer: [`127.0.0.1:${peerPort}`], client: [] }
  }))
  const plan = {
    clusterId: randomUUID(),
    round: 1,
    members,
    firstCampaigner: 1,
    dataHolder: Number(holdsData),
    version
  }
  for (const [at, { directory }] of founders.entries())
    await (await NodeMetadata.open(directory, () => at + 1)).saveBootstrap({ plan, isFormed: true })
}
