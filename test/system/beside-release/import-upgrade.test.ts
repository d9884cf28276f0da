// An import that follows Redis while its cluster is upgraded from the last release.
import { expect, test } from 'vitest'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { run } from '../../server/cli/support/in-process.ts'
import { ClusterProcesses } from '../cluster/support/nodes.ts'
import { follow, importArgs, startImport } from '../redis/support/following.ts'
import { keysOf, startMove } from '../redis/support/move.ts'
import { redis7 } from '../redis/support/products.ts'
import { built } from '../released/support/builds.ts'

test.runIf(redis7.isThere())('an open import outlasts a rolling upgrade, without a new copy', async () => {
  const { program: released } = await built(lastRelease.version)
  await using move = await startMove()
  await using cluster = await ClusterProcesses.start({ program: released })
  const [source, first] = [await move.redis(), await cluster.leader()]
  const args = importArgs(source, first)
  const expectFollowing = async (): Promise<void> => {
    await source.call('INCR count')
    await expect.poll(() => keysOf(first)).toEqual(await keysOf(source))
  }
  await using old = startImport([...args, '--follow'], released)
  await old.event('ready')
  await using during = follow(args)
  await during.event('ready')
  for (const node of cluster.nodes) {
    await cluster.end(node, 'SIGTERM')
    await cluster.restart(node)
    await expectFollowing()
  }
  const finalize = () => run(['cluster', 'upgrade', 'finalize', '--port', String(first.port)])
  await expect.poll(finalize).toMatchObject({ code: 0 })
  await expectFollowing()
  expect([(await run([...args, '--finish'])).code, during.all('copied')]).toEqual([0, []])
  expect(await keysOf(first)).toEqual(await keysOf(source))
})
