// Tests what can be done with the directories of a cluster that has lost its majority: reading, copying, recovering.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { open } from '../../../lib/index.ts'
import { Survivor } from '../../../lib/member/survivor.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { Site } from '../../server/cluster/support/site.ts'

const recover = (site: Site, ...names: (number | string)[]) =>
  varve(['cluster', 'recover', ...names.map((name) => site.directory(name))])

const refusal = (words: string, code = 1) => ({ code, stderr: expect.stringContaining(words) })

test('export, checkpoint and backup of a stopped member hold its last write, and leave it unchanged', async () => {
  const site = await Site.ofThree()
  await site.stop(1, 2, 3)
  const survivor = site.directory(2)
  const files = () => readdirSync(survivor).map((name) => [name, readFileSync(join(survivor, name), 'latin1')])
  const before = files()
  expect(await varve(['export', join(site.root, 'all.jsonl'), '--dir', survivor])).toMatchObject({ code: 0 })
  expect(readFileSync(join(site.root, 'all.jsonl'), 'utf8')).toContain('"first"')
  expect(await varve(['checkpoint', survivor, site.directory('copy')])).toMatchObject({ code: 0 })
  await using copy = await open(site.directory('copy'))
  expect(await copy.get('first')).toBe('1')
  expect(await varve(['backup', survivor, site.directory('backups')])).toMatchObject({ code: 0 })
  expect(files()).toEqual(before)

  for (const n of [1, 2, 3]) site.wipe(n)
  expect(await varve(['restore', site.directory('backups'), site.directory(1)])).toMatchObject({ code: 0 })
  await site.startAll(1, 2, 3)
  expect(await site.get(3, 'first')).toBe('1')
})

test('a recovered cluster has the log of its survivor, a new id and an audit entry, and grows again', async () => {
  const site = await Site.ofThree()
  const formerClusterId = site.node(1).view.clusterId
  await site.stop(3)
  await site.put('second', '2')
  await site.stop(1, 2)
  expect(await recover(site, 2, 3)).toMatchObject({ code: 0, stderr: expect.stringContaining('may be missing') })
  await site.startAll(1, 2, 3)
  await site.says(/^1: Node "2" belongs to cluster/)
  await site.stop(1)
  site.wipe(1)
  await site.start(1)
  await site.voters(1, 2, 3)
  for (const n of [1, 2, 3]) expect(await site.get(n, 'second')).toBe('2')
  expect(site.node(1).view.clusterId).not.toBe(formerClusterId)
  expect(site.node(1).view.recoveries).toMatchObject([{ formerClusterId, member: '2' }])
})

test('recover refuses a running cluster, and directories that are behind, outdated, damaged or of a learner', async () => {
  const site = await Site.ofThree()
  await site.start(4, await site.invite(4, 'replica'))
  await site.stop(3)
  expect(await recover(site, 3)).toMatchObject(refusal('These members answer: 1 at'))
  site.copy(3, 'old')
  await site.start(3)
  await site.stop(2)
  await site.put('second', '2')
  await site.node(1).store.database.flush()
  await site.stop(1, 3, 4)
  expect(await recover(site, 2, 3)).toMatchObject(refusal('is behind'))
  expect(await recover(site, 'old', 1, 3)).toMatchObject(refusal('is outdated'))
  expect(await recover(site, 4)).toMatchObject(refusal('belongs to a learner'))
  expect(await recover(site, 'missing')).toMatchObject(refusal('not the data directory'))
  const table = join(site.directory(1), readdirSync(site.directory(1)).find((name) => name.endsWith('.sst')) ?? '')
  writeFileSync(table, readFileSync(table).fill(0x55, 4, 8))
  expect(await recover(site, 1)).toMatchObject(refusal(table, 4))
})

test('an interrupted recovery keeps the member from starting until it is repeated', async () => {
  const site = await Site.ofThree()
  await site.stop(1, 2, 3)
  const refound = vi.spyOn(Survivor.prototype, 'refound').mockImplementationOnce(async function (this: Survivor) {
    await this.flushLog()
    throw new Error('interrupted')
  })
  expect(await recover(site, 1)).toMatchObject(refusal('interrupted'))
  refound.mockRestore()
  await expect(site.start(1)).rejects.toThrow('Run "varve cluster recover')
  expect(await recover(site, 1)).toMatchObject({ code: 0 })
  await site.start(1)
  expect(await site.get(1, 'first')).toBe('1')
})
