// Tests the replies of the server, and the stored data, when its store loses the leader. Every write stores two entries
// atomically, so that a partial write would be detected.
import { describe, expect, test } from 'vitest'
import { deadlines, msOf } from '../../../../server/base/topology/deadlines.ts'
import { Client } from '../../../../server/client/client.ts'
import { ClientStore } from '../../../../server/client/store.ts'
import { type BasicStore, type Decision, type StoreError, writtenNothing } from '../../../../server/core/store/store.ts'
import { Members } from '../../../server/cluster/support/members.ts'
import { ids } from '../../../server/cluster/support/served-members.ts'
import { type Random, randomOf } from '../../../server/support/random.ts'
import { respOf } from '../../../server/support/raw-client.ts'
import { atEnd, clientOf, served } from '../../../server/support/served.ts'
import { turns } from '../../../server/support/turns.ts'
import { campaign, report, seedOf } from '../../../support/campaign.ts'

const bytes = (text: string): Buffer => Buffer.from(text)
const turn = (): Promise<void> => new Promise((resolve) => setImmediate(resolve))

interface Told {
  readonly id: string
  /** The write was a decision, which also increments the entry `count`. */
  readonly counts: boolean
  readonly outcome: 'done' | 'unknown' | 'nothing'
}

/** Writes both entries, by a plain write or by a decision, and returns the outcome. */
function make(store: BasicStore, id: string, random: Random): Promise<Told> {
  const put = (half: string) => ({ type: 'put', key: bytes(`${half}:${id}`), value: bytes(id) }) as const
  if (random.below(2) === 0) return told(id, false, store.write([put('left'), put('right')]))
  const decision: Decision = {
    keys: [bytes('count')],
    decide: (view) => {
      view.put(bytes('count'), bytes(String(Number(view.get(bytes('count'))?.value ?? 0) + 1)))
      for (const half of ['left', 'right']) view.put(bytes(`${half}:${id}`), bytes(id))
    }
  }
  return told(id, true, store.decide(decision))
}

async function told(id: string, counts: boolean, call: Promise<unknown>): Promise<Told> {
  try {
    await call
    return { id, counts, outcome: 'done' }
  } catch (error) {
    if (writtenNothing(error)) return { id, counts, outcome: 'nothing' }
    expect((error as StoreError).code).toBe('OUTCOME_UNKNOWN')
    return { id, counts, outcome: 'unknown' }
  }
}

/**
 * Checks the entries against the outcomes: 'done' must be stored, 'nothing' must not, 'unknown' may be either, and no
 * write may be stored in part.
 */
async function check(store: BasicStore, all: readonly Told[]): Promise<void> {
  const halves = await store.getMany(all.flatMap(({ id }) => [bytes(`left:${id}`), bytes(`right:${id}`)]))
  for (const [i, { id, outcome }] of all.entries()) {
    const [left, right] = halves.slice(2 * i, 2 * i + 2)
    expect([id, left?.toString()]).toEqual([id, right?.toString()])
    if (outcome === 'done') expect([id, left?.toString()]).toEqual([id, id])
    if (outcome === 'nothing') expect([id, left]).toEqual([id, undefined])
  }
  // `count` must equal the number of stored decisions.
  const decisions = all.filter(({ counts }) => counts).map(({ id }) => bytes(`left:${id}`))
  const there = (await store.getMany(decisions)).filter((left) => left !== undefined).length
  const [count] = await store.getMany([bytes('count')])
  expect(Number(count ?? 0)).toBe(there)
}

/** Checks that all members have the same entries. */
async function checkMembers(members: Members, all: readonly Told[]): Promise<void> {
  const keys = ['count', ...all.flatMap(({ id }) => [`left:${id}`, `right:${id}`])].map(bytes)
  const [first, ...others] = await Promise.all(
    ids.map(async (id) => (await members.store(id).getMany(keys)).map(String))
  )
  for (const other of others) expect(other).toEqual(first)
}

async function startMembers(seed: number): Promise<Members> {
  const members = await Members.start(ids.length, seed, { hasManualTicks: true })
  await members.elected()
  return members
}

/** Ends the calls that wait for a leader. */
async function timeOut(members: Members): Promise<void> {
  await members.quiet()
  members.jump(msOf(deadlines.leader))
  members.tick()
}

/** Makes 40 writes, at the leader if there is one, while leaders are lost and elected. */
async function writeRound(members: Members, round: number, random: Random): Promise<Told[]> {
  const store = () => members.leader?.store ?? members.store(random.pick(ids))
  const elect = () => members.elect(random.pick(ids), ...ids)
  const calls: Promise<Told>[] = []
  for (let i = 0; i < 40; i++) {
    calls.push(make(store(), `${round}.${i}`, random))
    if (random.below(12) === 0) {
      await members.loseLeader()
      if (random.below(4) > 0) await elect()
    }
    if (random.below(15) === 0) await elect()
    if (random.below(3) === 0) await turn()
    if (random.below(10) === 0 && members.leader !== undefined) {
      // Every later read must see an acknowledged write.
      const { id, outcome } = await random.pick(calls)
      const [left] = await members.store(random.pick(ids)).getMany([bytes(`left:${id}`)])
      if (outcome === 'done') expect(left?.toString()).toBe(id)
    }
  }
  await (random.below(2) === 0 ? elect() : timeOut(members))
  const all = await Promise.all(calls)
  await elect()
  return all
}

const roundsPerCluster = 10

async function writeWhileLeadersChange(rounds: number, random: Random): Promise<Told[]> {
  await using members = await startMembers(random.below(2 ** 20))
  const all: Told[] = []
  for (let round = 0; round < rounds; round++) all.push(...(await writeRound(members, round, random)))
  await check(await members.elected(), all)
  await checkMembers(members, all)
  return all
}

const tally = (all: readonly Told[]): Readonly<Record<string, number>> =>
  Object.fromEntries(
    ['done', 'unknown', 'nothing'].map((outcome) => [outcome, all.filter((one) => one.outcome === outcome).length])
  )

test('the store keeps acknowledged writes, never executes refused ones, and stores none in part', async () => {
  const rounds = campaign('lost leaders', { short: 30, long: 3_000 })
  const random = randomOf(seedOf('lost leaders'))
  const everything: Told[] = []
  for (let round = 0; round < rounds; round += roundsPerCluster)
    everything.push(...(await writeWhileLeadersChange(roundsPerCluster, random)))
  const { done, unknown, nothing } = tally(everything)
  expect(done).toBeGreaterThan(rounds)
  expect(unknown).toBeGreaterThan(rounds / 2)
  expect(nothing).toBeGreaterThan(0)
  report('lost leaders', { rounds, ...tally(everything) })
})

test('the same seed gives the same run', async () => {
  const run = () => writeWhileLeadersChange(1, randomOf(8))
  expect(await run()).toEqual(await run())
})

describe('a session', () => {
  async function start() {
    const members = await startMembers(seedOf('sessions'))
    atEnd(() => members.close())
    const store = members.store(1)
    const server = await served({ store })
    return { members, store, server, connect: () => clientOf(server) }
  }

  /** Waits until the next write is in the leader's log. Then the leader steps down, and is elected again. */
  async function interruptWrite(members: Members): Promise<void> {
    const { lastIndex } = members.store(1).raftStatus
    await members.until(() => members.store(1).raftStatus.lastIndex > lastIndex)
    await members.loseLeader()
    await members.elect(1)
  }

  test('RESP: a write with an unknown outcome and all later requests get no reply, and the connection closes', async () => {
    const { members, connect } = await start()
    const raw = await connect()
    const answered = '+PONG\r\n$-1\r\n+OK\r\n'
    expect(
      await raw.exchange(
        '*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGET\r\n$1\r\na\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n',
        answered
      )
    ).toBe(answered)
    raw.send('*1\r\n$4\r\nPING\r\n*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n*1\r\n$4\r\nPING\r\n')
    await interruptWrite(members)
    expect(await raw.rest()).toBe('+PONG\r\n')
    expect(await (await connect()).exchange('*1\r\n$4\r\nPING\r\n', '+PONG\r\n')).toBe('+PONG\r\n')
  })

  test('line protocol: the reply says that the outcome is unknown, and the connection stays open', async () => {
    const { members, connect } = await start()
    const raw = await connect()
    raw.send('PUT a 1\nPING\n')
    await interruptWrite(members)
    const replies = '-TIMEOUT outcome unknown\n+PONG\n'
    expect((await raw.bytes(replies.length)).toString()).toBe(replies)
    expect(await raw.exchange('PUT a 2\nGET a\n', '+OK\n2\n')).toBe('+OK\n2\n')
  })

  test('without a leader the reply says so, and nothing is written', async () => {
    const { members, connect } = await start()
    const [line, resp] = [await connect(), await connect()]
    await members.loseLeader()
    const said = '-NO_LEADER There has been no leader for 2 s. Try again.\n'
    const down = '-CLUSTERDOWN There has been no leader for 2 s. Try again.\r\n'
    const replies = [line.exchange('PUT a 1\n', said), resp.exchange(respOf('SET', 'a', '1').toString(), down)]
    await turns(50)
    await timeOut(members)
    expect(await Promise.all(replies)).toEqual([said, down])
    await members.elect(1)
    expect(await line.exchange('GET a\n', '-NOT_FOUND\n')).toBe('-NOT_FOUND\n')
  })

  test('if another member leads, the reply has its address', async () => {
    const { members, connect } = await start()
    const [line, resp] = [await connect(), await connect()]
    await members.quiet()
    await members.loseLeader()
    await members.elect(2)
    expect(await line.exchange('PUT a 1\n', '-NOT_LEADER member-2:6379\n')).toBe('-NOT_LEADER member-2:6379\n')
    const readonly = "-READONLY You can't write against a read only replica. The leader is member-2:6379.\r\n"
    expect(await resp.exchange('*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n', readonly)).toBe(readonly)
  })

  test.each([false, true])('a ClientStore executes no write twice (exactlyOnce: %s)', async (exactlyOnce) => {
    const { members, store, server } = await start()
    const random = randomOf(seedOf('clients over lost leaders'))
    const client = await Client.connect({
      ...server.address,
      keyEncoding: 'buffer',
      valueEncoding: 'buffer',
      exactlyOnce
    })
    const remote = await ClientStore.over(client)
    atEnd(() => remote.close())
    const all: Told[] = []
    for (let round = 0; round < 25; round++) {
      const calls = Array.from({ length: 1 + random.below(5) }, (_, i) => {
        const id = `${round}.${i}`
        return make(remote, id, random)
      })
      if (random.below(2) === 0) await interruptWrite(members)
      all.push(...(await Promise.all(calls)))
    }
    await members.quiet()
    await check(store, all)
    const outcomes = tally(all)
    expect(outcomes['done']).toBeGreaterThan(0)
    // A session repeats a write until its outcome is known.
    expect(outcomes['unknown'] === 0).toBe(exactlyOnce)
  })
})
