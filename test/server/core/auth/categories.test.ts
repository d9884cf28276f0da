// The categories of ACL SETUSER allow no more on data than in Redis, and the stored rules of earlier releases keep their meaning.
import { expect, test } from 'vitest'
import { categories, withSubcommands } from '../../../../server/base/protocol/description.ts'
import { accessOf, canObserveKey, parseGrant } from '../../../../server/core/auth/access.ts'
import { roles } from '../../../../server/core/auth/categories.ts'
import { afterRule, commandRulesOf } from '../../../../server/core/auth/command-changes.ts'
import { type Commands, canRun, hasRole } from '../../../../server/core/auth/command-rules.ts'
import { Users } from '../../../../server/core/auth/users.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { serve } from '../../../../server/start/index.ts'
import { seedOf } from '../../../support/campaign.ts'
import { drawsOf, randomOf } from '../../../support/random.mjs'
import { connectTo } from '../../support/ask.ts'
import { clientOf, databaseStore, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { Records, rules } from './support/records.ts'

useCheapHashes()

const refused = /^-NOPERM /

async function start(granted: string) {
  const server = await served({ store: await databaseStore(), users: await usersWith('ada', `~* &* ${granted}`) })
  const [admin, ada] = [await connectTo(server.address), await connectTo(server.address)]
  await Promise.all([admin('AUTH secret'), ada('AUTH ada ada')])
  await admin('SET payroll 1')
  return { server, admin, ada }
}

test.each(['+@write', '+@admin', '+@write +@admin +@scripting +@transaction'])('%s reads nothing', async (granted) => {
  const { server, admin, ada } = await start(granted)
  const reads = withSubcommands(commands).filter(({ flags }) => flags.includes('read') && !flags.includes('script'))
  const { access } = server.view.users.identityOf('ada')
  expect(reads.filter((command) => canRun(access, command))).toEqual([])
  expect(canObserveKey(access, Buffer.from('payroll'))).toBe(false)
  for (const request of ['GET payroll', 'RANGE a z', 'CHANGES SINCE START', 'SCAN 0'])
    expect(await ada(request), request).toMatch(refused)
  expect(await ada('EVAL', "return redis.call('get', 'payroll')", 0)).toMatch(refused)
  expect(await admin('ACL DRYRUN ada MIGRATE 127.0.0.1 1 payroll 0 1')).toMatch(/no permissions/)
  expect(await ada('SET a 1')).toMatch(granted.includes('write') ? /^\+OK/ : refused)
  expect(await ada('ACL USERS')).toMatch(granted.includes('admin') ? /ada/ : refused)
  const line = await clientOf(server)
  const denial = "+OK\n-NOPERM this user has no permissions to run the 'get' command\n"
  expect(await line.exchange('AUTH ada ada\nGET payroll\n', denial)).toBe(denial)
})

test('a user that only writes does that also over HTTP and with the client, and reads with neither', async () => {
  await using server = await serve({ temporary: true, port: 0, rest: true, config: { auth: { password: 'secret' } } })
  const admin = await connectTo({ port: server.port as number })
  for (const request of ['AUTH secret', 'ACL SETUSER ada on >pw ~* +@write']) expect(await admin(request)).toBe('+OK')
  const overHttp = async (path: string) =>
    (await fetch(`${server.rest?.url}/${path}`, { headers: { authorization: 'Bearer ada:pw' } })).text()
  expect([await overHttp('set/a/1'), await overHttp('get/a')].join()).toMatch(/"OK".*NOPERM/)
  await using client = await server.client({ user: 'ada', password: 'pw' })
  await client.put('b', '2')
  await expect(client.get('b')).rejects.toThrow(/no permissions/)
  await expect(client.iterator().next()).rejects.toThrow(/no permissions/)
})

test('+@keyspace and +@blocking do not include the commands of varve that read or write any value', async () => {
  const { admin, ada } = await start('+@keyspace +@blocking')
  for (const request of ['RANGE a z', 'PAGE a z', 'CHANGES SINCE NOW', 'APPLY PUT a 1'])
    expect(await ada(request), request).toMatch(refused)
  expect(await ada('EXISTS payroll')).toBe(':1')
  await admin('ACL SETUSER ada +@read +@keyspace')
  expect(await ada('RANGE a z')).toContain('payroll')
})

test('the listed rules of any stored user give a new user the same rights', () => {
  const { below, oneOf } = drawsOf(randomOf(seedOf('listed rules')))
  const often = ['@read', '@write', '@admin', '@keyspace', '@blocking', 'changes', 'range', 'get', 'migrate']
  const draw = (): string[] =>
    Array.from(
      { length: below(6) },
      () => oneOf(['+', '+', '-']) + oneOf(below(4) ? often : categories.map((each) => `@${each}`))
    )
  const applied = (given: readonly string[], to: Commands = { role: 'none', rules: [] }): Commands =>
    given.reduce((user, rule) => afterRule(user, rule, commands), to)
  const all = withSubcommands(commands)
  const rightsOf = (user: Commands) => ({
    commands: all.filter((command) => canRun(user, command)).map(({ name }) => name),
    roles: roles.filter((role) => hasRole(user, role)),
    observes: canObserveKey(accessOf(user.role, [parseGrant(Buffer.from('*')) as never], [], user.rules), Buffer.of(1))
  })
  for (let i = 0; i < 150; i++) {
    // A release has stored a rule only once for each name.
    const old = { role: oneOf([...roles]), rules: [...new Map(draw().map((rule) => [rule.slice(1), rule])).values()] }
    for (const user of [old, applied(draw(), old)]) {
      const listed = commandRulesOf(user, commands)
      expect(rightsOf(applied(listed)), `${JSON.stringify(user)}: ${listed}`).toEqual(rightsOf(user))
    }
  }
})

test('a partial role needs cluster version 8, and is there after a restart', async () => {
  const records = new Records()
  const users = await Users.open({ records })
  await users.seed('default', Buffer.from('secret'))
  const change = (text: string, clusterVersion: number) =>
    users.change('ada', rules(text), { commands, clusterVersion })
  for (const text of ['+@write', '+@admin']) expect(await change(text, 7)).toMatch(/write \+@read \+@write.*finalize/)
  for (const text of ['+@write +@read', 'reset +@read +@write +@admin']) expect(await change(text, 1)).toBeUndefined()
  expect(await change('reset on +@write -del', 8)).toBeUndefined()
  expect((await Users.open({ records })).identityOf('ada').access).toEqual(users.identityOf('ada').access)
})
