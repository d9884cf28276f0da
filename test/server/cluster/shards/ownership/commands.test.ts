// Sends every command on keys to a shard. The requests are made from the table, so a new command joins by itself.
import { expect, test } from 'vitest'
import { keysOf, withSubcommands } from '../../../../../server/base/protocol/description.ts'
import type { Command } from '../../../../../server/core/commands/base/command.ts'
import { commands } from '../../../../../server/core/commands/table.ts'
import { crossSlot, moved, oneShard, together } from './support.ts'

const all = withSubcommands(commands) as Command[]
const namesKeys = ({ keys, keysIn }: Command): boolean => keys !== undefined || keysIn !== undefined

/** Their usage does not give a request with keys. */
const special: Readonly<Record<string, string>> = {
  APPLY: 'PUT key 1 DEL key',
  MIGRATE: '127.0.0.1 port  0 1 KEYS key key',
  MSET: 'key 1 key 1',
  MSETEX: '2 key 1 key 1',
  MSETNX: 'key 1 key 1',
  SORT: 'key STORE key',
  GEORADIUS: 'key 1 1 1 m STORE key',
  GEORADIUSBYMEMBER: 'key 1 1 m STORE key',
  XREAD: 'STREAMS key key 0 0',
  XREADGROUP: 'GROUP g c STREAMS key key 0 0'
}

function wordsOf({ name, usage = '', group }: Command): string[] {
  let text = usage.replace('[key ...]', 'key').replace(/\((\w+)[^)]*\)/g, '$1')
  while (text.includes('[')) text = text.replace(/\[[^[\]]*\]/g, '')
  return (special[name] ?? (group === 'scripting' ? 'x 2 key key' : text.trim().replace(/ +/g, ' '))).split(' ')
}

/** Each command with `first` as its first key, and `other` as all others. */
function requestsWith(first: string, other: string, port: number) {
  return all.filter(namesKeys).map((command) => {
    const numbers: Record<string, string> = { numkeys: '2', port: String(port) }
    const given = wordsOf(command).map((word) => numbers[word] ?? (/^[a-z]/.test(word) ? '1' : word))
    const name = command.name.split(' ')
    const args = [...name.slice(1), ...given].map((word) => Buffer.from(word))
    const keys = keysOf(command, args)
    const words = args.map((arg) => (arg === keys[0] ? first : keys.includes(arg) ? other : String(arg)))
    return { command, keyCount: keys.length, line: [name[0], ...words].join(' ') }
  })
}

/** The requests with another reply. */
const others = (requests: readonly { line: string }[], replies: readonly string[], expected: string): string[] =>
  requests.flatMap(({ line }, i) => (replies[i]?.startsWith(expected) ? [] : `${line}: ${replies[i]}`))

test('no command on keys escapes the checks, on the leader or through a follower', async () => {
  const { cluster, enter, leader } = await oneShard()
  const { port } = cluster.server(1).address
  for (const id of [1, 2]) {
    const client = await cluster.connect(id)
    const check = async (
      first: string,
      expected: string,
      isMeant = (_: { line: string; keyCount: number }) => true
    ) => {
      // A follower does not forward MIGRATE.
      const requests = requestsWith(first, '{b}2', port).filter(
        (one) => isMeant(one) && (id === 1 || !one.command.flags.includes('local'))
      )
      const { lastIndex } = leader.raftStatus
      expect(requests.length).toBeGreaterThan(30)
      expect(others(requests, await together(client, ...requests.map(({ line }) => line)), expected)).toEqual([])
      expect(leader.raftStatus.lastIndex).toBe(lastIndex)
    }
    await enter('owned')
    await check('{a}1', crossSlot, ({ keyCount }) => keyCount > 1)
    await enter('receiving')
    await client('PAGE a b PIN WITHSLOTS')
    await check('{b}1', moved)
    await enter('fenced')
    // ELEMENTS reads an earlier snapshot.
    if (id === 1) await check('{b}1', '-TRYAGAIN', ({ line }) => !line.startsWith('ELEMENTS'))
  }
})

test('no command on keys escapes the checks in a script or a transaction', async () => {
  const { cluster, enter } = await oneShard()
  const client = await cluster.connect(1)
  await enter('cleaning')
  const without = (...flags: Command['flags']) =>
    requestsWith('{b}1', '{b}2', 0).filter(({ command }) => !flags.some((flag) => command.flags.includes(flag)))
  const called = without('alone', 'no_multi', 'script')
  const scripts = called.map(({ line }) => `EVAL return(redis.pcall(unpack(ARGV))) 0 ${line}`)
  expect(others(called, await together(client, ...scripts), '-ERR Script attempted to access a non local key')).toEqual(
    []
  )
  const queued = without('alone', 'no_multi')
  await client('MULTI')
  expect(others(queued, await together(client, ...queued.map(({ line }) => line)), moved)).toEqual([])
  expect(await client('EXEC')).toMatch(/^-EXECABORT/)
})

test('the commands that read or write without naming keys are those that have a rule for shards', () => {
  const names = all.filter((one) => !namesKeys(one) && one.flags.some((flag) => /^(read|write|may_write)$/.test(flag)))
  const onData = names
    .filter(({ acrossShards }) => acrossShards === undefined)
    .filter(({ run, rangesIn }) => run !== undefined || rangesIn !== undefined)
    .map(({ name }) => name)
  expect(onData.sort().join(' ')).toBe(
    'CHANGES DBSIZE DELRANGE FLUSHALL FLUSHDB KEYS PAGE RANDOMKEY RANGE SCAN SWAPDB VARVE.IMPORT APPLY ' +
      'VARVE.IMPORT CLAIM VARVE.IMPORT END VARVE.IMPORT RELEASE VARVE.IMPORT STATE VARVE.SESSION'
  )
})
