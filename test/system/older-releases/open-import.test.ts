// An import that 0.4.0 has left open.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { serve } from '../../../server/start/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { scratch } from '../../support/directory.ts'
import { runNode, tracked } from '../../support/varve.ts'
import { connectTo } from '../redis/support/content.ts'
import { finish, importArgs } from '../redis/support/following.ts'
import { redis7 } from '../redis/support/products.ts'
import { built } from '../released/support/builds.ts'

const { program: released } = await built('0.4.0')

test.runIf(redis7.isThere()).each(['this version', '0.4.0'])(
  'its directory shows the true times, and %s finishes it',
  async (finisher) => {
    await using source = await redis7.start({ options: ['--repl-diskless-sync', 'no'] })
    await using wire = await connectTo(source)
    const [path, atMs] = [scratch(), 4e12]
    await wire.call('SET', 'session', 'ann', 'PXAT', atMs)
    const child = tracked(spawn(process.execPath, [released, ...importArgs(source, path), '--follow']))
    const ended = once(child, 'close')
    let output = ''
    child.stdout.on('data', (chunk) => (output += chunk))
    await expect.poll(() => output).toContain('Copied')
    child.kill('SIGINT')
    await ended
    expect(await run(['export', '-', '--dir', path])).toMatchObject({
      stdout: `{"key":"session","value":"ann","expiresAt":${atMs}}\n`,
      stderr: expect.stringContaining('An import from Redis is open')
    })
    await wire.call('SET', 'later', 'bob', 'PXAT', atMs + 1)
    if (finisher === 'this version') await finish(importArgs(source, path))
    await using server = await serve({ path, port: 0 })
    const target = { port: server.port as number }
    if (finisher === '0.4.0')
      expect((await runNode([released, ...importArgs(source, target), '--finish'])).code).toBe(0)
    await using own = await connectTo(target)
    const replies = ['PEXPIRETIME session', 'PEXPIRETIME later', 'INCR new'].map((line) => own.request(line.split(' ')))
    expect(await Promise.all(replies)).toEqual([atMs, atMs + 1, 1])
  }
)
