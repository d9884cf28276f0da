// Tests that each member tells the health of the whole cluster, from the reports of the others.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { ids, ServedMembers } from '../cluster/support/served-members.ts'
import { run as varve } from './support/in-process.ts'

async function start(stalled = new Set<number>()) {
  const group = await ServedMembers.start(seedOf('cluster health'), {}, (id) => ({
    stalls: {
      get reason() {
        return stalled.has(id) ? 'a sync waits' : undefined
      }
    }
  }))
  await group.pass(2)
  const status = (id: number, ...flags: string[]) =>
    varve(['cluster', 'status', '--port', String(group.port(id)), ...flags], { env: { XDG_CONFIG_HOME: scratch() } })
  const healthAt = async (id: number) => JSON.parse((await status(id, '--json')).stdout).health
  return { group, status, healthAt }
}

test('leader and follower say that one more failure would stop the cluster, until the dead member is back', async () => {
  const { group, status, healthAt } = await start()
  for (const id of ids) expect(await healthAt(id)).toMatchObject({ verdict: 'healthy', failuresTolerated: 1 })
  await group.kill(3)
  for (const id of [1, 2])
    expect(await status(id)).toMatchObject({
      code: 0,
      stdout: expect.stringMatching(/^at risk: One more failure would stop the cluster.*\n {2}Member node3 is offline/m)
    })
  await group.restart(3)
  await group.pass(3)
  for (const id of ids) expect((await healthAt(id)).verdict).toBe('healthy')
})

test('all members learn that the disk of one hangs', async () => {
  const { healthAt } = await start(new Set([3]))
  for (const id of ids)
    expect(await healthAt(id)).toMatchObject({ verdict: 'at-risk', findings: [{ kind: 'stalled', member: 'node3' }] })
})

test('a member whose reports end does not count', async () => {
  const { group, healthAt } = await start()
  group.cutMessages.add('3 2')
  await group.pass(6)
  expect(await healthAt(2)).toMatchObject({ verdict: 'at-risk', findings: [{ kind: 'silent', member: 'node3' }] })
})

test('a member that is cut off says so', async () => {
  const { group, healthAt } = await start()
  group.members.isolate(3)
  await group.pass(6)
  expect(await healthAt(3)).toMatchObject({
    verdict: 'unavailable',
    summary: expect.stringContaining('reaches no majority'),
    findings: [{ kind: 'offline' }, { kind: 'offline' }]
  })
})

test('the doctor warns of a dead member without failing, and says if it has not asked', async () => {
  const { group } = await start()
  const [directory, file] = [scratch(), join(scratch(), 'server.yaml')]
  writeFileSync(join(directory, 'cluster.json'), '{"formatVersion":1,"memberId":2,"lastLeader":1}')
  writeFileSync(file, JSON.stringify({ server: { port: group.port(2) }, storage: { data_dir: directory } }))
  expect((await varve(['doctor', '-f', file])).stdout).toMatch(/^ok +cluster +The cluster survives one more/m)
  await group.kill(3)
  expect(await varve(['doctor', '-f', file])).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/^WARN +cluster +One more failure.*\nWARN +cluster +Member node3 is offline/m)
  })
  expect((await varve(['doctor', directory])).stdout).toMatch(/^WARN +cluster +the other members were not checked/m)
})
