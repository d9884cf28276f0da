// The memory that the output of a connection reports, on a socket that is full after each write.
import { expect, test } from 'vitest'
import type { Connection } from '../../../../server/base/net/connection.ts'
import { sizeOf, valueReply } from '../../../../server/base/protocol/reply.ts'
import { RespCodec } from '../../../../server/base/protocol/resp.ts'
import { Outbox } from '../../../../server/core/connection/outbox.ts'
import { MemoryStore } from '../../support/memory-store.ts'

test('a long value counts in full until its last part is sent', () => {
  const value = Buffer.alloc(2_000_000)
  let isFreed = false
  const store = Object.assign(new MemoryStore(), { discard: (bytes: Uint8Array) => (isFreed ||= bytes === value) })
  const codec = new RespCodec({ lineBytesMax: 100, bulkBytesMax: 100, argumentsMax: 1, requestBytesMax: 100 })
  const socket = { writableLength: 0, write: () => false } as unknown as Connection
  const outbox = new Outbox(socket, { store, codec, isServing: false, maySend: () => true, flushed: () => {} })
  const replies = [valueReply(value)]
  outbox.add(replies, sizeOf(replies), true)
  while (!outbox.flush()) {
    expect(Math.floor(outbox.unsentBytes / 1_000)).toBe(isFreed ? 0 : 2_000)
    expect(outbox.encodedBytes).toBe(0)
  }
  expect([isFreed, outbox.unsentBytes]).toEqual([true, 0])
})
