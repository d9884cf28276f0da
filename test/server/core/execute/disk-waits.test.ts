// Every command that takes keys runs on keys that are on disk: alone, in a pipeline, in a transaction and in a script. The
// in-memory disk counts successive waits: those of the requests, and those that another client's read and write sit through.
import { createHash } from 'node:crypto'
import { setImmediate } from 'node:timers/promises'
import { beforeAll, expect, test, vi } from 'vitest'
import native from '#native'
import { tableOptions } from '../../../../lib/options/options.ts'
import { keysOf } from '../../../../server/base/protocol/description.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { Server } from '../../../../server/start/server.ts'
import { type Files, filesOf, Machine, machineWith, useMachineTime } from '../../../lib/support/machine.ts'
import { sampleInCi } from '../../../support/ci-size.ts'
import { noise } from '../../../support/layouts.ts'
import { randomOf } from '../../../support/random.mjs'
import { RawClient, requestOf } from '../../support/raw-client.ts'
import { examplesOf } from '../collections/support/examples.ts'

// No timer fires, so no work in the background adds waits.
useMachineTime()
// The server has timers of its own, and a connection forms its groups of requests by the time that they take.
beforeAll(() => {
  vi.useFakeTimers({ toFake: ['setTimeout', 'clearTimeout', 'setInterval', 'clearInterval', 'performance'] })
  return () => vi.useRealTimers()
})

type Line = readonly string[]

/** The number of keys on which a command runs. No two of them share a page of the disk. */
const count = 24
const times = <Item>(length: number, make: (i: number) => Item): Item[] => Array.from({ length }, (_, i) => make(i))
const words = (text: string): string[] => text.split(' ')
const long = (i: number): string => noise(i, 40)

/** By the group of the command. The collections have subkeys. */
const samples: Readonly<Record<string, Line[]>> = {
  string: [['SET', 'K', noise(1, 6_000)]],
  hash: [['HSET', 'K', '1', '1', ...times(6, (i) => [`f${i}`, noise(i, 1_400)]).flat()]],
  list: [['RPUSH', 'K', '1', ...times(130, long)]],
  set: [['SADD', 'K', '1', ...times(130, (i) => noise(i, 70))]],
  sorted_set: [['ZADD', 'K', '1', '1', ...times(130, (i) => [`${i}`, long(i)]).flat()]],
  stream: [
    ...times(6, (i) => ['XADD', 'K', `${i + 1}-0`, 'f', noise(i, 900)]),
    words('XGROUP CREATE K g 0'),
    words('XREADGROUP GROUP g c COUNT 3 STREAMS K >')
  ],
  geo: [['GEOADD', 'K', '1', '1', '1', ...times(130, (i) => [`${i}`, '2', long(i)]).flat()]],
  hyperloglog: [words('PFADD K a b c')],
  json: [['JSON.SET', 'K', '$', JSON.stringify({ text: noise(3, 6_000) })]]
}

/** The examples that do not follow from the usage. */
const written: Readonly<Record<string, string>> = {
  SORT: 'K ALPHA STORE stored',
  SORT_RO: 'K ALPHA',
  BITOP: 'NOT stored K',
  COPY: 'K stored REPLACE',
  RENAME: 'K stored',
  RENAMENX: 'K stored',
  OBJECT: 'ENCODING K',
  MEMORY: 'USAGE K',
  APPLY: 'PUT K 1',
  XIMPORT: 'K 1'
}
/** They use the keys of other commands, or need a second server. */
const leftOut = /^(EVAL|FCALL|WATCH|MIGRATE|VARVE\.)/

const rows = [...commands.values()].flatMap((command) => {
  const { name, group, subcommands } = command
  const takesKeys = [command, ...(subcommands?.values() ?? [])].some(({ keys, keysIn }) => keys ?? keysIn)
  if (!takesKeys || leftOut.test(name)) return []
  const sample = name.startsWith('SORT') ? 'list' : Object.keys(samples).find((one) => one === group.replace('-', '_'))
  const lines =
    written[name] === undefined
      ? examplesOf(name === 'XIMPORT' ? 'none' : group, 'K').filter(([first]) => first === name)
      : [[name, ...words(written[name])]]
  return lines.map((line) => ({ line: line.map(String), sample: sample ?? 'string' }))
})

const keyOf = (row: number, i: number): string => `key:${i}:${row}`
const on = (line: Line, key: string): Line => line.map((word) => (word === 'K' ? key : word))

/** No flush begins, whose tasks would wait behind the reads on the one executor. */
const memtableBytes = 256 * 2 ** 20

async function atRest(): Promise<void> {
  do await setImmediate()
  while (process.getActiveResourcesInfo().includes('Immediate'))
}

async function start(machine: Machine) {
  const options = { keyEncoding: 'buffer', valueEncoding: 'buffer', blockCacheBytes: 0, compression: 'none' } as const
  const db = await machine.run(machine.open({ ...options, memtableBytes }))
  const store: DatabaseStore = Reflect.construct(DatabaseStore, [db, false])
  const faults: unknown[] = []
  /** Unlike `Machine.run`, it also waits for sockets and for the thread of long scripts. */
  const run = async <Result>(work: Promise<Result>, step: () => Promise<unknown> = () => machine.advance()) => {
    let isOver = false
    const end = () => (isOver = true)
    for (work.then(end, end); !isOver;) await step()
    return work
  }
  const server = await run(
    Server.listen({ store, port: 0, random: randomOf(1), onFault: (error) => faults.push(error) })
  )
  const client = await RawClient.connect(server.address)
  /** The other client has no socket, whose delays would let the disk go on. */
  const key = Buffer.from('other')
  const writeAndRead = () => store.write([{ type: 'put', key, value: key }]).then(() => store.getEntries([key]))
  const send = (lines: readonly Line[]) => client.ask(lines.map((line) => requestOf(...line)))
  const ask = (lines: readonly Line[]) => run(send(lines))
  const waits = () => native.memoryWaits(machine.fs)

  /** The disk goes on only when nothing else can. So the counts do not depend on when a socket or thread answers. */
  async function cold(lines: readonly Line[]) {
    // A block that is still in memory from the last command would not be read ahead, and would be missed once it is displaced.
    await ask([['EXISTS', ...times(200, (i) => `link:${2 * i}`)]])
    native.memoryDropPageCache(machine.fs, 2)
    const before = waits()
    let others = 0
    let hasStepped = true
    let asked: Promise<unknown> | undefined
    const replies = await run(send(lines), async () => {
      const since = waits()
      // It asks once for each step of the disk, because the size of the log decides when that needs the executor.
      if (hasStepped)
        asked ??= writeAndRead().then(() => {
          others = Math.max(others, waits() - since)
          asked = undefined
        })
      await atRest()
      hasStepped = await machine.advance()
    })
    await run(asked ?? Promise.resolve())
    return { own: waits() - before, others, replies }
  }

  async function stop(): Promise<void> {
    client.close()
    await run(server.stop().then(() => store.close()))
    expect(faults).toEqual([])
  }
  return { db, run, ask, cold, stop }
}

const linked = 400
let files: Files

beforeAll(async () => {
  // Without a block cache, a table skips its filter at times. A repeated read would then need pages that the first did not.
  const usual = { ...tableOptions }
  Object.assign(tableOptions, { filterBitsPerKey: 0 })
  using _ = { [Symbol.dispose]: () => Object.assign(tableOptions, usual) }
  // `machineWith` has the seed 1, and must not draw the same ids of collections.
  const machine = new Machine(2)
  const { db, run, ask, stop } = await start(machine)
  for (const [name, lines] of Object.entries(samples)) await ask(lines.map((line) => on(line, name)))
  for (let i = 0; i < count; i++) {
    await ask(rows.map(({ sample }, row) => ['COPY', sample, keyOf(row, i)]))
    await ask([['SET', `key:${i}:padding`, noise(i, 1_000)]])
  }
  await ask(times(linked, (i) => ['SET', `link:${i}`, `${(i + 37) % linked} ${noise(i, 3_000)}`]))
  await ask([['RPUSH', 'links', ...times(linked, (i) => `${(i * 37) % linked}`)]])
  await run(db.flush())
  await run(db.compact())
  await stop()
  files = await filesOf(machine)
  machine.release()
})

async function opened() {
  const machine = machineWith(files)
  const server = await start(machine)
  // Its reads would be counted too.
  server.db.pauseOrphanGc()
  await server.ask([
    ['SET', 'warm', 'x'.repeat(2 ** 20)],
    ['EVAL', 'return 1', '0']
  ])
  return { ...server, [Symbol.asyncDispose]: () => server.stop().then(() => machine.release()) }
}

/** This work in memory makes a transaction or a script too long for a short attempt. */
const longWork = [words('SET first 1'), ...times(5, () => words('GETRANGE warm 0 0'))]
const inTransaction = (lines: readonly Line[]): Line[] => [['MULTI'], ...longWork, ...lines, ['EXEC']]

function inScript(lines: readonly Line[]): Line[] {
  const keys = lines.flatMap(([name = '', ...args]) => {
    const named = commands.get(name)
    const command = named?.subcommands?.get(args[0] ?? '') ?? named
    return command === undefined ? [] : keysOf(command, requestOf(...args)).map(String)
  })
  const script = 'for _, call in ipairs(cjson.decode(ARGV[1])) do redis.pcall(unpack(call)) end'
  return [['EVAL', script, `${keys.length}`, ...keys, JSON.stringify([...longWork, ...lines])]]
}

const forms: Readonly<Record<string, (lines: readonly Line[]) => Line[]>> = {
  alone: (lines) => lines.slice(0, 1),
  'in a pipeline': (lines) => lines.flatMap((line) => [line, words('INCR counter'), words('STRLEN counter')]),
  'in a transaction': inTransaction,
  'in a script': inScript
}

/** The last run under the lock may differ a little from its dry runs, and the log shares the one executor with the reads. */
const othersMax = 3

/** In CI, each command runs in one of the forms. */
const rowsByForm = Object.keys(forms).map(
  (form, _, all) => [form, sampleInCi([...rows.entries()], all.length)] as const
)

test.each(rowsByForm)('cold commands %s wait together, and no other client waits with them', async (form, chosen) => {
  await using server = await opened()
  const seen: { name: string; own: number; others: number }[] = []
  for (const [row, { line }] of chosen) {
    const { own, others, replies } = await server.cold(
      forms[form]?.(times(count, (i) => on(line, keyOf(row, i)))) ?? []
    )
    expect(replies.join(), line.join(' ')).not.toMatch(/damaged/)
    seen.push({ name: line.join(' '), own, others })
  }
  for (const by of ['others', 'own'] as const) {
    const worst = seen.toSorted((a, b) => b[by] - a[by]).slice(0, 10)
    console.log(`${form}, by ${by}: ${worst.map(({ name, own, others }) => `${name} ${own}/${others}`).join('; ')}`)
  }
  expect(seen.filter(({ own }) => own > 0).length).toBeGreaterThan(0.75 * chosen.length)
  expect(seen.filter(({ others }) => others > othersMax)).toEqual([])
  // Only a script itself knows which parts of a collection it needs.
  const ownMax = form === 'in a script' ? 2 * count : count
  expect(seen.filter(({ own }) => own >= ownMax)).toEqual([])
})

const follow = `redis.call('INCR', 'runs')
local at = '0'
for i = 1, ${linked - 1} do at = string.match(redis.call('GET', 'link:' .. at), '%d+') end
return at`

test('other clients write while a script finds its keys one by one, and it takes effect once', async () => {
  await using server = await opened()
  const { own, others, replies } = await server.cold([['EVAL', follow, '0'], words('GET runs')])
  expect(replies).toEqual([`$3\r\n${linked - 37}\r\n`, '$1\r\n1\r\n'])
  expect(own).toBeGreaterThan(linked / 4)
  expect(others).toBeLessThanOrEqual(othersMax)
})

test('a dry run does not add its script to the cache', async () => {
  await using server = await opened()
  const digest = createHash('sha1').update('return 2').digest('hex')
  const lines = [words('STRLEN link:1'), ['SCRIPT', 'EXISTS', digest], ['EVAL', 'return 2', '0']]
  const { own, replies } = await server.cold(lines)
  expect(own).toBeGreaterThan(0)
  expect(replies.slice(1)).toEqual(['*1\r\n:0\r\n', ':2\r\n'])
})

const links = times(linked, (i) => `link:${(i * 37) % linked}`)

test.each<[string, Line[]]>([
  ['SORT with BY and STORE', [words('SORT links BY link:* ALPHA STORE stored')]],
  ['SORT with GET and STORE', [words('SORT links GET link:* STORE stored')]],
  ['SORT_RO with GET', [words('SORT_RO links GET link:*')]],
  ['MGET', [['MGET', ...links]]],
  ['DEL', [['DEL', ...links]]],
  ['plain GETs', links.map((key) => ['GET', key])],
  [
    'a long transaction that only reads',
    [['MULTI'], ...longWork.slice(1), ...links.map((key) => ['GET', key]), ['EXEC']]
  ],
  ['short transactions', links.slice(0, 100).flatMap((key) => [['MULTI'], ['APPEND', key, 'x'], ['EXEC']])],
  ['scripts', links.slice(0, 100).map((key) => ['EVAL', "return redis.call('APPEND', ARGV[1], 'x')", '0', key])]
])('the keys of %s are read together', async (_, lines) => {
  await using server = await opened()
  const { own, others, replies } = await server.cold(lines)
  expect(replies.filter((reply) => reply.startsWith('-'))).toEqual([])
  expect(own).toBeGreaterThan(0)
  expect(own).toBeLessThan(count)
  expect(others).toBeLessThanOrEqual(othersMax)
})
