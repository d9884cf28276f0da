// Clients on all members send commands, transactions with WATCH and scripts, while members are partitioned, paused,
// killed and replaced. The history must be linearizable. The seed determines the faults, but not the timing.
import { setTimeout as pause } from 'node:timers/promises'
import { describe, expect, test } from 'vitest'
import { canPart } from '../../../scripts/support/network/network.mjs'
import { pickOf, Random } from '../../../server/simulation/random.ts'
import { type ClientConnection, Transactions } from '../../../server/simulation/transactions.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { skipUnless } from '../../support/skip.ts'
import { ChangingCluster, type Member } from './support/changing.ts'

const name = 'cluster transactions'
/** Each fault lasts for `stretch` answered operations, and as many follow it. */
const { operations, stretch, clientCount } = campaign(name, {
  short: { operations: 800, stretch: 100, clientCount: 24 },
  long: { operations: 100_000, stretch: 3_000, clientCount: 48 }
})
const timeoutMs = 2_500

type Fault = (cluster: ChangingCluster, victim: Member, work: () => Promise<unknown>, random: Random) => Promise<void>

const faults: Readonly<Record<string, Fault>> = {
  async partitions({ network, members }, { machine }, work, random) {
    const others = members.map((member) => member.machine).filter((other) => other !== machine)
    const deaf = others.map((from) => ({ at: machine, from }))
    const mute = others.map((at) => ({ at, from: machine }))
    const isolated = [...deaf, ...mute]
    const bridged = isolated.filter(({ at, from }) => at === others[0] || from === others[0])
    network.cut(random.oneOf([isolated, isolated, deaf, mute, bridged]))
    await work()
    network.heal()
  },
  async pauses(_, member, work) {
    member.process.signal('SIGSTOP')
    await work()
    member.process.signal('SIGCONT')
  },
  async kills(cluster, victim, work) {
    await cluster.kill(victim)
    await work()
    cluster.restart(victim)
  },
  replacements: (cluster, victim) => cluster.replace(victim)
}

/** Works on one member for a while or until an operation fails, and then on any other. */
async function runClient(
  cluster: ChangingCluster,
  random: Random,
  isDone: () => boolean,
  perform: (connection: ClientConnection) => Promise<boolean>
): Promise<void> {
  while (!isDone()) {
    const connection = cluster.connect(pickOf(cluster.members, random.next()) as Member, timeoutMs)
    // A member that is down must not fill the history with operations that it never got.
    let isWell = (await connection.ask([['PING']]))?.[0] === 'PONG'
    for (let more = 200; isWell && more > 0 && !isDone(); more--) isWell = await perform(connection)
    connection.close()
    if (!isWell) await pause(20)
  }
}

describe.runIf(skipUnless('partitions', canPart(), 'needs root, namespaces and iptables'))('under faults', () => {
  test('WATCH, MULTI and scripts from clients on all members are linearizable', async () => {
    const startMs = performance.now()
    const random = new Random(seedOf(name))
    const [drawn, chosen] = [random.stream('faults'), random.stream('clients')]
    await using cluster = new ChangingCluster()
    const think = () => pause(chosen.between(1, 10))
    const load = new Transactions({
      random: chosen,
      objectsInUse: clientCount / 4,
      now: () => performance.now(),
      think,
      hasLongScripts: true
    })
    const answered = () => load.counts.commands + load.counts.scripts + load.counts.multis + load.counts.watches
    const work = (end = answered() + stretch) => cluster.until('more operations', () => answered() >= end)
    const happened: Record<string, number> = {}
    let isOver = false
    const isDone = () => isOver
    const clients = Array.from({ length: clientCount }, () =>
      runClient(cluster, chosen, isDone, (to) => load.perform(to))
    )
    try {
      do {
        for (const [kind, fault] of Object.entries(faults)) {
          await work()
          const victim = drawn.chance(60) ? await cluster.leader() : pickOf(cluster.members, drawn.next())
          await fault(cluster, victim as Member, work, drawn)
          happened[kind] = (happened[kind] ?? 0) + 1
        }
      } while (answered() < operations)
    } finally {
      isOver = true
      await Promise.all(clients)
    }
    // No acknowledged write may be lost.
    const unread = Array.from({ length: load.objectCount }, (_, group) => group)
    const read = async (to: ClientConnection): Promise<boolean> => {
      const group = unread.pop() as number
      const isRead = await load.read(to, group)
      if (!isRead) unread.push(group)
      return isRead
    }
    await Promise.all(clients.map(() => runClient(cluster, chosen, () => unread.length === 0, read)))
    const checkMs = performance.now()
    const { verdict, steps, ...rest } = load.check()
    const [seconds, checkSeconds] = [startMs, checkMs].map((since) => Math.round((performance.now() - since) / 1_000))
    const figures = { answered: answered(), ...load.counts, ...happened, verdict, steps, seconds, checkSeconds }
    console.log(`${name}: ${JSON.stringify(figures)}`)
    report(name, figures)
    expect(verdict, JSON.stringify(rest)).toBe('linearizable')
    expect(cluster.crashes).toEqual([])
    // A server that aborts or refuses everything would be linearizable, too.
    for (const count of ['scripts', 'committed', 'aborted'] as const)
      expect(load.counts[count], count).toBeGreaterThan(operations / 100)
  })
})
