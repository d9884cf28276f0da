// Tests the replies of the server, and the stored data, when its store loses the leader. Every write stores two entries
// atomically, so that a partial write would be detected.
import { afterEach, describe, expect, test } from 'vitest'
import { Client } from '../../../server/client/client.ts'
import { ClientStore } from '../../../server/client/store.ts'
import { Server } from '../../../server/server.ts'
import { type BasicStore, type Decision, StoreError, writtenNothing } from '../../../server/store/store.ts'
import { campaign, report, seedOf } from '../../support/campaign.ts'
import { type Random, randomOf } from '../support/random.ts'
import { RawClient } from '../support/raw-client.ts'
import { ThreeMembers } from '../support/three-members.ts'

const closing: (() => Promise<unknown>)[] = []

afterEach(async () => {
  for (const close of closing.splice(0).reverse()) await close()
})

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
  for (const { id, outcome } of all) {
    const [left, right] = await store.getMany([bytes(`left:${id}`), bytes(`right:${id}`)])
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

/** Checks that all members have the same committed log. */
function checkMembers({ members }: ThreeMembers): void {
  const applied = Math.min(...members.map((member) => member.applied))
  const [first, ...others] = members.map(({ log }) => log.slice(0, applied).map((record) => record.writes))
  for (const other of others) expect(other).toEqual(first)
}

const tally = (all: readonly Told[]): Readonly<Record<string, number>> =>
  Object.fromEntries(
    ['done', 'unknown', 'nothing'].map((outcome) => [outcome, all.filter((one) => one.outcome === outcome).length])
  )

test('the store keeps acknowledged writes, never executes refused ones, and stores none in part', async () => {
  const rounds = campaign('lost leaders', { short: 30, long: 3_000 })
  const random = randomOf(seedOf('lost leaders'))
  const everything: Told[] = []
  for (let round = 0; round < rounds; round++) {
    const store = new ThreeMembers(random.below(2 ** 32))
    const calls: Promise<Told>[] = []
    for (let i = 0; i < 40; i++) {
      calls.push(make(store, `${i}`, random))
      if (random.below(12) === 0) store.loseLeader({ keepsNone: random.below(4) === 0 })
      if (random.below(15) === 0) store.elect()
      if (random.below(3) === 0) await turn()
      if (random.below(10) === 0) {
        // Every later read must see an acknowledged write.
        const { id, outcome } = await (random.pick(calls) as Promise<Told>)
        const [left] = await store.getMany([bytes(`left:${id}`)]).catch(() => [undefined])
        if (outcome === 'done' && left !== undefined) expect(left.toString()).toBe(id)
      }
    }
    if (random.below(2) === 0) store.elect()
    const all = await Promise.all(calls)
    store.elect()
    await store.quiet()
    await check(store, all)
    checkMembers(store)
    everything.push(...all)
  }
  const { done, unknown, nothing } = tally(everything)
  expect(done).toBeGreaterThan(rounds)
  expect(unknown).toBeGreaterThan(rounds / 2)
  expect(nothing).toBeGreaterThan(0)
  report('lost leaders', { rounds, ...tally(everything) })
})

test('the same seed gives the same run', async () => {
  const run = async (): Promise<readonly string[]> => {
    const store = new ThreeMembers(7)
    const random = randomOf(8)
    const calls = Array.from({ length: 30 }, (_, i) => {
      const call = make(store, `${i}`, random)
      if (i % 10 === 9) store.loseLeader()
      return call
    })
    return (await Promise.all(calls)).map(({ id, outcome }) => `${id} ${outcome}`)
  }
  expect(await run()).toEqual(await run())
})

describe('a session', () => {
  async function start() {
    const store = new ThreeMembers(seedOf('sessions'))
    await store.quiet()
    const faults: unknown[] = []
    const server = await Server.listen({ store, port: 0, onFault: (error) => faults.push(error) })
    closing.push(async () => {
      await server.stop()
      expect(faults).toEqual([])
    })
    const connect = async () => {
      const raw = await RawClient.connect(server.address, { allowHalfOpen: true })
      closing.push(async () => raw.socket.destroy())
      return raw
    }
    return { store, server, connect }
  }

  /** Resolves once the next write has reached the store. */
  function asked(store: ThreeMembers): Promise<void> {
    const original = store.decide.bind(store) as (...args: unknown[]) => Promise<unknown>
    return new Promise((resolve) => {
      Object.assign(store, {
        decide: (...args: unknown[]) => {
          const call = original(...args)
          Object.assign(store, { decide: original })
          resolve()
          return call
        }
      })
    })
  }

  test('RESP: a write with an unknown outcome and all later requests get no reply, and the connection closes', async () => {
    const { store, connect } = await start()
    const raw = await connect()
    const answered = '+PONG\r\n$-1\r\n+OK\r\n'
    expect(
      await raw.exchange(
        '*1\r\n$4\r\nPING\r\n*2\r\n$3\r\nGET\r\n$1\r\na\r\n*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n',
        answered
      )
    ).toBe(answered)
    const proposed = asked(store)
    raw.send('*1\r\n$4\r\nPING\r\n*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n*1\r\n$4\r\nPING\r\n')
    await proposed
    store.loseLeader()
    expect(await raw.rest()).toBe('+PONG\r\n')
    expect(await (await connect()).exchange('*1\r\n$4\r\nPING\r\n', '+PONG\r\n')).toBe('+PONG\r\n')
  })

  test('line protocol: the reply says that the outcome is unknown, and the connection stays open', async () => {
    const { store, connect } = await start()
    const raw = await connect()
    const proposed = asked(store)
    raw.send('PUT a 1\nPING\n')
    await proposed
    store.loseLeader()
    const replies = '-TIMEOUT outcome unknown\n+PONG\n'
    expect((await raw.bytes(replies.length)).toString()).toBe(replies)
    expect(await raw.exchange('PUT a 2\nGET a\n', '+OK\n2\n')).toBe('+OK\n2\n')
  })

  test('without a leader the reply says so, and nothing is written', async () => {
    const { store, connect } = await start()
    const [line, resp] = [await connect(), await connect()]
    store.loseLeader({ keepsNone: true })
    const said = '-NO_LEADER nobody leads\n'
    expect(await line.exchange('PUT a 1\n', said)).toBe(said)
    const down = '-CLUSTERDOWN nobody leads\r\n'
    expect(await resp.exchange('*3\r\n$3\r\nSET\r\n$1\r\na\r\n$1\r\n1\r\n', down)).toBe(down)
    store.elect()
    expect(await line.exchange('GET a\n', '-NOT_FOUND\n')).toBe('-NOT_FOUND\n')
  })

  test('if another member leads, the reply has its address', async () => {
    const { store, connect } = await start()
    const [line, resp] = [await connect(), await connect()]
    const refuse = () => Promise.reject(new StoreError('NOT_LEADER', 'another member leads', '10.0.0.2:9000'))
    Object.assign(store, { write: refuse, decide: refuse })
    expect(await line.exchange('PUT a 1\n', '-NOT_LEADER 10.0.0.2:9000\n')).toBe('-NOT_LEADER 10.0.0.2:9000\n')
    const readonly = "-READONLY You can't write against a read only replica. The leader is 10.0.0.2:9000.\r\n"
    expect(await resp.exchange('*2\r\n$4\r\nINCR\r\n$1\r\nn\r\n', readonly)).toBe(readonly)
  })

  test.each([false, true])('a ClientStore executes no write twice (exactlyOnce: %s)', async (exactlyOnce) => {
    const { store, server } = await start()
    const random = randomOf(seedOf('clients over lost leaders'))
    const client = await Client.connect({
      ...server.address,
      keyEncoding: 'buffer',
      valueEncoding: 'buffer',
      exactlyOnce
    })
    const remote = await ClientStore.over(client)
    closing.push(() => remote.close())
    const all: Told[] = []
    for (let round = 0; round < 25; round++) {
      const calls = Array.from({ length: 1 + random.below(5) }, (_, i) => {
        const id = `${round}.${i}`
        return make(remote, id, random)
      })
      if (random.below(2) === 0) {
        await Promise.race([asked(store), Promise.all(calls)])
        store.loseLeader()
      }
      all.push(...(await Promise.all(calls)))
    }
    await store.quiet()
    await check(store, all)
    const outcomes = tally(all)
    expect(outcomes['done']).toBeGreaterThan(0)
    // A session repeats a write until its outcome is known.
    expect(outcomes['unknown'] === 0).toBe(exactlyOnce)
  })
})
