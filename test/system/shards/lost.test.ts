// A shard whose members all start with empty directories.
import { cpSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { run } from '../../server/cli/support/in-process.ts'
import { namesIn, patient } from '../../server/cluster/shards/support/queries.ts'
import { type ServedMember, ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { connectTo } from '../../server/support/ask.ts'
import { scratch } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { needsEtcd } from './support/shards.ts'
import { balance, changeAt, etcdOfTest, shardsAt } from './support/with-etcd.ts'

const directoryOf = ({ config }: ServedMember): string => String(config.storage?.data_dir)
const ask = async ({ port }: ServedMember, line: string) => (await connectTo({ port }))(line)

async function wipe(member: ServedMember): Promise<void> {
  await member.stop()
  rmSync(directoryOf(member), { recursive: true })
}

async function started(names: string, storage = {}) {
  const etcd = await etcdOfTest()
  const sizes = Object.fromEntries([...names].map((name) => [name, 1]))
  const site = await ServedShards.unsharded(sizes, () => ({ storage, shards: { etcd_endpoints: etcd.endpoints } }))
  await balance(site, names)
  return { etcd, a: site.member('a'), b: site.member('b') }
}

/** A slow machine can let the member start before it knows. */
const endOf = (member: ServedMember): Promise<unknown> => member.start().then(() => member.ended)

describe.runIf(skipUnless(...needsEtcd))('an empty group at the address of a shard', () => {
  test('stops, also without etcd, and rejoin --empty brings the slots back', async () => {
    const { etcd, a, b } = await started('ab')
    const rejoin = (...args: string[]) => shardsAt(a, 'rejoin', directoryOf(b), '--empty', ...args)
    // This is the record of a disk from before the rebalance.
    await b.store.shard?.change((record) => record && { ...record, owned: [] })
    expect((await shardsAt(a, 'status')).stdout).toMatch(/ ok\n.* outdated\n.*b does not serve its slots 8192-16383/s)
    await wipe(b)
    await expect(endOf(b)).rejects.toThrow(/address of the shard b.*varve shards rejoin.*etcdctl del/)
    const { config } = b
    const [port = 0] = await steadyPorts(1)
    await wipe(b)
    b.config = { ...config, replication: { port }, peers: [{ host: '127.0.0.1', port }] }
    await expect(endOf(b)).rejects.toThrow('address of the shard b')
    await wipe(b)
    b.config = config
    await etcd.stop()
    await expect(endOf(b)).rejects.toThrow(/that other shards call.*varve shards rejoin/)
    await etcd.start()

    expect((await rejoin('b', '--accept-loss')).stderr).toContain('is not empty')
    await wipe(b)
    expect((await rejoin('b')).stderr).toContain('--accept-loss')
    expect((await rejoin('x')).stderr).toContain('The cluster has a, b.')
    expect((await rejoin('a', '--accept-loss')).stderr).toContain('is running')
    expect(await rejoin('b', '--accept-loss')).toMatchObject({
      stdout: expect.stringContaining('has the slots 8192-16383'),
      stderr: 'Warning: The keys of "b" are lost. It starts empty.\n'
    })
    await b.start()
    expect([await ask(b, 'SET x 1'), await ask(b, 'GET b')]).toEqual(['+OK', expect.stringMatching(/^-MOVED 3300 /)])
    await changeAt(a, 'remove', 'b')
    expect(await ask(a, 'GET x')).toBe('$1 1')
  })

  test('takes the indexes of the others after rejoin, although it owns slot 0', async () => {
    const { a, b } = await started('ab')
    const client = await patient(b)
    for (const line of ['VARVE.INDEX CREATE n', 'SET x {"n":1}']) expect(await client(line)).toBe('OK')
    await wipe(a)
    expect(await shardsAt(b, 'rejoin', directoryOf(a), '--empty', 'a', '--accept-loss')).toMatchObject({ code: 0 })
    await a.start()
    await until(async () => (await client('VARVE.INDEX CREATE m')) === 'OK')
    expect(await client('VARVE.COUNT WHERE n = 1')).toBe(1)
    expect(namesIn(a).sort()).toEqual(['m', 'n'])
  })

  test('rejoins with a key, from a copy or empty', { tags: 'long' }, async () => {
    const [file, copy] = [join(scratch(), 'key'), scratch()]
    writeFileSync(file, '1a'.repeat(32))
    const key = ['--storage-key-file', file]
    const { a, b } = await started('ab', { encryption_key_file: file })
    expect(await (await patient(b))('SET x 1')).toBe('OK')
    await b.stop()
    expect(await run(['checkpoint', directoryOf(b), copy, ...key])).toMatchObject({ code: 0 })
    await wipe(b)
    cpSync(copy, directoryOf(b), { recursive: true })
    expect((await shardsAt(a, 'rejoin', directoryOf(b))).stderr).toContain('--storage-key-file')
    expect(await shardsAt(a, 'rejoin', directoryOf(b), ...key)).toMatchObject({ code: 0 })
    await b.start()
    await until(async () => (await ask(b, 'GET x')) === '$1 1')

    await wipe(b)
    expect(await shardsAt(a, 'rejoin', directoryOf(b), '--empty', 'b', '--accept-loss', ...key)).toMatchObject({
      code: 0
    })
    await b.start()
    await until(async () => (await ask(b, 'SET x 2 NX')) === '+OK')
  })

  test('is not confused with a former shard that an old copy of etcd lists', { tags: 'long' }, async () => {
    const { etcd, a } = await started('a')
    const { directory } = etcd.first
    await etcd.stop()
    cpSync(directory, `${directory}-old`, { recursive: true })
    await etcd.start()
    await changeAt(a, 'remove', 'a')
    await Promise.all([a.stop(), etcd.stop()])
    rmSync(directory, { recursive: true })
    cpSync(`${directory}-old`, directory, { recursive: true })
    await etcd.start()
    await a.start()
    expect(await ask(a, 'MSET x 1 y 2')).toBe('+OK')
  })

  test('serves while it cannot know, and stops once the controller has filled an emptied etcd', {
    tags: 'long'
  }, async () => {
    const { etcd, a, b } = await started('ab')
    await Promise.all([wipe(b), a.stop(), etcd.stop()])
    rmSync(etcd.first.directory, { recursive: true })
    await b.start()
    expect(await ask(b, 'SET b 1')).toBe('+OK')
    await b.stop()
    await Promise.all([a.start(), b.start()])
    await until(() => a.logged.join().includes('belongs to no sharded cluster'))
    expect(await ask(b, 'GET b')).toBe('$1 1')
    await etcd.start()
    await expect(b.ended).rejects.toThrow('address of the shard b')
  })
})
