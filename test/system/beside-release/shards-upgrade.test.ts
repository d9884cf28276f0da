// Upgrades the shards of the last release member by member under load, and moves slots between the two versions.
import { expect, test } from 'vitest'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { skipUnless } from '../../support/skip.ts'
import { program } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'
import { ShardLoad } from '../shards/support/load.ts'
import { needsEtcd, ShardProcesses } from '../shards/support/shards.ts'

const patiently = { timeout: 120_000, interval: 200 }

test.runIf(skipUnless(...needsEtcd))(
  'a rolling upgrade of shards from the last release fails no call, loses no write, and can be taken back',
  async () => {
    const { program: released } = await built(lastRelease.version)
    await using shards = await ShardProcesses.start({
      groups: { a: 3, b: 3 },
      optionsOf: () => ({ program: released })
    })
    const change = (...args: string[]) => shards.run([...args, '--wait', '600'])
    await shards.join()
    await change('rebalance')
    await using load = await ShardLoad.start(shards)
    const roll = async (name: string, to: string): Promise<void> => {
      const group = shards.group(name)
      for (const node of group.nodes) {
        expect(await group.end(node, 'SIGTERM')).toBe(0)
        await group.restart(node, to)
        await expect.poll(() => shards.run(['status', '--check'], node), patiently).toContain('etcd: available')
        await load.progress()
      }
    }
    await roll('a', program)
    // The slots move from the last release to this version, and back.
    await change('remove', 'b')
    await load.progress()
    await shards.add('b')
    await change('rebalance')
    await roll('b', program)
    await roll('a', released)
    await roll('a', program)
    await load.judge(shards)
    console.log(`rolling upgrade of shards: all ${load.history.acknowledged.length} new keys are at their owners`)
  }
)
