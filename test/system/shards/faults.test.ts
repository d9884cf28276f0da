// Half of the slots move back and forth under load. When a move logs a step, a process is killed or the network is
// partitioned. The move may have gone on by then; the simulator has faults at exact moments.
import { setTimeout as sleep } from 'node:timers/promises'
import { expect, test } from 'vitest'
import { askOnce } from '../../server/support/ask.ts'
import { campaign, report } from '../../support/campaign.ts'
import { skipUnless } from '../../support/skip.ts'
import type { Node } from '../cluster/support/nodes.ts'
import { ShardLoad } from './support/load.ts'
import { Relays } from './support/relays.ts'
import { needsEtcd, ShardProcesses } from './support/shards.ts'

const name = 'faults in moves'
const steps = ['copying', 'receiving', 'fenced', 'owned', 'released', 'cleaned']
const faults = ['kill source', 'kill target', 'kill controller', 'isolate source', 'isolate target', 'separate source']
/** Longer than a request waits at the fence. */
const partitionMs = 2_500

/** Calls `act` as soon as a member logs the step. The returned function stops listening, and has the result if any. */
function atStep<Result>({ nodes }: ShardProcesses, step: string, act: () => Result): () => Result | undefined {
  const outputs = nodes.flatMap(({ child }) => [child.stdout, child.stderr])
  let result: Result | undefined
  const hear = (text: string): void => {
    if (text.includes(`"step":"${step}"`)) result ??= act()
  }
  for (const output of outputs) output?.on('data', hear)
  return () => {
    for (const output of outputs) output?.off('data', hear)
    return result
  }
}

async function ownerAfterMove(shards: ShardProcesses): Promise<string | undefined> {
  const status = await shards.status()
  if (status?.lastOperation?.state !== 'done') return undefined
  return status.shards.find(({ slots }) => slots[0]?.[0] === 0)?.name
}

async function migrate(shards: ShardProcesses, source: string, target: string): Promise<string | undefined> {
  const id = (await askOnce(await shards.group(target).leader(), 'CLUSTER', 'MYID'))?.split('\r\n')[1] ?? ''
  return askOnce(await shards.group(source).leader(), 'CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', '0', '8191', 'NODE', id)
}

async function inflict(shards: ShardProcesses, relays: Relays, kind: string, shard: string, leader: Node) {
  const group = shards.group(shard)
  if (kind === 'kill') await group.kill(leader)
  else relays.cut((kind === 'isolate' ? [leader] : group.nodes).map(({ id }) => `${shard}${id}`))
  if (kind === 'separate') await sleep(partitionMs)
  else await group.leader(group.nodes.filter((node) => node !== leader))
  if (kind === 'kill') await group.restart(leader)
  return relays.heal()
}

test.runIf(skipUnless(...needsEtcd))('moves lose and double nothing through kills and partitions', async () => {
  const { groups, cases } = campaign<{ groups: Record<string, number>; cases: string[] }>(name, {
    short: { groups: { a: 3, b: 3 }, cases: ['fenced kill source', 'receiving kill target', 'fenced separate source'] },
    // The controller begins in the first shard, which takes no part in the moves after the first one.
    long: { groups: { c: 3, a: 3, b: 3 }, cases: steps.flatMap((step) => faults.map((fault) => `${step} ${fault}`)) }
  })
  using relays = new Relays()
  await using shards = await ShardProcesses.start({
    groups,
    optionsOf: (shard) => ({ relay: (port, id) => relays.add(`${shard}${id}`, port) })
  })
  await shards.join()
  await using load = await ShardLoad.start(shards)
  let [source = ''] = Object.keys(groups)
  let delayed = 0
  const planned = [...cases]
  for (const text of planned) {
    console.log(text)
    const [step = '', kind = '', victim = ''] = text.split(' ')
    const target = source === 'a' ? 'b' : 'a'
    let controller: string | undefined
    await expect.poll(async () => (controller = (await shards.status())?.controller?.shard)).toBeDefined()
    const shard = { source, target, controller }[victim] ?? ''
    const leader = await shards.group(shard).leader()
    const fault = atStep(shards, step, () => inflict(shards, relays, kind, shard, leader))
    // The fault may come before the reply of the source, or before that of the controller to the source.
    await expect
      .poll(async () => (await migrate(shards, source, target)) ?? '+OK')
      .toMatch(/^\+OK|are being migrated|are not served by this node/)
    await expect.poll(() => ownerAfterMove(shards), { interval: 200 }).toBe(target)
    const delays = await fault()
    // No member logs a step that an election interrupts, so the fault needs another move.
    if (delays === undefined) planned.push(text)
    else delayed += delays
    expect(planned.length, `No member logs the step ${step}.`).toBeLessThan(cases.length + 10)
    await load.progress()
    source = target
  }
  await load.judge(shards)
  expect(delayed).toBeGreaterThan(0)
  report(name, { cases: cases.length, increments: load.increments, delayedConnections: delayed })
})
