// Tests scripts/cluster.mjs, the script behind `npm run cluster`: three nodes with the configurations
// server/node{1,2,3}.yaml must become ready. The benchmark `setup` checks how soon.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { root, runNode, tracked } from '../../support/varve.ts'
import { calmElectionMs } from './support/nodes.ts'

const script = join(root, 'scripts', 'cluster.mjs')
const directory = temporaryDirectory()

const env = { ...process.env, VARVE_CLUSTER_ELECTION_TIMEOUT_MS: String(calmElectionMs) }

test('three nodes become ready without a warning, and stop after SIGTERM', async () => {
  const ports = await steadyPorts(6)
  const args = [script, `--dir=${join(directory.path, 'nodes')}`, `--ports=${ports}`]
  const child = tracked(spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], env }))
  const closed = once(child, 'close')
  let said = ''
  await new Promise<void>((resolve) => {
    void closed.then(() => resolve())
    child.stdout.on('data', (text) => {
      said += String(text)
      if (said.includes(' another one leads at once')) resolve()
    })
  })
  expect(said).toMatch(/Three nodes serve, after [\d.]+ s/)

  // A node may serve before it has heard of the first leader.
  const status = () => varve(['cluster', 'status', '--json', '--port', String(ports[1])])
  await expect.poll(async () => JSON.parse((await status()).stdout).leader, { timeout: 60_000 }).toBe('1')
  // Any command can be slow on a busy machine.
  expect(said.replace(/^.*"a slow command;.*$/gm, '')).not.toContain('"level":"warn"')
  child.kill('SIGTERM')
  expect(await closed).toEqual([0, null])
})

test('invalid ports are refused with an explanation', async () => {
  for (const ports of ['7000', '1,2,3,4,5,x', '1,2,3,4,5,70000'])
    expect(await runNode([script, '--dir=x', `--ports=${ports}`])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('six ports')
    })
  expect(await runNode([script, '--ports=1,2,3,4,5,6'])).toMatchObject({ code: 2 })
})
