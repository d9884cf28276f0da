// Tests `varve console` on the directories of earlier releases, of another store, and of a running cluster member.
import { execFileSync } from 'node:child_process'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { open } from '../../../lib/index.ts'
import { Wire } from '../../../server/tooling/connection/wire.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { consoleOf } from '../../server/http/console/support/directory.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { levelIn, stateOf } from '../../support/other-stores.ts'
import { root } from '../../support/varve.ts'
import { ClusterProcesses } from '../cluster/support/nodes.ts'

test.each([
  [1, 'killed'],
  [2, 'closed']
])('it shows a directory of format %i that was %s, and leaves it as it is', async (format, name) => {
  using work = temporaryDirectory()
  execFileSync('tar', ['-xzf', join(root, `test/fixtures/format-${format}.tar.gz`), '-C', work.path, '--no-same-owner'])
  const lines = readFileSync(join(work.path, 'entries.jsonl'), 'utf8').trim().split('\n')
  const entries = lines
    .map((line) => JSON.parse(line))
    .filter(([, , , expiresAt]) => !(expiresAt < Date.now() && expiresAt))
  const before = stateOf(join(work.path, name))
  const { call, step } = await consoleOf(join(work.path, name))
  expect((await step()).keyCount).toMatchObject({ keys: entries.length, isExact: true })
  const [space, key, bytes] = entries.at(-1)
  expect(await call('value', { space: space === null ? '0' : `name:${space}`, key })).toMatchObject({ bytes })
  expect(stateOf(join(work.path, name))).toEqual(before)
})

test('it names another store, and a port that is taken', async () => {
  using work = temporaryDirectory()
  const level = await levelIn(join(work.path, 'level'))
  expect(await run(['console', level])).toMatchObject({ code: 2, stderr: expect.stringContaining('varve import') })
  await using db = await open(join(work.path, 'data'))
  const { port } = new URL((await consoleOf(db.path)).url)
  const ended = await run(['console', db.path, '--port', port])
  expect(ended).toMatchObject({ code: 3, stderr: expect.stringContaining('Choose another with --port') })
})

test('it follows a running member, which holds the lock of its directory', async () => {
  await using cluster = await ClusterProcesses.start()
  const [node] = cluster.nodes as [(typeof cluster.nodes)[0]]
  const { call, step } = await consoleOf(node.directory)
  const patiently = { timeout: 60_000 }
  const set = async (key: string): Promise<void> => {
    await using wire = await Wire.connect({ host: '127.0.0.1', port: node.port })
    await wire.call('SET', key, 'v')
  }
  await vi.waitFor(() => set('after'), patiently)
  await expect
    .poll(step, patiently)
    .toMatchObject({ directory: { isMember: true }, spaces: [{ name: 'Database 0', keys: 1 }] })
  expect(await call('value', { key: btoa('after') })).toMatchObject({ bytes: btoa('v') })
})
