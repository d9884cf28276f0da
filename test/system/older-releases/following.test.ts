// Open imports of 0.4.0.
import { describe, expect, test } from 'vitest'
import { serve } from '../../../server/start/index.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { scratch } from '../../support/directory.ts'
import { ClusterProcesses } from '../cluster/support/nodes.ts'
import { follow, importArgs, startImport } from '../redis/support/following.ts'
import { keysOf, recordOf, startMove } from '../redis/support/move.ts'
import { redis7 } from '../redis/support/products.ts'
import { built } from '../released/support/builds.ts'

const { program: released } = await built('0.4.0')

async function keysIn(path: string): Promise<object> {
  await using server = await serve({ path, port: 0 })
  return await keysOf({ port: server.port as number })
}

describe.runIf(redis7.isThere())('an open import of 0.4.0', () => {
  test('in a directory is not erased for another source, and finishes with either version', async () => {
    await using move = await startMove()
    const [source, other] = [await move.redis(), await move.redis()]
    await source.call('SET old 1 EX 9000')
    await other.call('MSET a 1 b 1')
    for (const isFinishedByOld of [false, true]) {
      const directory = scratch()
      const own = importArgs(source, directory)
      await using first = startImport([...own, '--follow'], isFinishedByOld ? undefined : released)
      await first.event('ready')
      await first.kill()
      expect((await run([...importArgs(other, directory), '--follow'])).stderr).toContain('Nothing was erased')
      await source.call('INCR count')
      await using last = startImport([...own, '--finish'], isFinishedByOld ? released : undefined)
      expect([(await last.ended).code, await keysIn(directory)]).toEqual([0, await keysOf(source)])
    }
  })

  test('whose copy is incomplete needs --start-over, because that copy may not have been the first', async () => {
    await using move = await startMove()
    const [source, path] = [await move.redis(), scratch()]
    const args = importArgs(source, path)
    await source.call('SET late 1 PXAT 35000000000000')
    expect((await startImport([...args, '--follow'], released).ended).stderr).toContain('year 3079')
    await source.call('PERSIST late')
    expect((await run([...args, '--follow'])).stderr).toMatch(/incomplete copy.*--start-over/)
    expect((await run([...args, '--follow', '--start-over', '--finish'])).code).toBe(0)
    expect(await keysIn(path)).toEqual(await keysOf(source))
  })

  test('outlasts a rolling upgrade, and its record gets new fields only when that is finalized', async () => {
    await using move = await startMove()
    await using cluster = await ClusterProcesses.start({ program: released })
    const [source, first] = [await move.redis(), await cluster.leader()]
    const args = importArgs(source, first)
    const stateAfterWrite = async (): Promise<string | undefined> => {
      await source.call('INCR count')
      await expect.poll(() => keysOf(first)).toEqual(await keysOf(source))
      return (await recordOf(first))?.state
    }
    await using old = startImport([...args, '--follow'], released)
    await old.event('ready')
    await using during = follow(args)
    await during.event('ready')
    for (const node of cluster.nodes) {
      await cluster.end(node, 'SIGTERM')
      await cluster.restart(node)
      expect(await stateAfterWrite()).not.toMatch(/origin|writeOffset/)
    }
    const finalize = () => run(['cluster', 'upgrade', 'finalize', '--port', String(first.port)])
    await expect.poll(finalize).toMatchObject({ code: 0 })
    await using after = follow(args)
    await after.event('ready')
    expect(await stateAfterWrite()).toMatch(/writeOffset.*origin/)
    expect([(await run([...args, '--finish'])).code, during.all('copied'), after.all('copied')]).toEqual([0, [], []])
    expect(await keysOf(first)).toEqual(await keysOf(source))
  })
})
