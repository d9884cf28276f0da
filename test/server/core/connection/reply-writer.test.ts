// The memory that the output of a connection reports, on a socket that is full after each write.
import { expect, test } from 'vitest'
import type { Connection } from '../../../../server/base/net/connection.ts'
import { ownedOrMissing, sizeOf } from '../../../../server/base/protocol/reply.ts'
import { RespCodec } from '../../../../server/base/protocol/resp.ts'
import { defaultLimits } from '../../../../server/core/connection/limits.ts'
import { Memory } from '../../../../server/core/connection/memory.ts'
import { ReplyWriter, type Writing } from '../../../../server/core/connection/reply-writer.ts'
import { callerOver } from '../../support/caller.ts'
import { MemoryStore } from '../../support/memory-store.ts'

test('a long value counts in full until its last part is sent', () => {
  const value = Buffer.alloc(2_000_000)
  let isFreed = false
  const store = Object.assign(new MemoryStore(), { discard: (bytes: Uint8Array) => (isFreed ||= bytes === value) })
  const codec = new RespCodec({ lineBytesMax: 100, bulkBytesMax: 100, argumentsMax: 1, requestBytesMax: 100 })
  let writtenBytes = 0
  const write = ({ length }: Buffer): boolean => {
    writtenBytes += length
    return false
  }
  const socket = { writableLength: 0, write } as unknown as Connection
  const connection = { caller: callerOver(store), codec, isServing: false, outputBytes: 0 } as unknown as Writing
  const writer = new ReplyWriter(socket, connection, defaultLimits, new Memory(defaultLimits, () => []))
  const replies = [ownedOrMissing(value)]
  writer.add(replies, sizeOf(replies), true)
  while (!writer.flush()) {
    expect(Math.floor(writer.unsentBytes / 1_000)).toBe(isFreed ? 0 : 2_000)
    expect(writer.sentBytes).toBe(writtenBytes)
  }
  expect([isFreed, writer.unsentBytes]).toEqual([true, 0])
})
