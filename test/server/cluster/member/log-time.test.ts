// Tests the expiry of entries on members whose clocks are wrong. All clocks stand still unless a test moves them.
import { afterEach, expect, test } from 'vitest'
import type { ClusterMember } from '../../../../server/cluster/member/member.ts'
import { readValues } from '../../../../server/core/store/reading.ts'
import type { Store } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { Members } from '../support/members.ts'

const epochMs = 1_800_000_000_000
const dayMs = 86_400_000
const key = Buffer.from('lock')
let members: Members
let nowMs = 0
/** The error of each member's wall clock. The first member is the first leader. */
let errorsMs: number[] = []

afterEach(async () => {
  await members.close()
  expect(members.failures).toEqual([])
})

const storeOf = (id: number): ClusterMember => members.node(id).store as ClusterMember
const stores = (): ClusterMember[] => members.nodes.flatMap(({ store }) => store ?? [])
const turn = () => new Promise((resolve) => setImmediate(resolve))

async function start(errors: number[]): Promise<ClusterMember> {
  nowMs = 0
  errorsMs = errors
  const wallMs = (id: number) => epochMs + nowMs + (errorsMs[id - 1] ?? 0)
  members = await Members.start(3, seedOf('log time'), { nowMs: () => nowMs, wallMs })
  await lead(1)
  await pass(500)
  return storeOf(1)
}

async function lead(id: number): Promise<void> {
  await members.until(() => {
    members.leader?.store?.transferLeader(id)
    return members.leader?.id === id && stores().every(({ leadership }) => leadership.leader === id)
  })
}

/** Moves all clocks, in steps after which the members compare them. */
async function pass(ms: number): Promise<void> {
  for (let left = ms; left > 0; left -= 500) {
    nowMs += Math.min(left, 500)
    for (const { time } of stores()) time.tick()
    await turn()
    await turn()
  }
}

const lock = (store: Store, ttlMs: number): Promise<boolean> =>
  store.decide({
    keys: [key],
    decide: (view) => {
      if (view.get(key) !== undefined) return false
      view.put(key, key, view.nowMs + ttlMs)
      return true
    }
  })

const get = async (store: Store): Promise<boolean> => (await store.getMany([key]))[0] !== undefined
const everywhere = (): Promise<boolean[]> => Promise.all(stores().map(get))

async function scan(store: Store): Promise<boolean> {
  const pinned = store.pin()
  const page = await pinned.page({}, { entriesMax: 10, bytesMax: 1_000 })
  await pinned.close()
  return page.length > 0
}

async function framedGet(store: ClusterMember): Promise<boolean> {
  const respOutput = { target: Buffer.alloc(100), missing: Buffer.from('$-1\r\n'), ends: new Uint32Array(1) }
  const keys = { source: key, spans: Uint32Array.of(0, key.length), from: 0, count: 1 }
  await store.reads.barrier()
  const next = store.reads.getRespEncoded(keys, respOutput)
  return next === undefined ? get(store) : respOutput.target.includes(key)
}

async function localGet(store: ClusterMember): Promise<boolean> {
  await store.refresh()
  try {
    return store.readsAt({ reads: 'local' }).latest().get(0, key, true) !== undefined
  } catch {
    return getLocally(store)
  }
}

const getLocally = async (store: ClusterMember): Promise<boolean> =>
  (await readValues(store.readsAt({ reads: 'local' }), [key]))[0] !== undefined

const reads: Record<string, (store: ClusterMember) => Promise<boolean>> = {
  get,
  scan,
  framedGet,
  localGet,
  entry: async (store) => (await store.getEntries([key]))[0] !== undefined,
  decision: () => storeOf(1).decide({ keys: [key], decide: (view) => view.get(key) !== undefined })
}

test.each([[[dayMs, 0, 0]], [[-dayMs, 0, 0]], [[0, dayMs, 0]], [[0, -dayMs, 0]], [[dayMs, -dayMs, 0]]])(
  'a lock lasts exactly its time on all members with clock errors %j',
  async (errors) => {
    const leader = await start(errors)
    await lock(leader, 2_000)
    await pass(1_999)
    expect(await everywhere()).toEqual([true, true, true])
    await pass(1)
    expect(await everywhere()).toEqual([false, false, false])
    expect(stores().map(({ time }) => time.clientMs() - nowMs)).toEqual([epochMs, epochMs, epochMs])
  }
)

test.each(Object.entries(reads))('%s reports an expiry only after a record has committed it', async (_, read) => {
  const leader = await start([0, dayMs, 0])
  for (const isFlushed of [false, true]) {
    await lock(leader, 1_000)
    expect(await read(storeOf(2))).toBe(true)
    if (isFlushed) await members.node(2).member?.flush()
    await pass(1_000)
    expect(await read(storeOf(2))).toBe(false)
    await leader.refresh()
    expect(members.node(1).member?.applied.timeMs).toBe(epochMs + nowMs)
  }
})

test('reads of live entries write nothing, and many reads of a due one share a record', async () => {
  const leader = await start([0, 0, 0])
  await lock(leader, 1_000)
  const { lastIndex } = leader.raftStatus
  await pass(500)
  await everywhere()
  expect(leader.raftStatus.lastIndex).toBe(lastIndex)
  await pass(500)
  await Promise.all(Array.from({ length: 20 }, everywhere))
  expect(leader.raftStatus.lastIndex).toBe(lastIndex + 1)
})

test('a clock that jumps on the leader expires nothing, also with one member down', async () => {
  const leader = await start([0, 0, 0])
  await lock(leader, 60_000)
  await members.down(members.node(3))
  errorsMs[0] = dayMs
  await pass(5_000)
  expect(await lock(leader, 1)).toBe(false)
  expect(leader.time.nowMs()).toBe(epochMs + nowMs)
})

test('log time follows a majority of the clocks forward', async () => {
  await lock(await start([0, 0, 0]), 60_000)
  errorsMs = [0, 60_000, 60_000]
  await pass(500)
  expect(await everywhere()).toEqual([false, false, false])
})

test('after all clocks were set back, log time runs at nine tenths of the speed until they meet', async () => {
  const leader = await start([5_000, 5_000, 5_000])
  errorsMs = [0, 0, 0]
  await pass(500)
  const fromMs = leader.time.nowMs()
  await pass(5_000)
  await lead(2)
  await pass(5_000)
  expect(storeOf(2).time.nowMs() - fromMs).toBe(9_000)
  await pass(45_000)
  expect(storeOf(2).time.nowMs() - epochMs - nowMs).toBeLessThanOrEqual(1)
})

test('absolute expiry times go by the clocks of the majority while log time is ahead', async () => {
  const leader = await start([dayMs, dayMs, dayMs])
  errorsMs = [0, 0, 0]
  await pass(500)
  const expiresAt = epochMs + nowMs + 9_000
  await leader.write([{ type: 'put', key, value: key, expiresAt }])
  for (const store of stores()) expect((await store.getEntries([key]))[0]?.expiresAt).toBe(expiresAt)
  await pass(9_000)
  expect(await everywhere()).toEqual([true, true, true])
  await pass(1_000)
  expect(await everywhere()).toEqual([false, false, false])
})

test('the time for which all members were down counts', async () => {
  await lock(await start([0, 0, 0]), 60_000)
  for (const node of members.nodes) await members.down(node)
  nowMs += 60_000
  for (const node of members.nodes) await members.up(node)
  storeOf(1).campaignFirst()
  const locked = lock(await members.elected(), 1_000)
  // Requests to members that were still down are repeated only when time passes.
  await pass(100)
  expect(await locked).toBe(true)
})

test('after a start, decisions wait for a third clock if the first two disagree', async () => {
  await start([0, -dayMs, 0])
  for (const node of members.nodes) await members.down(node)
  nowMs += 60_000
  for (const id of [1, 2]) await members.up(members.node(id))
  storeOf(1).campaignFirst()
  const locked = lock(await members.elected(), 10_000)
  await pass(400)
  await members.up(members.node(3))
  await pass(500)
  await locked
  expect(await get(storeOf(1))).toBe(true)
})

test('without a leader, a read of a due entry fails, and a local read returns it', async () => {
  await lock(await start([0, 0, 0]), 1_000)
  const follower = storeOf(2)
  await follower.refresh()
  members.isolate(2)
  follower.lost(1)
  await pass(1_000)
  const failure = get(follower).catch((error: unknown) => error)
  const local = getLocally(follower)
  await pass(3_000)
  expect([await failure, await local]).toMatchObject([{ code: 'NO_LEADER' }, true])
})

test('a wrong clock is reported once, and again when it is right', async () => {
  await start([0, 400, 0])
  errorsMs[1] = -700
  await pass(3_000)
  errorsMs[1] = 0
  await pass(3_000)
  for (const id of [1, 2, 3]) {
    const reports = members.clockReports.filter(({ by }) => by === id).map(({ of, offsetMs }) => [of, offsetMs])
    expect(reports).toEqual([
      [2, expect.closeTo(-700, -1)],
      [2, undefined]
    ])
  }
})
