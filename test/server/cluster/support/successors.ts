// runSuccessors: checks for one seed that a leader hands over to a member that can lead. One of its followers is full
// or cut off, and the leader stops, or its own disk is full or damaged.
import native from '#native'
import type { NodeId } from '../../../../server/cluster/raft/types.ts'
import { noiseBytes } from '../../../support/layouts.ts'
import type { Mutant } from '../../../support/mutants/patches.ts'
import { randomOf } from '../../../support/random.mjs'
import { Members } from './members.ts'

const troubles = {
  full({ node }: Scene, id: NodeId): void {
    native.memoryCapacity(node(id).fs, 1)
    node(id).member?.checkSpace()
  },
  damaged({ members, node }: Scene, id: NodeId): void {
    members.damageTable(node(id))
    node(id)
      .store?.getMany([Buffer.from('key')])
      .catch(String)
  },
  cut: ({ members }: Scene, id: NodeId): void => members.isolate(id)
}

interface Scene {
  readonly members: Members
  readonly node: Members['node']
}

export async function runSuccessors({ seed }: { readonly seed: number }) {
  const random = randomOf(seed)
  const oneOf = <Item>(items: readonly Item[]): Item => items[Math.floor(random() * items.length)] as Item
  const leaders = new Set<NodeId>()
  let members: Members | undefined
  const onRole = (id: NodeId) => members?.node(id).store?.leadership.isLeader && leaders.add(id)
  members = await Members.start(5, seed, { onRole })
  try {
    const scene = { members, node: members.node.bind(members) }
    const leader = await members.elected()
    const { id } = leader.raftStatus
    await leader.write([{ type: 'put', key: Buffer.from('key'), value: noiseBytes(seed, 2_000) }])
    await members.quiet()
    for (const { member } of members.nodes) await member?.flush()
    const sick = oneOf(members.nodes.filter((node) => node.id !== id)).id
    const trouble = oneOf(['full', 'cut'] as const)
    troubles[trouble](scene, sick)
    await members.pass(60)
    const cause = oneOf(['stop', 'full', 'damaged'] as const)
    leaders.clear()
    if (cause === 'stop') leader.handover.begin(leader.successors()[0]?.id ?? id)
    else troubles[cause](scene, id)
    for (let ticks = 0; ticks < 100 && leaders.size === 0; ticks++) await members.pass(1)
    const [next] = leaders
    if (next !== undefined && next !== sick) return {}
    const sentence = `After "${cause}" at leader ${id}, ${next ?? 'no member'} leads, and ${sick} is ${trouble}.`
    return { violation: { promised: 'a successor can lead', sentence } }
  } finally {
    await members.close()
  }
}

export const successorMutants: readonly Mutant[] = [
  {
    name: 'ranks successors without their reports',
    edits: [
      { file: 'server/cluster/member/successors.ts', find: '    ({ id }) => reports.mayLead(id),\n', replace: '' }
    ]
  }
]
