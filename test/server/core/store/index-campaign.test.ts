// Several clients send random commands of all kinds to databases with indexes, and `verify` finds no difference.
import { expect, test } from 'vitest'
import { open } from '../../../../lib/index.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { campaign, seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { type Call, callOf, type Words } from '../../support/decoding-client.ts'
import { declaring, pipeline, schemaField, settled, withProbes } from '../../support/index-probes.ts'
import { type Random, randomOf } from '../../support/random.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'

const rounds = campaign('indexes of a server', { short: 6, long: 300 })
const databases = [0, 1]
const declarations: Record<string, object> = {
  tag: { fields: 'tag' },
  mail: { fields: 'mail', unique: true, hashes: true },
  both: { fields: ['tag', 'n'], hashes: true, numeric: ['n'] },
  words: {
    schema: { on: 'hash', prefixes: ['k1', 'k2'], fields: [schemaField('tag', 'TEXT'), schemaField('n', 'NUMERIC')] }
  },
  paths: { schema: { on: 'json', prefixes: ['k'], fields: [schemaField('$.tag[*]', 'TAG')] } },
  near: { fields: 'at', vector: { dimensions: 2, metric: 'l2' } }
}
const script = `local replies = {}
for i, words in ipairs(cjson.decode(ARGV[1])) do replies[i] = redis.pcall(unpack(words)) end return replies`
const expectedErrors =
  /^-(DUPLICATE|WRONGTYPE|ERR (no such key|source and destination|hash value is not|The program that shares))/

class Workload {
  duplicates = 0
  readonly random: Random = randomOf(seedOf('indexes of a server'))

  readonly key = (): string => `k${this.random.below(24)}`

  readonly document = (): string => {
    const { below } = this.random
    return JSON.stringify({
      tag: [`t${below(3)}`, `t${below(3)}`],
      mail: `m${below(40)}`,
      n: below(4),
      at: [below(3), 1]
    })
  }

  #command(): Words {
    const { key, document } = this
    const { below, pick } = this.random
    const [field, ms, database] = [pick(['tag', 'mail', 'n']), pick([1, 500, 1_500, 100_000]), pick(databases)]
    if (below(25) === 0) return this.#rareCommand()
    return pick<Words>([
      ['SET', key(), document()],
      ['SET', key(), document(), ...pick([['PX', ms], ['KEEPTTL'], ['NX']])],
      ['MSET', key(), document(), key(), document()],
      ['APPLY', 'PUT', key(), document(), 'DEL', key(), 'TOUCHPX', key(), ms],
      ['APPEND', key(), pick([' ', 'x'])],
      pick([
        ['SETRANGE', key(), 10, below(3)],
        ['SETBIT', key(), 87, below(2)]
      ]),
      [pick(['DEL', 'UNLINK', 'GETDEL']), key()],
      ['HSET', key(), 'tag', `t${below(3)}`, 'mail', `m${below(40)}`, 'n', below(4)],
      ['HSET', key(), 'tag', `t${below(3)}`, 'n', below(4), 'long', 'x'.repeat(100)],
      ['HINCRBY', pick(['k0', key()]), 'n', 1],
      ['HSET', 'k0', 'mail', `m${below(40)}`],
      ['HDEL', key(), field],
      ['HPEXPIRE', key(), ms, 'FIELDS', 1, field],
      ['HPERSIST', key(), 'FIELDS', 1, field],
      ['PEXPIRE', key(), ms],
      ['PERSIST', key()],
      ['RENAME', key(), key()],
      ['MOVE', key(), database],
      ['COPY', key(), key(), 'DB', database, 'REPLACE'],
      ['RPUSH', 'list', below(9)],
      ['SORT', 'list', 'LIMIT', 0, 1, 'STORE', key()],
      ['SELECT', database]
    ])
  }

  #rareCommand(): Words {
    const { below, pick } = this.random
    const [name, declaration] = pick(Object.entries(declarations))
    const many = <Item>(item: (i: number) => Item[]): Item[] => Array.from({ length: 600 }, (_, i) => item(i)).flat()
    return pick<() => Words>([
      () => ['CHECK'],
      () => ['CHECK'],
      () => ['DELRANGE', this.key(), this.key()],
      () => ['DELRANGE', 'bulk', 'k1'],
      () => ['MSET', ...many((i) => [`bulk${i}`, `{"tag":"t${below(3)}"}`])],
      () => ['HSET', this.key(), ...many((i) => [`f${i}`, '']), 'tag', `t${below(3)}`, 'n', below(4)],
      () => ['SWAPDB', 0, 1],
      () => [pick(['FLUSHDB', 'FLUSHDB', 'FLUSHALL'])],
      () => ['DROP', name],
      () => declaring(name, declaration)
    ])()
  }

  #unit(): Words[] {
    const { below } = this.random
    const commands = Array.from({ length: 1 + below(6) }, () => this.#command())
    const kind = below(4)
    if (kind === 0) return [['MULTI'], ...commands, ['EXEC']]
    return kind === 1 ? [['EVAL', script, 0, JSON.stringify(commands)]] : commands
  }

  async #send(call: Call): Promise<void> {
    const units = Array.from({ length: 12 }, () => this.#unit())
    const [from, to] = [this.key(), this.key()]
    const replies = (await pipeline(call, units.flat())).flat()
    const dump = await call('DUMP', from)
    if (typeof dump === 'string') replies.push(await call('RESTORE', to, 0, Buffer.from(dump, 'latin1'), 'REPLACE'))
    const texts = replies.filter((reply) => typeof reply === 'string')
    this.duplicates += texts.filter((text) => text.startsWith('-DUPLICATE')).length
    expect(texts.filter((text) => /^-[A-Z]|WRONG\(/.test(text) && !expectedErrors.test(text))).toEqual([])
  }

  async round(port: number): Promise<void> {
    const calls = await Promise.all([0, 1, 2].map(() => callOf(port)))
    const declared = Object.entries(declarations).map(([name, declaration]) => declaring(name, declaration))
    const preparation = databases.flatMap((database) => [['SELECT', database], ...declared])
    expect(new Set(await pipeline(calls[0] as Call, preparation))).toEqual(new Set(['OK']))
    await Promise.all(calls.map((call) => this.#send(call).then(() => call('QUIT'))))
  }
}

async function verify(port: number, pass?: () => unknown): Promise<void> {
  const call = await callOf(port)
  for (const database of databases) {
    await call('SELECT', database)
    expect(await settled(call, pass)).toMatch(/^(\w+:\d+ ?)*$/)
  }
  await call('QUIT')
}

test('a single server keeps its indexes, also with cold caches after restarts', async () => {
  const [workload, path] = [new Workload(), scratch()]
  for (let round = 0; round < rounds;) {
    const store = await databaseStore(path)
    const server = await served({ store, ...withProbes })
    for (const end = round + 3; round < end; round++) {
      await workload.round(server.address.port)
      await verify(server.address.port)
    }
    await store.databases.flush()
    await server.stop()
    await store.close()
  }
  expect(workload.duplicates).toBeGreaterThan(0)
})

test('a server keeps them together with the program whose database it shares', async () => {
  const workload = new Workload()
  const db = await open(scratch())
  atEnd(() => db.close())
  const store = DatabaseStore.sharing(db)
  atEnd(() => store.close())
  const { port } = (await served({ store, ...withProbes })).address
  const write = async (): Promise<void> => {
    for (let i = 0; i < 40; i++) {
      await db.put(workload.key(), workload.document()).catch(({ code }) => expect(code).toBe('VARVE_DUPLICATE_KEY'))
      await new Promise(setImmediate)
    }
  }
  for (let round = 0; round < rounds / 2; round++) {
    const byFunction = round % 3 === 2 ? db.index('length', (value) => value.length) : undefined
    await Promise.all([workload.round(port), write()])
    await verify(port)
    expect((await byFunction?.verify())?.ok).not.toBe(false)
    await db.dropIndex('length')
  }
  expect(workload.duplicates).toBeGreaterThan(0)
})

test('the members of a cluster keep them through changes of the leader', async () => {
  const workload = new Workload()
  const { group, clock } = await startCluster(() => withProbes)
  for (let round = 0; round < rounds / 2; round++) {
    const leader = 1 + (round % 3)
    await lead(group, leader)
    await workload.round(group.port(leader))
    await group.members.quiet()
    clock.pass(1)
    await verify(group.port(1 + (leader % 3)), () => group.members.quiet().then(() => clock.pass(1)))
  }
  expect(workload.duplicates).toBeGreaterThan(0)
})
