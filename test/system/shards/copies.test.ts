// Import, export, backup and restore of a sharded cluster of real processes. Each test continues with the state of the last.
import { readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import type { ShardsStatus } from '../../../server/base/topology/shards/status.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { archiveKeys } from '../../server/support/archive.ts'
import { askOnce } from '../../server/support/ask.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { isLong } from '../../support/campaign.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { varve } from '../../support/varve.ts'
import { ClusterProcesses, type Node } from '../cluster/support/nodes.ts'
import { connect } from '../operations/support/operated.ts'
import { patiently } from '../operations/support/prometheus.ts'
import { needsEtcd, ShardProcesses } from './support/shards.ts'

const forms = [
  { value: 'text', expiresAt: 4_000_000_000_000 },
  { type: 'hash', elements: [['field', 'long'.repeat(3_000)]] },
  { type: 'list', elements: ['x', 'y'] },
  { type: 'set', elements: ['x'] },
  { type: 'zset', elements: [['x', 1]] },
  { type: 'stream', elements: [{ id: '5-0', fields: [['x', 'y']] }] }
]

describe.runIf(skipUnless(...needsEtcd))('the copies of a sharded cluster', () => {
  const directory = temporaryDirectory()
  const at = (...names: string[]): string => join(directory.path, ...names)
  const access = ['-f', at('bucket.yaml')]
  let s3: Awaited<ReturnType<typeof startMockS3>>
  let shards: ShardProcesses
  let yaml: string
  /** The export from before the shards. */
  let expected: string

  async function ok(...words: string[]): Promise<string> {
    const { code, stdout, stderr } = await run(words)
    expect(code, stderr).toBe(0)
    return stdout
  }
  const on = ({ port }: Node = shards.node()): string[] => ['--host', '127.0.0.1', '--port', String(port)]
  async function exported(node?: Node, database = '0'): Promise<string> {
    await ok('export', at('out.jsonl'), ...on(node), '--db', database)
    return readFileSync(at('out.jsonl'), 'utf8')
  }
  async function linesIn(restored: string): Promise<string[]> {
    let text = ''
    for (const name of readdirSync(restored)) {
      await ok('export', at('out.jsonl'), '--dir', join(restored, name), '--db', '0')
      text += readFileSync(at('out.jsonl'), 'utf8')
    }
    return text.split('\n').sort()
  }
  const status = async (node?: Node): Promise<ShardsStatus> =>
    JSON.parse((await run(['shards', 'status', '--json', ...on(node)])).stdout)
  const startFrom = (path: string): Promise<ClusterProcesses> =>
    ClusterProcesses.start({
      size: isLong ? 3 : 1,
      directoryOf: (id) => (id === 1 ? path : `${path}-${id}`),
      yaml: `${yaml}shards: { etcd_endpoints: ${JSON.stringify(shards.etcd.endpoints)} }`
    })
  async function uploaded(group: ClusterProcesses, place: RegExp): Promise<void> {
    await using wire = await connect(await group.leader())
    const archive = async () => JSON.parse(String(await wire.call('VARVE.BACKUP', 'STATUS'))).archive
    await expect.poll(archive, patiently).toMatchObject({ url: expect.stringMatching(place), state: 'ok', lagMs: 0 })
  }

  beforeAll(async () => {
    s3 = await startMockS3()
    yaml = `archive: ${JSON.stringify({ ...archiveKeys(s3), restore_if_missing: false })}\nbackup: { dir: "${s3.url}/nightly" }\n`
    writeFileSync(at('bucket.yaml'), yaml)
    shards = await ShardProcesses.start({ groups: { a: 1, b: 1 }, optionsOf: () => ({ yaml }) })
  })
  afterAll(async () => {
    await shards?.[Symbol.asyncDispose]()
    await s3?.close()
    directory[Symbol.dispose]()
  })

  test('a cluster with an archive becomes the first shard', async () => {
    const lines = Array.from({ length: 300 }, (_, i) => JSON.stringify({ key: `key${i}`, ...forms[i % forms.length] }))
    writeFileSync(at('in.jsonl'), lines.join('\n'))
    await ok('import', at('in.jsonl'), ...on())
    expected = await exported()
    await Promise.all([uploaded(shards.group('a'), /orders$/), uploaded(shards.group('b'), /orders\/empty-/)])
    await shards.join()
    await ok('backup', shards.node().directory, at('early'))
  })

  test('imports and exports lose and double nothing while slots move', async () => {
    const lists = Array.from({ length: 20 }, (_, i) => ({
      key: `list${i + 10}`,
      type: 'list',
      elements: [] as string[]
    }))
    let isMoving = true
    // Commands in this process run one at a time.
    const moved = varve(['shards', 'rebalance', ...on()]).finally(() => {
      isMoving = false
    })
    for (let n = 0; isMoving;) {
      const commands = ['SELECT 2']
      for (let i = 0; i < 20; i++, n++) {
        for (const { key, elements } of lists) commands.push(`RPUSH ${key} ${elements.push(String(n)) - 1}`)
      }
      writeFileSync(at('in.redis'), commands.join('\n'))
      await ok('import', at('in.redis'), ...on())
      expect(await exported()).toBe(expected)
    }
    expect(await moved).toMatchObject({ code: 0 })
    expect((await run(['export', at('out.jsonl'), ...on()])).stderr).toContain('have entries: 0, 2. ')
    const parts = (await exported(undefined, '2'))
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line))
    for (const { key, elements } of lists)
      expect(parts.flatMap((part) => (part.key === key ? part.elements : []))).toEqual(elements)
    expect((await status()).shards.map(({ slotCount }) => slotCount)).toEqual([8192, 8192])
  })

  test('an RDB file has all shards, and its import reaches all of them', async () => {
    const library = "#!lua name=lib\nredis.register_function('one', function() return 1 end)"
    await askOnce(shards.node('a'), 'FUNCTION', 'LOAD', library)
    expect((await run(['export', at('all.rdb'), ...on()])).stderr).toContain('different libraries')
    await askOnce(shards.node('b'), 'FUNCTION', 'LOAD', library)
    await ok('export', at('all.rdb'), ...on())
    const lists = await exported(undefined, '2')
    for (const node of shards.nodes) await askOnce(node, 'FLUSHALL').then(() => askOnce(node, 'FUNCTION', 'FLUSH'))
    expect(await exported()).toBe('')
    await ok('import', at('all.rdb'), ...on(shards.node('b')))
    expect([await exported(), await exported(undefined, '2')]).toEqual([expected, lists])
    for (const node of shards.nodes) expect(await askOnce(node, 'FCALL', 'one', '0')).toContain(':1')

    writeFileSync(at('in.redis'), 'SELECT 3\nMSET a 1 b 2 c 3 d 4 e 5\nDEL c d\nRENAME a b')
    expect((await run(['import', at('in.redis'), ...on()])).stderr).toMatch(/in.redis:4: .*same slot/)
    await ok('export', at('out.csv'), ...on(), '--db', '3', '--limit', '2')
    expect(readFileSync(at('out.csv'), 'utf8').trim().split(/\r?\n/)).toEqual(['key,value', 'a,1', 'b,2'])
  })

  test('a restored set runs beside the original, with the same etcd and bucket', async () => {
    await ok('backup', ...on())
    await ok('restore', `${s3.url}/nightly`, at('nightly'), ...access)
    expect(await linesIn(at('nightly'))).toEqual(expected.split('\n').sort())

    await Promise.all([...shards.groups.values()].map((group) => uploaded(group, /shards-/)))
    const time = String(Date.now())
    const map = await shards.map()
    await ok('restore', `${s3.url}/orders`, at('set'), '--time', time, ...access)
    const started = await Promise.all([startFrom(at('set', 'a')), startFrom(at('set', 'b'))])
    await using a = started[0]
    await using b = started[1]
    await expect.poll(() => exported(a.nodes[0]), patiently).toBe(expected)
    await ok('import', at('in.jsonl'), '--prefix', 'new:', ...on(a.nodes[0]))
    await Promise.all([a, b, ...shards.groups.values()].map((group) => uploaded(group, /shards-/)))
    expect([await exported(), await shards.map()]).toEqual([expected, map])
    expect((await run(['restore', `${s3.url}/orders`, at('which'), ...access])).stderr).toContain('several clusters')
  })

  test('a lost shard rejoins from a backup, without the slots that it has given away since', async () => {
    const set = at('early', String(readdirSync(at('early'))[0]))
    await ok('restore', join(set, String(readdirSync(set)[0])), at('a'))
    await expect(startFrom(at('a'))).rejects.toThrow('varve shards rejoin')
    const rejoin = ['shards', 'rejoin', at('a'), ...on(shards.node('b'))]
    expect((await run(rejoin)).stderr).toContain('"a" is running')
    await shards.group('a')[Symbol.asyncDispose]()
    expect(await run(['export', at('none.jsonl'), ...on(shards.node('b'))])).toMatchObject({ code: 3 })
    expect(await ok(...rejoin)).toMatch(/deleted [1-9]\d\d keys/)
    shards.groups.set('a', await startFrom(at('a')))
    await expect.poll(() => exported(shards.node('b')), patiently).toBe(expected)
    expect(await askOnce(await shards.group('a').leader(), 'GET', 'a')).toContain('-MOVED 15495')
    await uploaded(shards.group('a'), /shards-/)
  })

  test.each(['a', 'b'])('shard %s is lost during a move, whose moments are all restored or refused', async (name) => {
    const filler = Array.from({ length: 2_000 }, (_, i) => JSON.stringify({ key: `${i}`, value: 'x'.repeat(3_000) }))
    writeFileSync(at('filler.jsonl'), filler.join('\n'))
    await ok('import', at('filler.jsonl'), '--db', '5', ...on())
    const [set, firstMs] = [`${s3.url}/orders/shards-${(await shards.map()).id.slice(0, 12)}`, Date.now()]
    const other = shards.node(name === 'a' ? 'b' : 'a')
    const removal = varve(['shards', 'remove', 'b', '--rate', '1MiB', ...on(other)])
    await expect.poll(async () => (await status()).shards[0]?.progress?.keys, patiently).toBeGreaterThan(0)
    await ok('checkpoint', (await shards.group(name).leader()).directory, at(`lost-${name}`))
    await shards.group(name)[Symbol.asyncDispose]()
    await ok('shards', 'rejoin', at(`lost-${name}`), ...on(other))
    shards.groups.set(name, await startFrom(at(`lost-${name}`)))
    await removal
    await shards.run(['remove', 'b'])
    await shards.add('b')
    await shards.run(['rebalance'])
    expect(await exported()).toBe(expected)
    await Promise.all([...shards.groups.values()].map((group) => uploaded(group, /shards-/)))
    const [spanMs, moments] = [Date.now() - firstMs, 8]
    for (let i = 0; i <= moments; i++) {
      const [time, dir] = [String(firstMs + Math.floor((spanMs * i) / moments)), at(`moment-${name}${i}`)]
      const { code, stderr } = await run(['restore', set, dir, '--time', time, ...access])
      if (code !== 0 && i > 0 && i < moments) expect(stderr).toMatch(/The slots .* have/)
      else expect(await linesIn(dir), stderr).toEqual(expected.split('\n').sort())
    }
  })

  test('a survivor rejoins by a checkpoint, and the last shard becomes a cluster without shards', async () => {
    await using lost = shards.group('b')
    const survivor = await lost.leader()
    await Promise.all(lost.nodes.map((node) => lost.kill(node)))
    expect((await run(['cluster', 'recover', survivor.directory])).stderr).toContain('varve shards rejoin')
    await ok('checkpoint', survivor.directory, at('b'))
    await ok('shards', 'rejoin', at('b'), ...on())
    shards.groups.set('b', await startFrom(at('b')))
    await expect.poll(() => exported(), patiently).toBe(expected)
    for (const name of 'ba') await ok('shards', 'remove', name, ...on())
    await uploaded(shards.group('a'), /orders$/)
    await ok('restore', `${s3.url}/orders`, at('whole'), '--unsharded', ...access)
    await ok('export', at('whole.jsonl'), '--dir', at('whole'), '--db', '0')
    expect([await exported(), readFileSync(at('whole.jsonl'), 'utf8')]).toEqual([expected, expected])
  })
})
