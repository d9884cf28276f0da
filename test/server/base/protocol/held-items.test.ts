// The items of long replies, which are encoded in runs, and the numbers in replies.
import { expect, test } from 'vitest'
import { HeldItems } from '../../../../server/base/protocol/held-items.ts'
import {
  arrayReply,
  doubleReply,
  integerReply,
  missing,
  type Reply,
  valueReply
} from '../../../../server/base/protocol/reply.ts'
import { encodeResp } from '../../../../server/base/protocol/resp-encoder.ts'
import { Random } from '../../../../server/simulation/random.ts'
import { seedOf } from '../../../support/campaign.ts'

const value = (length: number): Reply => valueReply(Buffer.alloc(length, String(length)))

function itemsOf(random: Random): Reply[] {
  const makers = [
    () => value(random.below(40)),
    () => arrayReply([value(random.below(600)), integerReply(random.next())]),
    () => doubleReply(random.next() / 8),
    () => missing
  ]
  return Array.from({ length: 3_000 }, () =>
    random.below(700) === 0 ? value(5_000) : (makers[random.below(makers.length)] as () => Reply)()
  )
}

test.each([2, 3] as const)('items have the same bytes in RESP%i whether they are held, taken or neither', (version) => {
  const random = new Random(seedOf('held items'))
  const items = itemsOf(random)
  const [held, streamed] = [new HeldItems(version), new HeldItems(version)]
  const taken: Reply[] = []
  for (const item of items) {
    held.add(item)
    streamed.add(item)
    if (random.below(500) === 0) taken.push(...streamed.take())
  }
  taken.push(...streamed.take())
  expect(encodeResp([held.end('array')], version).equals(encodeResp([arrayReply(items)], version))).toBe(true)
  expect(encodeResp(taken, version).equals(encodeResp(items, version))).toBe(true)
  expect(taken.length).toBeLessThan(items.length)
})

test('long items are not copied', () => {
  const held = new HeldItems(2)
  const items = Array.from({ length: 300 }, () => value(5_000))
  for (const item of items) held.add(item)
  expect(held.take().every((part, i) => part === items[i])).toBe(true)
})

test('integers and lengths have their digits at each power of ten', () => {
  const sizes = Array.from({ length: 16 }, (_, power) => [10 ** power - 1, 10 ** power, 10 ** power + 1]).flat()
  for (const size of [...sizes, 2 ** 31, 2 ** 32, 2 ** 53 - 1, 2n ** 53n - 1n, 2n ** 53n + 1n, 2n ** 63n - 1n])
    for (const number of [size, -size]) expect(String(encodeResp([integerReply(number)], 2))).toBe(`:${number}\r\n`)
  for (let length = 0; length < 120; length++)
    expect(String(encodeResp([value(length)], 2))).toBe(`$${length}\r\n${Buffer.alloc(length, String(length))}\r\n`)
})
