// Tests the table of old and cloned disks in docs/cluster/members.md. The copies of the nodes 1 to 3 are 7 to 9.
// rejoining.test.ts has the rows of one old disk, and joining.test.ts those of moves.
import { expect, test } from 'vitest'
import { readAcknowledgements } from '../../../server/cluster/member/membership/acknowledgement-file.ts'
import { encodeDiscovery } from '../../../server/cluster/member/membership/discovery.ts'
import { NodeMetadata } from '../../../server/cluster/member/node-metadata.ts'
import { type ChangeAnswer, changeAnswers } from '../../server/cluster/support/answers.ts'
import { Site } from '../../server/cluster/support/site.ts'

const peersOf = (site: Site, ...numbers: number[]) =>
  numbers.map((n) => ({ addresses: [`127.0.0.1:${site.ports[n]}`] }))
const membersAt = (site: Site, n: number) => site.node(n).view.members.map(({ id, port }) => [id, port])
const retirementOf = async (site: Site, n: number) => (await NodeMetadata.read(site.directory(n)))?.state.retired
const removedAt = async (site: Site, n: number) => (await NodeMetadata.read(site.directory(n)))?.state.known?.removed

/** Writes a key, and waits until the running nodes know that all of them have it, and from which leader. */
async function write(site: Site, key: string): Promise<void> {
  await site.put(key, key)
  const index = Math.max(...[...site.nodes.values()].map(({ view }) => view.appliedIndex))
  const ids = [...site.nodes.values()].map(({ view }) => Number(view.ownId))
  for (const { store } of site.nodes.values())
    await site.until(() => ids.every((id) => (store.participation?.acknowledgements.of(id)?.index ?? 0) >= index))
}

/** A stopped cluster with copies of its directories. */
async function copied(): Promise<Site> {
  const site = await Site.ofThree()
  await site.stop(1, 2, 3)
  for (const n of [1, 2, 3]) site.copy(n, n + 6)
  return site
}

test('copies of running members stop for good, at a new address and with the advertised one of the original', async () => {
  const site = await copied()
  await site.startAll(1, 2, 3)
  await site.voters(1, 2, 3)
  const before = membersAt(site, 1)
  await site.start(9, { name: '3', peers: peersOf(site, 1) })
  await site.start(8, { name: '2', peers: peersOf(site, 1), reachedAt: { port: site.ports[2] as number } })
  await site.says(/^9: .*copy.*varve cluster replace 3/)
  await site.says(/^8: Waiting for the former member "2" to stop/)
  await site.stop(3)
  await expect(site.start(9, { name: '3' })).rejects.toThrow('varve cluster replace 3')
  await site.start(3)
  await write(site, 'later')
  expect(membersAt(site, 1)).toEqual(before)
})

test('a copy of the cluster that has run by itself changes nothing in the original', async () => {
  const site = await copied()
  await Promise.all([8, 9].map((n) => site.start(n, { name: String(n - 6), peers: peersOf(site, 17 - n) })))
  for (const key of ['test', 'more', 'most']) await write(site, key)
  await site.stop(8, 9)
  await site.startAll(1, 2, 3)
  await write(site, 'paid')
  const before = membersAt(site, 1)
  await site.stop(3)
  await site.start(9, { name: '3' })
  await site.says(/^9: .*have committed different entries.*varve checkpoint/)
  expect(membersAt(site, 1)).toEqual(before)
  await site.stop(9)
  await site.start(3)
  await site.stop(1)
  // This copy has not run, so it is only old. Clients are not sent to it, even for a moment.
  await site.start(7, { name: '1' })
  await site.says(/^7: .*old copy.*varve cluster replace 1/)
  expect(membersAt(site, 2)).toEqual(before)
  expect([await site.get(3, 'paid'), await site.get(3, 'test')]).toEqual(['paid', undefined])
})

test('a majority of old disks stops when the member with the lost writes returns, and both keep their data', async () => {
  const site = await copied()
  await site.startAll(1, 2, 3)
  await write(site, 'paid')
  const { clusterId } = site.node(1).view
  await site.stop(1, 2, 3)
  const saved = () => readAcknowledgements(site.directory(1), clusterId)
  const before = await saved()
  for (const n of [2, 3]) site.copy(n + 6, n)
  await site.startAll(2, 3)
  for (const key of ['other', 'more', 'most']) await write(site, key)
  await site.start(1)
  for (const n of [2, 3]) {
    await site.says(new RegExp(`^${n}: .*varve cluster recover`))
    expect(await retirementOf(site, n)).toMatch(/old copy.*member "1".*varve checkpoint/)
  }
  await site.stop(1)
  expect([await retirementOf(site, 1), await saved()]).toEqual([undefined, before])
})

test('the disk of a founder from before its cluster grew does not go on as a cluster of one', async () => {
  const site = await Site.empty()
  await site.start(1, { peers: [] })
  await site.put('first', '1')
  await site.stop(1)
  site.copy(1, 'old')
  await site.start(1, { peers: [] })
  for (const n of [2, 3]) await site.start(n, await site.invite(n))
  await site.voters(1, 2, 3)
  await write(site, 'paid')
  await site.stop(1)
  site.copy('old', 1)
  await site.start(1, { peers: [] })
  await site.says(/^1: The data directory is an old copy/)
  await site.voters(1, 2, 3)
  expect(await site.get(1, 'paid')).toBe('paid')
})

/** A stopped cluster in which nodes 1 and 2 were restored from copies, and node 3 was then removed. */
async function restoredWithoutThird(): Promise<Site> {
  const site = await copied()
  await site.startAll(1, 2, 3)
  for (let count = 0; count < 30; count++) await site.put('lost', String(count))
  await site.invite(4)
  await write(site, 'paid')
  await site.stop(1, 2, 3)
  for (const n of [1, 2]) site.copy(n + 6, n)
  await site.startAll(1, 2)
  await site.remove(3)
  // A member saves the removal in the background, and a stop does not wait for that.
  for (const n of [1, 2]) await expect.poll(() => removedAt(site, n)).toHaveLength(1)
  await site.stop(1, 2)
  return site
}

test('a member that was removed after a restore stops no other, although its member list has the higher index', async () => {
  const site = await restoredWithoutThird()
  // A member without a leader asks all of its peers.
  await site.startAll(1, 3)
  await site.says(/^1: Node "3".*was removed from the cluster/)
  await site.start(2)
  await site.put('later', '1')
  expect([await retirementOf(site, 1), await retirementOf(site, 2)]).toEqual([undefined, undefined])
})

test.each([
  [
    'its answer, because it opened its database after the handshake',
    (answer) => ({ ...answer, introduction: undefined })
  ],
  [
    'its handshake, as in 0.7.0 and earlier',
    (answer) => {
      const statement = encodeDiscovery({
        ...JSON.parse(answer.statement.toString('utf8', 1)),
        introduction: undefined
      })
      return { ...answer, statement }
    }
  ]
] satisfies [string, ChangeAnswer][])(
  'the list of a removed member is refused if its introduction is only in %s',
  async (_, change) => {
    const site = await restoredWithoutThird()
    changeAnswers(change)
    await site.start(3)
    await site.start(1)
    await site.says(/^1: (Node "3".*was removed from the cluster|The data directory is an old copy)/)
    expect(await retirementOf(site, 1)).toBeUndefined()
    expect(membersAt(site, 1)).toHaveLength(2)
  }
)

test('a moved member does not take the address of a copy that is still opening its database', async () => {
  const site = await copied()
  await site.start(9, { name: '3', peers: peersOf(site, 7) })
  let answers = 0
  changeAnswers((answer) => {
    if (answer.peer.name === '3') answers++
    return { ...answer, statement: encodeDiscovery({}), introduction: undefined }
  })
  await site.start(7, { name: '1', peers: peersOf(site, 9) })
  await site.until(() => answers >= 2)
  expect(membersAt(site, 7).map(([, port]) => port)).not.toContain(site.ports[9])
})
