// Tests the RESP codec: it must decode the same requests from input in any fragmentation, and the same as a simple
// reference decoder.
import { describe, expect, test } from 'vitest'
import { decodeInline } from '../../../../server/base/protocol/inline.ts'
import type { Decoded, RequestLimits } from '../../../../server/base/protocol/request.ts'
import { RespCodec } from '../../../../server/base/protocol/resp.ts'
import { requestsOf } from '../../../../server/base/protocol/resp-bursts.ts'
import { campaign, report, seedOf } from '../../../support/campaign.ts'
import { fragments, type Random, randomOf } from '../../support/random.ts'
import { respOf } from '../../support/raw-client.ts'

const limits: RequestLimits = { lineBytesMax: 64, bulkBytesMax: 4_096, argumentsMax: 16, requestBytesMax: 8_192 }

const shown = (decoded: readonly Decoded[]): string[] =>
  decoded.flatMap((request) => {
    if (request.kind === 'burst') return shown(requestsOf(request))
    if (request.kind === 'fatal') return `fatal ${request.reason}`
    if (request.kind !== 'request') return request.kind
    return JSON.stringify([request.name, ...request.args.map((arg) => arg.toString('latin1'))])
  })

let inBursts = 0

const decode = (
  chunks: readonly Buffer[],
  findsBursts = false
): { readonly requests: string[]; readonly isUnfinished: boolean } => {
  const codec = new RespCodec(limits, { findsBursts })
  const decoded = chunks.flatMap((chunk) => codec.push(chunk))
  for (const item of decoded) if (item.kind === 'burst') inBursts += item.count - item.from
  const requests = shown(decoded)
  return { requests, isUnfinished: codec.isUnfinished }
}

/** The reference decoder: applies regular expressions to the whole input, up to the first error. */
function plainly(bytes: Buffer): { readonly requests: string[]; readonly isFaulty: boolean } {
  const text = bytes.toString('latin1')
  const requests: string[] = []
  const line = /([*$])(-?(?:0|[1-9]\d{0,14}))\r\n/y
  for (let at = 0; ;) {
    const lineEnd = text[at] === '*' ? -1 : text.indexOf('\n', at)
    if (lineEnd !== -1) {
      const words = bytes.subarray(at, text[lineEnd - 1] === '\r' ? lineEnd - 1 : lineEnd)
      const inline = decodeInline(words, limits)
      if (words.length > limits.lineBytesMax || inline?.kind === 'fatal') return { requests, isFaulty: true }
      if (inline !== undefined) requests.push(...shown([inline]))
      at = lineEnd + 1
      continue
    }
    line.lastIndex = at
    const head = line.exec(text)
    const count = Number(head?.[2])
    if (head === null || head[1] !== '*' || head[2] === '-0' || count > limits.argumentsMax) {
      return { requests, isFaulty: text.length > at }
    }
    at = line.lastIndex
    const args: string[] = []
    let length = 0
    while (args.length < count) {
      line.lastIndex = at
      const bulk = line.exec(text)
      const size = Number(bulk?.[2])
      length += size
      const isRight = bulk?.[1] === '$' && size >= 0 && size <= limits.bulkBytesMax && length <= limits.requestBytesMax
      const end = line.lastIndex + size
      if (!isRight || text.slice(end, end + 2) !== '\r\n') return { requests, isFaulty: text.length > at }
      args.push(text.slice(line.lastIndex, end))
      at = end + 2
    }
    const [name, ...rest] = args
    if (name !== undefined) requests.push(JSON.stringify([name.slice(0, 128).toUpperCase(), ...rest]))
  }
}

const words = ['GET', 'set', 'Mget', '', 'x'.repeat(200), 'a\r\nb', '$3', '*1\r\n', '\xff\x00', 'y'.repeat(100)]

/** Plain requests, which the codec returns as bursts. */
function plainRequests(random: Random): Buffer {
  const word = () => Buffer.from(random.pick(words), 'latin1')
  const one = () =>
    random.below(2) === 0 ? respOf('GET', word()) : respOf(random.pick(['SET', 'set']), word(), word())
  return Buffer.concat(Array.from({ length: 1 + random.below(5) }, one))
}

function rightBytes(random: Random): Buffer {
  if (random.below(4) === 0) return plainRequests(random)
  const count = 1 + random.below(5)
  return respOf(...Array.from({ length: count }, () => Buffer.from(random.pick(words), 'latin1')))
}

const oddTokens = [
  '*',
  '$',
  '\r\n',
  '\r',
  '\n',
  '-1',
  '0',
  '01',
  '+1',
  '*3\r\n',
  '*0\r\n',
  '*-1\r\n',
  '$5\r\n',
  '$-1\r\n',
  '$4097\r\n'
]
const moreOddTokens = [
  '*17\r\n',
  '*99999999999999999\r\n',
  'PING\r\n',
  '$3\r\nGETxx',
  '$3\r\nGET\r\n',
  '*1\n',
  ' ',
  '\x00',
  '*1\r\n$4000\r\n'
]

/** Some valid requests, followed by bytes that may be malformed. */
function anyBytes(random: Random): Buffer {
  const parts: Buffer[] = []
  for (let i = random.below(6); i > 0; i--) parts.push(rightBytes(random))
  for (let i = random.below(4); i > 0; i--) parts.push(Buffer.from(random.pick([...oddTokens, ...moreOddTokens])))
  if (random.below(4) === 0) parts.push(rightBytes(random))
  const bytes = Buffer.concat(parts)
  for (let i = random.below(3); i > 0 && bytes.length > 0; i--) bytes[random.below(bytes.length)] = random.below(256)
  return bytes
}

describe('fragmentation', () => {
  const session = Buffer.concat([respOf('SET', 'a\r\nb', ''), respOf('GET', 'a'), respOf('PING')])
  const whole = decode([session])

  test('one or two cuts at every position', () => {
    expect(whole.requests).toEqual(['["SET","a\\r\\nb",""]', '["GET","a"]', '["PING"]'])
    for (let i = 0; i <= session.length; i++) {
      for (let j = i; j <= session.length; j++) {
        expect(decode([session.subarray(0, i), session.subarray(i, j), session.subarray(j)])).toEqual(whole)
      }
    }
  })

  test('requests may arrive byte by byte', () => {
    expect(decode([...session].map((byte) => Buffer.of(byte)))).toEqual(whole)
  })

  test('a request with thousands of arguments, many of them equal and tiny', () => {
    const words = ['', '\0', '\0\0', '\0\0\0', '\0\0\0\0', 'GET', 'GEU', '\r\n']
    const args = Array.from({ length: 5_000 }, (_, i) => words[i % 9] ?? String(i))
    const bytes = respOf('MANY', ...args)
    for (const size of [97, 4_099, bytes.length]) {
      const codec = new RespCodec({ ...limits, argumentsMax: 10_000, requestBytesMax: 2 ** 20 })
      const decoded: Decoded[] = []
      for (let at = 0; at < bytes.length; at += size) decoded.push(...codec.push(bytes.subarray(at, at + size)))
      expect(shown(decoded)).toEqual([JSON.stringify(['MANY', ...args])])
    }
  })

  test('a long argument in small chunks costs no more than its length', () => {
    const codec = new RespCodec({ ...limits, bulkBytesMax: 2 ** 24, requestBytesMax: 2 ** 25 })
    const bytes = respOf('SET', 'k', Buffer.alloc(4 * 2 ** 20, 'v'))
    let count = 0
    for (let at = 0; at < bytes.length; at += 100) count += codec.push(bytes.subarray(at, at + 100)).length
    expect(count).toBe(1)
    expect(codec.heldBytes).toBe(0)
  })
})

test.each([
  ['GET "a\r\n', 'Protocol error: unbalanced quotes in request'],
  ['x'.repeat(limits.lineBytesMax + 2), 'Protocol error: too big inline request'],
  ['*x\r\n', 'Protocol error: invalid multibulk length'],
  ['*01\r\n', 'Protocol error: invalid multibulk length'],
  ['*17\r\n', 'Protocol error: invalid multibulk length'],
  ['*1\r\nGET\r\n', "Protocol error: expected '$', got 'G'"],
  ['*1\r\n$-1\r\n', 'Protocol error: invalid bulk length'],
  ['*1\r\n$4097\r\n', 'Protocol error: invalid bulk length'],
  ['*1\r\n$3\r\nGETX\r\n', 'Protocol error: an argument is longer than it said'],
  ['*3\r\n$4096\r\n', undefined],
  [`*${'1'.repeat(40)}`, 'Protocol error: too big mbulk count string'],
  [`*1\r\n$${'1'.repeat(40)}`, 'Protocol error: too big bulk count string']
])('%.40j', (bytes, reason) => {
  const expected = reason === undefined ? [] : [`fatal ${reason}`]
  expect(decode([Buffer.from(bytes)]).requests).toEqual(expected)
  expect(decode([...Buffer.from(bytes)].map((byte) => Buffer.of(byte))).requests).toEqual(expected)
})

test('nothing is decoded after an error', () => {
  const codec = new RespCodec(limits)
  expect(shown(codec.push(Buffer.from('*1\r\n$4\r\nPING\r\n*!\r\n')))).toEqual([
    '["PING"]',
    'fatal Protocol error: invalid multibulk length'
  ])
  expect(codec.push(respOf('PING'))).toEqual([])
  expect(codec.heldBytes).toBe(0)
})

test('random bytes in random fragments are decoded like the whole input and like a reference decoder does', () => {
  const chunksMin = campaign('RESP fuzz', { short: 60_000, long: 10_000_000, instrumented: 10_000 })
  const seed = seedOf('RESP fuzz')
  const random = randomOf(seed)
  let chunks = 0
  let faulty = 0
  while (chunks < chunksMin) {
    const bytes = anyBytes(random)
    const split = fragments(bytes, random, random.pick([3, 20, 200]))
    chunks += split.length
    const whole = decode([bytes])
    expect(decode(split), JSON.stringify(bytes.toString('latin1'))).toEqual(whole)
    expect(decode(split, true), JSON.stringify(bytes.toString('latin1'))).toEqual(whole)
    expect(decode([bytes], true), JSON.stringify(bytes.toString('latin1'))).toEqual(whole)
    const plain = plainly(bytes)
    const read = whole.requests.filter((request) => !request.startsWith('fatal'))
    expect(read, JSON.stringify(bytes.toString('latin1'))).toEqual(plain.requests)
    if (whole.requests.length > read.length) {
      faulty++
      expect(plain.isFaulty).toBe(true)
    }
  }
  expect(faulty).toBeGreaterThan(0)
  expect(inBursts).toBeGreaterThan(chunks / 500)
  report('RESP fuzz', { chunks, faulty, inBursts })
})

test('consecutive requests that differ in one byte, or not at all, are decoded like a reference decoder does', () => {
  const random = randomOf(seedOf('similar requests'))
  for (let round = 0; round < 300; round++) {
    const words = ['HGET', 'k'.repeat(random.pick([0, 1, 3, 4, 9, 230, 300])), 'field'].slice(0, random.pick([1, 2, 3]))
    const requests = Array.from({ length: 6 }, () => Buffer.from(respOf(...words)))
    const changed = random.pick(requests)
    changed[random.pick([...changed.keys()])] = random.pick([0x31, 0x6a, 0x0d])
    const bytes = Buffer.concat(requests)
    const read = decode([bytes]).requests.filter((request) => !request.startsWith('fatal'))
    expect(read, JSON.stringify(bytes.toString('latin1'))).toEqual(plainly(bytes).requests)
  }
})

test('consecutive requests on one key share its Buffer', () => {
  const bytes = Buffer.concat(['a', 'a', 'b'].map((key) => respOf('HGET', key, 'field')))
  const [first, second, third] = new RespCodec(limits).push(bytes).map((one) => one.kind === 'request' && one.args[0])
  expect(second).toBe(first)
  expect(String(third)).toBe('b')
})

test.each([0x00, 0xff])('consecutive keys of the byte %i are told apart by any one bit', (fill) => {
  for (let length = 1; length <= 24; length++) {
    const key = Buffer.alloc(length, fill)
    const others = Array.from({ length: 8 * length }, (_, bit) =>
      Buffer.from(key.map((byte, i) => (i === bit >>> 3 ? byte ^ (1 << (bit & 7)) : byte)))
    )
    const keys = others.flatMap((other) => [key, other])
    const decoded = new RespCodec(limits).push(Buffer.concat(keys.map((one) => respOf('HGET', one, 'field'))))
    expect(shown(decoded)).toEqual(keys.map((one) => JSON.stringify(['HGET', one.toString('latin1'), 'field'])))
  }
})
