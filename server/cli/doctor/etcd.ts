// Checks whether a server could use each member of etcd with its settings. It changes nothing there.
import type { EtcdConfig } from '../../base/config/config.ts'
import { systemClock } from '../../base/net/clock.ts'
import { Etcd } from '../../cluster/shards/etcd/etcd.ts'
import { messageOf } from '../../tooling/terminal/exit.ts'
import { bad, type Finding, well } from './finding.ts'

export const etcdFindings = (config: EtcdConfig): Promise<Finding[]> =>
  Promise.all(config.endpoints.map((endpoint) => findingOf(endpoint, config)))

async function findingOf(endpoint: string, config: EtcdConfig): Promise<Finding> {
  const etcd = new Etcd({ ...config, endpoints: [endpoint] }, systemClock)
  try {
    await etcd.newest('')
    // No key has this revision, but etcd checks the right to write before the condition.
    await etcd.transact([{ key: 'doctor', revision: -1 }], [{ put: 'doctor', value: 0 }])
    return well('etcd', `${endpoint} allows reads and writes below ${config.prefix}`)
  } catch (error) {
    return bad('etcd', messageOf(error))
  } finally {
    etcd.close()
  }
}
