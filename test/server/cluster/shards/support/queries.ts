// For the tests of indexes on ServedShards.
import { expect } from 'vitest'
import type { ShardMessage } from '../../../../../server/base/topology/shards/calls.ts'
import type { Slots } from '../../../../../server/base/topology/shards/slot-set.ts'
import { declarationsIn } from '../../../../../server/core/store/shard-indexes.ts'
import { callOf, outcomeOf, type Words } from '../../../support/decoding-client.ts'
import { type ServedMember, ServedShards, until } from './served-shards.ts'

/** The tag {b} is in the low half, and {a} in the high one. */
export const low: Slots = [[0, 8_191]]
export const high: Slots = [[8_192, 16_383]]
/** The keys of `filled`, in the order of their field `n`. */
export const all = Array.from({ length: 20 }, (_, n) => `k${n}`)

type Ask = (line: string, ...more: Words) => Promise<unknown>

/** A connection that repeats a request after TRYAGAIN, which a busy machine can cause. */
export async function patient({ port }: ServedMember): Promise<Ask> {
  const call = await callOf(port)
  return async (line, ...more) => {
    let reply: unknown
    await until(async () => {
      reply = await call(...line.split(' '), ...more)
      return outcomeOf(reply) !== '-TRYAGAIN'
    })
    return reply
  }
}

/** Shard `a` has all slots, the documents, and an index of `n`. */
export async function filled(sizes = { a: 1, b: 1 }): Promise<{ site: ServedShards; a: Ask }> {
  const site = await ServedShards.start(sizes)
  const a = await patient(site.leader('a'))
  expect(await a('VARVE.INDEX CREATE n')).toBe('OK')
  for (const [n, key] of all.entries()) await a('SET', key, JSON.stringify({ n, v: [n] }))
  return { site, a }
}

/** The keys in a reply of VARVE.QUERY, or its error. */
export const keysIn = (reply: unknown): unknown[] =>
  Array.isArray(reply) ? reply[1].map(([key]: unknown[]) => key) : [reply]

export const namesIn = ({ store }: ServedMember): string[] =>
  declarationsIn(store, store.reads.latest()).map(({ name }) => name)

type Carry = (name: string, message: ShardMessage, deliver: () => Promise<ShardMessage>) => Promise<ShardMessage>

/** Lets `carry` make the calls of a member to the shards. */
export function intercept({ shards: { calls } }: ServedMember, carry: Carry): void {
  const call = calls.call.bind(calls)
  calls.call = (shardId, name, message) => carry(name, message, () => call(shardId, name, message))
}
