// Tests messages over real sockets: independent channels, full queues, fragmented frames, invalid bytes.
import { once } from 'node:events'
import { connect, isIP, Socket } from 'node:net'
import { isDeepStrictEqual } from 'node:util'
import { describe, expect, test, vi } from 'vitest'
import { encodePeerMessage, type PeerMessageKind, peerMessageKindOf } from '../../../../server/base/peers/messages.ts'
import { ByteReader } from '../../../../server/cluster/transport/bytes.ts'
import type { Channel } from '../../../../server/cluster/transport/channels.ts'
import { encodeFrame, FrameReader, frameKinds } from '../../../../server/cluster/transport/frames.ts'
import {
  helloFrame,
  magic,
  ownVersions,
  readHello,
  welcomeFrame
} from '../../../../server/cluster/transport/handshake.ts'
import { seedOf } from '../../../support/campaign.ts'
import { closed } from '../../../support/closed.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import {
  append,
  atEnd,
  bareServer,
  connectAll,
  groupOf,
  heartbeat,
  identityOf,
  isConnected,
  localhost,
  memberOf,
  type Opened,
  otherLoopback,
  transportOf
} from '../support/transports.ts'

/** A peer made of plain sockets that accepts every handshake. Bytes after the hello go to `onBytes`. */
async function barePeer(onBytes: (bytes: Buffer, channel: Channel, socket: Socket) => void): Promise<Opened['member']> {
  const member = memberOf(2, 'b')
  const port = await bareServer((socket) => {
    let channel: Channel | undefined
    const reader = new FrameReader(2 ** 16)
    socket.on('data', (bytes: Buffer) => {
      if (channel !== undefined) {
        onBytes(bytes, channel, socket)
        return
      }
      reader.push(bytes.subarray(magic.length), (kind, payload) => {
        expect(kind).toBe(frameKinds.hello)
        channel = readHello(new ByteReader(payload)).channel
        const welcome = welcomeFrame({ protocol: 1, features: ownVersions.features, identity: identityOf(member) })
        socket.write(Buffer.concat([magic, ...welcome.parts]))
      })
    })
  })
  return memberOf(2, 'b', port)
}

/** Connects in the way member 2 of the cluster does. */
async function bareClient(to: Opened, channel: Channel): Promise<Socket> {
  const socket = connect(to.transport.address.port, '127.0.0.1')
  atEnd(() => void socket.destroy())
  const hello = helloFrame({ ...ownVersions, identity: identityOf(memberOf(2, 'b')), channel, recipient: 0 })
  socket.on('error', () => {})
  socket.write(Buffer.concat([magic, ...hello.parts]))
  await once(socket, 'data')
  return socket
}

describe('messages', () => {
  test('reach their recipient, name their sender and keep the order within a channel', async () => {
    const nodes = await groupOf(3)
    for (const { transport, member } of nodes) {
      for (const peer of nodes) {
        if (peer.member.id === member.id) continue
        for (let round = 0; round < 50; round++) {
          transport.send(heartbeat(member.id, peer.member.id, round))
          transport.send(append(member.id, peer.member.id, round, Buffer.alloc(round * 200, round)))
        }
      }
    }
    for (const { seen, member } of nodes) {
      await seen.until(() => seen.messages.length >= 200)
      for (const from of [1, 2, 3].filter((id) => id !== member.id)) {
        const own = seen.messages.filter((message) => message.from === from && message.to === member.id)
        const rounds = own.flatMap((message) => (message.kind === 'heartbeat' ? message.round : []))
        const appends = own.filter((message) => message.kind === 'append')
        const numbers = Array.from({ length: 50 }, (_, i) => i)
        expect(rounds).toEqual(numbers)
        const said = numbers.map((i) => append(from, member.id, i, Buffer.alloc(i * 200, i)))
        expect(isDeepStrictEqual(appends, said)).toBe(true)
      }
      expect(seen.lost).toEqual([])
      expect(seen.unreachable).toEqual([])
    }
  })

  test('peer messages arrive once and in order; without room or a connection they are refused', async () => {
    const heard: string[] = []
    const onPeerMessage = (peer: number, note: Buffer) => void heard.push(`${peer} ${note.toString()}`)
    const nodes = await groupOf(3, { onPeerMessage })
    const [first, second, third] = nodes as [Opened, Opened, Opened]
    for (let i = 0; i < 100; i++)
      expect(first.transport.sendPeerMessage(2, Buffer.from(`note ${i}`), 1_000)).toBe(i < 63)
    expect(first.transport.sendPeerMessage(9, Buffer.from('nobody'), 1_000)).toBe(false)
    second.transport.send(append(2, 3, 0, Buffer.alloc(100)))
    expect(second.transport.sendPeerMessage(3, Buffer.from('after'), 1_000)).toBe(true)
    await third.seen.until(() => third.seen.messages.length === 1)
    await first.transport.close()
    expect(first.transport.sendPeerMessage(2, Buffer.from('closed'), 1_000)).toBe(false)
    await second.seen.until(() => second.seen.lost.length === 1)
    expect(heard.filter((note) => note.startsWith('1'))).toEqual(Array.from({ length: 63 }, (_, i) => `1 note ${i}`))
    expect(heard.filter((note) => note.startsWith('2'))).toEqual(['2 after'])
  })

  test('a record that is longer than the queue is sent behind others, and displaces none', async () => {
    const heard: unknown[] = []
    const onPeerMessage = (_: number, message: Buffer) => void heard.push(peerMessageKindOf(message))
    const [a, b] = (await groupOf(2, { onPeerMessage, limits: { logQueueBytesMax: 10_000 } })) as [Opened, Opened]
    const send = (kind: PeerMessageKind, bytes: number) =>
      a.transport.sendPeerMessage(2, encodePeerMessage(kind, Buffer.alloc(bytes)), 10_000)
    for (let round = 1; round <= 2; round++) {
      a.transport.send(append(1, 2, 0, Buffer.alloc(100)))
      a.transport.send(append(1, 2, 1, Buffer.alloc(50_000)))
      a.transport.send(append(1, 2, 2, Buffer.alloc(100)))
      expect([send('clock', 10), send('published', 50_000), send('forwarded', 50_000)]).toEqual([true, true, true])
      expect([send('published', 50_000), send('published', 10)]).toEqual([false, true])
      a.transport.send(append(1, 2, 3, Buffer.alloc(100)))
      await b.seen.until(() => b.seen.messages.length === 4 * round)
      expect(heard.splice(0)).toEqual(['clock', 'published', 'forwarded', 'published'])
    }
    expect(a.seen.unreachable).toEqual([])
  })

  test('of many megabytes reach the socket in slices, and both sides know of the transfer', async () => {
    const limits = { logQueueBytesMax: 2 ** 20 }
    const [a, b] = (await groupOf(2, { limits })) as [Opened, Opened]
    const write = vi.spyOn(Socket.prototype, 'write')
    atEnd(() => write.mockRestore())
    const sent = [append(1, 2, 0, Buffer.alloc(13 * 2 ** 20, 'abc')), append(1, 2, 1, Buffer.alloc(100))]
    for (const message of sent) a.transport.send(message)
    expect([a.transport.isTransferring(2), b.transport.isTransferring(1)]).toEqual([true, false])
    while (!b.transport.isTransferring(1) && b.seen.messages.length === 0) await new Promise(setImmediate)
    expect(b.seen.messages).toEqual([])
    await b.seen.until(() => b.seen.messages.length === 2)
    expect(isDeepStrictEqual(b.seen.messages, sent)).toBe(true)
    expect(Math.max(...write.mock.calls.map(([bytes]) => bytes.length))).toBeLessThanOrEqual(4 * 2 ** 20)
    expect([a.transport.isTransferring(2), b.transport.isTransferring(1)]).toEqual([false, false])
  })

  test('of one turn are sent in one write', async () => {
    const chunks: Buffer[] = []
    const peer = await barePeer((bytes, channel) => {
      if (channel === 'control') chunks.push(bytes)
    })
    const { transport, seen, member } = await transportOf(1, 'a', { limits: { keepAliveMs: 3_600_000 } })
    transport.become(identityOf(member), [member, peer])
    await seen.until(() => transport.status().get(2)?.control.state === 'ready')
    for (let round = 0; round < 100; round++) transport.send(heartbeat(1, 2, round))
    await seen.until(() => chunks.length > 0)
    let frames = 0
    new FrameReader(1000).push(chunks[0] as Buffer, () => frames++)
    expect([chunks.length, frames]).toEqual([1, 100])
    expect(transport.status().get(2)?.control).toMatchObject({ sent: 100, dropped: 0 })
  })

  test('without a connection are dropped, counted and reported once a turn', async () => {
    const { transport, seen, member } = await transportOf(1, 'a')
    const nobody = await bareServer((socket) => socket.destroy())
    transport.become(identityOf(member), [member, memberOf(2, 'b', nobody)])
    for (let round = 0; round < 10; round++) transport.send(heartbeat(1, 2, round))
    transport.send(heartbeat(1, 9, 0))
    expect(seen.unreachable).toEqual([])
    await seen.until(() => seen.unreachable.length > 0)
    expect(seen.unreachable).toEqual([2, 9])
    expect(transport.status().get(2)?.control.dropped).toBe(10)
  })

  test('for a peer that does not read are dropped once the queue is full, and the other channel still works', async () => {
    let heard = 0
    const peer = await barePeer((bytes, channel, socket) => {
      if (channel === 'log') socket.pause()
      else heard += bytes.length
    })
    const limits = { logQueueBytesMax: 2 ** 20 }
    const { transport, seen, member } = await transportOf(1, 'a', { limits })
    transport.become(identityOf(member), [member, peer])
    await seen.until(() => transport.status().get(2)?.log.state === 'ready')
    await seen.until(() => transport.status().get(2)?.control.state === 'ready')
    const ref = Buffer.alloc(300_000)
    for (let index = 0; (transport.status().get(2)?.log.overflowed ?? 0) < 20; index++) {
      transport.send(append(1, 2, index, ref))
      await new Promise(setImmediate)
    }
    const { log } = transport.status().get(2) ?? {}
    expect(log?.waitingBytes).toBeLessThanOrEqual(limits.logQueueBytesMax)
    expect(seen.unreachable).toContain(2)
    const before = heard
    transport.send(heartbeat(1, 2, 1))
    await seen.until(() => heard > before)
  })

  test('of 8 MiB on the log channel are overtaken by heartbeats that are sent after them', async () => {
    const [a, b] = (await groupOf(2)) as [Opened, Opened]
    const ref = Buffer.alloc(2 ** 23, 7)
    for (let round = 0; round < 8; round++) {
      a.transport.send(append(1, 2, round, ref))
      a.transport.send(heartbeat(1, 2, round))
      await b.seen.until(() => b.seen.messages.length === 2)
      expect(b.seen.messages.splice(0).map(({ kind }) => kind)).toEqual(['heartbeat', 'append'])
    }
  })
})

test('messages survive any fragmentation of the byte stream', async () => {
  const { below } = drawsOf(randomOf(seedOf('fragments')))
  const b = await transportOf(2, 'b')
  // A proxy between A and B that forwards everything in pieces of a few bytes.
  const port = await bareServer((socket) => {
    const onwards = connect({ port: b.transport.address.port, host: '127.0.0.1', noDelay: true })
    socket.setNoDelay(true)
    const pass = (from: Socket, to: Socket) => {
      from.on('data', (bytes: Buffer) => {
        for (let at = 0; at < bytes.length;) {
          const end = at + 1 + below(40)
          to.write(bytes.subarray(at, end))
          at = end
        }
      })
      from.on('close', () => to.destroy())
      from.on('error', () => to.destroy())
    }
    pass(socket, onwards)
    pass(onwards, socket)
  })
  const a = await transportOf(1, 'a')
  a.transport.become(identityOf(a.member), [a.member, memberOf(2, 'b', port)])
  b.transport.become(identityOf(b.member), [a.member, b.member])
  await a.seen.until(() => isConnected(a.transport, 1))
  const sent = Array.from({ length: 40 }, (_, i) => append(1, 2, i, Buffer.alloc(below(3_000), i)))
  for (const message of sent) a.transport.send(message)
  await b.seen.until(() => b.seen.messages.length === sent.length)
  expect(isDeepStrictEqual(b.seen.messages, sent)).toBe(true)
})

describe('bad bytes', () => {
  const cases: readonly (readonly [string, Channel, Buffer])[] = [
    ['a damaged frame', 'control', Buffer.concat([...encodeFrame(8, (to) => to.varint(1)).parts]).fill(1, 6, 7)],
    ['a heartbeat over the log channel', 'log', bytesOf(8, 1, 1, 1)],
    ['an append over the control channel', 'control', bytesOf(1, 1, 1, 1, 1, 0)],
    ['a message that ends too early', 'control', bytesOf(8, 1)],
    ['an acknowledgement of a storage, which has no number', 'control', bytesOf(15, 1, 1)],
    ['a second hello', 'control', bytesOf(frameKinds.hello, 1)],
    ['a length that exceeds the limit', 'control', Buffer.of(255, 255, 255, 255, 8)]
  ]

  function bytesOf(kind: number, ...numbers: number[]): Buffer {
    return Buffer.concat(
      encodeFrame(kind, (to) => {
        for (const number of numbers) to.varint(number)
      }).parts
    )
  }

  test.each(cases)('%s closes its own connection only', async (_, channel, bytes) => {
    const a = await transportOf(1, 'a', { members: [memberOf(2, 'b')] })
    const good = await bareClient(a, 'control')
    const bad = await bareClient(a, channel === 'control' ? 'log' : channel)
    if (channel === 'control') {
      // This needs a connection of its own, because only the newest connection in a channel is used.
      const badControl = await bareClient(a, 'control')
      badControl.write(bytes)
      await closed(badControl)
    } else {
      bad.write(bytes)
      await closed(bad)
    }
    expect(a.seen.notices.some(({ kind, fault }) => kind === 'ended' && fault.code === 'BYTES')).toBe(true)
    expect(a.seen.messages).toEqual([])
    const again = await bareClient(a, 'control')
    again.write(bytesOf(8, 1, 0, 5))
    await a.seen.until(() => a.seen.messages.length === 1)
    good.destroy()
  })

  test('random bytes before and after the handshake do not disturb other connections', async () => {
    const { below, oneOf } = drawsOf(randomOf(seedOf('hostile peers')))
    const [a, b] = (await groupOf(2)) as [Opened, Opened]
    for (let i = 0; i < 150; i++) {
      const bytes = Buffer.from(Array.from({ length: 1 + below(200) }, () => below(256)))
      const start = oneOf([Buffer.alloc(0), magic, Buffer.from('GET / HTTP/1.1\r\n\r\n')])
      const socket = connect(a.transport.address.port, '127.0.0.1')
      socket.end(Buffer.concat([start, bytes]))
      socket.resume()
      await closed(socket)
    }
    a.transport.send(heartbeat(1, 2, 77))
    await b.seen.until(() => b.seen.messages.length > 0)
    expect([a.seen.lost, a.seen.messages]).toEqual([[], []])
  })
})

test('a node that restarts at another address is dialled again after its name was resolved again', async () => {
  const places = new Map([['b.example', '127.0.0.1']])
  let lookups = 0
  const a = await transportOf(1, 'a', {
    insecure: true,
    lookup: (name, options, callback) => {
      lookups++
      const address = places.get(name) ?? '127.0.0.9'
      if (options.all === true) callback(null, [{ address, family: isIP(address) }])
      else callback(null, address, isIP(address))
    }
  })
  const first = await transportOf(2, 'b')
  const { port } = first.transport.address
  const named = memberOf(2, 'b', port, 'b.example')
  a.transport.become(identityOf(a.member), [a.member, named])
  first.transport.become(identityOf(first.member), [a.member, first.member])
  await a.seen.until(() => isConnected(a.transport, 1))
  await first.transport.close()
  await a.seen.until(() => a.seen.lost.length === 1)
  places.set('b.example', otherLoopback)
  const lookupsBefore = lookups
  const second = await transportOf(2, 'b', { listen: { host: otherLoopback, port } })
  second.transport.become(identityOf(second.member), [a.member, second.member])
  await a.seen.until(() => isConnected(a.transport, 1))
  expect(lookups).toBeGreaterThan(lookupsBefore)
  a.transport.send(heartbeat(1, 2, 3))
  await second.seen.until(() => second.seen.messages.length === 1)
})

test('a removed member is not dialled again', async () => {
  const [a, b] = (await groupOf(2)) as [Opened, Opened]
  a.transport.become(identityOf(a.member), [a.member])
  await b.seen.until(() => b.transport.status().get(1)?.control.state !== 'ready')
  await b.seen.until(() => b.seen.notices.some(({ kind }) => kind === 'refused'))
  expect(a.transport.status().size).toBe(0)
  expect(localhost.port).toBe(0)
  await connectAll([a, b])
})
