// How soon three members have one leader again after their network is partitioned or healed, and how soon an isolated
// leader steps down.

import { canPart } from '../../scripts/support/network/network.mjs'
import { PartedCluster } from '../../scripts/support/network/parted.mjs'
import { causePartitions, electionMs, faults } from '../../scripts/support/network/partitions.mjs'
import { makeRandom } from '../support/data.mjs'
import { limit, printRows } from '../support/report.mjs'
import { sized } from '../support/trial.mjs'

const settledMsMax = 3_000
/** The leader checks its quorum once per election timeout, and the request takes some time too. */
const steppedDownMsMax = 1.5 * electionMs

export async function run({ directory, rounds = sized(5, 1), UsageError }) {
  if (!canPart()) throw new UsageError('partitions needs Linux, root, network namespaces, ip and iptables.')
  const names = sized(Object.keys(faults), ['leader alone'])
  const cluster = new PartedCluster(directory)
  const byFault = await causePartitions(cluster, { names, rounds, below: makeRandom() }).finally(() => cluster.close())
  const results = Object.entries(byFault).map(([name, figures]) => ({ name, ...figures }))
  printRows(results)
  const most = (figure) => Math.max(...results.map((row) => row[figure]))
  const limits = [
    limit('one leader after a partition', most('settledMsMax'), settledMsMax, 'ms'),
    limit('one leader after its end', most('healedMsMax'), settledMsMax, 'ms'),
    limit('an isolated leader steps down', most('steppedDownMsMax'), steppedDownMsMax, 'ms')
  ]
  return { results, limits }
}
