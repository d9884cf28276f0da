// The limits of collections, replies that are too long for the memory, and the orphan GC.
import { once } from 'node:events'
import { connect } from 'node:net'
import { setImmediate } from 'node:timers/promises'
import { expect, onTestFinished, test, vi } from 'vitest'
import { putFlags } from '../../../lib/base/source.ts'
import { timers } from '../../../lib/base/timers.ts'
import { sizeAt, sizeMax } from '../../../lib/collections/structures/head.ts'
import { ReplyParser } from '../../../server/base/protocol/resp-replies.ts'
import { Execution } from '../../../server/core/execute/execution.ts'
import {
  add,
  count,
  eachSample,
  elementsIn,
  elementsOf,
  expectAll,
  expectAt,
  fill,
  membersOf,
  pop,
  read,
  types,
  verbs
} from '../../server/core/collections/support/samples.ts'
import { expectNoOrphans, filledWorld, idsOfHeads, idsOfSubkeys } from '../../server/core/collections/support/world.ts'
import { outcomeOf } from '../../server/support/decoding-client.ts'
import { bytesOf, requestOf } from '../../server/support/raw-client.ts'
import { atEnd } from '../../server/support/served.ts'
import { stopClock } from '../../support/clock.ts'

const mebibyte = 2 ** 20

test('a collection with the most members takes no more, and a command that reaches the limit changes nothing', async () => {
  const { store, call } = await filledWorld()
  await eachSample(async (sample) => {
    if (!sample.isLarge) return
    const { key, type, members } = sample
    const setSize = async (size: number): Promise<void> => {
      const [entry] = await store.getEntries([Buffer.from(key)])
      const head = Buffer.from(entry?.value as Buffer)
      head.writeUInt32BE(size, sizeAt)
      await store.database.writeBatch((batch, idOf) => batch.put(idOf(''), key, head, 0, putFlags.typed), false)
    }
    await setSize(sizeMax - 1)
    const two = type === 'list' ? ['LPUSH', key, 'm900', 'm901'] : verbs[type].add(key, ['m900', 'm901'])
    const refusal = '-TOO_LARGE A collection holds at most 4294967295 members.'
    expect([await call(...two), await call('EVAL', 'return redis.pcall(unpack(ARGV))', 0, ...two)]).toEqual([
      refusal,
      refusal
    ])
    await setSize(sizeMax)
    expect([await call(...add(sample)), await call(...count(sample))]).toEqual([refusal, sizeMax])
    await setSize(members.length)
    await expectAt(call, sample)
  })
})

test('a field or member may be as long as a value', async () => {
  const world = await filledWorld({ limits: { bulkBytesMax: 128 * mebibyte, requestBytesMax: 256 * mebibyte } })
  const { call } = world
  const long = Buffer.alloc(64 * mebibyte + 1, 'x')
  expect([await call('SADD', 'set:packed', long), await call('SISMEMBER', 'set:packed', long)]).toEqual([1, 1])
  expect([await call('HSET', 'hash:packed', long, 1), await call('ZADD', 'zset:large', 1, long)]).toEqual([1, 1])
  // No pop may refuse what a push has taken.
  expect(await call('RPUSH', 'long', long)).toBe(1)
  expect(((await call('LPOP', 'long', 1)) as string[]).map(({ length }) => length)).toEqual([long.length])
  await expectNoOrphans(world)
})

test('a pop whose reply is too long removes nothing', async () => {
  const { call } = await filledWorld({ limits: { requestBytesMax: 2 ** 25 } })
  const members = membersOf(66).map((member) => member.padEnd(mebibyte, '.'))
  for (const member of members) await Promise.all([call('RPUSH', 'list', member), call('SADD', 'set', member)])
  const replies = [await call('LPOP', 'list', 66), await call('SPOP', 'set', 66)]
  expect(replies).toEqual(
    Array(2).fill(
      '-TOO_LARGE the reply is too large; ask for less at once, or raise limits.request (client-query-buffer-limit)'
    )
  )
  expect([await call('LLEN', 'list'), await call('SCARD', 'set')]).toEqual([66, 66])
  await call('CONFIG', 'SET', 'client-query-buffer-limit', '1gb')
  expect(await call('LPOP', 'list', 66)).toHaveLength(66)
})

test.each(types)('a long %s reaches a slow reader in pieces, as it was when the reply began', async (type) => {
  const { call, server } = await filledWorld()
  // Together they are much more than the buffers of a socket hold.
  const members = membersOf(type === 'hash' ? 256 : 512).map((member) => member.padEnd(64 << 10, '.'))
  const sample = { key: 'long', type, isLarge: true, members }
  for (let i = 0; i < members.length; i += 64) await fill(call, { ...sample, members: members.slice(i, i + 64) })

  const pieces = { bytes: 0, bytesMax: 0 }
  const { endSlice } = Execution.prototype
  const spy = vi.spyOn(Execution.prototype, 'endSlice').mockImplementation(function (this: Execution) {
    pieces.bytes += this.chunks?.bytes ?? 0
    pieces.bytesMax = Math.max(pieces.bytesMax, this.chunks?.bytes ?? 0)
    endSlice.call(this)
  })
  onTestFinished(() => spy.mockRestore())
  const socket = connect(server.address.port, '127.0.0.1')
  atEnd(() => socket.destroy())
  socket.write(bytesOf(requestOf(...read(sample))))
  await once(socket, 'readable')

  expect(outcomeOf(await call(...pop(sample)))).toBe('done')
  expect([await call('DEL', 'long'), await fill(call, { ...sample, members: ['m900'] })]).toEqual([
    1,
    type === 'stream' ? '901-0' : 1
  ])
  await expectAll(call)
  for (let i = 0; i < 500; i++) await setImmediate()
  expect(pieces.bytes).toBeLessThan(16 * mebibyte)

  const parser = new ReplyParser()
  for await (const chunk of socket) {
    const [reply] = parser.push(chunk)
    if (reply === undefined) continue
    expect(elementsIn(type, reply).join() === elementsOf(sample).join()).toBe(true)
    break
  }
  expect(parser.isUnfinished).toBe(false)
  expect(pieces.bytes).toBeGreaterThan(28 * mebibyte)
  expect(pieces.bytesMax).toBeLessThan(2 * mebibyte)
})

test('the orphan GC deletes the subkeys of replaced, flushed and expired collections, and of no others', async () => {
  const pass = stopClock()
  const { after } = timers
  const spy = vi.spyOn(timers, 'after').mockImplementation((ms, ...rest) => after(Math.min(ms, 20), ...rest))
  onTestFinished(() => spy.mockRestore())
  const { store, call } = await filledWorld()
  const send = (...lines: string[]) => Promise.all(lines.map((line) => call(...line.split(' '))))
  await eachSample(async ({ key }) => {
    await send(...['set', 'mset', 'apply', 'expired', 'range'].map((how) => `COPY ${key} ${how}/${key}`))
    await send(`SET set/${key} 1`, `MSET mset/${key} 1`, `APPLY DEL apply/${key}`, `EXPIRE expired/${key} 1`)
    await send(`COPY ${key} ${key} DB 4`, `RENAME ${key} moved`, 'MOVE moved 1')
    // The samples end in database 0, by way of other keys and spaces.
    await send('MULTI', 'SWAPDB 1 2', 'SELECT 2', `RENAME moved ${key}`, `MOVE ${key} 3`, 'SELECT 0', 'EXEC')
  })
  await send('DELRANGE range/ range0', 'SELECT 4', 'FLUSHDB', 'SELECT 0', 'SWAPDB 0 3')
  pass(1_000)
  const ids = await idsOfHeads(store)
  expect(ids).toHaveLength(types.length)
  await expect.poll(() => idsOfSubkeys(store.database), { interval: 10 }).toEqual(ids)
  await expectAll(call)
})
