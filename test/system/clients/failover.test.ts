// Runs unmodified clients of Redis Cluster and Redis Sentinel with three servers whose leader is lost repeatedly. The
// clients must find the new leader without an error for the program.
import { readFileSync } from 'node:fs'
import { describe, expect, test, vi } from 'vitest'
import { systemClock } from '../../../server/base/net/clock.ts'
import { ids, type OptionsOf, type ServedMembers } from '../../server/cluster/support/served-members.ts'
import { startCluster } from '../../server/cluster/support/steered-cluster.ts'
import { makeCertificates } from '../../server/support/certificates.ts'
import { type Access, clients, Worker } from '../../server/support/programs.ts'
import { randomOf } from '../../server/support/random.ts'
import { usersWith } from '../../server/support/users.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

const workersEach = 2

const failovers = campaign('failover', { short: 1, long: 50 })

const aTurn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))
const comeBackTurnsMax = 20_000

/** The leader is killed or only loses leadership. After a while without a leader, another member leads. */
async function failOver(group: ServedMembers, isKilled: boolean, turns: number): Promise<void> {
  const led = group.members.leader?.id as number
  const store = group.members.store(led)
  if (isKilled) await group.kill(led)
  await group.members.loseLeader()
  if (!isKilled) {
    // Some clients reconnect to the old leader, which is still the last known one, and their writes wait there.
    using waits = vi.spyOn(store.leadership, 'whenReady')
    for (let i = 0; i < comeBackTurnsMax && waits.mock.calls.length === 0; i++) await aTurn()
  }
  for (let i = 0; i < turns; i++) await aTurn()
  await group.members.elect(...ids.filter((id) => id !== led))
  if (isKilled) await group.restart(led)
}

async function runFailovers(name: string, seed: number, optionsOf: OptionsOf, access: Access): Promise<void> {
  const random = randomOf(seed)
  const { group } = await startCluster(async (id, store) => ({
    clock: systemClock,
    ...(await optionsOf(id, store))
  }))
  const workers: Worker[] = []
  for (const [name, connect] of clients) {
    const program = await connect(group.ports, access)
    for (let i = 0; i < workersEach; i++) workers.push(new Worker(`${name}.${i}`, program))
  }
  const runs = workers.map((worker) => worker.run())
  const allReach = (more: number) => Promise.all(workers.map((worker) => worker.reaches(worker.done + more)))
  const faults = () => workers.flatMap(({ fault }) => fault ?? [])
  for (let i = 0; i < failovers && faults().length === 0; i++) {
    await allReach(5)
    await failOver(group, i % 2 === 0, 20 + random.below(200))
    await allReach(5)
  }
  for (const worker of workers) worker.end()
  await Promise.all(runs)
  expect(faults()).toEqual([])
  report(`failover ${name}`, { failovers, calls: workers.reduce((sum, { done }) => sum + 2 * done, 0) })
}

describe('programs see no error', () => {
  const seed = seedOf('failover')

  test('plain', () => runFailovers('plain', seed, () => ({}), { login: {}, tls: undefined }))

  const login = { username: 'ada', password: 'ada' }
  const users = () => usersWith('ada', '+@all ~* &*')

  test('AUTH', () => runFailovers('AUTH', seed + 1, async () => ({ users: await users() }), { login, tls: undefined }))

  test.runIf(skipUnless('openssl', hasCommand('openssl'), 'openssl makes the certificates; Debian has it as openssl'))(
    'AUTH and TLS',
    async () => {
      const { ca, first } = makeCertificates(scratch())
      const optionsOf = async () => ({ users: await users(), tls: first })
      await runFailovers('AUTH and TLS', seed + 2, optionsOf, { login, tls: { ca: readFileSync(ca.cert) } })
    }
  )
})
