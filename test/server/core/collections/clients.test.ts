// The table of features, second part: what a connection can do with collections. keys.test.ts has the first part.
import { expect, test } from 'vitest'
import { commands } from '../../../../server/core/commands/table.ts'
import { stopClock } from '../../../support/clock.ts'
import { type Call, outcomeOf, type Words } from '../../support/decoding-client.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { examplesOf, needsNoRoom } from './support/examples.ts'
import {
  add,
  count,
  eachSample,
  elementsIn,
  elementsOf,
  expectAll,
  expectAt,
  fill,
  pop,
  read,
  sampleKeys,
  sizeOf,
  types,
  verbs
} from './support/samples.ts'
import { expectNoOrphans, filledWorld } from './support/world.ts'

useCheapHashes()

const outcomesOf = async (call: Call, requests: readonly Words[]): Promise<string[]> =>
  (await Promise.all(requests.map((words) => call(...words)))).map(outcomeOf)

async function transact(call: Call, ...requests: Words[]): Promise<unknown> {
  return (await Promise.all([['MULTI'], ...requests, ['EXEC']].map((words) => call(...words)))).at(-1)
}

test.each([2, 3])('MULTI in RESP%i: commands see earlier ones, and an error stops no other', async (version) => {
  const world = await filledWorld()
  const { call } = world
  await call('HELLO', version)
  await eachSample(async (sample) => {
    const { key, type, members } = sample
    const replies = (await transact(
      call,
      add(sample),
      ['INCR', key],
      ['COPY', key, 'copy'],
      ['DEL', key],
      verbs[type].add(key, members),
      read(sample, 'copy'),
      ['DEL', 'copy']
    )) as unknown[]
    expect(replies.map(outcomeOf)).toEqual(['done', '-WRONGTYPE', 'done', 'done', 'done', 'done', 'done'])
    expect(elementsIn(type, replies[5])).toEqual(elementsOf({ type, members: [...members, 'm900'] }))
    await expectAt(call, sample)
  })
  await expectNoOrphans(world)
})

test('WATCH sees each change of a member, and no command that changes nothing', async () => {
  const { call, connect } = await filledWorld()
  const other = await connect()
  const isAborted = async (key: string, ...requests: Words[]): Promise<boolean> => {
    await call('WATCH', key)
    for (const words of requests) await other(...words)
    return (await transact(call, ['PING'])) === null
  }
  await eachSample(async (sample) => {
    const { key, type } = sample
    const absent = {
      hash: ['HDEL', key],
      list: ['LREM', key, 0],
      set: ['SREM', key],
      zset: ['ZREM', key],
      stream: ['XDEL', key]
    }[type]
    expect(await isAborted(key, read(sample), [...absent, '7-7'], ['COPY', key, 'copy', 'REPLACE'])).toBe(false)
    expect([await isAborted(key, add(sample)), await isAborted(key, pop(sample))]).toEqual([true, true])
    // The size stays the same.
    const update = {
      hash: ['HSET', key, 'm001', 1],
      list: ['LSET', key, 2, 1],
      zset: ['ZINCRBY', key, 1, 'm001'],
      stream: ['XACK', key, 'g', '2-0']
    }
    if (type !== 'set') expect(await isAborted(key, update[type])).toBe(true)
    expect(await isAborted('missing', verbs[type].add('missing', sample.members), ['DEL', 'missing'])).toBe(true)
  })
})

test('scripts and functions, short and long', async () => {
  const world = await filledWorld()
  const { call } = world
  const relay = 'return redis.call(unpack(ARGV))'
  const long = `for i = 1, 2000 do redis.call('exists', 'x') end ${relay}`
  const code = "#!lua name=l\nredis.register_function('relay', function(_, args) return redis.call(unpack(args)) end)"
  await call('FUNCTION', 'LOAD', code)
  await eachSample(async (sample) => {
    const { type, key } = sample
    expect(elementsIn(type, await call('EVAL_RO', relay, 0, ...read(sample)))).toEqual(elementsOf(sample))
    const inResp3 =
      "redis.setresp(3) local all = redis.call(unpack(ARGV)) return all.map and 'map' or all.set and 'set'"
    expect(await call('EVAL', inResp3, 0, ...read(sample))).toBe(
      { hash: 'map', set: 'set', list: null, zset: null, stream: null }[type]
    )
    expect(await call('EVAL_RO', relay, 0, ...pop(sample))).toMatch(/^-ERR Write commands are not allowed/)
    expect(await call('EVAL', relay, 0, 'GET', key)).toMatch(/^-WRONGTYPE/)
    await call('EVAL', sample.isLarge ? long : relay, 0, ...add(sample))
    await call('FCALL', 'relay', 0, ...add(sample, 'm901'))
    await expectAt(call, { ...sample, members: [...sample.members, 'm900', 'm901'] })
  })
  await expectNoOrphans(world)
})

test.each([2, 3])('client sessions in RESP%i: a repeated push or pop happens once', async (version) => {
  const { call, connect } = await filledWorld()
  const again = await connect()
  await Promise.all([call('HELLO', version), again('HELLO', version)])
  const id = (await call('VARVE.SESSION', 'OPEN')) as string
  let number = 0
  await eachSample(async (sample) => {
    const many = {
      hash: ['HDEL', 'm001', 'm002'],
      list: ['RPOP', 2],
      set: ['SPOP', 2],
      zset: ['ZPOPMAX', 2],
      stream: ['XDEL', '2-0', '3-0']
    }
    const [name, ...rest] = many[sample.type]
    const requests = [add(sample), pop(sample), [name as string, sample.key, ...rest]]
    for (const [i, words] of requests.entries()) {
      const once = ['VARVE.ONCE', id, ++number, number, ...words]
      const first = await call(...once)
      expect([outcomeOf((first as unknown[])[0]), await again(...once)]).toEqual(['done', first])
      expect(await call(...count(sample))).toBe(sizeOf(sample) + ([1, 0, -2][i] as number))
    }
  })
})

test('the roles of users that varve 0.2.0 has stored, and the categories, cover the commands', async () => {
  const users = await usersWith('ada', '~* +@read')
  const { call } = await filledWorld({ users })
  const requests = types.flatMap((type) => examplesOf(verbs[type].group, 'key'))
  const namesOf = (some: readonly Words[]) => some.map(([name]) => name as string)
  const allowedBy = async (...rules: string[]): Promise<string[]> => {
    await call('ACL', 'SETUSER', 'ada', '+@all', '-@read', ...rules)
    const replies = await Promise.all(requests.map((words) => call('ACL', 'DRYRUN', 'ada', ...words)))
    return namesOf(requests.filter((_, i) => replies[i] === 'OK'))
  }
  const changing =
    /SET|DEL|INCR|PUSH|POP|MOVE|INSERT|TRIM|ADD|STORE|^[LSZ]REM|^X(READ)?GROUP|XACK|CLAIM|EXPIRE(AT)?$|PERSIST|GETEX/
  expect(await allowedBy('+@read')).toEqual(namesOf(requests).filter((name) => !changing.test(name)))
  expect([await allowedBy('+@read', '+@write'), await allowedBy('+@string')]).toEqual([namesOf(requests), []])
  // A role without rules is all that a record of version 1 has.
  await allowedBy('+@read', '+@write')
  expect(users.get('ada')).toMatchObject({ role: 'write', rules: [] })
  for (const { group } of Object.values(verbs))
    expect(await allowedBy(`+@${group.replace('-', '')}`)).toEqual(namesOf(examplesOf(group, 'key')))
})

test('grants', async () => {
  const users = await usersWith('ada', '+@read +@write')
  const { call, connect } = await filledWorld({ users })
  const ada = await connect()
  await ada('AUTH', 'ada', 'ada')
  const grant = (...rules: string[]) => call('ACL', 'SETUSER', 'ada', 'resetkeys', '~own:*', ...rules)
  const [done, denied] = ['done', '-NOPERM']
  await eachSample(async (sample) => {
    const { key, type } = sample
    const all = examplesOf(verbs[type].group, key, 'own:stored')
    await grant()
    expect(new Set(await outcomesOf(ada, [...all, ['COPY', key, 'own:copy']]))).toEqual(new Set([denied]))
    expect(await ada('EVAL', 'return redis.call(unpack(ARGV))', 0, ...read(sample))).toMatch(/^-NOPERM/)
    expect(await ada('SCAN', 0, 'TYPE', type, 'MATCH', `${type}:*`)).toEqual(['0', []])
    await grant(`%R~${key}`)
    const isReading = ([name]: Words) =>
      /STORE$|XINFO/.test(`${name}`) || commands.get(`${name}`)?.flags.includes('read')
    expect(await outcomesOf(ada, all)).toEqual(all.map((words) => (isReading(words) ? done : denied)))
    expect(
      await outcomesOf(ada, [
        ['COPY', key, `own:${key}`],
        ['RENAME', key, 'own:moved'],
        ['DEL', key]
      ])
    ).toEqual([done, denied, denied])
    await expectAt(call, sample)
    await grant(`%W~${key}`)
    const requests = [add(sample), count(sample), read(sample), ['COPY', key, 'own:copy'], pop(sample)]
    // HDEL and XDEL return no stored value.
    expect(await outcomesOf(ada, requests)).toEqual([
      done,
      done,
      denied,
      denied,
      /^.DEL/.test(`${pop(sample)[0]}`) ? done : denied
    ])
  })
})

test('grants cover each key after numkeys, and each side of STORE and MOVE commands', async () => {
  const users = await usersWith('ada', '+@read +@write ~own:* %R~r:* %W~w:*')
  const { connect } = await filledWorld({ users })
  const ada = await connect()
  await ada('AUTH', 'ada', 'ada')
  // `?` is a key that is read, `!` one that is written, and `*` one that is both.
  const forms = `LMPOP 2 own:a * LEFT, ZMPOP 2 own:a * MIN, SINTERCARD 2 own:a ?, ZINTERCARD 2 own:a ? LIMIT 1,
    ZUNION 2 own:a ?, ZINTER 2 own:a ? WITHSCORES, ZDIFF 2 own:a ?, SUNION own:a ?, SINTER own:a ?, SDIFF own:a ?,
    ZUNIONSTORE own:a 2 own:b ?, ZINTERSTORE own:a 2 own:b ?, ZDIFFSTORE own:a 2 own:b ?, ZRANGESTORE own:a ? 0 -1,
    SUNIONSTORE own:a own:b ?, SINTERSTORE own:a own:b ?, SDIFFSTORE own:a own:b ?, ZUNIONSTORE ! 1 own:a,
    ZINTERSTORE ! 1 own:a, ZDIFFSTORE ! 1 own:a, ZRANGESTORE ! own:a 0 -1, SUNIONSTORE ! own:a, SINTERSTORE ! own:a,
    SDIFFSTORE ! own:a, SMOVE * own:a m, SMOVE own:a ! m, LMOVE * own:a LEFT LEFT, LMOVE own:a ! LEFT LEFT,
    RPOPLPUSH * own:a, RPOPLPUSH own:a !`
  const keys = ['own:k', 'r:k', 'w:k', 'other']
  for (const form of forms.split(/,\s+/)) {
    const outcomes = await outcomesOf(
      ada,
      keys.map((key) => form.replace(/[?!*]/, key).split(' '))
    )
    const allowed = ['own:k', ...(form.includes('?') ? ['r:k'] : form.includes('!') ? ['w:k'] : [])]
    expect(outcomes, form).toEqual(keys.map((key) => (allowed.includes(key) ? 'done' : '-NOPERM')))
  }
})

test('over maxmemory, nothing is added, and pops and deletes go on', async () => {
  const { call } = await filledWorld()
  await call('CONFIG', 'SET', 'maxmemory', 1)
  await eachSample(async (sample) => {
    const { key, type } = sample
    expect(await outcomesOf(call, [add(sample), ['COPY', key, 'copy'], pop(sample)])).toEqual(['-OOM', '-OOM', 'done'])
    expect(await call(...count(sample))).toBe(sizeOf(sample) - 1)
    const removals = examplesOf(verbs[type].group, key).filter(needsNoRoom)
    expect(new Set(await outcomesOf(call, [...removals, ['DEL', key]]))).toEqual(new Set(['done']))
  })
  expect(await call('DBSIZE')).toBe(0)
})

test('tracking invalidates the key of a collection when a member changes, and when it expires', async () => {
  const pass = stopClock()
  const { call, connect } = await filledWorld()
  // These times exist before any client tracks.
  await eachSample(({ key }) => call('EXPIRE', key, 1))
  const reader = await connect()
  await Promise.all([reader('HELLO', 3), reader('CLIENT', 'TRACKING', 'on')])
  const invalidated = () => reader.pushes.splice(0).flatMap((push) => (push as [string, string[]])[1])
  await expectAll(reader)
  pass(2_000)
  await expect.poll(() => reader.pushes.flat(2), { interval: 5 }).toEqual(expect.arrayContaining(sampleKeys))
  expect(invalidated().sort()).toEqual(sampleKeys.toSorted())
  await eachSample(async (sample) => {
    await fill(call, sample)
    for (const words of [add(sample), pop(sample), ['DEL', sample.key]]) {
      await reader(...count(sample))
      await call(...words)
      await reader('PING')
      expect(invalidated()).toEqual([sample.key])
    }
  })
})

test('notifications', async () => {
  const pass = stopClock()
  const { call, connect } = await filledWorld()
  const subscriber = await connect()
  await Promise.all([subscriber('HELLO', 3), subscriber('PSUBSCRIBE', '__keyspace@*')])
  const events = async (): Promise<string[]> => {
    await subscriber('PING')
    return subscriber.pushes
      .splice(0)
      .map((push) => (push as string[]).slice(2).join(' ').replace('__keyspace@0__:', ''))
  }
  await eachSample(async (sample) => {
    const { key, type, members } = sample
    const {
      letter,
      events: [added, popped]
    } = verbs[type]
    await call('CONFIG', 'SET', 'notify-keyspace-events', `K${'hlszt$'.replace(letter, '')}`)
    await call(...add(sample))
    expect(await events()).toEqual([])
    await call('CONFIG', 'SET', 'notify-keyspace-events', `K${letter}gn`)
    const requests = [pop(sample), ['RENAME', key, 'moved'], ['DEL', 'moved'], verbs[type].add(key, members)]
    await outcomesOf(
      call,
      [...requests, verbs[type].add('one', ['m000']), verbs[type].pop('one'), ['DEL', 'one']].slice(
        0,
        type === 'stream' ? undefined : -1
      )
    )
    expect(await events()).toEqual([
      ...[`${key} ${popped}`, 'moved new', `${key} rename_from`, 'moved rename_to', 'moved del'],
      ...[`${key} new`, `${key} ${type === 'stream' ? 'xchange' : added}`, 'one new', `one ${added}`, `one ${popped}`],
      'one del'
    ])
    await Promise.all([call('CONFIG', 'SET', 'notify-keyspace-events', ''), call('EXPIRE', key, 1)])
  })
  await call('CONFIG', 'SET', 'notify-keyspace-events', 'Kx')
  pass(2_000)
  await expect.poll(() => subscriber.pushes.length, { interval: 5 }).toBe(sampleKeys.length)
  expect((await events()).sort()).toEqual(sampleKeys.map((key) => `${key} expired`).sort())
})
