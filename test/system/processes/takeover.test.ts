// What the processes of a shared database see when one of them is stopped or killed.
import { readdirSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { failureOf } from '../../lib/support/databases.ts'
import { scratch } from '../../support/directory.ts'
import { isWindows, skipUnless } from '../../support/skip.ts'
import { runNode } from '../../support/varve.ts'
import { Peer, patient } from './support/peers.ts'

test('a read sees each write that has resolved in another process, through flushes and a takeover', async () => {
  const [path, options] = [scratch(), { memtableBytes: 32 << 10 }]
  const [owner, other] = [await Peer.open(path, options), await Peer.open(path, options)]
  await using db = await open(path, { ...patient, ...options })
  for (let i = 0; i < 200; i++) {
    if (i === 100) await owner.kill().then(() => other.outlive(owner))
    const value = `${i}`.padEnd(1000)
    await (i < 100 && i % 2 === 0 ? owner : other).run((own, _, given) => own.put('key', given), value)
    const reads = [() => db.getSync('key'), () => db.get('key'), () => db.values().all()]
    expect(String(await reads[i % 3]?.())).toBe(value)
  }
})

test('indexes, feeds, waits and snapshots continue after the owner is killed', async () => {
  const path = scratch()
  const [owner, ...others] = [await Peer.open(path), await Peer.open(path), await Peer.open(path)]
  for (const peer of [owner, ...others]) {
    await peer.run(async (db) => {
      const users = db.space<string, { email: string }>('users', { valueEncoding: 'json' })
      const indexed = users.withIndexes({ email: { on: 'email', unique: true }, size: (user) => user.email.length })
      await Promise.all([indexed.index('email').ready, indexed.index('size').ready])
    })
  }
  await owner.run((db) => db.space('users').put('ada', '{"email":"ada"}'))
  for (const peer of others) {
    await peer.run(async (db, kept) => {
      kept['feed'] = db.space('users').changes()
      kept['keys'] = db.space('users').keys()
      kept['job'] = db.list('jobs').shift({ waitMs: Number.POSITIVE_INFINITY })
      await db.put('waits', 'yes')
    })
  }
  await owner.run((db) => db.space('users').put('bob', '{"email":"bob"}'))
  await owner.kill()
  await using db = await open(path, patient)
  await db.space('users').put('eve', '{"email":"eve"}')
  expect((await failureOf(() => db.space('users').put('twin', '{"email":"ada"}'))).code).toBe('VARVE_DUPLICATE_KEY')
  await db.compact()
  await Promise.all(['a', 'b'].map((job) => db.list('jobs').push(job)))
  expect((await Promise.all(others.map((peer) => peer.run((_, kept) => kept['job'])))).sort()).toEqual(['a', 'b'])
  for (const peer of others) {
    const seen = await peer.run(async (own, kept) => {
      const feed = kept['feed'] as { next(): Promise<{ key: string }> }
      const users = own.space<string, { email: string }>('users', { valueEncoding: 'json' })
      return {
        changes: [(await feed.next()).key, (await feed.next()).key],
        keys: await (kept['keys'] as { all(): Promise<string[]> }).all(),
        indexed: await users.withIndexes({ size: (user) => user.email.length }).count({ where: { size: 3 } })
      }
    })
    expect(seen).toEqual({ changes: ['bob', 'eve'], keys: ['ada'], indexed: 3 })
  }
})

test('a script ends without close, as the owner and beside one', async () => {
  const path = scratch()
  const code = `require('varve').open(process.argv[1], { shared: true }).then((db) => db.increment('runs')).then(String).then(console.log)`
  expect(await runNode(['-e', code, path])).toEqual({ code: 0, stdout: '1\n', stderr: '' })
  expect(readdirSync(path)).not.toContain('SOCKET')
  await using _owner = await open(path, patient)
  expect(await runNode(['-e', code, path])).toEqual({ code: 0, stdout: '2\n', stderr: '' })
})

test('short runs that start together all succeed', async () => {
  const path = scratch()
  const code = `require('varve').open(process.argv[1], ${JSON.stringify(patient)}).then(async (db) => {
    console.log(String(await db.increment('runs')))
    await db.close()
  })`
  const runs = await Promise.all(Array.from({ length: 12 }, () => runNode(['-e', code, path])))
  const sums = runs.map(({ stdout, stderr }) => stderr || Number(stdout))
  expect(new Set(sums)).toEqual(new Set(runs.map((_, i) => i + 1)))
})

test('each owner continues the archive, and several processes start from it at once', async () => {
  const path = join(scratch(), 'data')
  const options = { archive: { url: pathToFileURL(scratch()).href, restoreIfMissing: true } }
  const [owner, ...others] = [
    await Peer.open(path, options),
    await Peer.open(path, options),
    await Peer.open(path, options)
  ]
  for (const peer of others) await peer.run((db) => db.increment('count').then(() => db.flushArchive()))
  await owner.run((db) => db.increment('count'))
  await owner.kill()
  for (const peer of others) {
    await peer.outlive(owner)
    await peer.run((db) => db.increment('count').then(() => db.flushArchive()))
  }
  await Promise.all(others.map((peer) => peer.kill()))
  rmSync(path, { recursive: true })
  const restarted = await Promise.all([1, 2, 3].map(() => Peer.open(path, options)))
  expect((await Promise.all(restarted.map((peer) => peer.run((db) => db.increment('count'))))).sort()).toEqual([
    6, 7, 8
  ])
})

describe.runIf(skipUnless('Unix sockets', !isWindows, 'Windows has no SIGSTOP'))('a stopped process', () => {
  test('stays the owner: writes fail, reads go on, and all recover when it continues', async () => {
    const path = scratch()
    const owner = await Peer.open(path)
    await owner.run((db) => db.increment('count'))
    const hasty = { shared: true, ownerTimeoutMs: 200 }
    await using db = await open(path, hasty)
    await untilAnswered(() => db.drain())
    owner.child.kill('SIGSTOP')
    const { code, message } = await failureOf(() => db.increment('count'))
    expect([code, message]).toEqual(['VARVE_OUTCOME_UNKNOWN', expect.stringContaining(`${owner.child.pid}`)])
    expect((await failureOf(() => db.put('refused', ''))).code).toBe('VARVE_OWNER_TIMEOUT')
    expect([await db.get('count'), db.stats().shared?.isOwner]).toEqual(['1', false])
    owner.child.kill('SIGCONT')
    await untilAnswered(() => db.put('later', ''))
    expect(await db.getMany(['count', 'refused', 'later'])).toEqual([expect.stringMatching(/^[12]$/), undefined, ''])
  })

  test.each(['db.close()', 'undefined'])('lets a script read, and end after %s', async (end) => {
    const path = scratch()
    const owner = await Peer.open(path)
    await owner.run(async (db) => {
      await db.space('tasks').index('size', (value) => value.length, { version: 1 }).ready
      await db.space('tasks').put('first', 'buy milk')
    })
    owner.child.kill('SIGSTOP')
    const code = `require('varve').open(process.argv[1], ${JSON.stringify(patient)}).then(async (db) => {
      await db.space('pages', { maxBytes: 1 << 20, compression: 'none' }).get('none')
      const index = db.space('tasks').index('size', (value) => value.length, { version: 1 })
      console.log(await db.space('tasks').get('first'), await index.count({ eq: 8 }), db.stats().shared.ownerPid)
      await ${end}
    })`
    expect(await runNode(['-e', code, path])).toMatchObject({
      code: 0,
      stderr: '',
      stdout: `buy milk 1 ${owner.child.pid}\n`
    })
  })

  test('lets concurrent calls of decide time out together', async () => {
    const path = scratch()
    const owner = await Peer.open(path)
    await using db = await open(path, { shared: true, ownerTimeoutMs: 200 })
    await untilAnswered(() => db.drain())
    owner.child.kill('SIGSTOP')
    let runs = 0
    const decide = (key: string) =>
      failureOf(() => db.decide([key], () => ({ result: runs++, operations: [{ type: 'put', key, value: '' }] })))
    // Up to 128 calls share a trip to the owner.
    const failures = await Promise.all(Array.from({ length: 50 * 128 }, (_, i) => decide(`key${i}`)))
    owner.child.kill('SIGCONT')
    expect([failures.at(-1)?.code, runs < 10 * 128]).toEqual(['VARVE_OWNER_TIMEOUT', true])
  })

  test('holds up neither the writes nor the closing of the owner, and catches up', async () => {
    const options = { memtableBytes: 64 << 10 }
    await using db = await open(scratch(), { ...patient, ...options })
    const other = await Peer.open(db.path, options)
    const fill = async (prefix: string) => {
      other.child.kill('SIGSTOP')
      for (let i = 0; i < 1000; i++) await db.put(`${prefix}${i}`, 'v'.repeat(1000))
      await db.compact()
    }
    const read = (key: string) => {
      const reading = other.run(async (own, _, last) => [own.getSync(last)?.length, await own.count()], key)
      other.child.kill('SIGCONT')
      return reading
    }
    await fill('a')
    expect(await read('a999')).toEqual([1000, 1000])
    await fill('b')
    await db.close()
    expect(await read('b999')).toEqual([1000, 2000])
    expect(await other.run((own) => own.increment('count'))).toBe(1)
  })
})

/** On a busy machine, an owner that runs may miss a short time limit, too. */
async function untilAnswered<Result>(call: () => Promise<Result>): Promise<Result> {
  for (;;) {
    try {
      return await call()
    } catch (error) {
      expect(error).toMatchObject({ code: expect.stringMatching(/OWNER_TIMEOUT|OUTCOME_UNKNOWN/) })
      await new Promise((resolve) => setTimeout(resolve, 5))
    }
  }
}
