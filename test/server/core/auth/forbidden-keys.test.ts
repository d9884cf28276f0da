// Two servers that differ only in forbidden keys give a user the same replies to every command. The exceptions are those
// of the manual. Commands with keys get arguments that are drawn from their usage, and the others those of `dialogue`.
import { readFileSync } from 'node:fs'
import { expect, test } from 'vitest'
import type { Command } from '../../../../server/core/commands/base/command.ts'
import { argumentsOf, type DocsArgument } from '../../../../server/core/commands/server/usage-arguments.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { campaign, isLong, seedOf } from '../../../support/campaign.ts'
import { scratch } from '../../../support/directory.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { callOf } from '../../support/decoding-client.ts'
import { databaseStore, FakeClock, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'

useCheapHashes()

const linesOf = (text: string): string[] => text.trim().split(/\s*[;\n]\s*/)
/** `~` stands for a space within a word. */
const wordsOf = (line: string): string[] => line.split(' ').map((word) => word.replaceAll('~', ' '))
const vectorOf = (x: number): string => Buffer.from(new Float32Array([x]).buffer).toString('latin1')

const manual = readFileSync(new URL('../../../../docs/server/security.md', import.meta.url), 'utf8')
const section = manual.split('### What a user learns of other keys')[1]?.split('\n#')[0] ?? ''
const exceptions = [...section.matchAll(/^\|(.*?)\|/gm)].flatMap(
  ([, cell = '']) => cell.match(/(?<=`)[A-Z][A-Z ]+/g) ?? []
)

const all = [...commands.values()].flatMap((one) => (one.subcommands ? [...one.subcommands.values()] : [one]))

const keysOf = (owner: string): string[] =>
  'string hash list set zset stream json none'.split(' ').map((type) => `${owner}:${type}`)

const keysOfAllTypes = (owner: string): string[][] =>
  linesOf(`SET O:string 1; HSET O:hash 1 1; RPUSH O:list 1 2; SADD O:set 1 2; ZADD O:zset 1 1; XADD O:stream 1-1 1 1
    XGROUP CREATE O:stream 1 0; JSON.SET O:json $ {"n":1,"a":[1]}`).map((line) =>
    wordsOf(line.replace('O:', `${owner}:`))
  )

const documents = (owner: string, count: number, word: string, first: number): string[][] =>
  Array.from({ length: count }, (_, i) => [
    [
      'HSET',
      `${owner}:h${i}`,
      'text',
      `${word} note${i % 3}`,
      'tag',
      word,
      'n',
      `${first + i}`,
      'v',
      vectorOf(first + i)
    ],
    ['SET', `${owner}:j${i}`, JSON.stringify({ tag: word, n: first + i, id: `${owner}${i}`, v: [first + i] })]
  ]).flat()

/** They sort before and after the keys of the user, and have duplicates and values that no index can read. */
const forbidden = ['abe', 'bob'].flatMap((owner) => [
  ...keysOfAllTypes(owner),
  ...documents(owner, 40, 'merger', 0),
  ...documents(`${owner}:`, 10, 'own', 1_000),
  ...linesOf(`HSET ${owner}:bad n word v short; SET ${owner}:twin {"id":"ann1","v":[1,2]} EX 1000`).map(wordsOf)
])

const indexes =
  linesOf(`FT.CREATE notes SCHEMA text TEXT tag TAG n NUMERIC SORTABLE v VECTOR FLAT 6 TYPE FLOAT32 DIM 1 DISTANCE_METRIC L2
  FT.CREATE docs ON JSON SCHEMA $.tag AS tag TAG $.n AS n NUMERIC; VARVE.INDEX CREATE tag; VARVE.INDEX CREATE n
  VARVE.INDEX CREATE v VECTOR 1 L2; VARVE.INDEX CREATE id UNIQUE`).map(wordsOf)

const searches =
  linesOf(`*; mer*; merger; own; -merger; own|merger; "own~note1"; *erge*; %marger%; @tag:{mer*}; @tag:{own}~@n:[0~15]
  @n:[0~5]; -@n:[0~5]; *=>[KNN~3~@v~$v]; @tag:{own}=>[KNN~3~@v~$v]; @v:[VECTOR_RANGE~200~$v]`).flatMap((query) =>
    ['LIMIT 0 0', 'LIMIT 1 2', 'SORTBY n LIMIT 0 1', 'SORTBY n DESC WITHOUTCOUNT'].flatMap((options) =>
      ['FT.SEARCH', 'FT.EXPLAIN'].map((name) => `${name} notes ${query} ${options} PARAMS 2 v ${vectorOf(0)} DIALECT 2`)
    )
  )

const queries =
  linesOf(`KEYS; WHERE tag = "merger"; WHERE tag = "own" WHERE n < 15; WHERE tag = "merger" ORDERBY n LIMIT 1
  WHERE n >= 0 LIMIT 2 WITHCURSORS; ORDERBY n REV LIMIT 3; PREFIX bob:; NEAREST v [0] LIMIT 2; WHERE tag = "own" NEAREST v [0] LIMIT 2`).flatMap(
    (clauses) => ['QUERY', 'COUNT', 'EXPLAIN'].map((name) => `VARVE.${name} ${clauses}`)
  )

/** The commands that read keys without naming them. */
const reads = [
  ...searches,
  ...queries,
  ...linesOf(`SCAN 0; SCAN 0 COUNT 1000 WITHTYPE; SCAN 0 MATCH bob:* COUNT 1; SCAN 0 COUNT 1000 TYPE ReJSON-RL; KEYS *; KEYS bob:*
    DBSIZE; RANDOMKEY; RANGE ann: ann:z LIMIT 3; RANGE a c; FT.INFO notes; FT.INFO docs; FT._LIST; FT.SEARCH docs * NOCONTENT
    VARVE.INDEX LIST n; VARVE.INDEX VERIFY id; VARVE.INDEX VERIFY v; VARVE.INDEX VERIFY notes
    SORT ann:list BY bob:*; SORT_RO ann:list GET bob:*; GET bob:string; TYPE bob:hash`)
]

const nested = isLong ? reads : reads.filter((_, i) => i % 7 === 0)

const dialogue = [
  ...reads,
  ...nested.flatMap((line) => ['MULTI', line, 'EXEC']),
  ...nested.map((line) => `EVAL return~redis.pcall(unpack(ARGV)) 0 ${line}`),
  ...linesOf(`PAGE ann: ann:z COLLECTIONS PIN; PAGE a c; ELEMENTS ann:hash 0; ELEMENTS bob:hash 0; INFO keyspace
    DELRANGE ann:x ann:y; DELRANGE a c; FLUSHDB; FLUSHALL; SWAPDB 0 1; APPLY IFEXISTS bob:string PUT ann:x 1
    FT.CREATE all SCHEMA n NUMERIC; FT.CREATE own PREFIX 1 ann:x SCHEMA n NUMERIC; FT.DROPINDEX own DD; FT.DROPINDEX notes DD
    VARVE.INDEX CREATE other; VARVE.INDEX DROP n; VARVE.SESSION CLOSE 1; VARVE.ONCE 1 1 0 DEL bob:string
    MULTI; DISCARD; WATCH ann:string; UNWATCH; WAIT 0 0; WAITAOF 0 0 0; TIME; SELECT 1; DBSIZE; SELECT 0
    CLIENT REPLY ON; CLIENT TRACKING OFF; SUBSCRIBE a; UNSUBSCRIBE a; PSUBSCRIBE a; PUNSUBSCRIBE a; SSUBSCRIBE a; SUNSUBSCRIBE a
    RESET; AUTH ann ann; HELLO 3`)
]

/** Their replies differ between any two servers, or they end the connection. None of them reads the store. */
const unrelated = ['CLIENT INFO', 'ACL GENPASS', 'QUIT']

async function start(rules: string, others: readonly string[][]) {
  let random = randomOf(0)
  const users = await usersWith('ann', rules)
  // With a running clock, a key would expire on one of the servers first.
  const clock = new FakeClock()
  const store = await databaseStore(scratch(), { clock: clock.dateMs })
  const server = await served({ store, users, clock, random: () => random() })
  const [admin, ann] = [await callOf(server.address.port), await callOf(server.address.port)]
  const write = async (requests: readonly string[][]): Promise<void> => {
    const replies = await Promise.all(requests.map((words) => admin(...words)))
    expect(replies.filter((reply) => /^-/.test(String(reply)))).toEqual([])
  }
  await write([['AUTH', 'secret'], ...keysOfAllTypes('ann'), ...documents('ann', 12, 'own', 10), ...others, ...indexes])
  await expect.poll(async () => String(await admin('VARVE.INDEX', 'LIST')), { interval: 5 }).not.toContain('building')
  await ann('HELLO', 3, 'AUTH', 'ann', 'ann')
  const ask = (words: readonly string[]): Promise<unknown> => {
    random = randomOf(0)
    return ann(...words)
  }
  return { write, ask, pushes: ann.pushes }
}

async function startBoth(rules: string) {
  const servers = [await start(rules, []), await start(rules, forbidden)] as const
  const differences: object[] = []
  async function compare(words: readonly string[]): Promise<unknown> {
    const [one, other] = await Promise.all(servers.map(({ ask }) => ask(words)))
    if (JSON.stringify(one) !== JSON.stringify(other)) differences.push({ request: words.join(' '), one, other })
    expect(one, words.join(' ')).not.toBe('-CLOSED')
    return one
  }
  return { servers, differences, compare }
}

function drawRequest({ name, usage = '' }: Command, random: () => number): string[] {
  const { oneOf } = drawsOf(random)
  const draw = (one: DocsArgument): string[] => {
    if (one.isOptional === true && random() < 0.7) return []
    const token = one.token === undefined ? [] : [one.token]
    if (one.type === 'pure-token') return token
    if (one.items !== undefined)
      return [...token, ...(one.type === 'oneof' ? draw(oneOf(one.items)) : one.items.flatMap(draw))]
    if (/^(new)?key\d?$|^(source|dest|src|dst)/.test(one.name))
      return [...token, oneOf(keysOf(oneOf(['ann', 'ann', 'bob'])))]
    return [...token, one.name === 'path' ? '$' : '1']
  }
  return [...name.split(' '), ...argumentsOf(usage).flatMap(draw)]
}

const isIn = (lines: readonly string[], { name }: Command): boolean =>
  lines.some((line) => `${line} `.startsWith(`${name} `))

test('every command gives the same replies', async () => {
  const seed = seedOf('forbidden keys')
  const rounds = campaign('forbidden keys', { short: 4, long: 100 })
  const random = randomOf(seed)
  const { differences, compare } = await startBoth('+@all -@admin ~ann:* &*')
  for (const line of dialogue) await compare(wordsOf(line))
  const drawn = all.filter(
    (one) => !one.flags.includes('admin') && !isIn([...dialogue, ...exceptions, ...unrelated], one)
  )
  const unnamed = drawn.filter(({ flags, keys, keysIn }) => flags.includes('read') && !keys && !keysIn)
  // A new command that reads keys without naming them belongs into `reads`. Only a cluster answers these.
  expect(unnamed.map(({ name }) => name)).toEqual([
    'VARVE.CLUSTER STATUS',
    'VARVE.SHARDS STATUS',
    'VARVE.SHARDS PROGRESS'
  ])
  for (const command of drawn) {
    const hasKeys = command.keys !== undefined || command.keysIn !== undefined
    const requests = Array.from({ length: hasKeys ? rounds : 1 }, () => drawRequest(command, random))
    const restore = command.flags.includes('write') ? [['DEL', ...keysOf('ann')], ...keysOfAllTypes('ann')] : []
    // In a transaction nothing blocks.
    const wrapped = command.flags.includes('blocking')
      ? requests.flatMap((one) => [['MULTI'], one, ['EXEC']])
      : requests
    await Promise.all([...wrapped, ...restore].map(compare))
  }
  expect(differences, `seed ${seed}`).toEqual([])
})

test('a user who may write all keys, and read only some, gets the same replies to reads', {
  tags: 'long'
}, async () => {
  const { differences, compare } = await startBoth('+@read +@write %W~* %R~ann:*')
  for (const line of reads.filter((one) => !one.startsWith('TYPE'))) await compare(wordsOf(line))
  expect(await compare(wordsOf('FT.SEARCH notes own LIMIT 0 0'))).toContainEqual(['total_results', 12])
  expect(differences).toEqual([])
})

test('messages and the slow log show nothing of the requests for forbidden keys', async () => {
  const { servers, differences, compare } = await startBoth('+@all ~ann:* &*')
  const settings = 'CONFIG SET notify-keyspace-events KEA slowlog-log-slower-than 0'
  for (const line of [settings, 'CLIENT TRACKING ON BCAST', 'PSUBSCRIBE *']) await compare(wordsOf(line))
  await servers[1].write([['SET', 'bob:new', '1']])
  for (const { write } of servers) await write([['SET', 'ann:new', '1']])
  for (const { pushes } of servers) await expect.poll(() => pushes.length).toBeGreaterThanOrEqual(3)
  expect(servers[1].pushes).toEqual(servers[0].pushes)
  expect(await compare(['MONITOR'])).toMatch(/^-NOPERM/)
  const slow = String(await servers[1].ask(['SLOWLOG', 'GET', '-1']))
  expect([slow.includes('set,(redacted)'), slow.includes('bob'), differences]).toEqual([true, false, []])
})
