// Compares the categories and ACL DRYRUN with those of redis-server, for every command that both servers have.
import { describe, expect, test } from 'vitest'
import {
  type CommandDescription,
  categories,
  displayNameOf,
  withSubcommands
} from '../../../server/base/protocol/description.ts'
import { commands } from '../../../server/core/commands/table.ts'
import { type Ask, connectTo } from '../../server/support/ask.ts'
import { startRedis } from '../../server/support/redis-server.ts'
import { atEnd, served } from '../../server/support/served.ts'
import { usersWith } from '../../server/support/users.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

const namesIn = (reply: string): string[] => reply.split(' ').filter((word) => !/^[*$]/.test(word))

async function start() {
  const process = await startRedis()
  atEnd(() => process.stop())
  const redis = await connectTo({ path: process.path })
  const varve = await connectTo((await served({ users: await usersWith('ada', 'on') })).address)
  await varve('AUTH secret')
  const known = new Set(namesIn(await redis('COMMAND LIST')))
  return { redis, varve, shared: withSubcommands(commands).filter((each) => known.has(displayNameOf(each))) }
}

/** varve keeps these to administrators, and counts the keys for DBSIZE. LOLWUT needs no role. */
const stricter = 'function|delete function|flush function|load function|restore memory|purge script|flush'.split(' ')
const differing: Readonly<Record<string, readonly string[]>> = {
  admin: [...stricter, 'migrate'],
  dangerous: stricter,
  fast: ['dbsize'],
  slow: ['dbsize'],
  read: ['lolwut']
}

function requestOf({ name, arity, group, usage = '' }: CommandDescription, keys: readonly string[]): string {
  if (name === 'MIGRATE') return `MIGRATE host 1 ${keys[0]} 0 1`
  // Redis 7.0 checks no key of a PFMERGE without a source.
  if (name === 'PFMERGE') return `PFMERGE ${keys.join(' ')}`
  if (group === 'scripting' && !name.includes(' ') && arity === -3) return `${name} script 2 ${keys.join(' ')}`
  if (usage.startsWith('destination numkeys')) return `${name} ${keys[0]} 1 ${keys[1]}`
  if (usage.startsWith('numkeys')) return `${name} 2 ${keys.join(' ')}`
  const words = name.split(' ')
  return [...words, ...Array.from({ length: Math.abs(arity) - words.length }, (_, i) => keys[i % 2])].join(' ')
}

describe.runIf(skipUnless('redis-server', hasCommand('redis-server'), 'needs the Debian package of this name'))(
  'ACL',
  () => {
    test('CAT has the categories of Redis', async () => {
      const { redis, varve, shared } = await start()
      const added = ['json', 'search', 'varve']
      expect(namesIn(await varve('ACL CAT'))).toEqual([...namesIn(await redis('ACL CAT')), ...added])
      for (const category of categories.filter((each) => !added.includes(each))) {
        const [ours, theirs] = [namesIn(await varve('ACL CAT', category)), namesIn(await redis('ACL CAT', category))]
        const names = shared.map(displayNameOf).filter((name) => ours.includes(name) !== theirs.includes(name))
        expect.soft(names.sort(), category).toEqual([...(differing[category] ?? [])].sort())
      }
    })

    test('DRYRUN answers as Redis does', async () => {
      const { redis, varve, shared } = await start()
      const compare = async (rules: string, requests: readonly string[]): Promise<void> => {
        const answers = async (ask: Ask) => {
          expect(await ask(`ACL SETUSER ada reset ${rules}`)).toBe('+OK')
          const replies: string[] = []
          for (const request of requests) replies.push(`${request}: ${await ask(`ACL DRYRUN ada ${request}`)}`)
          return replies
        }
        const [ours, theirs] = await Promise.all([answers(varve), answers(redis)])
        expect.soft(ours, rules).toEqual(theirs)
      }
      const requestsOf = (some: readonly CommandDescription[], keys = ['a', 'b']) =>
        some.map((each) => requestOf(each, keys))
      for (const name of [
        'keyspace',
        'string',
        'pubsub',
        'slow',
        'dangerous',
        'connection',
        'transaction',
        'scripting'
      ]) {
        const alike = shared.filter((each) => differing[name]?.includes(displayNameOf(each)) !== true)
        await compare(`~* &* +@all -@${name}`, requestsOf(alike))
      }
      await compare('~* &a +@all -client +client|id -config|set -@string +get', requestsOf(shared))
      // FLUSHALL and the like need a grant for all keys in varve only.
      const withKeys = shared.filter(({ keys, keysIn }) => (keys ?? keysIn) !== undefined)
      for (const pair of ['r r', 'w w', 'r w', 'w r', 'x r', 'x w', 'w x', 'r x', 'rw x', 'n x']) {
        const keys = pair.split(' ')
        await compare('%R~r* %W~w* %W~rw ~x +@all', [
          ...requestsOf(withKeys, keys),
          `SET ${pair} GET`,
          `SET ${keys[0]} GET`
        ])
      }
      await compare('+@all', ['NOTHING', 'GET', 'CLIENT', 'CLIENT NOTHING'])
    })
  }
)
