// Tests that long replies that are sent in chunks have the same bytes as whole ones, reach slow clients completely, and
// take little memory.
import { once } from 'node:events'
import { connect } from 'node:net'
import { expect, test } from 'vitest'
import { BulkStrings } from '../../../../server/base/protocol/bulk-strings.ts'
import { encodeInChunks, splitReplies } from '../../../../server/base/protocol/chunks.ts'
import { arrayReply, integerReply, ok, type Reply, valueReply } from '../../../../server/base/protocol/reply.ts'
import { RespCodec } from '../../../../server/base/protocol/resp.ts'
import { encodeResp } from '../../../../server/base/protocol/resp-encoder.ts'
import { LineCodec } from '../../../../server/base/protocol/text.ts'
import { peerAt } from '../../support/ask.ts'
import { RawClient, requestOf, respOf } from '../../support/raw-client.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'

const limits = { lineBytesMax: 1_000, bulkBytesMax: 1_000, argumentsMax: 16, requestBytesMax: 2_000 }
const value = (text: string): Reply => valueReply(Buffer.from(text))
const someEntries = Array.from(
  { length: 50 },
  (_, i) =>
    [Buffer.from(i % 7 === 0 ? `with space ${i}` : `k${i}`), Buffer.from(i % 11 === 0 ? 'a\nb' : `v${i}`)] as const
)
const bulks = (values: readonly Buffer[]): BulkStrings => {
  const all = new BulkStrings()
  for (const each of values) all.add(each)
  return all
}
const someReplies = (): Reply[] => [
  ok,
  arrayReply([value('a'), arrayReply([integerReply(1), value('x'.repeat(100))]), { kind: 'missing' }]),
  arrayReply([]),
  { kind: 'entries', entries: [...someEntries] },
  { kind: 'bulk-strings', values: bulks([...someEntries.map(([key]) => key)]) },
  { kind: 'many', replies: [value('b'), { kind: 'entries', entries: [] }] }
]

function collected(chunks: Iterator<Buffer, void>): Buffer[] {
  const all: Buffer[] = []
  for (let next = chunks.next(); next.done !== true; next = chunks.next()) all.push(next.value)
  return all
}

test.each([1, 10, 100, 10_000])('chunks of about %i bytes have the same bytes as one whole reply', (bytes) => {
  for (const version of [2, 3] as const) {
    const codec = new RespCodec(limits)
    codec.version = version
    const parts: Reply[] = []
    const chunks = collected(codec.chunks(someReplies(), bytes, (part) => void parts.push(part)))
    expect(Buffer.concat(chunks)).toEqual(encodeResp(someReplies(), version))
    expect(parts.length).toBeGreaterThan(100)
    expect(chunks.length > 1).toBe(bytes < 10_000)
  }
  const line = new LineCodec(limits, () => undefined)
  const lines = () => someReplies().filter(({ kind }) => kind !== 'array' && kind !== 'bulk-strings')
  expect(Buffer.concat(collected(line.chunks(lines(), bytes))).toString()).toBe(line.encode(lines()).toString())
})

test('bulk strings are encoded like an array of values and released as they are sent', () => {
  const values = [
    Buffer.alloc(0),
    Buffer.alloc(200_000, 'l'),
    ...Array.from({ length: 20_000 }, (_, i) => Buffer.from(`${i}`))
  ]
  const all = bulks(values)
  const encoded = encodeResp([arrayReply(values.map(valueReply))], 3)
  expect(encodeResp([{ kind: 'bulk-strings', values: all }], 3).equals(encoded)).toBe(true)
  expect([all.count, all.bytes]).toEqual([values.length, encoded.length - `*${values.length}\r\n`.length])
  const chunks = new RespCodec(limits).chunks([{ kind: 'bulk-strings', values: all }], 1_000)
  expect(Buffer.concat(collected(chunks)).equals(encoded)).toBe(true)
  expect(new Set(all.chunks)).toEqual(new Set([undefined]))
})

test('a long value is divided, and its chunks do not need its memory', () => {
  const long = () => value('varve'.repeat(250_000))
  const replies = () => [long(), arrayReply([ok, long()])]
  let freed = 0
  const free = (part: Reply): void => {
    if (part.kind === 'value') freed += part.value.fill(0).length
  }
  const chunks = collected(new RespCodec(limits).chunks(replies(), 1_000, free))
  expect(Buffer.concat(chunks).equals(encodeResp(replies(), 2))).toBe(true)
  expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(300_000)
  expect(freed).toBe(2_500_000)
})

test('a chunk is encoded when it is requested', () => {
  let made = 0
  const chunks = encodeInChunks(splitReplies([arrayReply(new Array<Reply>(1_000).fill(value('v')))]), 100, (parts) => {
    made++
    return encodeResp(parts, 2)
  })
  expect(made).toBe(0)
  chunks.next()
  expect(made).toBe(1)
})

const keys = Array.from({ length: 30_000 }, (_, i) => `key ${String(i).padStart(6, '0')}`)

async function filled() {
  const store = await databaseStore()
  await store.write(keys.map((key) => ({ type: 'put', key: Buffer.from(key), value: Buffer.from(`of ${key}`) })))
  return { store, server: await served({ store }) }
}

const bulk = (text: string) => `$${text.length}\r\n${text}\r\n`

test('encoded parts are released', () => {
  const items = Array.from({ length: 100 }, (_, i) => value(`v${i}`))
  const replies: Reply[] = [arrayReply(items), ok]
  const chunks = new RespCodec(limits).chunks(replies, 100)
  chunks.next()
  expect(items.filter((item) => item === undefined).length).toBeGreaterThan(0)
  expect(items.at(-1)).not.toBe(undefined)
  collected(chunks)
  expect(new Set([...items, ...replies])).toEqual(new Set([undefined]))
})

test('long replies of KEYS, RANGE and MGET are complete, and are followed by the next replies', async () => {
  const { server } = await filled()
  const peer = await peerAt(server.address)
  const requests = [
    requestOf('KEYS', '*'),
    requestOf('PING'),
    requestOf('RANGE', '', ''),
    requestOf('MGET', ...keys),
    requestOf('GET', keys[7] as string)
  ]
  const [found, pong, range, values, one] = await peer.ask(requests)
  expect(found).toBe(`*${keys.length}\r\n${keys.map(bulk).join('')}`)
  expect(pong).toBe('+PONG\r\n')
  expect(range).toBe(`*${2 * keys.length}\r\n${keys.map((key) => bulk(key) + bulk(`of ${key}`)).join('')}`)
  expect(values).toBe(`*${keys.length}\r\n${keys.map((key) => bulk(`of ${key}`)).join('')}`)
  expect(one).toBe(bulk(`of ${keys[7]}`))
})

test('a slow client gets everything while the server holds little', async () => {
  const { server } = await filled()
  const socket = connect(server.address)
  atEnd(() => void socket.destroy())
  await once(socket, 'connect')
  socket.pause()
  const asked = 20
  socket.write(Buffer.concat(Array.from({ length: asked }, () => respOf('KEYS', '*'))))
  const other = await peerAt(server.address)
  const whole = `*${keys.length}\r\n${keys.map(bulk).join('')}`
  let bytes = 0
  const ended = new Promise<void>((resolve) => {
    socket.on('data', (chunk: Buffer) => {
      bytes += chunk.length
      if (bytes >= asked * whole.length) resolve()
    })
    socket.pause()
  })
  // The server serves other clients in the meantime.
  for (let i = 0; i < 50; i++)
    expect(await other.ask([requestOf('GET', keys[i] as string)])).toEqual([bulk(`of ${keys[i]}`)])
  socket.resume()
  await ended
  expect(bytes).toBe(asked * whole.length)
})

test('a long reply to a fast client does not block the event loop', async () => {
  const { server } = await filled()
  const peer = await peerAt(server.address)
  let isOver = false
  let sent = 0
  let sentMax = 0
  const sample = () => {
    const { bytesSent } = server.statistics.counts
    sentMax = Math.max(sentMax, bytesSent - sent)
    sent = bytesSent
    if (!isOver) setImmediate(sample)
  }
  sample()
  const [found] = await peer.ask([requestOf('KEYS', '*')])
  isOver = true
  sample()
  expect(found?.length).toBeGreaterThan(500_000)
  expect(sent).toBe(found?.length)
  // One chunk in each turn of the event loop.
  expect(sentMax).toBeLessThan(150_000)
})

test('published messages that are sent in chunks arrive in order', async () => {
  const { server } = await filled()
  const subscriber = await RawClient.connect(server.address)
  const publisher = await RawClient.connect(server.address)
  atEnd(() => {
    for (const peer of [subscriber, publisher]) peer[Symbol.dispose]()
  })
  await subscriber.ask([requestOf('SUBSCRIBE', 'c')])
  const messages = Array.from({ length: 40 }, (_, i) => String(i).padStart(20_000, 'm'))
  const published = publisher.ask(messages.map((message) => requestOf('PUBLISH', 'c', message)))
  const arrived = await subscriber.ask([], messages.length)
  expect(await published).toEqual(messages.map(() => ':1\r\n'))
  expect(arrived).toEqual(messages.map((message) => `*3\r\n${bulk('message')}${bulk('c')}${bulk(message)}`))
})

test.each([2, 3] as const)('long maps and nested arrays are split in RESP%i, and stay intact', (version) => {
  const codec = Object.assign(new RespCodec(limits), { version })
  const map: Reply = {
    kind: 'map',
    pairs: Array.from({ length: 100 }, (_, i) => [value(`f${i}`), value('v'.repeat(1_000))])
  }
  const nested = arrayReply([arrayReply([value('key'), map])])
  const replies = (): Reply[] => [arrayReply([value('cursor'), nested]), map]
  const chunks = collected(codec.chunks(replies(), 4_000))
  expect(Math.max(...chunks.map(({ length }) => length))).toBeLessThan(6_000)
  expect(Buffer.concat(chunks).equals(codec.encode(replies()))).toBe(true)
})
