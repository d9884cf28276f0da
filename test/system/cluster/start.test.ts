// Tests scripts/cluster.mjs, the script behind `npm run cluster`: three nodes with the configurations
// server/node{1,2,3}.yaml must become ready.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { root, runNode, tracked } from '../../support/varve.ts'
import { calmElectionMs } from './support/nodes.ts'

const script = join(root, 'scripts', 'cluster.mjs')
const directory = temporaryDirectory()

const env = { ...process.env, VARVE_CLUSTER_ELECTION_TIMEOUT_MS: String(calmElectionMs) }

/** Resolves when the script has printed its examples. */
async function start(name: string, ports: readonly number[], variables: NodeJS.ProcessEnv = env) {
  const args = [script, `--dir=${join(directory.path, name)}`, `--ports=${ports}`]
  const child = tracked(spawn(process.execPath, args, { stdio: ['ignore', 'pipe', 'inherit'], env: variables }))
  const closed = once(child, 'close')
  // The nodes would outlive a script that is killed with SIGKILL.
  onTestFinished(async () => {
    child.kill('SIGTERM')
    await closed
  })
  let said = ''
  await new Promise<void>((resolve) => {
    void closed.then(() => resolve())
    child.stdout.on('data', (text) => {
      said += String(text)
      if (said.includes(' another one leads at once')) resolve()
    })
  })
  const stop = async (): Promise<void> => {
    child.kill('SIGTERM')
    expect(await closed).toEqual([0, null])
  }
  return { said: () => said, stop }
}

test('three nodes become ready without a warning, and stop after SIGTERM', async () => {
  const ports = await steadyPorts(6)
  const { said, stop } = await start('nodes', ports)
  expect(said()).toMatch(/Three nodes serve, after [\d.]+ s/)

  // A node may serve before it has heard of the first leader.
  const status = () => varve(['cluster', 'status', '--json', '--port', String(ports[1])])
  await expect.poll(async () => JSON.parse((await status()).stdout).leader, { timeout: 60_000 }).toBe('1')
  // Any command can be slow on a busy machine.
  expect(said().replace(/^.*"a slow command;.*$/gm, '')).not.toContain('"level":"warn"')
  await stop()
})

/** Node 1 campaigns long after the others do. */
const patientNode = `if (process.argv.some((word) => word.endsWith('node1.yaml')))
  process.env.VARVE_CLUSTER_ELECTION_TIMEOUT_MS = '60000'`

test('the printed commands work after a restart at which another node wins the election', async () => {
  const ports = await steadyPorts(6)
  const calm = { ...process.env, VARVE_CLUSTER_ELECTION_TIMEOUT_MS: String(calmElectionMs) }
  await (await start('restarted', ports, calm)).stop()
  const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(patientNode)}`
  const { said, stop } = await start('restarted', ports, { ...calm, NODE_OPTIONS })
  const printed = [...said().matchAll(/varve ((?:set|get|cluster status) [^#\n]*)/g)].map(([, words = '']) =>
    words.trim()
  )
  expect(printed).toContain(`set test1 value1 --port ${ports[0]}`)
  for (const words of printed) expect(await varve(words.split(' ')), words).toMatchObject({ code: 0 })
  await stop()
})

test('invalid ports are refused with an explanation', async () => {
  for (const ports of ['7000', '1,2,3,4,5,x', '1,2,3,4,5,70000'])
    expect(await runNode([script, '--dir=x', `--ports=${ports}`])).toMatchObject({
      code: 2,
      stderr: expect.stringContaining('six ports')
    })
  expect(await runNode([script, '--ports=1,2,3,4,5,6'])).toMatchObject({ code: 2 })
})
