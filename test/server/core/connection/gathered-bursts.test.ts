// The short bursts of GETs or SETs that the connections send in one turn share a call of the store.

import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import type { Spans } from '../../../../lib/base/spans.ts'
import { turn } from '../../../../server/base/net/turn.ts'
import { type Burst, burstAt } from '../../../../server/base/protocol/resp-bursts.ts'
import type { Caller } from '../../../../server/core/commands/base/caller.ts'
import { ByteQueue } from '../../../../server/core/connection/byte-queue.ts'
import { gatherGets, storeSets } from '../../../../server/core/execute/fast-path.ts'
import { writesAt } from '../../../../server/core/store/databases.ts'
import type { Reads, RespOutput, Store } from '../../../../server/core/store/store.ts'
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

/** Serves the bursts in one turn, and returns what each was given as "count text". */
function lookUp(...bursts: (readonly [reads: Reads, keys: string[], version?: 2 | 3])[]): string[] {
  const replies: string[] = []
  const serve = (): void => {
    for (const [i, [reads, keys, version = 2]] of bursts.entries()) {
      const answered = (reply?: { count: number; bytes: Buffer }) => {
        replies[i] = reply === undefined ? 'none' : `${reply.count} ${reply.bytes}`
      }
      gatherGets({ burst: burstOf(...keys), answered, reject() {} }, { reads, version } as Caller, undefined)
    }
  }
  turn.serveTogether(() => turn.serve({ serve }))
  return replies
}

test('each burst gets its own replies from a common lookup', () => {
  const { calls, store } = storeOf()
  const long = 'k'.repeat(100)
  expect(lookUp([store, ['a', 'bb']], [store, [long]], [store, ['', 'c']])).toEqual([
    '2 [a][bb]',
    `1 [${long}]`,
    '2 [][c]'
  ])
  expect(calls).toEqual([['a', 'bb', long, '', 'c']])
  expect(lookUp([store, ['x']])).toEqual(['1 [x]'])
})

test('values that are not in memory, and all after them, are left to their connections', () => {
  const { store } = storeOf()
  expect(lookUp([store, ['a']], [store, ['b', 'stop', 'c']], [store, ['d']])).toEqual(['1 [a]', '1 [b]', 'none'])
  expect(lookUp([store, ['a']], [store, ['throw']])).toEqual(['none', 'none'])
})

test('bursts of another store or version, long ones, and those that do not fit have lookups of their own', () => {
  const [{ calls, store }, other] = [storeOf(), storeOf()]
  const long = 'k'.repeat(3_000)
  const replies = lookUp([store, ['a']], [store, ['b'], 3], [store, ['c']], [store, [long]], [other.store, ['d']])
  expect(replies).toEqual(['a', 'b', 'c', long, 'd'].map((key) => `1 [${key}]`))
  expect([calls.splice(0), other.calls]).toEqual([[['a', 'c'], [long], ['b']], [['d']]])
  expect(lookUp(...new Array(1_025).fill([store, ['a']]))).toEqual(new Array(1_025).fill('1 [a]'))
  expect(calls.map(({ length }) => length)).toEqual([1_024, 1])
})

test('the SETs of a turn are one call of the store, and share its outcome', async () => {
  const [calls, outcomes]: [string[][], unknown[]] = [[], []]
  const putZeroCopy = async (puts: Spans) => {
    if (calls.push(writesAt(puts).map((put) => (put.type === 'put' ? `${put.key}=${put.value}` : ''))) > 1) throw 'full'
  }
  const store = { putZeroCopy } as Store
  const serve = (): void => {
    for (const keys of [['a', 'b'], ['cc']]) {
      const { burst } = burstAt(Buffer.concat(keys.map((key) => respOf('SET', key, `${key}!`))), 0, limits) as {
        burst: Burst
      }
      const answered = (reply?: { bytes: Buffer }) => void outcomes.push(String(reply?.bytes))
      storeSets({ burst, answered, reject: (error) => void outcomes.push(error) }, store, true)
    }
  }
  for (let round = 0; round < 2; round++) turn.serveTogether(() => turn.serve({ serve }))
  await Promise.resolve()
  expect(calls[0]).toEqual(['a=a!', 'b=b!', 'cc=cc!'])
  expect(outcomes).toEqual(['+OK\r\n+OK\r\n', '+OK\r\n', 'full', 'full'])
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
  expect(inbox.bytes).toBe(12)
  expect(String(inbox.next(100, true))).toBe('one\n')
  expect(String(inbox.next(2, true))).toBe('tw')
  expect(inbox.bytes).toBe(6)
  expect(String(inbox.next(100, false))).toBe('o')
  expect(String(inbox.next(5, false))).toBe('three')
  expect(inbox.bytes).toBe(0)
  inbox.push(Buffer.from('more'))
  inbox.clear()
  expect([inbox.bytes, inbox.next(1, false)]).toEqual([0, undefined])
})

test('chunks keep their order if they arrive while a turn exceeds its time', async () => {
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
