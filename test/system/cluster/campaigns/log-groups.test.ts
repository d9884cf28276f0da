// Tests groups of nodes on the production log: after power failures and lost messages, all nodes have the same state.
import { beforeAll, expect, test } from 'vitest'
import { emptyMembership } from '../../../../server/cluster/raft/membership.ts'
import { useMachineTime } from '../../../lib/support/machine.ts'
import { voters } from '../../../server/cluster/support/group.ts'
import { LogGroup, type LogNode } from '../../../server/cluster/support/log-group.ts'
import { campaign, report, seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'

beforeAll(useMachineTime)

const groups = campaign('groups over the wal', { short: 2, long: 600 })
const seedOfGroups = seedOf('groups over the wal')

class Play {
  readonly group: LogGroup
  readonly #draws: ReturnType<typeof drawsOf>
  readonly #keepsLogs: boolean
  readonly #proposed: {
    readonly key: string
    readonly value: string
    readonly term: number
    readonly index: number
  }[] = []
  #count = 0

  constructor(seed: number, keepsLogs: boolean) {
    this.#draws = drawsOf(randomOf(seed))
    this.#keepsLogs = keepsLogs
    this.group = new LogGroup(3, seed, keepsLogs)
  }

  async step(): Promise<void> {
    const { below, oneOf } = this.#draws
    const { group } = this
    const node = oneOf(group.nodes)
    const choice = below(1000)
    // If logs are truncated, some nodes stay disconnected long enough to need a snapshot.
    if (node.life === undefined && below(this.#keepsLogs ? 20 : 300) === 0) await group.start(node)
    else if (choice < 60) node.life?.node.tick()
    else if (choice < 400) for (let i = below(5); i >= 0 && group.wire.length > 0; i--) this.#deliver()
    else if (choice < 620) group.process(node)
    else if (choice < 820) await node.machine.advance()
    else if (choice < (this.#keepsLogs ? 970 : 940)) this.#propose()
    else if (choice < 985) void node.life?.member.flush().catch(() => undefined)
    else if (choice < 993) this.#change()
    else if (below(4) === 0) await this.#cut(choice < 998 ? [node] : group.nodes)
  }

  #deliver(): void {
    const { below } = this.#draws
    const at = below(3) === 0 ? below(this.group.wire.length) : 0
    const message = this.group.wire[at]
    if (below(12) === 0 && message !== undefined) this.group.lose(message)
    else this.group.deliver(at)
  }

  #propose(): void {
    const { leader } = this.group
    if (leader === undefined) return
    const key = `k${this.#draws.below(40)}`
    const value = `${++this.#count}`.padEnd(this.#draws.below(this.#keepsLogs ? 12 : 2) === 0 ? 8000 : 20, 'v')
    const result = this.group.propose(leader, key, value)
    if (result?.status === 'appended') this.#proposed.push({ key, value, term: result.term, index: result.firstIndex })
  }

  #change(): void {
    const { leader } = this.group
    const { below } = this.#draws
    if (leader === undefined) return
    const changes = [{ kind: below(2) === 0 ? ('learner' as const) : ('voter' as const), id: 1 + below(3) }]
    this.group.proposeMembership(leader, { version: 1, transition: 'auto', changes })
  }

  async #cut(nodes: readonly LogNode[]): Promise<void> {
    for (const node of nodes) {
      if (node.life !== undefined) await this.group.cut(node, this.#draws.below(2 ** 31))
    }
  }

  /** A node that is not needed for a quorum is disconnected while the others write until their logs are truncated. */
  async leaveBehind(): Promise<void> {
    const { group } = this
    const leader = await group.heal()
    const { voters } = leader.life?.log.storedMembership.membership ?? emptyMembership
    const away = group.nodes.find(({ id }) => id !== leader.id && (voters.length > 2 || !voters.includes(id)))
    if (away === undefined) throw new Error('the quorum needs every node')
    await this.#cut([away])
    for (let i = 0; i < 20; i++) {
      this.#propose()
      this.#propose()
      await group.settle()
    }
    for (const { life, machine } of group.nodes) await machine.run(life?.member.flush() ?? Promise.resolve())
  }

  /** After the faults, all nodes have the same state, and it contains every committed entry. */
  async check(): Promise<number> {
    const { group } = this
    const leader = await group.heal()
    const expected = await group.contentOf(leader)
    for (const node of group.nodes) {
      expect(await group.contentOf(node)).toEqual(expected)
      expect(node.life?.log.storedMembership).toEqual(leader.life?.log.storedMembership)
      expect(node.life?.node.status().membership).toEqual(leader.life?.log.storedMembership.membership)
      group.checkDecided(node)
    }
    const last = new Map<string, string>()
    let decided = 0
    for (const { key, value, term, index } of [...this.#proposed].sort((a, b) => a.index - b.index)) {
      if (!group.isDecided(index, term)) continue
      last.set(key, value)
      decided++
    }
    expect(new Map([...expected].map(([key, [value]]) => [key, value]))).toEqual(last)
    return decided
  }
}

test.each([true, false])(
  'groups have the same state after power failures of single nodes and of all; logs are retained: %s',
  async (keepsLogs) => {
    const totals = { applied: 0, appliedAgain: 0, powerCuts: 0, memberships: 0, snapshots: 0, decided: 0 }
    for (let run = 0; run < groups; run++) {
      const seed = seedOfGroups + run
      try {
        const play = new Play(seed, keepsLogs)
        await play.group.begin()
        for (let life = 0; life < 2; life++) {
          for (let i = 0; i < 1500; i++) await play.step()
          if (!keepsLogs) await play.leaveBehind()
          totals.decided += await play.check()
        }
        const { counts } = play.group
        if (keepsLogs) expect(counts.snapshots).toBe(0)
        for (const name of ['applied', 'appliedAgain', 'powerCuts', 'memberships', 'snapshots'] as const)
          totals[name] += counts[name]
        await play.group.end()
      } catch (error) {
        throw new Error(`The group of seed ${seed}: ${String(error)}`, { cause: error })
      }
    }
    const name = `groups over the wal${keepsLogs ? '' : ', with snapshots'}`
    console.log(`${name}: ${JSON.stringify(totals)}`)
    report(name, totals)
    expect(totals.powerCuts).toBeGreaterThan(groups * 2)
    expect(totals.decided).toBeGreaterThan(groups * 20)
    expect(totals.memberships).toBeGreaterThan(groups)
    if (!keepsLogs) expect(totals.snapshots).toBeGreaterThan(groups)
  }
)

test('the other nodes receive the existing data of one node as a snapshot', async () => {
  const group = new LogGroup(3, seedOfGroups, true)
  const entries = Array.from({ length: 200 }, (_, i): [string, string] => [`alone${i}`, `${i}`.padEnd(300, 'v')])
  await group.beginWith(entries)
  const [first] = group.nodes
  first?.life?.node.campaign()
  const leader = await group.heal()
  expect(leader.id).toBe(1)
  expect(group.counts.snapshots).toBe(2)
  group.propose(leader, 'together', '1')
  await group.heal()
  const expected = await group.contentOf(leader)
  expect(expected.size).toBe(201)
  for (const node of group.nodes) {
    expect(await group.contentOf(node)).toEqual(expected)
    expect(node.life?.log.storedMembership.membership).toEqual(voters(1, 2, 3))
    expect(node.life?.node.status().membership).toEqual(voters(1, 2, 3))
  }
  await group.end()
})
