// Follows the procedures of docs/cluster/operations.md and docs/backup/servers.md on processes of `varve serve`.
import { rmSync } from 'node:fs'
import { expect, test } from 'vitest'
import { run } from '../../server/cli/support/in-process.ts'
import { connect, follow, startCluster, succeeds } from './support/operated.ts'
import { patiently } from './support/prometheus.ts'

test('members restart one at a time', async () => {
  const { cluster, members } = await startCluster()
  const [first, second] = members
  const canStop = 'curl --fail-with-body http://127.0.0.1:9080/canstop'
  const drainFirst = (...flags: string[]) => run(['cluster', 'drain', '1', '--port', String(first.port), ...flags])
  const refusal = expect.stringContaining('Member 2 is drained.')
  await succeeds(canStop, first)
  await succeeds('varve cluster drain 2 --wait 600', first, '2 is drained and can be stopped')
  await succeeds('curl http://127.0.0.1:9080/readyz', second, 'drain: ')
  await succeeds('varve cluster status', first, 'online, drained')
  await expect.poll(() => follow(canStop, first), patiently).toMatchObject({ code: 22, stdout: refusal })
  await expect.poll(() => drainFirst(), patiently).toMatchObject({ code: 1, stderr: refusal })
  const next = drainFirst('--wait', '200', '--json')
  await cluster.end(second, 'SIGTERM')
  await expect.poll(() => first.said, patiently).toContain('"event":"peer-lost","peer":"2"')
  await cluster.restart(second)
  expect(await next).toMatchObject({ code: 0, stdout: '{"ok":true,"member":"1","drained":true}\n' })
  await succeeds('curl http://127.0.0.1:9080/readyz', second, 'ok')
})

test('the backup of a follower under load restores one moment on all members', async () => {
  const { cluster, members } = await startCluster()
  const [, source] = members
  let acknowledged = 0
  let isWriting = true
  const write = async (): Promise<void> => {
    await using wire = await connect(await cluster.leader())
    for (; isWriting; acknowledged++) await wire.call('MSET', 'a', `${acknowledged + 1}`, 'z', `${acknowledged + 1}`)
  }
  const writing = (async () => {
    while (isWriting) await write().catch(() => undefined)
  })()
  await expect.poll(() => acknowledged, patiently).toBeGreaterThan(20)
  const before = acknowledged
  await succeeds('varve backup', source).finally(() => {
    isWriting = false
  })
  await writing
  await succeeds('varve verify ./backups', source)
  await Promise.all(members.map((member) => cluster.kill(member)))
  for (const { directory } of members) rmSync(directory, { recursive: true })
  await succeeds('varve restore ./backups ./data --take-over-archive', source)
  await Promise.all(members.map((member) => cluster.restart(member)))
  await succeeds('varve cluster verify', source, 'all 3 members hold the same data')
  const read = async (): Promise<object> => {
    await using wire = await connect(members[0])
    const [a = 0, z] = ((await wire.call('MGET', 'a', 'z')) as Buffer[]).map(Number)
    return { isOneMoment: a === z, isComplete: a >= before }
  }
  await expect.poll(read, patiently).toEqual({ isOneMoment: true, isComplete: true })
})
