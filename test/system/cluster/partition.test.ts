// Partitions three member processes with iptables between network namespaces. There must be one leader again, terms
// must hardly grow, an isolated member must rejoin without disturbing the others, and an isolated leader must answer no
// requests and step down.
import { afterAll, describe, expect, test } from 'vitest'
import { canPart } from '../../../scripts/support/network/network.mjs'
import { PartedCluster } from '../../../scripts/support/network/parted.mjs'
import { askedMin, causePartitions, faults } from '../../../scripts/support/network/partitions.mjs'
import { clusterScratch } from '../../server/support/stalls.ts'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { drawsOf, randomOf } from '../../support/random.mjs'
import { skipUnless } from '../../support/skip.ts'
import { tracked } from '../../support/varve.ts'

const termsMax = 5

const { names, rounds } = campaign('partitions', {
  short: { names: ['leader alone', 'no follower hears the leader'], rounds: 1 },
  long: { names: Object.keys(faults), rounds: 5 }
})
const { below } = drawsOf(randomOf(seedOf('partitions')))

describe.runIf(skipUnless('partitions', canPart(), 'needs root, namespaces and iptables'))('partitions', () => {
  let cluster: PartedCluster | undefined
  afterAll(() => cluster?.close())

  test('one leader, few new terms, no disturbance, and no answers from an isolated leader', async () => {
    cluster = new PartedCluster(clusterScratch(), tracked)
    const byFault = await causePartitions(cluster, { names, rounds, below })
    report('partitions', byFault)
    console.log(`partitions: ${JSON.stringify(byFault)}`)
    expect(byFault['leader alone']?.askedAlone).toBeGreaterThan(askedMin)
    for (const [name, figures] of Object.entries(byFault)) {
      expect([name, figures.answeredAlone]).toEqual([name, 0])
      expect(figures.termsMax, name).toBeLessThanOrEqual(termsMax)
      // In the short form other tests run at the same time, and can cause an election.
      if (isLong) expect([name, figures.disturbed]).toEqual([name, 0])
    }
  })
})
