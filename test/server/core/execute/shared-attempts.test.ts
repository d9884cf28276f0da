// The jobs of several clients run in one attempt. Nothing but their speed may show it.
import { afterEach, expect, test, vi } from 'vitest'
import { CacheMiss } from '../../../../lib/base/source.ts'
import { Collection } from '../../../../lib/collections/structures/collection.ts'
import { encodeResp } from '../../../../server/base/protocol/resp-encoder.ts'
import { Caller } from '../../../../server/core/commands/base/caller.ts'
import { admit } from '../../../../server/core/execute/admit.ts'
import { CommandCollections } from '../../../../server/core/execute/collections.ts'
import { dispatchAll } from '../../../../server/core/execute/dispatch.ts'
import { OpenCollections } from '../../../../server/core/execute/open-collections.ts'
import { DatabaseWrites } from '../../../../server/core/store/database-writes.ts'
import { StoreError } from '../../../../server/core/store/store.ts'
import { seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { connectTo } from '../../support/ask.ts'
import { databaseStore, served } from '../../support/served.ts'

afterEach(() => void vi.restoreAllMocks())

/** Each call of `send` is the pipeline of a new client. Calls of one turn of the event loop share a batch. */
async function start() {
  const { view, address } = await served({ store: await databaseStore() })
  const send = async (lines: readonly string[], database = 0): Promise<string[]> => {
    const caller = Caller.detached(view, view.users.guest)
    caller.database = database
    const requests = lines.map((line) => {
      const [name = '', ...words] = line.split(' ')
      return admit({ name, args: words.map((word) => Buffer.from(word)) }, caller, 'resp')
    })
    const replies = await dispatchAll(requests, caller)
    return replies.map((reply) =>
      String(encodeResp([reply], 2))
        .trim()
        .replaceAll('\r\n', ' ')
    )
  }
  await send(['RPUSH l a'])
  return { send, address }
}

const times = <Item>(count: number, itemOf: (i: number) => Item) => Array.from({ length: count }, (_, i) => itemOf(i))

test('clients share one save, and each gets its own replies', async () => {
  const { send } = await start()
  const saves = vi.spyOn(Collection.prototype, 'save')
  const replies = await Promise.all([send(['RPUSH l b', 'RPUSH l c']), send(['LPOP l x']), send(['LPOP l', 'RPOP l'])])
  expect(replies).toEqual([[':2', ':3'], [expect.stringMatching(/^-ERR/)], ['$1 a', '$1 c']])
  expect(saves).toHaveBeenCalledTimes(1)
})

test('each client writes to its own database', async () => {
  const { send } = await start()
  const replies = await Promise.all([0, 1, 1, 0].map((database) => send(['RPUSH l b'], database)))
  expect(replies.flat()).toEqual([':2', ':1', ':2', ':3'])
})

test('a request that fails leaves those of the other clients alone', async () => {
  const { send } = await start()
  const { putHead } = CommandCollections.prototype
  vi.spyOn(CommandCollections.prototype, 'putHead').mockImplementation(function (this: CommandCollections, ...args) {
    if (Buffer.from(args[1]).includes('refused')) throw new StoreError('TOO_LARGE', 'no room')
    putHead.apply(this, args)
  })
  const replies = await Promise.all(['refused', 'b', 'refused', 'c'].map((value) => send([`RPUSH l ${value}`])))
  expect(replies.flat().map((reply) => reply.slice(0, 2))).toEqual(['-T', ':2', '-T', ':3'])
  expect(await send(['LRANGE l 0 -1'])).toEqual(['*3 $1 a $1 b $1 c'])
})

test('all jobs of an attempt fail with their batch, also if the first one has filled it', async () => {
  const { send } = await start()
  vi.spyOn(DatabaseWrites.prototype, 'roomBytes').mockReturnValue(1)
  vi.spyOn(DatabaseWrites.prototype, 'decide').mockImplementationOnce(async function (this: DatabaseWrites, run) {
    run(this.databases.source(false))
    throw new StoreError('TOO_LARGE', 'no room')
  })
  const replies = await Promise.all(times(3, () => send(['RPUSH l b', 'RPUSH l c'])))
  expect(replies.flat().map((reply) => reply[0])).toEqual(times(6, () => '-'))
  expect(await send(['LLEN l'])).toEqual([':1'])
})

test('a waiter gets its element before the next client', async () => {
  const { send, address } = await start()
  const [ask, waiter] = [await connectTo(address), await connectTo(address)]
  const popped = waiter('BLPOP q 0')
  await expect.poll(() => ask('INFO clients'), { interval: 1 }).toContain('blocked_clients:1')
  expect(await Promise.all([send(['RPUSH q a']), send(['LPOP q'])])).toEqual([[':1'], ['$-1']])
  expect(await popped).toBe('*2 $1 q $1 a')
})

test.each([0, 40])('each request of many clients takes effect once; a read in %i needs the disk', async (cold) => {
  const { send } = await start()
  const { below } = drawsOf(randomOf(seedOf('joined jobs')))
  const { getSubkey } = CommandCollections.prototype
  const reads = vi.spyOn(CommandCollections.prototype, 'getSubkey')
  reads.mockImplementation(function (this: CommandCollections, ...args) {
    if (cold > 0 && below(cold) === 0) throw new CacheMiss(async () => {})
    return getSubkey.apply(this, args)
  })
  const long = (i: number) => String(i).padStart(100, '0')
  const scores = new Map<string, number>()
  const pushed: string[] = []
  const client = async (id: number) => {
    for (let round = 0; round < 6; round++) {
      const changes = times(8, () => ({ member: long(below(500)), by: below(1_000) }))
      for (const { member, by } of changes) scores.set(member, (scores.get(member) ?? 0) + by)
      await send(changes.map(({ member, by }) => `ZINCRBY z ${by} ${member}`))
      const values = times(8, (i) => long(1_000 * id + 10 * round + i))
      const lengths = await send(values.map((value) => `RPUSH q ${value}`))
      for (const [i, length] of lengths.entries()) pushed[Number(length.slice(1)) - 1] = values[i] as string
    }
  }
  await Promise.all(times(20, client))
  reads.mockRestore()
  const ordered = [...scores].sort(([a, one], [b, other]) => one - other || (a < b ? -1 : 1))
  expect(await send(ordered.map(([member]) => `ZRANK z ${member}`))).toEqual(ordered.map((_, rank) => `:${rank}`))
  expect(await send(['LRANGE q 0 -1'])).toEqual([`*960 ${pushed.map((value) => `$100 ${value}`).join(' ')}`])
})

test.each([1, 5, 1_000])('each request gets a reply if saves fail up to %i times for an unknown cause', async (max) => {
  const { send } = await start()
  const { saveAll } = OpenCollections.prototype
  let failures = 0
  vi.spyOn(OpenCollections.prototype, 'saveAll').mockImplementation(function (this: OpenCollections) {
    if (failures++ < max) throw new StoreError('TOO_LARGE', 'no room')
    saveAll.call(this)
  })
  const replies = (await Promise.all([send(['RPUSH l b', 'RPUSH l c']), send(['RPUSH l d'])])).flat()
  expect(failures).toBeLessThan(100)
  vi.restoreAllMocks()
  expect(await send(['LLEN l'])).toEqual([`:${1 + replies.filter((reply) => reply.startsWith(':')).length}`])
})
