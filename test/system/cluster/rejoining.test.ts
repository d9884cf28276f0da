// Tests members with real sockets and disks that have lost data: they come back under a new id.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { readAcknowledgements } from '../../../server/cluster/member/membership/acknowledgement-file.ts'
import { NodeMetadata } from '../../../server/cluster/member/node-metadata.ts'
import { Site } from '../../server/cluster/support/site.ts'

function damage(directory: string, files: RegExp, text: string): void {
  for (const name of readdirSync(directory).filter((one) => files.test(one))) {
    const bytes = readFileSync(join(directory, name))
    if (bytes.includes(text))
      writeFileSync(join(directory, name), bytes.fill(0x55, bytes.indexOf(text), bytes.indexOf(text) + 1), {
        flag: 'r+'
      })
  }
}

const losses: Record<string, (directory: string) => void> = {
  'an empty directory': (directory) => rmSync(directory, { recursive: true }),
  'a damaged log': (directory) => damage(directory, /\.wal$/, 'first'),
  'a damaged manifest': (directory) => damage(directory, /^MANIFEST/, 'flushed'),
  'nothing but cluster.json': (directory) => {
    for (const name of readdirSync(directory))
      if (name !== 'cluster.json') rmSync(join(directory, name), { recursive: true })
  }
}

test.each(Object.entries(losses))('a member with %s votes again under a new id', async (_, lose) => {
  const site = await Site.ofThree()
  const formerId = site.node(3).view.ownId
  await site.put('second', '2')
  await site.get(3, 'second')
  await site.stop(3)
  lose(site.directory(3))
  await site.start(3)
  await site.voters(1, 2, 3)
  expect(site.node(3).view.ownId).not.toBe(formerId)
  expect(await site.get(3, 'first')).toBe('1')
})

test('a leader that meets damage in its log while it runs sends none of it, and votes again under a new id', async () => {
  const site = await Site.ofThree()
  await site.stop(3)
  await site.put('second', 'missed by 3')
  await site.put('third', '3')
  // After a restart the entries are only on disk.
  await site.stop(1, 2)
  await site.startAll(1, 2)
  for (const n of [1, 2]) await site.get(n, 'third')
  const { view } = await site.atLeader(async (leader) => leader)
  const n = site.node(1).view === view ? 1 : 2
  const { term, ownId } = view
  damage(site.directory(n), /\.wal$/, 'missed by 3')
  await site.start(3)
  expect(await site.get(3, 'second')).toBe('missed by 3')
  expect(site.node(3).view.term).toBeGreaterThan(term)
  // On a busy machine the leader may have changed before it read the entry. Then its next start finds the damage.
  if (site.nodes.get(n)?.view === view) await site.stop(n).then(() => site.start(n))
  await site.voters(1, 2, 3)
  expect(site.node(n).view.ownId).not.toBe(ownId)
  expect(await site.get(n, 'second')).toBe('missed by 3')
})

test('a successor at another address needs a token, and then makes a majority even after a restart', async () => {
  const site = await Site.ofThree()
  await site.stop(3)
  site.wipe(3)
  site.ports[3] = site.ports[7] as number
  await expect(site.start(3)).rejects.toThrow('varve cluster replace 3')
  await site.start(3, await site.invite(3, 'successor'))
  await site.voters(1, 2, 3)
  await site.stop(1, 2, 3)
  await site.startAll(2, 3)
  expect(await site.get(3, 'first')).toBe('1')
})

test('an old copy makes no majority with a member that lacks a write, and keeps its files until it is admitted', async () => {
  const site = await Site.ofThree()
  const { ownId, clusterId } = site.node(3).view
  await site.stop(3)
  site.copy(3, 'old')
  await site.start(3)
  await site.put('second', '2')
  await site.get(3, 'second')
  const index = site.node(3).view.appliedIndex
  const savedBySecond = async () =>
    (await readAcknowledgements(site.directory(2), clusterId)).find(({ id }) => String(id) === ownId)?.index
  await expect.poll(savedBySecond, { timeout: 60_000 }).toBeGreaterThanOrEqual(index)
  await site.stop(2)
  await site.put('third', 'only on 1 and 3')
  await site.stop(1, 3)
  site.copy('old', 3)
  await site.startAll(2, 3)
  await site.says(/^3: The data directory is an old copy/)
  await site.says(/^3: Waiting for a leader/)
  expect(existsSync(join(site.directory(3), 'former'))).toBe(false)
  await site.start(1)
  await site.voters(1, 2, 3)
  expect(await site.get(3, 'third')).toBe('only on 1 and 3')
  expect(readdirSync(join(site.directory(3), 'former', ownId))).toContain('CURRENT')
})

test('an old copy at another address does not take the place of a stopped member, not even once it is emptied', async () => {
  const site = await Site.ofThree()
  const { ownId } = site.node(3).view
  await site.stop(3)
  site.copy(3, 7)
  await site.start(3)
  await site.put('second', '2')
  await site.get(3, 'second')
  const { appliedIndex, clusterId } = site.node(3).view
  const savedBy = async (n: number) =>
    (await readAcknowledgements(site.directory(n), clusterId)).find(({ id }) => String(id) === ownId)?.index
  for (const n of [1, 2]) await expect.poll(() => savedBy(n), { timeout: 60_000 }).toBeGreaterThanOrEqual(appliedIndex)
  await site.stop(3)
  await site.start(7, { name: '3' })
  const isReplaced = (): boolean => site.node(1).view.members[2]?.id !== ownId
  await site.until(() => isReplaced() || site.said.some((line) => /^7: .*varve cluster replace 3/.test(line)))
  expect(isReplaced()).toBe(false)
  // Another change must not record the address of the copy.
  await site.invite(4)
  await site.settled()
  await site.stop(7)
  site.wipe(7)
  await expect(site.start(7, { name: '3' })).rejects.toThrow('varve cluster replace 3')
  await site.start(3)
  await site.voters(1, 2, 3)
  expect([site.node(3).view.ownId, await site.get(3, 'second')]).toEqual([ownId, '2'])
})

test('a member that has moved needs no token at its new address', async () => {
  const site = await Site.ofThree()
  await site.stop(3)
  site.ports[3] = site.ports[7] as number
  await site.start(3)
  const memberListIndex = async () => (await NodeMetadata.read(site.directory(3)))?.state.known?.roster.index
  await expect.poll(memberListIndex, { timeout: 60_000 }).toBeGreaterThan(0)
  await site.put('second', '2')
  await site.stop(3)
  site.wipe(3)
  await site.start(3)
  expect(await site.get(3, 'second')).toBe('2')
})

test('a founder that names only itself returns to its grown cluster with an empty directory', async () => {
  const site = await Site.empty()
  const { clusterId } = (await site.start(1, { peers: [] })).view
  await site.put('first', '1')
  for (const n of [2, 3]) await site.start(n, await site.invite(n))
  await site.voters(1, 2, 3)
  await site.stop(1)
  site.wipe(1)
  expect((await site.start(1, { peers: [] })).view.clusterId).toBe(clusterId)
  expect(await site.get(1, 'first')).toBe('1')
})
