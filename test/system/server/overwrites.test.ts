// The events `overwritten` and `type_changed` of each way to replace a value, compared with Redis 8.8.
import { expect, test } from 'vitest'
import { RawClient, requestOf } from '../../server/support/raw-client.ts'
import { databaseStore, served } from '../../server/support/served.ts'
import { redis8 } from '../redis/support/products.ts'
import { eventsOf } from './collection-rounds.ts'

const members = Array.from({ length: 600 }, (_, i) => `m${i}`).join(' ')
const sources = `SET s v; SETBIT paged 2000000 1; SADD small a; SADD large ${members}`
const formerValues = ['DEL k', 'SET k 1', 'SETBIT k 2000000 1', 'SADD k a']
const writes = [
  'SET k v; SET k v GET; SET k v NX; SET k v KEEPTTL; SET k w IFEQ v',
  'SETEX k 1000 v; GETSET k v; SETNX k v',
  'MSET k v s v k w; MSETEX 2 k v s v EX 1000',
  'INCR k; APPEND k 1; SETRANGE k 0 1; EXPIRE k 1000',
  'MULTI; SET k v; DEL k; SET k v; SET k w; EXEC',
  'MULTI; SADD k b; SUNIONSTORE k small; SADD k c; SET k v; EXEC',
  "EVAL redis.call('set','k',1)redis.call('set','k',2) 0",
  'BITOP OR k s; BITOP OR k paged; BITOP OR k absent',
  'SUNIONSTORE k large; ZUNIONSTORE k 1 large; SORT large ALPHA STORE k; SINTERSTORE k absent',
  'COPY large k REPLACE; COPY paged k REPLACE; COPY s k DB 1 REPLACE; COPY small k DB 1 REPLACE',
  'COPY large other; RENAME other k; RENAME k k'
]

test.runIf(redis8.isThere()).each(['Koc', 'KA'])('the events of the classes %s are those of Redis', async (classes) => {
  await using redis = await redis8.start()
  const [theirs, ours] = await Promise.all(
    [redis.port, (await served({ store: await databaseStore() })).address.port].map(async (port) => {
      using writer = await RawClient.connect({ port })
      using listener = await RawClient.connect({ port })
      const send = (lines: string) => writer.ask(lines.split('; ').map((line) => requestOf(...line.split(' '))))
      await send(`${sources}; CONFIG SET notify-keyspace-events ${classes}`)
      await listener.ask([requestOf('PSUBSCRIBE', '*')])
      const events: Record<string, unknown> = {}
      for (const lines of formerValues.flatMap((former) => writes.map((write) => `DEL k; ${former}; ${write}`))) {
        await send(lines)
        events[lines] = await eventsOf(writer, listener)
      }
      return events
    })
  )
  expect(JSON.stringify(theirs).includes('type_changed')).toBe(classes === 'Koc')
  expect(ours).toEqual(theirs)
})
