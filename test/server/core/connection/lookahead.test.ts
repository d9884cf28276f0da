// Tests the common lookup of a turn, which reads the first GETs of all sessions in one call.

import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import type { Spans } from '../../../../lib/base/spans.ts'
import { type Burst, burstAt } from '../../../../server/base/protocol/resp-bursts.ts'
import { ByteQueue } from '../../../../server/core/connection/byte-queue.ts'
import { Lookahead } from '../../../../server/core/connection/lookahead.ts'
import type { Reads, RespOutput } from '../../../../server/core/store/store.ts'
import { RawClient, requestOf, respOf } from '../../support/raw-client.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { stopTurnClock } from '../../support/turns.ts'

const limits = { lineBytesMax: 0, bulkBytesMax: 100_000, argumentsMax: 16, requestBytesMax: 200_000 }

function burstOf(...keys: string[]): Burst {
  const found = burstAt(Buffer.concat(keys.map((key) => respOf('GET', key))), 0, limits)
  if (found === undefined) throw new Error('there is no burst')
  return found.burst
}

/** Replies to each key with the key in brackets, up to the key "stop". */
function storeOf() {
  const calls: string[][] = []
  const getRespEncoded = ({ source, spans, from, count }: Spans, { target, ends }: RespOutput) => {
    const keys: string[] = []
    let end = 0
    let item = from
    for (; item < count; item++) {
      const start = spans[2 * item] as number
      const key = Buffer.from(source.subarray(start, start + (spans[2 * item + 1] as number))).toString()
      keys.push(key)
      if (key === 'throw') throw new Error('it does')
      if (key === 'stop') break
      end += Buffer.from(target.buffer, target.byteOffset).write(`[${key}]`, end)
      ends[item - from] = end
    }
    calls.push(keys)
    return item
  }
  return { calls, store: { getRespEncoded } as unknown as Reads }
}

/** A lookahead, and what it has passed on as "count text". */
function aheadOf() {
  const ahead = new Lookahead(() => {})
  const asker = { lookedUp: (_: Burst, count: number, bytes: Buffer) => void replies.push(`${count} ${bytes}`) }
  const replies: string[] = []
  const add = (store: Reads, keys: string[], version: 2 | 3 = 2) => ahead.add(burstOf(...keys), store, version, asker)
  const lookUp = () => {
    ahead.lookUp()
    return replies.splice(0)
  }
  return { add, lookUp }
}

test('each burst gets its own replies from a common lookup', () => {
  const { calls, store } = storeOf()
  const { add, lookUp } = aheadOf()
  const long = 'k'.repeat(100)
  for (const keys of [['a', 'bb'], [long], ['', 'c']]) add(store, keys)
  expect(lookUp()).toEqual(['2 [a][bb]', `1 [${long}]`, '2 [][c]'])
  expect(calls).toEqual([['a', 'bb', long, '', 'c']])
  add(store, ['x'])
  expect(lookUp()).toEqual(['1 [x]'])
})

test('values that are not in memory, and all after them, are left to their sessions', () => {
  const { store } = storeOf()
  const { add, lookUp } = aheadOf()
  for (const keys of [['a'], ['b', 'stop', 'c'], ['d']]) add(store, keys)
  expect(lookUp()).toEqual(['1 [a]', '1 [b]'])
  for (const key of ['a', 'throw']) add(store, [key])
  expect(lookUp()).toEqual([])
})

test('bursts that do not match and bursts that do not fit are not looked up', () => {
  const { store } = storeOf()
  const { add, lookUp } = aheadOf()
  expect(add(store, ['a'])).toBe(true)
  expect(add(store, ['a'], 3)).toBe(false)
  expect(add(storeOf().store, ['a'])).toBe(false)
  expect(add(store, ['k'.repeat(65_536 - 1)])).toBe(true)
  expect(add(store, ['k'])).toBe(false)
  expect(lookUp().length).toBe(2)
  for (let i = 0; i < 1_024; i++) expect(add(store, ['a'])).toBe(true)
  expect(add(store, ['a'])).toBe(false)
})

test('replies of a common lookup stay whole and in order, whatever their size and whatever follows them', async () => {
  stopTurnClock()
  const server = await served({ store: await databaseStore() })
  const sizes = [0, 1, 100, 2_000, 2_100, 5_000, 70_000, 140_000]
  const peers = await Promise.all(sizes.map(() => RawClient.connect(server.address)))
  atEnd(() => {
    for (const peer of peers) peer[Symbol.dispose]()
  })
  const values = sizes.map((size, i) => String(i).repeat(size))
  await Promise.all(peers.map((peer, i) => peer.ask([requestOf('SET', `key ${i}`, values[i] as string)])))
  for (let round = 0; round < sizes.length; round++) {
    const keysOf = (i: number) => [i, (i + round) % sizes.length]
    const gets = (i: number) => keysOf(i).map((key) => requestOf('GET', `key ${key}`))
    const bulks = (i: number) => keysOf(i).map((key) => `$${sizes[key]}\r\n${values[key]}\r\n`)
    const replies = await Promise.all(peers.map((peer, i) => peer.ask([...gets(i), requestOf('PING'), ...gets(i)])))
    expect(replies).toEqual(peers.map((_, i) => [...bulks(i), '+PONG\r\n', ...bulks(i)]))
  }
})

test('many connections share few lookups and read current values', async () => {
  stopTurnClock()
  const store = await databaseStore()
  let calls = 0
  const getRespEncoded = store.reads.getRespEncoded
  store.reads.getRespEncoded = (...args) => {
    calls++
    return getRespEncoded(...args)
  }
  const server = await served({ store })
  const peers = await Promise.all(Array.from({ length: 40 }, () => RawClient.connect(server.address)))
  atEnd(() => {
    for (const peer of peers) peer[Symbol.dispose]()
  })
  // A first request, so that the server knows that each connection speaks RESP.
  await Promise.all(peers.map((peer, i) => peer.ask([requestOf('SET', `key ${i}`, `first ${i}`)])))
  for (let round = 0; round < 5; round++) {
    calls = 0
    const read = (i: number) => [requestOf('GET', `key ${i}`), requestOf('GET', `none ${i}`)]
    const replies = await Promise.all(peers.map((peer, i) => peer.ask(read(i))))
    const value = (i: number) => (round === 0 ? `first ${i}` : `round ${round - 1} of ${i}`)
    expect(replies).toEqual(peers.map((_, i) => [`$${value(i).length}\r\n${value(i)}\r\n`, '$-1\r\n']))
    expect(calls).toBeLessThan(10)
    const writes = await Promise.all(
      peers.map((peer, i) =>
        peer.ask([
          requestOf('GET', `key ${i}`),
          requestOf('SET', `key ${i}`, `round ${round} of ${i}`),
          requestOf('GET', `key ${i}`)
        ])
      )
    )
    expect(writes.map(([before, , after]) => [before, after])).toEqual(
      peers.map((_, i) => [value(i), `round ${round} of ${i}`].map((text) => `$${text.length}\r\n${text}\r\n`))
    )
  }
})

test('a byte queue returns its input in chunks, and by lines on request', () => {
  const inbox = new ByteQueue()
  expect(inbox.next(10, false)).toBe(undefined)
  inbox.push(Buffer.from('one\ntwo'))
  inbox.push(Buffer.from('three'))
  expect(inbox.nextShort(100)).toBe(undefined)
  expect(inbox.bytes).toBe(12)
  expect(String(inbox.next(100, true))).toBe('one\n')
  expect(String(inbox.next(2, true))).toBe('tw')
  expect(inbox.bytes).toBe(6)
  expect(String(inbox.next(100, false))).toBe('o')
  expect(inbox.nextShort(4)).toBe(undefined)
  expect(String(inbox.nextShort(5))).toBe('three')
  expect(inbox.bytes).toBe(0)
  inbox.push(Buffer.from('more'))
  inbox.clear()
  expect([inbox.bytes, inbox.next(1, false)]).toEqual([0, undefined])
})

test('a chunk that was decoded before its turn is not replaced by the next one', async () => {
  const store = await databaseStore()
  const putZeroCopy = store.putZeroCopy.bind(store)
  // Slow writes, so that turns exceed their time and chunks arrive in between.
  store.putZeroCopy = (...args) => {
    const until = performance.now() + 1
    while (performance.now() < until);
    return putZeroCopy(...args)
  }
  const server = await served({ store })
  const sockets = await Promise.all(
    Array.from({ length: 60 }, async () => {
      const socket = connect(server.address)
      await once(socket, 'connect')
      return socket
    })
  )
  atEnd(() => {
    for (const socket of sockets) socket.destroy()
  })
  const chunks = 20
  const replies = sockets.map(async (socket) => {
    let text = ''
    for await (const chunk of socket) {
      text += String(chunk)
      if (text.length >= 7 + chunks * ('+OK\r\n'.length + '$2\r\n10\r\n'.length)) break
    }
    return text
  })
  for (const socket of sockets) socket.write(respOf('PING', 'x'))
  for (let at = 0; at < chunks; at++) {
    for (const [i, socket] of sockets.entries()) socket.write(respOf('SET', `key ${i}`, String(10 + at)))
    await new Promise((resolve) => setImmediate(resolve))
    for (const [i, socket] of sockets.entries()) socket.write(respOf('GET', `key ${i}`))
    await new Promise((resolve) => setImmediate(resolve))
  }
  const expected = `$1\r\nx\r\n${Array.from({ length: chunks }, (_, at) => `+OK\r\n$2\r\n${10 + at}\r\n`).join('')}`
  for (const text of await Promise.all(replies)) expect(text).toBe(expected)
})
