// Tests sessions on a store that needs a read barrier. Sessions that wait for the same barrier are served together.
import { expect, test } from 'vitest'
import { StoreError } from '../../../../server/core/store/store.ts'
import { RawClient, requestOf } from '../../support/raw-client.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { stopTurnClock } from '../../support/turns.ts'

/** A database that can only be read after a read barrier. The test decides when barriers complete. */
async function barrierStore() {
  const store = await databaseStore()
  const read = store.reads.getRespEncoded
  const state = { barriers: 0, lookups: 0, held: Promise.resolve(), error: undefined as Error | undefined }
  let shared: Promise<void> | undefined
  store.reads.getRespEncoded = (...args) => {
    state.lookups++
    return read(...args)
  }
  store.reads.barrier = () => {
    shared ??= ask()
    return shared
  }
  const ask = async (): Promise<void> => {
    state.barriers++
    await new Promise((resolve) => setImmediate(resolve))
    shared = undefined
    await state.held
    if (state.error !== undefined) throw state.error
  }
  return { store, state }
}

async function peersOf(store: Awaited<ReturnType<typeof barrierStore>>['store'], count: number): Promise<RawClient[]> {
  const server = await served({ store })
  const peers = await Promise.all(Array.from({ length: count }, () => RawClient.connect(server.address)))
  atEnd(() => {
    for (const peer of peers) peer[Symbol.dispose]()
  })
  return peers
}

const bulkOf = (text: string) => `$${text.length}\r\n${text}\r\n`

test('many connections share read barriers and lookups, but each reads its own writes', async () => {
  stopTurnClock()
  const { store, state } = await barrierStore()
  const peers = await peersOf(store, 40)
  await Promise.all(peers.map((peer, i) => peer.ask([requestOf('SET', `key ${i}`, 'first')])))
  for (let round = 0; round < 5; round++) {
    state.barriers = state.lookups = 0
    const replies = await Promise.all(
      peers.map((peer, i) => peer.ask([requestOf('GET', `key ${i}`), requestOf('GET', 'none'), requestOf('PING')]))
    )
    const before = round === 0 ? 'first' : `${round - 1} of `
    expect(replies).toEqual(peers.map((_, i) => [bulkOf(round === 0 ? before : before + i), '$-1\r\n', '+PONG\r\n']))
    expect(state.barriers).toBeLessThan(15)
    expect(state.lookups).toBeLessThan(15)
    const written = await Promise.all(
      peers.map((peer, i) => {
        const [read, write] = [requestOf('GET', `key ${i}`), requestOf('SET', `key ${i}`, `${round} of ${i}`)]
        return peer.ask([read, write, read, read])
      })
    )
    expect(written.map(([, ...after]) => after)).toEqual(
      peers.map((_, i) => ['+OK\r\n', bulkOf(`${round} of ${i}`), bulkOf(`${round} of ${i}`)])
    )
  }
})

test('a failed read barrier is reported to each connection, which stays usable', async () => {
  const { store, state } = await barrierStore()
  const peers = await peersOf(store, 3)
  state.error = new StoreError('NO_LEADER', 'Nobody leads just now, ask again.')
  const get = requestOf('GET', 'key')
  for (const [first, second, pong] of await Promise.all(peers.map((peer) => peer.ask([get, get, requestOf('PING')])))) {
    expect(first).toMatch(/^-CLUSTERDOWN /)
    expect(second).toBe(first)
    expect(pong).toBe('+PONG\r\n')
  }
  state.error = undefined
  expect(await peers[0]?.ask([get])).toEqual(['$-1\r\n'])
})

test('a connection that closes while it waits does not affect the others', async () => {
  const { store, state } = await barrierStore()
  const [gone, here] = await peersOf(store, 2)
  await here?.ask([requestOf('SET', 'key', 'value')])
  let release = () => {}
  state.held = new Promise((resolve) => {
    release = resolve
  })
  const lost = gone?.ask([requestOf('GET', 'key')])
  const read = here?.ask([requestOf('GET', 'key')])
  while (state.barriers === 0) await new Promise((resolve) => setImmediate(resolve))
  gone?.[Symbol.dispose]()
  await expect(lost).rejects.toThrow('the connection ended')
  release()
  expect(await read).toEqual([bulkOf('value')])
})

test('long values, and more keys than fit in one lookup', async () => {
  const { store } = await barrierStore()
  const [peer] = await peersOf(store, 1)
  const long = 'v'.repeat(300_000)
  await peer?.ask([requestOf('SET', 'long', long), requestOf('SET', 'short', 'value')])
  const names = Array.from({ length: 3_000 }, (_, i) => (i % 500 === 250 ? 'long' : 'short'))
  const replies = await peer?.ask(names.map((name) => requestOf('GET', name)))
  expect(replies?.map(({ length }) => length)).toEqual(
    names.map((name) => bulkOf(name === 'long' ? long : 'value').length)
  )
})
