// Release 0.3.0 beside eviction, expiring fields and remote indexes: what it refuses, and upgrades from it.
import { execFileSync, fork } from 'node:child_process'
import { randomBytes } from 'node:crypto'
import { once } from 'node:events'
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, onTestFinished, test } from 'vitest'
import { newestClusterVersion } from '../../../lib/base/features.ts'
import { open, restore, verify } from '../../../lib/index.ts'
import { Client } from '../../../server/client/index.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { program } from '../../support/varve.ts'
import { ClusterProcesses, type Node } from '../cluster/support/nodes.ts'
import { expectAll, writeKeys } from '../cluster/support/written-keys.ts'
import { built } from '../released/support/builds.ts'
import { formatOf } from '../released/support/collections.ts'
import { commandLineOf, hashesOf, lead, say } from '../released/support/members.ts'
import { needsEtcd, ShardProcesses } from '../shards/support/shards.ts'

const { program: released, library } = await built('0.3.0')
const patiently = { timeout: 120_000, interval: 100 }
const later = 4_000_000_000_000

const old = commandLineOf(released)

const finalize = ({ port }: Node) => varve(['cluster', 'upgrade', 'finalize', '--port', String(port)])

/** An old process shares the directory. The function returns the fields of the hash `h`, or the code of its error. */
async function shareWithOld(path: string): Promise<() => Promise<unknown>> {
  const script = join(scratch(), 'old.mjs')
  writeFileSync(
    script,
    `import { open } from '${library}'
    const db = await open(process.argv[2], { shared: true })
    process.on('message', async () => process.send(await db.hash('h').toArray().then(String, (error) => error.code)))
    process.send('open')`
  )
  const child = fork(script, [path], { execArgv: [] })
  onTestFinished(() => void child.kill('SIGKILL'))
  const ended = once(child, 'exit').then(() => ['ended'])
  const answer = async (): Promise<unknown> => (await Promise.race([once(child, 'message'), ended]))[0]
  expect(await answer()).toBe('open')
  return async () => child.send('read') && answer()
}

describe('0.3.0', () => {
  test('maintains an index by field, and refuses the directory and its archive with an index of hashes', async () => {
    const [directory, url] = [scratch(), pathToFileURL(scratch()).href]
    const declare = async (hashes: boolean): Promise<void> => {
      await using db = await open<string, unknown>(directory, {
        valueEncoding: 'json',
        ...(hashes && { archive: { url } })
      })
      await db.index('n', 'n', { hashes }).ready
      if (hashes) await db.flushArchive()
    }
    await declare(false)
    const script = `import { open } from '${library}'
      const db = await open(process.argv[1], { valueEncoding: 'json' })
      await db.index('n', 'n', { onProgress: () => process.exit(1) }).ready
      await db.put('a', { n: 1 })
      await db.close()`
    execFileSync(process.execPath, ['--input-type=module', '-e', script, directory])
    expect((await verify(directory)).indexes).toMatchObject([{ name: 'n', ok: true }])
    await declare(true)
    expect(await old('compact', directory)).toMatch(/^[1-9].*format 4/s)
    expect(await old('restore', url, scratch())).toMatch(/^[1-9].*format/s)
  })

  test('refuses a directory, its backup and its archive only once a field has an expiry', async () => {
    const [directory, backups, restored, url] = [scratch(), scratch(), scratch(), pathToFileURL(scratch()).href]
    const write = async (options: { expiresAt?: number }): Promise<void> => {
      await using db = await open(directory, { archive: { url } })
      await db.space('pages', { maxBytes: 2 ** 20 }).put('page', 'text')
      await db.hash('h').set('f', 'v', options)
      await db.flushArchive()
      await db.backup(backups)
    }
    const uses = () => [
      ['compact', directory],
      ['restore', backups, scratch()],
      ['restore', url, scratch()]
    ]
    await write({})
    for (const args of uses()) expect(await old(...args)).toMatch(/^0 /)
    await write({ expiresAt: later })
    const before = hashesOf({ directory })
    for (const args of [...uses(), ['repair', directory]])
      expect(await old(...args)).toMatch(/^[1-9] .*(has format 4|archive has format 2)/s)
    expect(hashesOf({ directory })).toEqual(before)
    await restore(url, restored)
    expect(await old('compact', restored)).toContain('has format 4')
  })

  test('refuses an expiry as the owner of a shared directory', async () => {
    const path = scratch()
    const read = await shareWithOld(path)
    await using db = await open(path, { shared: true })
    await db.hash('h').set('f', 'v')
    await expect(db.hash('h').set('f', 'w', { expiresAt: later })).rejects.toThrow('Upgrade varve there')
    expect(await read()).toBe('f,v')
  })

  test('stops reading beside an owner that has given a field an expiry', async () => {
    await using db = await open(scratch(), { shared: true })
    await db.hash('h').set('f', 'v')
    const read = await shareWithOld(db.path)
    expect(await read()).toBe('f,v')
    await db.hash('h').touch('f', { expiresAt: later })
    expect([await read(), await read()]).toEqual(['VARVE_UNSUPPORTED', 'VARVE_UNSUPPORTED'])
  })

  test('is upgraded member by member under load, and both features wait for finalize', async () => {
    await using cluster = await ClusterProcesses.start({ program: released })
    const [first, second, third] = cluster.nodes as [Node, Node, Node]
    const [keys, ending] = [[] as string[], new AbortController()]
    const writing = writeKeys(cluster.nodes, keys, ending.signal)
    const more = () => expect.poll(() => keys.length, patiently).toBeGreaterThan(keys.length + 30)
    const roll = async (node: Node, to: string): Promise<void> => {
      expect(await cluster.end(node, 'SIGTERM')).toBe(0)
      await cluster.restart(node, to)
      await more()
    }
    const pages = Array.from({ length: 20 }, (_, i) => `page${i}`)
    const pageCount = async (node: Node) => Number(await say(node, `EXISTS ${pages.join(' ')}`))
    const expire = `HPEXPIREAT h ${later} FIELDS 1 a`
    const evict = 'CONFIG SET maxmemory-policy volatile-lru'
    try {
      await say(first, 'HSET h a 1 b 2 c 3')
      for (const page of pages) await say(first, `SET ${page} ${randomBytes(200_000).toString('hex')} EX 86400`)
      for (const node of cluster.nodes) {
        await roll(node, program)
        // Under a leader of 0.3.0 as long as there is one, and under an upgraded one.
        for (const leader of [third, first]) {
          await lead(cluster, leader)
          expect(await say(node, expire)).toMatch(/needs cluster version 5.*upgrade finalize/)
        }
        expect(await say(node, evict)).toMatch(/needs cluster version 5.*upgrade finalize/)
        if (node === second) expect((await finalize(first)).stderr).toContain('3 runs an older varve')
      }
      for (const to of [released, program]) await roll(third, to)
      await expect
        .poll(() => finalize(first), patiently)
        .toMatchObject({ stdout: `the cluster has version ${newestClusterVersion}\n` })
      expect(cluster.nodes.map(formatOf)).toEqual([3, 3, 3])
      expect([await say(second, expire), await say(third, 'HPEXPIRE h 50 FIELDS 1 b')]).toEqual(['1', '1'])
      for (const node of cluster.nodes)
        await expect.poll(() => say(node, 'HPEXPIRETIME h FIELDS 3 a b c'), patiently).toMatch(/^\d{13},-2,-1$/)
      expect(cluster.nodes.map(formatOf)).toEqual([4, 4, 4])
      expect(await old('export', '-', '--prefix', 'h', '--port', String(first.port))).toContain('with a later varve')

      expect(await cluster.end(third, 'SIGTERM')).toBe(0)
      const before = hashesOf(third)
      await expect(cluster.restart(third, released)).rejects.toThrow(
        new RegExp(`version ${newestClusterVersion}|format 4`)
      )
      expect(hashesOf(third)).toEqual(before)
      await cluster.restart(third)
      await more()
    } finally {
      ending.abort()
      await writing
    }
    for (const node of cluster.nodes) await expectAll(node, keys)
    // The keys of the load may be evicted too, so this comes last.
    expect(await pageCount(third)).toBe(pages.length)
    for (const node of cluster.nodes) {
      await expect.poll(() => say(node, evict), patiently).toBe('OK')
      expect(await say(node, 'CONFIG SET maxmemory 4mb')).toBe('OK')
    }
    await expect.poll(() => pageCount(third), patiently).toBeLessThan(pages.length)
    const verified = () => varve(['cluster', 'verify', '--port', String(first.port)])
    await expect.poll(async () => (await verified()).stdout, patiently).toContain('all 3 members hold the same data')
    console.log(`rolling upgrade from 0.3.0: all ${keys.length} acknowledged writes are on all members`)
  })

  test('offers indexes and JSON after finalize, and builds again what the old members have not maintained', async () => {
    const directories = [scratch(), scratch(), scratch()]
    {
      await using db = await open<string, object>(directories[0] as string, { valueEncoding: 'json' })
      await db.index('mail', 'mail', { unique: true }).ready
      await db.put('!ann', { mail: 'old' })
    }
    await using cluster = await ClusterProcesses.start({
      program: released,
      directoryOf: (id) => directories[id - 1] as string
    })
    const [first, second, third] = cluster.nodes as [Node, Node, Node]
    const verified = async () => (await varve(['cluster', 'verify', '--port', String(first.port)])).stdout
    const schema = 'FT.CREATE users ON JSON SCHEMA $.mail AS mail TAG'
    const requests = [schema, 'VARVE.INDEX CREATE born', 'VARVE.COUNT WHERE mail = old', 'JSON.SET !bob $ {}']
    expect(await say(first, 'SET !ann {"mail":"new"}')).toBe('OK')
    {
      await using client = await Client.connect({ port: first.port, valueEncoding: 'json' })
      const { ready } = client.index('mail', 'mail', { unique: true })
      await expect(client.put('!ann', { mail: 'new' })).rejects.toThrow('its declaration has failed')
      await expect(ready).rejects.toThrow('upgrade the server')
      await expect(client.query({ orderBy: 'mail' })).rejects.toThrow('upgrade the server')
      expect((await varve(['index', 'list', '--port', String(first.port)])).stderr).toContain('upgrade the server')
    }
    for (const node of cluster.nodes) {
      expect(await cluster.end(node, 'SIGTERM')).toBe(0)
      await cluster.restart(node, program)
      for (const leader of [third, first]) {
        await lead(cluster, leader)
        for (const request of requests) expect(await say(node, request)).toMatch(/cluster version 5.*upgrade finalize/)
      }
      if (node === second) expect((await finalize(first)).stderr).toContain('3 runs an older varve')
      await expect.poll(verified, patiently).toContain('all 3 members hold the same data')
    }
    await expect
      .poll(() => finalize(first), patiently)
      .toMatchObject({ stdout: `the cluster has version ${newestClusterVersion}\n` })
    expect([
      await say(second, 'VARVE.COUNT WHERE mail = old'),
      await say(third, 'VARVE.COUNT WHERE mail = new')
    ]).toEqual(['0', '1'])
    await expect
      .poll(() => say(second, 'VARVE.INDEX VERIFY mail'), patiently)
      .toMatch(/^ok,1,entries,1,missing,0,extra,0/)
    expect(await say(second, 'JSON.SET !bob $ {"mail":"new"}')).toContain("unique index 'mail'")
    for (const node of cluster.nodes) expect(formatOf(node)).toBeLessThan(4)
    expect(await say(second, schema)).toBe('OK')
    for (const node of cluster.nodes) expect(await say(node, 'FT.SEARCH users @mail:{new} NOCONTENT')).toBe('1,!ann')
    expect(cluster.nodes.map(formatOf)).toEqual([4, 4, 4])
    await expect.poll(verified, patiently).toContain('all 3 members hold the same data')
  })

  test.runIf(skipUnless(...needsEtcd))('gets no slots with such fields until its shard is finalized', async () => {
    await using shards = await ShardProcesses.start({
      groups: { a: 1, b: 1 },
      optionsOf: (name) => (name === 'b' ? { program: released } : {})
    })
    await shards.join()
    const [source, target] = [shards.node('a'), shards.node('b')]
    const refusedAttempt = async (): Promise<number> => {
      const status = JSON.stringify(await shards.status(source))
      return Number(/Attempt (\d+) was aborted: [^.]*need cluster version 5 in the target/.exec(status)?.[1] ?? 0)
    }
    const expectRefusal = async (): Promise<void> => {
      const before = await refusedAttempt()
      await expect.poll(refusedAttempt, patiently).toBeGreaterThan(before)
      expect([await say(source, 'HGET h f'), formatOf(target) < 4]).toEqual(['v', true])
    }
    expect(await say(source, `HSETEX h PXAT ${later} FIELDS 1 f v`)).toBe('1')
    // Commands in this process run one at a time, and this one waits for `finalize`.
    const removed = old('shards', 'remove', 'a', '--wait', '600', '--port', String(source.port))
    await expectRefusal()
    await shards.group('b').end(target, 'SIGTERM')
    await shards.group('b').restart(target, program)
    await expectRefusal()
    await expect.poll(() => finalize(target), patiently).toMatchObject({ code: 0 })
    expect(await removed).toMatch(/^0 /)
    expect([await say(target, 'HPEXPIRETIME h FIELDS 1 f'), formatOf(target)]).toEqual([String(later), 4])
  })
})
