// Tests the grouping of requests, the store calls of the groups, and that each request gets one reply even if the store
// fails.
import { expect, test } from 'vitest'
import { encodeReplies, LineCodec } from '../../../../server/base/protocol/text.ts'
import { lineCommands } from '../../../../server/core/commands/line.ts'
import { Requests } from '../../../../server/core/connection/requests.ts'
import { dispatch } from '../../../../server/core/execute/dispatch.ts'
import { keyBytesMax } from '../../../../server/core/store/store.ts'
import { callerOver } from '../../support/caller.ts'
import { MemoryStore } from '../../support/memory-store.ts'

const sizes = { readsMax: 100, writesMax: 100 }

async function run(session: string, store: MemoryStore, groupSizes = sizes): Promise<string> {
  const limits = { lineBytesMax: 2 ** 20, bulkBytesMax: 0, argumentsMax: 0, requestBytesMax: 0 }
  const decoded = new LineCodec(limits, (name) => lineCommands.get(name)).push(Buffer.from(session))
  const caller = callerOver(store, { nodeId: 3 })
  const requests = new Requests(decoded, caller, 'line')
  let replies = ''
  while (!requests.isAtEnd) {
    const group = requests.take(groupSizes.readsMax, groupSizes.writesMax)
    const some = await dispatch(group, caller)
    requests.putBack(group.slice(some.length))
    replies += encodeReplies(some).toString()
  }
  return replies
}

test('consecutive reads are one lookup and consecutive writes one batch', async () => {
  const store = new MemoryStore()
  const replies = await run('PUT a 1\nPUT b 2\nDELETE c\nGET a\nGET b\nGET c\nPUT a 3\nGET a\n', store)
  expect(replies).toBe('+OK\n+OK\n+OK\n1\n2\n-NOT_FOUND\n+OK\n3\n')
  expect(store.batches).toEqual([3, 1])
  expect(store.lookups).toEqual([3, 1])
})

test('groups do not exceed their limits', async () => {
  const store = new MemoryStore()
  const replies = await run('PUT a 1\n'.repeat(5) + 'GET a\n'.repeat(7), store, { readsMax: 3, writesMax: 2 })
  expect(replies).toBe('+OK\n'.repeat(5) + '1\n'.repeat(7))
  expect(store.batches).toEqual([2, 2, 1])
  expect(store.lookups).toEqual([3, 3, 1])
})

test('a session command sees earlier writes', async () => {
  const store = new MemoryStore()
  const replies = await run('PUT a 1\nSTATUS\nPUT b 1\nPING\n', store)
  expect(replies).toBe('+OK\nNode ID: 3\nRole: LEADER\nTerm: 1\nCommit Index: 1\nActive Connections: 0\n\n+OK\n+PONG\n')
})

test('invalid requests are answered in order and do not reach the store', async () => {
  const store = new MemoryStore()
  const bad = [
    'NOPE',
    'GET',
    'GET a b',
    'PUT a',
    'PING x',
    'PUT  v',
    'GET ',
    `GET ${'k'.repeat(keyBytesMax + 1)}`,
    '\x01',
    ''
  ]
  const replies = await run(`PUT a 1\n${bad.join('\n')}\nGET a\n`, store)
  expect(replies.split('\n')).toEqual([
    '+OK',
    '-ERR unknown command NOPE, there are PUT GET DELETE SCAN PING STATUS AUTH QUIT',
    '-ERR wrong number of arguments, the syntax is GET <key>',
    '-ERR wrong number of arguments, the syntax is GET <key>',
    '-ERR wrong number of arguments, the syntax is PUT <key> <value>',
    '-ERR wrong number of arguments, the syntax is PING',
    '-ERR the key is empty (exactly one space separates)',
    '-ERR the key is empty (exactly one space separates)',
    `-ERR the key is longer than ${keyBytesMax} bytes`,
    '-ERR unknown command, there are PUT GET DELETE SCAN PING STATUS AUTH QUIT',
    '-ERR empty line',
    '1',
    ''
  ])
  expect(store.batches).toEqual([1])
})

test('an unreadable value does not affect the other reads of its group', async () => {
  const store = new MemoryStore()
  store.set('a', '1')
  store.set('c', '3')
  store.failReadsOf('b')
  expect(await run('GET a\nGET b\nGET c\n', store)).toBe('1\n-ERR 000007.sst is damaged at offset 12\n3\n')
})

test('each write of a failed batch gets an error reply', async () => {
  const store = new MemoryStore()
  store.failWrites(new Error('the disk is full'))
  expect(await run('PUT a 1\nPUT b 2\nGET a\n', store)).toBe(
    '-ERR the disk is full\n-ERR the disk is full\n-NOT_FOUND\n'
  )
})
