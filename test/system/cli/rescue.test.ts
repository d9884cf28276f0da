// `varve backup` and `varve checkpoint` load the code for a directory in use, or of a member, only when they meet one.
// These tests reach both cases through processes of the built program.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open, restore } from '../../../lib/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { startServerProcess, varve } from '../../support/varve.ts'
import { ClusterProcesses, withoutElections } from '../cluster/support/nodes.ts'

async function expectCopies(data: string, into: string): Promise<void> {
  for (const command of ['backup', 'checkpoint']) {
    const { code, stderr } = await varve([command, data, join(into, command)])
    expect(code, stderr).toBe(0)
  }
  await restore(join(into, 'backup'), join(into, 'restored'))
  for (const name of ['restored', 'checkpoint']) {
    await using db = await open(join(into, name), { createIfMissing: false })
    expect(await db.get('a')).toBe('1')
  }
}

test('backup and checkpoint copy a stopped member', async () => {
  using directory = temporaryDirectory()
  await using cluster = await ClusterProcesses.start(withoutElections)
  const set = async () => await run(['set', 'a', '1', '--port', String((await cluster.leader()).port)])
  await expect.poll(set, { timeout: 120_000 }).toMatchObject({ code: 0 })
  const survivor = await cluster.leader()
  for (const node of cluster.nodes) await cluster.end(node, node === survivor ? 'SIGTERM' : 'SIGKILL')
  await expectCopies(survivor.directory, directory.path)
})

test('backup and checkpoint copy the directory of a running server', async () => {
  using directory = temporaryDirectory()
  const data = join(directory.path, 'data')
  await using server = await startServerProcess(['--port', '0', '--data-dir', data])
  expect(await run(['set', 'a', '1', '--port', String(server.port)])).toMatchObject({ code: 0 })
  await expectCopies(data, directory.path)
})
