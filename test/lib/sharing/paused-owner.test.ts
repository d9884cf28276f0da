// Feeds, waits and queries of a shared database whose owner pauses for longer than ownerTimeoutMs.
import { expect, test, vi } from 'vitest'
import { timers } from '../../../lib/base/timers.ts'
import { scratch } from '../../support/directory.ts'
import { hurry } from '../support/hurry.ts'
import { codeOf, inThread, join, pair } from '../support/sharers.ts'

const endless = { waitMs: Number.POSITIVE_INFINITY }
const hourMs = 3_600_000

async function besideThread() {
  const path = scratch()
  const [thread, db] = [await inThread(path), await join(path)]
  const passTimeout = async (): Promise<void> => {
    const calm = hurry()
    expect(await codeOf(() => db.flush())).toBe('VARVE_OWNER_TIMEOUT')
    calm()
  }
  return { thread, db, passTimeout }
}

function skipHour() {
  const { monotonicMs } = timers
  return vi.spyOn(timers, 'monotonicMs').mockImplementation(() => monotonicMs() + hourMs)
}

test.each([
  ['resume', ['before', 'early', 'late']],
  ['kill', ['before', 'late']]
] as const)('after %s, calls go on that began before or in the pause', async (end, names) => {
  const { thread, db, passTimeout } = await besideThread()
  const stream = db.stream('events')
  const users = db.space<string, { age: number }>('users', { valueEncoding: 'json' })
  await Promise.all([users.put('ada', { age: 36 }), ...names.map((name) => stream.group(name).create())])
  const begin = (name: string) =>
    Promise.all([
      db.changes({ prefix: 'key' }).next(),
      users.changes({ since: 'start', follow: false }).next(),
      stream.follow({ after: '0' }).next(),
      stream.group(name).consumer('worker').follow().next(),
      db.list(name).shift(endless),
      users.withIndexes({ [name]: 'age' }).count({ where: { [name]: 36 } })
    ])
  const calls = [begin('before')]
  await users.index('before').ready
  await db.put('n', '1')
  await thread.hang()
  if (end === 'resume') calls.push(begin('early'))
  await passTimeout()
  calls.push(begin('late'))
  await passTimeout()
  await passTimeout()
  expect(await db.get('n')).toBe('1')
  await thread[end]()
  await Promise.all([db.put('key', ''), stream.add({ n: '1' }), ...names.map((name) => db.list(name).push('job'))])
  const entry = { value: { fields: { n: '1' } } }
  for (const call of calls) expect(await call).toMatchObject([{ key: 'key' }, { key: 'ada' }, entry, entry, 'job', 1])
})

test('waits end in the pause at their time, their signal and close', async () => {
  const { thread, db, passTimeout } = await besideThread()
  const [jobs, stream, ending] = [db.list('jobs'), db.stream('events'), new AbortController()]
  const options = { ...endless, signal: ending.signal }
  const timed = jobs.shift({ waitMs: hourMs })
  const aborted = [codeOf(() => jobs.shift(options)), codeOf(() => stream.read(options))]
  await db.put('n', '1')
  await thread.hang()
  expect([await stream.read({ waitMs: 1 }), await db.get('n')]).toEqual([[], '1'])
  using _ = skipHour()
  await passTimeout()
  expect([await timed, await jobs.shift({ waitMs: 1 })]).toEqual([undefined, undefined])
  aborted.push(codeOf(() => jobs.shift(options)))
  ending.abort()
  expect(await Promise.all(aborted)).toEqual(['VARVE_OUTCOME_UNKNOWN', 'VARVE_ABORTED', 'VARVE_ABORTED'])
  const closed = [codeOf(() => jobs.shift(endless)), codeOf(() => db.changes().next())]
  await db.close()
  expect(await Promise.all(closed)).toEqual(['VARVE_CLOSED', 'VARVE_CLOSED'])
})

test('an owner does not serve a wait whose time ran out in its pause', async () => {
  const { owner, db } = await pair()
  await owner.list('other').push('job')
  const timed = db.list('jobs').shift({ waitMs: hourMs })
  await db.put('n', '1')
  using _ = skipHour()
  const jobs = owner.list('jobs')
  expect(await Promise.all([jobs.push('job'), jobs.shift(), timed])).toEqual([1, 'job', undefined])
})
