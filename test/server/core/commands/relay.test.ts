// Tests that messages published at one member reach the subscribers of all members exactly once.
import { expect, test } from 'vitest'
import { decodePeerMessage, encodePeerMessage } from '../../../../server/base/peers/messages.ts'
import { parseForwardRequest, parseForwardResponse } from '../../../../server/cluster/forwarding/messages.ts'
import { seedOf } from '../../../support/campaign.ts'
import { ids, type ServedMembers } from '../../cluster/support/served-members.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { peerAt } from '../../support/ask.ts'
import { randomOf } from '../../support/random.ts'
import type { RawClient } from '../../support/raw-client.ts'

const seed = seedOf('relay')

const peerOf = (group: ServedMembers, id: number): Promise<RawClient> => peerAt(group.server(id).address)
const messageOf = (channel: string, text: string) =>
  `*3\r\n$7\r\nmessage\r\n$${channel.length}\r\n${channel}\r\n$${text.length}\r\n${text}\r\n`
const patternOf = (pattern: string, channel: string, text: string) =>
  `*4\r\n$8\r\npmessage\r\n$${pattern.length}\r\n${pattern}\r\n$${channel.length}\r\n${channel}\r\n$${text.length}\r\n${text}\r\n`

test('a message reaches every subscriber of all members once; the reply counts the subscribers of one server', async () => {
  const { group } = await startCluster()
  const subscribers = await Promise.all(ids.map((id) => peerOf(group, id)))
  for (const peer of subscribers) {
    await peer.reply('SUBSCRIBE', 'news')
    await peer.reply('PSUBSCRIBE', 'n*')
  }
  for (const from of ids) {
    const text = `from ${from} \x00\xff\r\n`
    expect(await (await peerOf(group, from)).reply('PUBLISH', 'news', Buffer.from(text, 'latin1'))).toBe(':2\r\n')
  }
  const others = await peerOf(group, 1)
  expect(await others.reply('PUBLISH', 'nobody', 'x')).toBe(':1\r\n')
  for (const peer of subscribers) {
    // Messages from different members may arrive in any order. A duplicate would arrive in place of the last message.
    const came = await peer.ask([], 7)
    const sent = ids.flatMap((from) => {
      const text = `from ${from} \x00\xff\r\n`
      return [messageOf('news', text), patternOf('n*', 'news', text)]
    })
    expect([...came].sort()).toEqual([...sent, patternOf('n*', 'nobody', 'x')].sort())
    expect(await peer.reply('PING', 'end')).toBe('*2\r\n$4\r\npong\r\n$3\r\nend\r\n')
  }
})

test('an unreachable member is skipped without delay', async () => {
  const { group } = await startCluster()
  const [publisher, near, far] = await Promise.all(ids.map((id) => peerOf(group, id)))
  for (const peer of [near, far]) await (peer as RawClient).reply('SUBSCRIBE', 'news')
  group.cutMessages.add('1 3')
  expect(await (publisher as RawClient).reply('PUBLISH', 'news', 'lost')).toBe(':0\r\n')
  expect(await (near as RawClient).ask([], 1)).toEqual([messageOf('news', 'lost')])
  group.cutMessages.clear()
  await (publisher as RawClient).reply('PUBLISH', 'news', 'next')
  for (const peer of [near, far]) expect(await (peer as RawClient).ask([], 1)).toEqual([messageOf('news', 'next')])
})

test('a peer message carries plain data, bytes and numbers of any size', () => {
  const body = {
    bytes: Buffer.from([0, 255, 1]),
    views: [new Uint8Array([7]), Buffer.alloc(0)],
    big: 2n ** 63n,
    numbers: [1.5, -0, Number.POSITIVE_INFINITY],
    nested: [{ text: '{"$bytes":[0,1]}', nothing: null, yes: true }]
  }
  const bytes = encodePeerMessage('forward', body)
  const note = decodePeerMessage(bytes)
  expect(note).toEqual({
    kind: 'forward',
    body: { ...body, views: [Buffer.from([7]), Buffer.alloc(0)], numbers: [1.5, 0, Number.POSITIVE_INFINITY] }
  })
  expect(decodePeerMessage(Buffer.concat([Buffer.of(200), bytes.subarray(1)]))).toBeUndefined()
})

test('a peer message has long bytes once if its body has them several times', () => {
  const text = Buffer.alloc(10_000, 'script')
  const body = { args: [text, text.subarray(0, 5_000), text, text] }
  const message = encodePeerMessage('forward', body)
  const { args } = (decodePeerMessage(message)?.body ?? {}) as typeof body
  expect(message.length).toBeLessThan(16_000)
  expect(args.map(String)).toEqual(body.args.map(String))
  expect(args[3]).toBe(args[0])
})

test('invalid peer messages are dropped', async () => {
  const { group } = await startCluster()
  const random = randomOf(seed)
  const request = { name: 'SET', args: [Buffer.from('k'), Buffer.from('v')] }
  const asked = { id: 1, run: 'r', user: 'default', language: 'resp', version: 2, requests: [request], watched: [] }
  const bodies = [
    { kind: 'forward', body: asked },
    { kind: 'forwarded', body: { id: 1, run: 'r', replies: [{ kind: 'integer', value: 1n }] } },
    { kind: 'published', body: { channel: Buffer.from('news'), message: Buffer.from('x') } }
  ] as const
  expect(parseForwardRequest(decodePeerMessage(encodePeerMessage('forward', asked))?.body)).toMatchObject({
    requests: [request]
  })
  const [, answered] = bodies
  expect(parseForwardResponse(decodePeerMessage(encodePeerMessage('forwarded', answered.body))?.body)).toEqual(
    answered.body
  )
  const say = async (note: Buffer) => {
    expect(group.view(1).peerMessages.send('2', note, 2 ** 20)).toBe(true)
    await group.members.quiet()
  }
  await say(Buffer.alloc(0))
  for (const { kind, body } of bodies) {
    const whole = encodePeerMessage(kind, body)
    for (let length = 1; length < whole.length; length += 3) await say(whole.subarray(0, length))
    for (let i = 0; i < 100; i++) {
      const flipped = Buffer.from(whole)
      const at = 1 + random.below(flipped.length - 1)
      flipped[at] = (flipped[at] as number) ^ (1 + random.below(255))
      await say(flipped)
    }
    for (const name of Object.keys(body)) {
      for (const value of [undefined, null, 'x', -1, {}, [null], [{}], { $bytes: [0, 2 ** 40] }, { $int: 'x' }]) {
        await say(encodePeerMessage(kind, { ...body, [name]: value }))
      }
    }
    for (const other of [null, 1, 'x', [], [[]]]) await say(encodePeerMessage(kind, other))
  }
  const peer = await peerOf(group, 2)
  expect(await peer.reply('PING')).toBe('+PONG\r\n')
})
