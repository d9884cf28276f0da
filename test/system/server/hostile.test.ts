// Tests the built server with hostile clients, each kind in its own process, while a normal client sends requests. The
// server has to keep running, keep its memory bounded and answer the normal client.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readFileSync } from 'node:fs'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { askOnce, peerAt } from '../../server/support/ask.ts'
import { type RawClient, respOf } from '../../server/support/raw-client.ts'
import { campaign, isLong, report, seedOf } from '../../support/campaign.ts'
import { scratch } from '../../support/directory.ts'
import { isLinux, skipUnless } from '../../support/skip.ts'
import { type RunningServer, startServerProcess, tracked } from '../../support/varve.ts'

const attackPath = fileURLToPath(new URL('../../server/support/attack.mjs', import.meta.url))

async function attack(kind: string, port: number, count: number): Promise<() => Promise<void>> {
  const args = [attackPath, kind, String(port), String(count), String(seedOf(`attack ${kind}`))]
  const child = tracked(spawn(process.execPath, args, { stdio: ['pipe', 'pipe', 'inherit'] }))
  const ended = once(child, 'close')
  await once(child.stdout, 'data')
  return async () => {
    child.stdin.end()
    await ended
  }
}

/** The process's memory in KiB: at present, and its maximum so far. */
function memoryOf({ child }: RunningServer): { readonly now: number; readonly most: number } {
  const status = readFileSync(`/proc/${child.pid}/status`, 'latin1')
  const figure = (name: string) => Number(new RegExp(`${name}:\\s+(\\d+) kB`).exec(status)?.[1])
  return { now: figure('VmRSS'), most: figure('VmHWM') }
}

const requests = campaign('requests of the normal client', { short: 300, long: 5_000 })

/**
 * Sends requests one after the other. Returns the largest number of requests of other clients that the server executed
 * between two replies. Unlike a response time, it does not depend on how busy the machine is.
 */
async function mostBetween(client: RawClient): Promise<number> {
  let [before, most] = [Number.POSITIVE_INFINITY, 0]
  for (let i = 0; i < requests; i++) {
    const executed = await executedBy(client)
    most = Math.max(most, executed - before - 1)
    before = executed
  }
  return most
}

/** The number of requests that the server has executed. */
async function executedBy(client: RawClient): Promise<number> {
  client.send(respOf('INFO', 'stats'))
  const head = /^\$(\d+)\r\n/
  let text = ''
  while (!head.test(text)) text += (await client.bytes(1)).toString()
  const info = (await client.bytes(Number(head.exec(text)?.[1]) + 2)).toString()
  return Number(/total_commands_processed:(\d+)/.exec(info)?.[1])
}

/**
 * While the normal client waits for a processor, even a fair server answers the others until their sockets are full.
 * Linux buffers about 4 MiB for a socket, which has to be fewer replies than `shareMax` when other tests run at the
 * same time.
 */
const longValueBytes = (isLong ? 1 : 1.5) * 2 ** 20
const memoryGrowthMax = 256 * 1_024
/**
 * The number of requests of each hostile connection that may be executed between two replies to the normal client. A
 * fair server executes about one; a server that finishes one connection before the next executes all of its 500.
 */
const shareMax = 4

test.runIf(skipUnless('hostile clients', isLinux, 'reads the memory of the server from /proc')).each([
  ['stall', { short: 500, long: 5_000 }, 6_000],
  ['deaf', { short: 100, long: 1_000 }, 6_000],
  ['sly', { short: 100, long: 1_000 }, 6_000],
  ['loris', { short: 100, long: 2_000 }, 6_000],
  ['flood', { short: 300, long: 3_000 }, 100],
  ['fuzz', { short: 3_000, long: 100_000 }, 6_000]
] as const)('%s', async (kind, sizes, connections) => {
  const count = campaign(`attack ${kind}`, sizes)
  const args = ['--port', '0', '--data-dir', scratch()]
  // The default of limits.output depends on the machine, and can be as large as `memoryGrowthMax`.
  const limits = { VARVE_LIMITS_CONNECTIONS: String(connections), VARVE_LIMITS_OUTPUT: '32MiB' }
  await using serving = await startServerProcess(args, limits)
  const client = await peerAt({ port: serving.port }, { allowHalfOpen: true })
  await client.exchange(respOf('SET', 'short', 'v').toString(), '+OK\r\n')
  await client.sent(respOf('SET', 'long', Buffer.alloc(longValueBytes, 'v')))
  expect((await client.bytes(5)).toString()).toBe('+OK\r\n')
  // Warms up the code and the heap before the memory is measured.
  expect(await mostBetween(client)).toBe(0)
  const quiet = memoryOf(serving)
  const end = await attack(kind, serving.port, count)
  const between = await mostBetween(client)
  const growth = memoryOf(serving).most - quiet.now
  await end()
  report(`attack ${kind}`, { count, between, growthMiB: Math.round(growth / 1_024) })
  console.log(
    `${kind}: at most ${between} other requests between two replies, memory +${Math.round(growth / 1_024)} MiB`
  )
  expect(serving.child.exitCode).toBeNull()
  expect(growth).toBeLessThanOrEqual(memoryGrowthMax)
  expect(between).toBeLessThanOrEqual(count * shareMax)
  expect(await client.exchange(respOf('PING').toString(), '+PONG\r\n')).toBe('+PONG\r\n')
  // A new client is served as soon as the hostile ones have gone.
  await expect.poll(() => askOnce(serving, 'PING')).toBe('+PONG\r\n')
  expect(await serving.end('SIGTERM')).toEqual([0, null])
})
