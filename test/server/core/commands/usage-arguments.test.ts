// Tests that COMMAND DOCS describes arguments as the usage texts do, with Redis's words and structure.
import { expect, test } from 'vitest'
import { argumentsOf, type DocsArgument } from '../../../../server/core/commands/server/usage-arguments.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { hasCommand, skipUnless } from '../../../support/skip.ts'
import { RawClient, requestOf } from '../../support/raw-client.ts'
import { startRedis } from '../../support/redis-server.ts'

const key = { name: 'key', type: 'key' }
const token = (word: string) => ({ name: word.toLowerCase(), type: 'pure-token', token: word })
const integer = (name: string, word: string) => ({ name, type: 'integer', token: word })

test('optional, alternative and repeated arguments, and arguments after a token', () => {
  expect(argumentsOf('key value [NX | XX] [GET] [EX seconds | KEEPTTL]')).toEqual([
    key,
    { name: 'value', type: 'string' },
    { name: 'option', type: 'oneof', isOptional: true, items: [token('NX'), token('XX')] },
    { ...token('GET'), isOptional: true },
    { name: 'option', type: 'oneof', isOptional: true, items: [integer('seconds', 'EX'), token('KEEPTTL')] }
  ])
  expect(argumentsOf('key [key ...]')).toEqual([{ ...key, isMultiple: true }])
  expect(argumentsOf('[<event> ...]')).toEqual([{ name: 'event', type: 'string', isMultiple: true, isOptional: true }])
  const pair = { name: 'key_value', type: 'block', isMultiple: true, items: [key, { name: 'value', type: 'string' }] }
  expect(argumentsOf('key value [key value ...]')).toEqual([pair])
  expect(argumentsOf('cursor [MATCH pattern] [COUNT count]')).toEqual([
    { name: 'cursor', type: 'integer' },
    { name: 'pattern', type: 'pattern', token: 'MATCH', isOptional: true },
    { ...integer('count', 'COUNT'), isOptional: true }
  ])
  expect(argumentsOf('(ON|OFF)')).toEqual([{ name: 'option', type: 'oneof', items: [token('ON'), token('OFF')] }])
})

test('the usage text of every command is parsed completely', () => {
  let read = 0
  for (const { usage } of commands.values()) {
    if (usage === undefined) continue
    read++
    expect(argumentsOf(usage).length, usage).toBeGreaterThan(0)
    expect(namesOf(argumentsOf(usage)).size, usage).toBe(
      new Set(usage.match(/[\w:-]*[a-z][\w:-]*/g) ?? []).size + tokensOf(usage)
    )
  }
  expect(read).toBeGreaterThan(40)
})

/** The names of all arguments, including tokens without a value. */
function namesOf(items: readonly DocsArgument[], names = new Set<string>()): Set<string> {
  for (const { name, items: inner } of items) {
    if (inner === undefined) names.add(name)
    else namesOf(inner, names)
  }
  return names
}

/** The number of tokens that are not followed by a name. */
const tokensOf = (usage: string): number =>
  new Set(usage.match(/\b[A-Z][A-Z\d-]*\b(?!\s+[<(]?[a-z])|[=~*$]/g)?.map((word) => word.toLowerCase()) ?? []).size

test.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package of this name'))(
  'arguments of commands that Redis has too are described in the same way',
  async () => {
    const redis = await startRedis()
    const peer = await RawClient.connect({ path: redis.path })
    try {
      const same = [
        'GET',
        'MGET',
        'MSET',
        'DEL',
        'STRLEN',
        'APPEND',
        'INCRBY',
        'KEYS',
        'SCAN',
        'EXISTS',
        'GETSET',
        'SETNX'
      ]
      for (const name of same) {
        const [reply = ''] = await peer.ask([requestOf('COMMAND', 'DOCS', name)])
        const [, their = ''] = /arguments\r\n([\s\S]*)/.exec(reply) ?? []
        const shape = (text: string) =>
          text.match(/\b(key|string|integer|pattern|block|optional|multiple|MATCH|COUNT|TYPE)\r\n/g)
        // Only Upstash has SCAN WITHTYPE.
        const ours = flat(argumentsOf(commands.get(name)?.usage?.replace(' [WITHTYPE]', '') ?? ''))
        expect(sorted(ours), name).toEqual(sorted(shape(their)?.map((word) => word.trim()) ?? []))
      }
    } finally {
      peer[Symbol.dispose]()
      await redis.stop()
    }
  }
)

const sorted = (words: readonly string[]): string[] => [...words].sort()

/** All descriptive words of the arguments that the test above compares with Redis. */
function flat(items: readonly DocsArgument[]): string[] {
  const looked = new Set([
    'key',
    'string',
    'integer',
    'pattern',
    'block',
    'optional',
    'multiple',
    'MATCH',
    'COUNT',
    'TYPE'
  ])
  return items.flatMap(({ name, type, token: word = '', isOptional, isMultiple, items: inner = [] }) =>
    [name, type, word, isOptional ? 'optional' : '', isMultiple ? 'multiple' : '', ...flat(inner)].filter((each) =>
      looked.has(each)
    )
  )
}
