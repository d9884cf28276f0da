// Tests the puts that a later write of their batch replaces, on a single server and in a cluster.
import { describe, expect, test } from 'vitest'
import { putFlags } from '../../../../lib/base/source.ts'
import type { Store } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { ServedMembers } from '../../cluster/support/served-members.ts'
import { connectTo } from '../../support/ask.ts'
import { requestOf } from '../../support/raw-client.ts'
import { databaseStore, served } from '../../support/served.ts'
import { table } from './support/commands.ts'

async function alone() {
  const store = await databaseStore()
  const { address } = await served({ store, commands: table })
  return { store: store as Store, connect: () => connectTo(address) }
}

async function inCluster() {
  const cluster = await ServedMembers.start(seedOf('merged puts'), {}, { commands: table })
  return { store: cluster.members.store(1) as Store, connect: () => cluster.connect(1) }
}

const put = (store: Store, key: string, value: Buffer, fails = false) =>
  store.decide({
    keys: [],
    decide: ({ workspace }) => {
      workspace.put(0, Buffer.from(key), value, undefined, putFlags.merged)
      if (fails) throw new Error('It fails.')
    }
  })

/** The number of operations that a call adds to the log. */
async function logged(store: Store, call: () => Promise<unknown>): Promise<number> {
  const before = await store.changeLog.now()
  await call()
  return (await store.changeLog.now()) - before
}

describe.each([
  ['a single server', alone],
  ['a cluster', inCluster]
])('%s', (_, start) => {
  test('a pipeline logs each key once, and no write of a decision that fails replaces a put', async () => {
    const { store, connect } = await start()
    const ask = await connect()
    const pipeline = Array.from({ length: 20 }, () => requestOf('GROW', 'k'))
    expect(await logged(store, () => ask.peer.ask(pipeline))).toBe(2)
    expect(await ask('GET k')).toBe('$2 20')
    const puts = () =>
      Promise.allSettled(['a', 'b', 'c'].map((text) => put(store, 'k', Buffer.from(text), text === 'c')))
    expect(await logged(store, puts)).toBe(1)
    expect(await ask('GET k')).toBe('$1 b')
  })

  test('WATCH sees a key that is created and deleted in one batch', async () => {
    const { store, connect } = await start()
    const ask = await connect()
    await ask('WATCH k')
    const writes = () =>
      Promise.all([put(store, 'k', Buffer.from('v')), store.write([{ type: 'del', key: Buffer.from('k') }])])
    expect(await logged(store, writes)).toBe(1)
    expect([await ask('MULTI'), await ask('SET other 1'), await ask('EXEC')]).toEqual(['+OK', '+QUEUED', '*-1'])
  })

  test('a client with NOLOOP hears of the write of another client in the batch of its own write', async () => {
    const { store, connect } = await start()
    const ask = await connect()
    for (const line of ['HELLO 3', 'CLIENT TRACKING ON NOLOOP', 'GET k']) await ask(line)
    const decide = store.decide.bind(store)
    store.decide = (decision) => {
      store.decide = decide
      void put(store, 'k', Buffer.from('5'))
      return decide(decision)
    }
    expect([await ask('GROW k'), await ask('PING')]).toEqual([':6', expect.stringContaining('invalidate')])
  })
})

test('a put of one log entry is not replaced by a write of the next', async () => {
  const { store } = await inCluster()
  const value = Buffer.alloc(5 << 20)
  const before = store.status().commitIndex
  const puts = () => Promise.all(['a', 'b', 'a'].map((key) => put(store, key, value)))
  expect([await logged(store, puts), store.status().commitIndex - before]).toEqual([3, 3])
})
