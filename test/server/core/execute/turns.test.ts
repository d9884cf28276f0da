// A server takes the requests of a turn together. Its clients must get what they would get if each request ran alone, in
// the order that the server took. support/run.ts explains the comparison.
import { expect, test, vi } from 'vitest'
import { ok } from '../../../../server/base/protocol/reply.ts'
import { accessOf, fullAccess, type Grant, parseGrant } from '../../../../server/core/auth/access.ts'
import type { Command } from '../../../../server/core/commands/base/command.ts'
import { isLong, report, seedCountOf, seedOf } from '../../../support/campaign.ts'
import { atEnd, databaseStore, served } from '../../support/served.ts'
import { Client, isError, type Words } from './support/client.ts'
import { commandsOfTest } from './support/commands.ts'
import { runTurns } from './support/run.ts'

const seeds = seedCountOf('turns', { short: 8, long: 2_000 })
const firstSeed = seedOf('turns')

async function clientsOf(count: number, commands = commandsOfTest(false)): Promise<Client[]> {
  const server = await served({ store: await databaseStore(), commands })
  const clients = Array.from({ length: count }, () => new Client(server, { name: 'default', access: fullAccess }))
  for (const client of clients) atEnd(() => client.close())
  return clients
}

const pipeline = (...requests: string[]): Words[] => requests.map((request) => request.split(' '))

test('pipelines of many connections have the results of their single requests', { tags: 'long' }, async () => {
  const counts = new Map<string, number>()
  for (let seed = firstSeed; seed < firstSeed + seeds; seed++) {
    const { violation } = await runTurns({ seed, counts })
    if (violation !== undefined)
      expect.fail(`Violated: ${violation.promised}. Rerun with VARVE_SEED=${seed}.\n${violation.sentence}`)
  }
  report('turns', Object.fromEntries(counts))
  if (isLong)
    expect(
      [...counts].filter(([, count]) => count === 0),
      'cases that no seed has met'
    ).toEqual([])
})

test.each([
  { name: 'every write', failing: 'TEST.FAIL key 0 HINCRBY field 1', other: undefined },
  { name: 'every read', failing: 'TEST.FAIL_RO key 0 HGET field', other: undefined },
  { name: 'every second write', failing: 'TEST.FAIL key 0 HINCRBY field 1', other: 'HINCRBY key field 1' }
])('the number of executions is linear if $name of several pipelines fails', async ({ failing, other }) => {
  let executions = 0
  const counted = ({ run, ...command }: Command): Command => ({
    ...command,
    ...(run && {
      run: (db, args) => {
        executions++
        return run(db, args)
      }
    })
  })
  const clients = await clientsOf(3, new Map([...commandsOfTest(false)].map(([name, one]) => [name, counted(one)])))
  await clients[0]?.ask(['HSET', 'key', 'field', '0'])
  const requests = pipeline(...Array.from({ length: 200 }, (_, i) => (i % 2 === 0 ? (other ?? failing) : failing)))
  const replies = (await Promise.all(clients.map((client) => client.ask(...requests)))).flat()
  const succeeded = other === undefined ? 0 : replies.length / 2
  expect(replies.filter((reply) => !isError(reply))).toHaveLength(succeeded)
  expect(executions).toBeLessThanOrEqual(4 * replies.length)
  expect(await clients[0]?.ask(['HGET', 'key', 'field'])).toEqual([`$${succeeded}`])
})

test('NOLOOP reports the change of a key that the same pipeline has written and then read', async () => {
  const [tracking, other] = (await clientsOf(2)) as [Client, Client]
  await tracking.ask(...pipeline('HELLO 3', 'CLIENT TRACKING ON NOLOOP'))
  const [replies] = await Promise.all([
    tracking.ask(...pipeline('SET key 1', 'GET a', 'GET key', 'INCR b')),
    other.ask(...pipeline('INCR c', 'EXISTS c', 'SET key 2'))
  ])
  const [value] = await tracking.ask(['GET', 'key'])
  expect(replies[2] === value || tracking.pushes.length > 0).toBe(true)
})

test.each([
  { later: 'INCR key', value: '$11' },
  { later: 'SET key 1 EX 100', value: '$1' },
  { later: 'FLUSHALL', value: '_$' }
])('a plain SET takes effect before a later $later of the same turn', async ({ later, value }) => {
  const [one, other] = (await clientsOf(2)) as [Client, Client]
  await Promise.all([one.ask(['SET', 'key', '10']), other.ask(...pipeline(later))])
  expect(await other.ask(['GET', 'key'])).toEqual([value])
})

test('the plain SET of a killed client does not replace a write that follows the kill', async () => {
  const [killed, other] = (await clientsOf(2)) as [Client, Client]
  await Promise.allSettled([
    killed.ask(['SET', 'key', 'old']),
    other.ask(...pipeline(`CLIENT KILL ID ${killed.caller.id}`, 'SET key new EX 100'))
  ])
  expect(await other.ask(['GET', 'key'])).toEqual(['$new'])
})

/** Adds the read TEST.WAIT, which needs a sliced execution and waits there for the result of `wait`. */
function commandsWith(wait: () => Promise<unknown>) {
  const all = new Map(commandsOfTest(false))
  const command: Command = {
    ...(all.get('STRLEN') as Command),
    name: 'TEST.WAIT',
    *run() {
      yield Promise.resolve()
      yield wait()
      return ok
    }
  }
  return all.set(command.name, command)
}

test('the slow log counts the time that a read takes in a sliced execution', async () => {
  let nowMs = performance.now()
  const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs)
  atEnd(() => clock.mockRestore())
  const commands = commandsWith(async () => (nowMs += 500))
  const [client] = (await clientsOf(1, commands)) as [Client]
  await client.ask(['TEST.WAIT', 'key'])
  expect(await client.ask(['SLOWLOG', 'LEN'])).toEqual([':1'])
})

test('an observer that begins during a sliced execution sees the rest of it', async () => {
  const subscribe = () => listener.ask(...pipeline('CONFIG SET notify-keyspace-events Em', 'PSUBSCRIBE *'))
  const [client, listener] = (await clientsOf(2, commandsWith(subscribe))) as [Client, Client]
  await client.ask(...pipeline('MULTI', 'TEST.WAIT key', 'GET missing', 'EXEC'))
  await listener.ask(['PING'])
  expect(String(listener.replies)).toContain('keymiss')
})

test("a command cannot use a forbidden collection that another user's request of the same turn has opened", async () => {
  const commands = new Map(commandsOfTest(false))
  const hget = commands.get('HGET') as Command
  // It reads a key that it does not declare, as SORT does.
  const run: Command['run'] = (db, args) => hget.run?.(db, args.slice(1)) ?? ok
  commands.set('TEST.OTHER', { ...hget, name: 'TEST.OTHER', arity: 4, flags: ['write'], run })
  const server = await served({ store: await databaseStore(), commands })
  const restricted = accessOf('admin', [parseGrant(Buffer.from('own:*')) as Grant], fullAccess.channels)
  const clients = [fullAccess, restricted].map((access) => new Client(server, { name: 'default', access }))
  for (const client of clients) atEnd(() => client.close())
  const [owner, other] = clients as [Client, Client]
  await owner.ask(['HSET', 'secret', 'field', '1'])
  const [, [reply]] = await Promise.all([
    owner.ask(['HSET', 'secret', 'field', '2']),
    other.ask(['TEST.OTHER', 'own:key', 'secret', 'field'])
  ])
  expect(String(reply)).toMatch(/^-NOPERM/)
})
