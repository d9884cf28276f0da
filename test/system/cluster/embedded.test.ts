// Three programs that each embed a member form a cluster, and survive the kill of the one that leads.
import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { text } from 'node:stream/consumers'
import { expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { temporaryDirectory } from '../../support/directory.ts'
import { root, tracked } from '../../support/varve.ts'

async function call(child: ChildProcess, ...words: string[]): Promise<unknown> {
  child.send(words)
  const [{ reply, error }] = await once(child, 'message')
  return error === undefined ? reply : new Error(error)
}

/** A write is repeated during an election. */
const set = (child: ChildProcess, key: string) => expect.poll(() => call(child, 'SET', key, key)).toBe('OK')

test('three programs form a cluster, and lose no write when the leader is killed', async () => {
  using directory = temporaryDirectory()
  const ports: number[] = await steadyPorts(3)
  const peers = ports.map((port) => ({ host: '127.0.0.1', port }))
  const start = async (i: number): Promise<ChildProcess> => {
    const config = { node: { id: i + 1 }, replication: { port: ports[i] }, peers }
    const options = JSON.stringify({ path: join(directory.path, String(i)), config })
    const program = join(root, 'test', 'system', 'support', 'embedding-member.mjs')
    const child = tracked(fork(program, [options], { execArgv: [], silent: true }))
    const printed = Promise.all([child.stdout, child.stderr].map((stream) => stream && text(stream)))
    outputs.push(printed)
    await Promise.race([once(child, 'message'), printed.then((texts) => Promise.reject(new Error(texts.join(''))))])
    return child
  }
  const outputs: Promise<unknown[]>[] = []
  const programs = await Promise.all([0, 1, 2].map(start))
  for (const [i, child] of programs.entries()) await set(child, `before${i}`)

  let at = -1
  await expect
    .poll(async () => {
      const roles = await Promise.all(programs.map((child) => call(child, 'INFO', 'replication')))
      at = roles.findIndex((role) => String(role).includes('role:master'))
      return at
    })
    .not.toBe(-1)
  const [leader] = programs.splice(at, 1) as [ChildProcess]
  leader.kill('SIGKILL')
  await once(leader, 'exit')
  for (const [i, child] of programs.entries()) await set(child, `after${i}`)

  programs.push(await start(at))
  const keys = ['before0', 'before1', 'before2', 'after0', 'after1']
  for (const child of programs) await expect.poll(() => call(child, 'MGET', ...keys)).toEqual(keys)
  // Each program ends by itself once its server is closed.
  for (const child of programs) {
    child.disconnect()
    expect(await once(child, 'exit')).toEqual([0, null])
  }
  expect((await Promise.all(outputs)).flat().join('')).toBe('')
})
