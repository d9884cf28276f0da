// The table of features, fourth part: the library on the files of a server. keys.test.ts has the first part.
import { expect, test } from 'vitest'
import { type Database, open } from '../../../../lib/index.ts'
import { opened, served } from '../../start/support.ts'
import { callOf } from '../../support/decoding-client.ts'
import {
  add,
  eachSample,
  elementsIn,
  elementsOf,
  expectAt,
  fill,
  idOf,
  type Sample,
  sampleKeys,
  scoreOf,
  verbs
} from './support/samples.ts'
import { filledWorld } from './support/world.ts'

function handleOf(db: Database, { key, type }: Sample) {
  if (type === 'stream') return db.stream(key)
  return type === 'zset'
    ? db.sortedSet(key)
    : type === 'hash'
      ? db.hash(key)
      : type === 'set'
        ? db.set(key)
        : db.list(key)
}

/** The entries of a sample are delivered twice, and stay pending. */
async function addToStream(db: Database, key: string, members: readonly string[]): Promise<void> {
  const stream = db.stream(key)
  await Promise.all(members.map((f) => stream.add({ f }, { id: idOf(f) })))
  if (members.length === 1) return
  await stream.group('g').create()
  await stream.group('g').consumer('c').read({ limit: members.length })
  await stream.group('g').consumer('c').readPending({ limit: members.length })
}

function addTo(db: Database, { key, type, members }: Sample): Promise<unknown> {
  if (type === 'stream') return addToStream(db, key, members)
  if (type === 'hash') return db.hash(key).setMany(members.map((member) => [member, `of ${member}`] as const))
  if (type === 'zset') return db.sortedSet(key).addMany(members.map((member) => [member, scoreOf(member)] as const))
  return type === 'set' ? db.set(key).addMany(members) : db.list(key).pushMany(members)
}

async function expectIn(db: Database, sample: Sample): Promise<void> {
  const all = await handleOf(db, sample).toArray()
  const reply = all.map((one) =>
    typeof one === 'object' && 'id' in one ? [one.id, ...Object.entries(one.fields)] : one
  )
  expect(elementsIn(sample.type, reply)).toEqual(elementsOf(sample))
}

const grown = (sample: Sample, ...more: string[]): Sample => ({ ...sample, members: [...sample.members, ...more] })

test('serve({ db }): each side reads and changes what the other wrote, and clients hear of it', async () => {
  const db = await opened()
  const server = await served({ db, port: 0 })
  const call = await callOf(server.port as number)
  await Promise.all([call('HELLO', 3), call('CONFIG', 'SET', 'notify-keyspace-events', 'Khlszt')])
  await eachSample(async (sample) => {
    const { key, type } = sample
    await addTo(db, sample)
    await expectAt(call, sample)
    await call(...add(sample))
    await expectIn(db, grown(sample, 'm900'))

    const channel = `__keyspace@0__:${key}`
    await Promise.all([
      call('CLIENT', 'TRACKING', 'on'),
      call('SUBSCRIBE', channel),
      call('WATCH', key),
      call('TYPE', key)
    ])
    await addTo(db, { ...sample, members: ['m901'] })
    expect((await Promise.all([call('MULTI'), call('DEL', key), call('EXEC')]))[2]).toBe(null)
    expect(call.pushes.splice(0).map(String).sort()).toEqual([
      `invalidate,${key}`,
      `message,${channel},${type === 'stream' ? 'x' : verbs[type].letter}change`
    ])
    await Promise.all([
      call('CLIENT', 'TRACKING', 'off'),
      call('UNSUBSCRIBE'),
      expectAt(call, grown(sample, 'm900', 'm901'))
    ])

    await handleOf(db, sample).clear()
    expect(await call('EXISTS', key)).toBe(0)
    await fill(call, sample)
    await expectIn(db, sample)
  })
})

test('a read-only database beside the server has the collections of its last refresh, and no strings', async () => {
  const { call, store } = await filledWorld()
  await call('APPLY', 'SYNC', 'PUT', 'text', 1)
  await using reader = await open(store.database.path, { readOnly: true })
  await eachSample((sample) => call(...add(sample)))
  await call('APPLY', 'SYNC', 'PUT', 'text', 2)
  await eachSample(async (sample) => {
    await expectIn(reader, sample)
    await expect(reader.get(sample.key)).rejects.toMatchObject({ code: 'VARVE_WRONG_TYPE' })
    await expect(addTo(reader, sample)).rejects.toMatchObject({ code: 'VARVE_READ_ONLY' })
  })
  await reader.refresh()
  await eachSample((sample) => expectIn(reader, grown(sample, 'm900')))
  expect([await reader.iterator().all(), await reader.count()]).toEqual([[['text', '2']], 1])
  expect(await reader.keys({ collections: true }).all()).toEqual([...sampleKeys, 'text'].sort())
})
