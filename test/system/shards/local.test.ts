// Tests `npm run cluster -- --shards N`.
import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { mkdirSync } from 'node:fs'
import { createServer } from 'node:net'
import { join } from 'node:path'
import { describe, expect, onTestFinished, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { run } from '../../server/cli/support/in-process.ts'
import { askOnce } from '../../server/support/ask.ts'
import { isLong } from '../../support/campaign.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { root, runNode } from '../../support/varve.ts'
import { calmElectionMs } from '../cluster/support/nodes.ts'
import { needsEtcd } from './support/shards.ts'

const script = join(root, 'scripts', 'cluster.mjs')

/** Makes the first node of shard2 the last to start, and lets each line of its output arrive alone. */
const slowNode = `if (/shard2.node1/.test(process.argv.at(-1))) {
  const write = process.stdout.write.bind(process.stdout)
  let written = Promise.resolve()
  process.stdout.write = (text, done) => {
    for (const line of String(text).split(/^/m))
      written = written.then(() => new Promise((go) => setTimeout(go, line.includes('listening') ? 1000 : 20))).then(() => write(line))
    written.then(done)
    return true
  }
}`

/** Resolves when the shards serve, with a function that signals all processes as the terminal does. */
async function start(args: readonly string[], env = process.env): Promise<(signal?: string) => Promise<unknown>> {
  const child = spawn(process.execPath, [script, ...args], { detached: true, env })
  const closed = once(child, 'close')
  onTestFinished(() => void child.kill())
  let said = ''
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (text) => (said += text))
  await expect
    .poll(() => said.includes('Ctrl-C stops everything') || child.exitCode !== null, { timeout: 120_000 })
    .toBe(true)
  expect(said.replace(/^.*"level":"(info|warn)".*\n/gm, '')).toMatch(/shard2: 127.0.0.1:\d+, console http/)
  expect(said).not.toContain('a connection between members')
  return (signal = 'SIGINT') => {
    process.kill(-Number(child.pid), signal)
    return closed
  }
}

test('says how to install etcd', () => {
  const env = { ...process.env, ETCD_PROGRAM: join(root, 'missing') }
  const ended = spawnSync(process.execPath, [script, '--shards', '3'], { env, encoding: 'utf8' })
  expect(ended).toMatchObject({ status: 1, stderr: expect.stringContaining('apt install etcd-server') })
})

describe.runIf(skipUnless(...needsEtcd))('with etcd', () => {
  test('balances the shards, stops everything at Ctrl-C or a hangup, and keeps the data', async () => {
    using directory = temporaryDirectory()
    const count = isLong ? 3 : 2
    const ports = [...(await steadyPorts(10)), ...(await steadyPorts(10))].slice(0, 6 * count + 2)
    const args = [`--shards=${count}`, `--dir=${directory.path}`, `--ports=${ports}`]
    const varve = async (...words: string[]) => (await run([...words, '--port', String(ports[0])])).stdout
    // An election would leave the outcome of a write unknown.
    const interrupt = await start(args, { ...process.env, VARVE_CLUSTER_ELECTION_TIMEOUT_MS: String(calmElectionMs) })
    expect(await varve('shards', 'rebalance', '--dry-run')).toBe('The shards are balanced.\n')
    expect(JSON.parse(await varve('shards', 'status', '--json')).shards).toHaveLength(count)
    for (const key of 'abc') await varve('set', key, key)
    expect(await interrupt()).toEqual([0, null])
    for (const port of ports) await expect.poll(() => askOnce({ port }, 'PING')).toBeUndefined()
    const NODE_OPTIONS = `--import=data:text/javascript,${encodeURIComponent(slowNode)}`
    const interruptAgain = await start(args, { ...process.env, NODE_OPTIONS })
    for (const key of 'abc') expect(await varve('get', key)).toBe(`${key}\n`)
    expect(await interruptAgain('SIGHUP')).toEqual([0, null])
  })

  test('leaves another program on the port of etcd alone, and does not start a part of a cluster', async () => {
    using directory = temporaryDirectory()
    const ports = await steadyPorts(8)
    await using other = createServer().listen(ports[6], '127.0.0.1')
    await once(other, 'listening')
    const args = [script, '--shards=1', `--dir=${directory.path}`, `--ports=${ports}`]
    expect(await runNode(args)).toMatchObject({ code: 1, stderr: expect.stringContaining('etcd needs the ports') })
    mkdirSync(join(directory.path, 'shard2'))
    expect(await runNode(args)).toMatchObject({ code: 2, stderr: expect.stringContaining('Raise --shards') })
  })
})
