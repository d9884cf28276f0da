// Tests the commands that walk over many keys, on a real database: SCAN, KEYS, DBSIZE, RANDOMKEY, RANGE, and the SCAN
// of the line protocol.

import { afterAll, beforeAll, beforeEach, expect, test, vi } from 'vitest'
import { timers } from '../../../../lib/base/timers.ts'
import type { BulkStrings } from '../../../../server/base/protocol/bulk-strings.ts'
import { integerReply, type Reply } from '../../../../server/base/protocol/reply.ts'
import { encodeReplies } from '../../../../server/base/protocol/text.ts'
import type { Caller } from '../../../../server/core/commands/base/caller.ts'
import { lineCommands } from '../../../../server/core/commands/line.ts'
import { CursorTable } from '../../../../server/core/services/cursors.ts'
import { DatabaseStore } from '../../../../server/core/store/stand-alone.ts'
import { scratch } from '../../../support/directory.ts'
import { callerOver, replyTo } from '../../support/caller.ts'

const many = 2_500
let directory: string
let store: DatabaseStore
let caller: Caller
/** The number of entries read during the last command. */
let entriesRead = 0
let pinnedNow = 0

const keyOf = (i: number): string => `key:${String(i).padStart(5, '0')}`

beforeAll(async () => {
  directory = scratch()
  store = await DatabaseStore.open(directory)
  const put = (key: string) =>
    ({ type: 'put', key: Buffer.from(key, 'latin1'), value: Buffer.from(`of ${key}`) }) as const
  await store.write(Array.from({ length: many }, (_, i) => put(keyOf(i))))
  await store.write(['user:1', 'user:2', 'a b', '\xff\xff', ''].map(put))
  await store.write([{ ...put('gone'), expiresAt: 1 }])
  watch(store)
})

beforeEach(() => {
  caller = callerOver(store)
})

afterAll(async () => {
  await store.close()
})

/** Counts the entries of the last source's pages, and the open snapshots. */
function watch({ databases }: DatabaseStore): void {
  const open = databases.source.bind(databases)
  databases.source = (isSnapshot, ...rest) => {
    const source = open(isSnapshot, ...rest)
    const [page, close] = [source.page.bind(source), source.close.bind(source)]
    entriesRead = 0
    pinnedNow += Number(isSnapshot)
    source.page = (...args) => {
      const found = page(...args)
      entriesRead += found.entries.length
      expect(found.entries.length).toBeLessThanOrEqual(1_000)
      return found
    }
    source.close = () => {
      pinnedNow -= Number(isSnapshot)
      close()
    }
    return source
  }
}

async function ask(...words: string[]): Promise<Reply> {
  entriesRead = 0
  const reply = await replyTo(caller, words)
  expect(pinnedNow).toBe(0)
  return reply
}

const textOf = (reply: Reply | undefined): string =>
  reply?.kind === 'value' ? Buffer.from(reply.value).toString('latin1') : `${reply?.kind}`

const itemsOf = (reply: Reply | undefined): readonly Reply[] => (reply?.kind === 'array' ? reply.items : [])
const textsOf = (reply: Reply | undefined): string[] =>
  reply?.kind === 'bulk-strings' ? bulksOf(reply.values) : itemsOf(reply).map(textOf)

function bulksOf(values: BulkStrings): string[] {
  const parts = Buffer.concat([...values.chunks])
    .toString('latin1')
    .split('\r\n')
  return parts.filter((_, i) => i % 2 === 1)
}

async function scanAll(...options: string[]): Promise<{ keys: string[]; steps: number }> {
  const keys: string[] = []
  let cursor = '0'
  let steps = 0
  do {
    const [next, found] = itemsOf(await ask('SCAN', cursor, ...options))
    keys.push(...textsOf(found))
    cursor = textOf(next)
    steps++
  } while (cursor !== '0')
  return { keys, steps }
}

test('SCAN returns each key once and in order, COUNT at a time', async () => {
  const { keys, steps } = await scanAll('COUNT', '100')
  expect(keys).toEqual([...new Set(keys)].sort())
  expect(keys).toHaveLength(many + 5)
  expect(steps).toBe(Math.floor((many + 5) / 100) + 1)
})

test('SCAN with a literal prefix reads only keys with that prefix', async () => {
  const { keys } = await scanAll('MATCH', 'user:*')
  expect(keys).toEqual(['user:1', 'user:2'])
  expect(entriesRead).toBe(2)
  expect((await scanAll('MATCH', '*99', 'COUNT', '5000')).keys).toHaveLength(25)
  expect((await scanAll('TYPE', 'list')).keys).toEqual([])
})

test('a cursor can be used again, and returns the same keys', async () => {
  const [cursor] = textsOf(await ask('SCAN', '0', 'MATCH', 'key:*'))
  const again = [await ask('SCAN', cursor as string), await ask('SCAN', cursor as string)]
  expect(textsOf(itemsOf(again[0])[1])).toEqual(textsOf(itemsOf(again[1])[1]))
})

function changeProcess(random: number): void {
  Object.assign(caller.server, { cursors: new CursorTable(() => random, { cursorsMax: 100 }) })
}

test.each(['17', '-1', '2147483647', '235807255757474', '4739406883127970', '18446744073709551615'])(
  'the foreign cursor %s begins a scan',
  async (cursor) => {
    const [next, found] = itemsOf(await ask('SCAN', cursor, 'MATCH', 'user:*', 'COUNT', '1'))
    expect(textsOf(found)).toEqual(['user:1'])
    expect(textsOf(itemsOf(await ask('SCAN', textOf(next), 'MATCH', 'user:*'))[1])).toEqual(['user:2'])
  }
)

test('a scan begins again in eight other processes, and is then refused for a minute', async () => {
  let nowMs = 0
  caller.server.monotonicMs = () => nowMs
  let cursor = '0'
  const step = async (): Promise<string[]> => {
    const [next, found] = itemsOf(await ask('SCAN', cursor, 'MATCH', 'key:*', 'COUNT', '1'))
    cursor = textOf(next)
    return textsOf(found)
  }
  for (let round = 0; round < 2; round++) {
    for (let restarts = 0; restarts <= 8; restarts++) {
      expect([await step(), await step()]).toEqual([[keyOf(0)], [keyOf(1)]])
      expect(Number(cursor)).toBeLessThan(2 ** 31)
      changeProcess(0.99 - restarts / 100)
    }
    for (const passingMs of [59_999, 1]) {
      expect(await ask('SCAN', cursor)).toMatchObject({ message: 'unknown cursor, start again from 0' })
      nowMs += passingMs
    }
  }
})

test('a dropped cursor and an invalid one get different errors', async () => {
  changeProcess(0.5)
  const [dropped] = itemsOf(await ask('SCAN', '0'))
  for (let i = 0; i < 100; i++) await ask('SCAN', '0')
  expect(await ask('SCAN', textOf(dropped))).toMatchObject({
    message: 'unknown cursor, start again from 0, or raise limits.cursors'
  })
  expect(await ask('SCAN', '18446744073709551616')).toMatchObject({ message: 'invalid cursor' })
  expect(await ask('SCAN', 'x')).toMatchObject({ message: 'invalid cursor' })
})

test('a scan continues at its position while other keys are added and removed', async () => {
  const [cursor] = itemsOf(await ask('SCAN', '0', 'COUNT', '3'))
  const put = (key: string) => ({ type: 'put', key: Buffer.from(key), value: Buffer.from('') }) as const
  const del = (key: string) => ({ type: 'del', key: Buffer.from(key) }) as const
  await store.write([put('a'), put('key:00000x'), del(keyOf(1))])
  const [, found] = itemsOf(await ask('SCAN', textOf(cursor), 'COUNT', '3'))
  expect(textsOf(found)).toEqual(['key:00000x', keyOf(2), keyOf(3)])
  await store.write([del('a'), del('key:00000x'), { ...put(keyOf(1)), value: Buffer.from(`of ${keyOf(1)}`) }])
})

test('KEYS reads only the keys with the literal prefix of its pattern', async () => {
  expect(textsOf(await ask('KEYS', 'user:?'))).toEqual(['user:1', 'user:2'])
  expect(entriesRead).toBe(2)
  expect(textsOf(await ask('KEYS', keyOf(7)))).toEqual([keyOf(7)])
  expect(entriesRead).toBe(1)
  expect(textsOf(await ask('KEYS', '\xff*'))).toEqual(['\xff\xff'])
  expect(textsOf(await ask('KEYS', '*'))).toHaveLength(many + 5)
  expect(textsOf(await ask('KEYS', 'gone'))).toEqual([])
})

test('DBSIZE counts all keys', async () => {
  expect(await ask('DBSIZE')).toEqual({ kind: 'integer', value: many + 5 })
})

test('other events are handled while DBSIZE counts', async () => {
  const keys = Array.from({ length: 10_000 }, (_, i) => Buffer.from(keyOf(i)))
  await store.write(keys.map((key) => ({ type: 'put', database: 1, key, value: key })))
  caller.database = 1
  let turns = 0
  let isCounting = true
  const turn = () => {
    turns++
    if (isCounting) setImmediate(turn)
  }
  setImmediate(turn)
  // The count pauses by the clock, which must not depend on the machine.
  let nowMs = timers.monotonicMs()
  const clock = vi.spyOn(timers, 'monotonicMs').mockImplementation(() => (nowMs += 0.2))
  const reply = await ask('DBSIZE').finally(() => clock.mockRestore())
  isCounting = false
  expect(reply).toEqual(integerReply(keys.length))
  expect(turns).toBeGreaterThanOrEqual(3)
})

test('RANDOMKEY finds the key of each rank without reading all of them', async () => {
  const all = textsOf(await ask('KEYS', '*'))
  for (const rank of [0, 999, 1_000, 1_023, 1_024, 1_025, 2_000, all.length - 1]) {
    caller.server.random = () => (rank + 0.5) / all.length
    expect(textOf(await ask('RANDOMKEY'))).toBe(all[rank])
    expect(entriesRead).toBeLessThanOrEqual(rank < 1_000 ? 1_000 : 64)
  }
})

const entriesOf = (reply: Reply): string[] =>
  reply.kind === 'entries' ? reply.entries.map(([key, value]) => `${key.toString()}=${value.toString()}`) : [reply.kind]

const three = [1_000, 1_001, 1_002].map((i) => `${keyOf(i)}=of ${keyOf(i)}`)

test('RANGE returns the entries from its first bound to before its second, in both directions', async () => {
  expect(entriesOf(await ask('RANGE', keyOf(1_000), keyOf(1_003)))).toEqual(three)
  expect(entriesOf(await ask('RANGE', keyOf(1_000), keyOf(1_003), 'REV'))).toEqual([...three].reverse())
  expect(entriesOf(await ask('RANGE', keyOf(1_003), keyOf(1_000)))).toEqual([])
  expect(entriesOf(await ask('RANGE', '', ''))).toHaveLength(many + 5)
})

test('RANGE reads no more entries than its LIMIT', async () => {
  expect(entriesOf(await ask('RANGE', keyOf(1_000), '', 'LIMIT', '3'))).toEqual(three)
  expect(entriesRead).toBe(3)
  expect(entriesOf(await ask('RANGE', '', keyOf(1_003), 'limit', '3', 'rev'))).toEqual([...three].reverse())
  expect(entriesOf(await ask('RANGE', '', '', 'LIMIT', '0'))).toEqual([])
  expect(entriesOf(await ask('RANGE', '', '', 'REV', 'LIMIT', '1500'))).toHaveLength(1_500)
  expect(await ask('RANGE', '', '', 'LIMIT', '-1')).toMatchObject({ kind: 'error' })
  expect(await ask('RANGE', '', '', 'LIMIT')).toMatchObject({ message: 'syntax error' })
})

test('the SCAN of the line protocol counts entries that a line cannot represent', async () => {
  const scan = lineCommands.get('SCAN')
  const run = async (...words: string[]) =>
    encodeReplies([await replyTo(caller, ['SCAN', ...words], 'line')]).toString()
  expect(await run('user:', 'v')).toBe('user:1 of user:1\nuser:2 of user:2\n+END 2 skipped 0\n')
  expect(await run('', keyOf(1))).toBe(`${keyOf(0)} of ${keyOf(0)}\n+END 1 skipped 2\n`)
  expect(await run('user:', '', '1')).toBe('user:1 of user:1\n+END 1 skipped 0\n')
  expect(scan?.fault?.(['a', 'b', 'x'].map((word) => Buffer.from(word)))).toBe(
    'the limit of SCAN is a whole number from 0 on'
  )
})
