// Which releases the handshake accepts. The feature bits are those that the releases send.

import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { newestClusterVersion } from '../../../../lib/base/features.ts'
import { ByteReader } from '../../../../server/cluster/transport/bytes.ts'
import { channels } from '../../../../server/cluster/transport/channels.ts'
import { FrameReader, frameKinds } from '../../../../server/cluster/transport/frames.ts'
import {
  helloFrame,
  magic,
  ownVersions,
  readRefusal,
  welcomeFrame
} from '../../../../server/cluster/transport/handshake.ts'
import { bareServer, identityOf, memberOf, type Opened, transportOf } from '../support/transports.ts'

const features = { '0.1.0': 0, '0.2.0': 0b1, '0.6.0': 0x1_003f, '0.8.0': 0x3_003f }
const route = { mapId: 'map', fromId: 'b', generation: 1, toId: 'a' }
const advice = /^Node "b" runs varve 0.6.0 or earlier.* to 0.8.0 first, or stop all members and upgrade them together.$/

async function ownNode(): Promise<Opened> {
  const node = await transportOf(1, 'a', { onStatement: (statement) => statement, onSnapshot: async () => {} })
  node.transport.shardChannel.host = { admit: () => ({ names: [] }), answer: async (request) => request }
  return node
}

/** Sends the hello of member 2, and resolves with the sentence of the refusal, or with "welcome". */
async function answerTo({ transport }: Opened, bits: number, channel: (typeof channels)[number]): Promise<string> {
  const hello = { ...ownVersions, features: bits, identity: identityOf(memberOf(2, 'b')), channel, recipient: 1 }
  const socket = connect(transport.address.port, '127.0.0.1')
  socket.write(Buffer.concat([magic, ...helloFrame(channel === 'shard' ? { ...hello, route } : hello).parts]))
  let [received, answer] = [Buffer.alloc(0), '']
  for await (const chunk of socket) {
    received = Buffer.concat([received, chunk])
    new FrameReader(2 ** 16).push(received.subarray(magic.length), (kind, payload) => {
      answer ||= kind === frameKinds.welcome ? 'welcome' : readRefusal(new ByteReader(payload)).sentence
    })
    if (answer !== '') break
  }
  return answer
}

test.each(channels)('the channel %s refuses 0.6.0 and earlier, logs that once, and accepts 0.8.0', async (channel) => {
  const own = await ownNode()
  own.transport.become(identityOf(own.member), [own.member, memberOf(2, 'b')])
  for (const release of ['0.1.0', '0.2.0', '0.6.0'] as const)
    expect(await answerTo(own, features[release], channel)).toMatch(advice)
  expect(await answerTo(own, features['0.8.0'], channel)).toBe('welcome')
  expect(own.seen.notices.filter(({ kind }) => kind === 'refusing')).toMatchObject([{ channel }])
})

/** Returns a node that dials member 2, which is made of plain sockets and accepts every handshake. */
async function dialling(release: keyof typeof features, clusterVersion: number): Promise<Opened & { port: number }> {
  const welcome = welcomeFrame({ protocol: 1, features: features[release], identity: identityOf(memberOf(2, 'b')) })
  const port = await bareServer((socket) =>
    socket.once('data', () => socket.write(Buffer.concat([magic, ...welcome.parts])))
  )
  const own = await ownNode()
  own.transport.become(identityOf(own.member), [own.member, memberOf(2, 'b', port)], clusterVersion)
  return { ...own, port }
}

test('a dialled node of 0.6.0 gets no message, statement or call of a shard', async () => {
  const { transport, seen, port } = await dialling('0.6.0', 7)
  const address = { host: '127.0.0.1', port }
  await seen.until(() => transport.versionFaultOf(2) !== undefined)
  expect(transport.versionFaultOf(2)).toMatch(advice)
  await expect(transport.exchange(address, 'b', Buffer.of(1))).rejects.toThrow(advice)
  const call = transport.shardChannel.open(address, { route }).call({ head: {} }, 60_000)
  await expect(call).rejects.toThrow(advice)
})

test.each([
  [6, /has version 6, so node "b" cannot take part .*upgrade finalize.* on 0.8.0/],
  [newestClusterVersion, /has version \d+. Upgrade varve on node "b"./]
])('at cluster version %i, 0.8.0 is refused as a member, and can still ask', async (version, refusal) => {
  const own = await dialling('0.8.0', version)
  await own.seen.until(() => own.transport.versionFaultOf(2) !== undefined)
  expect(own.transport.versionFaultOf(2)).toMatch(refusal)
  expect(await answerTo(own, features['0.8.0'], 'log')).toMatch(refusal)
  expect(await answerTo(own, features['0.8.0'], 'bootstrap')).toBe('welcome')
  expect(await answerTo(own, ownVersions.features, 'log')).toBe('welcome')
})
