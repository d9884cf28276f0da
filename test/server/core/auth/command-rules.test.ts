// Rules for categories and single commands, and grants only to read or only to write, on every way to a command.
import { describe, expect, test } from 'vitest'
import type { CommandDescription } from '../../../../server/base/protocol/description.ts'
import { canRun } from '../../../../server/core/auth/command-rules.ts'
import { Users } from '../../../../server/core/auth/users.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { ids } from '../../cluster/support/served-members.ts'
import { startCluster } from '../../cluster/support/steered-cluster.ts'
import { connectTo } from '../../support/ask.ts'
import { clientOf, databaseStore, served } from '../../support/served.ts'
import { useCheapHashes, usersWith } from '../../support/users.ts'
import { Records, rules as rulesOf } from './support/records.ts'

useCheapHashes()

async function start(rules: string) {
  const server = await served({ store: await databaseStore(), users: await usersWith('ada', rules) })
  const [admin, ada] = [await connectTo(server.address), await connectTo(server.address)]
  await Promise.all([admin('AUTH secret'), ada('AUTH ada ada')])
  return { server, admin, ada }
}

const refused = /^-NOPERM /

describe('commands', () => {
  test('rules apply in order, and roles keep their meaning among them', async () => {
    const { admin, ada } = await start('~* &* +@all')
    for (const [rules, allowed, forbidden] of [
      [
        '+@all -@dangerous',
        'SET a 1;APPLY DEL a;PING',
        'FLUSHALL;KEYS *;INFO;ACL LIST;DELRANGE a b;APPLY DELRANGE a b'
      ],
      ['+@all -@dangerous +info', 'INFO', 'CONFIG GET *'],
      ['-@all +get +client|list', 'GET a;CLIENT LIST;PING', 'MGET a;SET a 1;CLIENT KILL ID 999'],
      ['+@all -client +client|id', 'CLIENT ID', 'CLIENT GETNAME'],
      ['+@all -get', 'GETRANGE a 0 1;SET a 1', 'GET a'],
      ['+@all -set', 'SETNX a 1;GET a', 'SET a 1'],
      ['-@all -@pubsub +@read +@write', 'GET a;SET a 1', 'PUBLISH a b;CLIENT LIST'],
      ['-@all +@string -@write', 'GET a', 'SET a 1;EXISTS a'],
      ['+@all -@connection -@all', 'AUTH ada ada', 'PING;GET a']
    ] as const) {
      expect(await admin(`ACL SETUSER ada +@all ${rules}`)).toBe('+OK')
      for (const request of allowed.split(';')) expect(await ada(request), `${rules}: ${request}`).not.toMatch(/^-/)
      for (const request of forbidden.split(';')) expect(await ada(request), `${rules}: ${request}`).toMatch(refused)
    }
  })

  test.each([
    ['-@all +get', ''],
    ['nocommands +@read +@write', ''],
    ['+subscribe -@all', ''],
    ['-@all +subscribe', 'SUBSCRIBE'],
    ['-@all +@pubsub', 'PUBLISH SPUBLISH SUBSCRIBE PSUBSCRIBE SSUBSCRIBE'],
    ['-@all +@all', 'PUBLISH SPUBLISH SUBSCRIBE PSUBSCRIBE SSUBSCRIBE'],
    ['+@read +@write', 'PUBLISH SPUBLISH SUBSCRIBE PSUBSCRIBE SSUBSCRIBE']
  ])('of pub/sub, %s allows "%s"', async (rules, expected) => {
    const { admin, ada } = await start('~* &*')
    expect(await admin(`ACL SETUSER ada ${rules}`)).toBe('+OK')
    const allowed: string[] = []
    for (const name of ['PUBLISH', 'SPUBLISH', 'SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE'])
      if ((await admin(`ACL DRYRUN ada ${name} a b`)) === '+OK') allowed.push(name)
    expect(allowed.join(' ')).toBe(expected)
    for (const request of ['PING', 'HELLO 2', 'CLIENT SETNAME a', 'SELECT 0', 'INFO', 'MULTI', 'EXEC'])
      expect(await ada(request), request).not.toMatch(/^-/)
  })

  test('a later command is covered by its flags and its group', () => {
    const later: CommandDescription = { name: 'LATER', arity: 1, flags: ['write'], group: 'string', summary: '' }
    expect(canRun({ role: 'write', rules: ['-@dangerous'] }, later)).toBe(true)
    expect(canRun({ role: 'none', rules: ['+@string'] }, later)).toBe(true)
    expect(canRun({ role: 'admin', rules: ['-@dangerous'] }, { ...later, flags: ['admin'] })).toBe(false)
  })

  test('they hold in transactions, scripts and client sessions', async () => {
    const { admin, ada } = await start('~* +@read +@write')
    const session = (await ada('VARVE.SESSION OPEN')).split(' ')[1]
    await admin('ACL SETUSER ada -@all +set +eval')
    expect([await ada('MULTI'), await ada('DEL a'), await ada('EXEC')].join()).toMatch(/^\+OK,-NOPERM .*,-EXECABORT/)
    expect(await ada('EVAL', "return redis.call('del', 'a')", 0)).toMatch(refused)
    const checks =
      "return {redis.acl_check_cmd('set', 'a', '1') and 1 or 0, redis.acl_check_cmd('del', 'a') and 1 or 0}"
    expect(await ada('EVAL', checks, 0)).toBe('*2 :1 :0')
    expect(await ada(`VARVE.ONCE ${session} 1 1 SET a 1`)).toBe('*1 +OK')
    expect(await ada(`VARVE.ONCE ${session} 2 1 DEL a`)).toMatch(/^\*1 -NOPERM /)
  })

  test('the line protocol follows the rules for SET, GET, DEL and RANGE', async () => {
    const { server, admin } = await start('%W~* +@read +@write -del')
    const line = await clientOf(server)
    const expectReply = async (request: string, reply: string) =>
      expect(await line.exchange(`${request}\n`, reply)).toBe(reply)
    const noCommand = (name: string) => `-NOPERM this user has no permissions to run the '${name}' command\n`
    const noKey = '-NOPERM this user has no permissions to access one of the keys used as arguments\n'
    await expectReply('AUTH ada ada', '+OK\n')
    await expectReply('PUT a 1', '+OK\n')
    await expectReply('GET a', noKey)
    await expectReply('SCAN a b', noKey)
    await expectReply('DELETE a', noCommand('delete'))
    await admin('ACL SETUSER ada ~* -@string -range')
    await expectReply('PUT a 1', noCommand('put'))
    await expectReply('SCAN a b', noCommand('scan'))
  })

  test('a forwarded EVALSHA needs the right to EVALSHA, although the leader receives EVAL', async () => {
    const users = await usersWith('ada', '~* +@read +@write -eval')
    const { group } = await startCluster(() => ({ users, forwardsWrites: true }))
    for (const id of ids) {
      const ada = await group.connect(id)
      await ada('AUTH ada ada')
      const script = "return redis.call('set', 'a', '1')"
      const sha = (await ada('SCRIPT LOAD', script)).split(' ')[1]
      const session = (await ada('VARVE.SESSION OPEN')).split(' ')[1]
      expect(await ada(`EVALSHA ${sha} 0`)).toBe('+OK')
      expect([await ada('MULTI'), await ada(`EVALSHA ${sha} 0`), await ada('EXEC')].at(-1)).toBe('*1 +OK')
      expect(await ada(`VARVE.ONCE ${session} 1 1 EVALSHA ${sha} 0`)).toBe('*1 +OK')
      expect(await ada(`VARVE.ONCE ${session} 2 1 EVAL`, script, 0)).toMatch(/^\*1 -NOPERM /)
    }
  })

  test('a user without the dangerous commands is no administrator', async () => {
    const { admin, ada } = await start('~* &* +@all -@dangerous')
    expect(await admin('ACL SETUSER default -acl|setuser')).toContain('default is the last admin')
    expect(await ada('MONITOR')).toMatch(refused)
    const id = (await admin('CLIENT ID')).slice(1)
    expect(await ada(`CLIENT TRACKING ON REDIRECT ${id}`)).toMatch(/^-/)
    await admin('ACL SETUSER ada +monitor')
    expect(await ada('MONITOR')).toBe('+OK')
    await admin('SET a 1')
    expect(await ada.next()).toContain('"SET" "a" "1"')
  })

  test('they are there after a restart', async () => {
    const records = new Records()
    const users = await Users.open({ records })
    await users.seed('default', Buffer.from('secret'))
    for (const text of ['on %RW~a* +@all -@admin', '%R~b* -set'])
      expect(await users.change('ada', rulesOf(text), { commands })).toBeUndefined()
    expect((await Users.open({ records })).identityOf('ada').access).toEqual(users.identityOf('ada').access)
  })
})

describe('keys', () => {
  test('a grant to write shows no value, and a grant to read changes none', async () => {
    const { admin, ada } = await start('%R~r* %W~w* ~x* +@all')
    await admin('MSET r 1 w 2')
    const allowed = `SET w 2;SET w 2 KEEPTTL XX;APPEND w 0;EXPIRE w 99;STRLEN w;EXISTS w r;COPY r w2;DEL w2;GET r;RANGE r s;\
APPLY IFVALUE r 1 PUT w3 1;DELRANGE w3 w4;CHANGES SINCE NOW PREFIX r;PAGE r s`
    for (const request of allowed.split(';')) expect(await ada(request), request).not.toMatch(refused)
    const forbidden = `GET w;MGET r w;GETSET w 1;SET w 1 get;GETDEL w;GETEX w;INCR w;INCRBYFLOAT w 0;COPY w x;RENAME w x;\
MOVE w 1;DUMP w;LCS w x;GETRANGE w 0 1;CAS w 20 1;APPLY IFVALUE w 20 PUT x 1;ENTRIES w;RANGE w x;PAGE w x;ELEMENTS w 0;\
CHANGES SINCE NOW PREFIX w;MIGRATE 127.0.0.1 1 w 0 1;SET r 2;DEL r;RENAME r x;COPY x r;EXPIRE r 1;DELRANGE r s;\
APPLY IFVALUE r 1 PUT r 2;FLUSHDB`
    // DRYRUN executes nothing, so MIGRATE connects nowhere if the check fails.
    for (const request of forbidden.split(';'))
      expect(await admin(`ACL DRYRUN ada ${request}`), request).toMatch(/no permissions to access/)
    for (const request of forbidden.split(';').filter((each) => !each.startsWith('MIGRATE')))
      expect(await ada(request), request).toMatch(refused)
    expect(await ada('EVAL', "return redis.call('get', 'w')", 0)).toMatch(refused)
    for (const request of ['KEYS *', 'SCAN 0', 'RANDOMKEY']) expect(await ada(request)).toMatch(/^[^w]*\$1 r$/)
    expect(await ada('DBSIZE')).toBe(':1')
  })

  test('plain GET and SET keep to grants for all keys', async () => {
    const { admin, ada } = await start('%W~* +@read +@write')
    expect([await ada('SET a 1'), await ada('GET a')].join()).toMatch(/^\+OK,-NOPERM /)
    await admin('ACL SETUSER ada resetkeys %R~*')
    expect([await ada('GET a'), await ada('SET a 2')].join()).toMatch(/^\$1 1,-NOPERM /)
    expect(await ada('RANGE', '', '')).toContain('$1 a')
  })

  test('tracking and notifications name only keys that may be read', async () => {
    const { admin, ada } = await start('%R~r %W~w &* +get')
    await admin('CONFIG SET notify-keyspace-events E$')
    for (const request of ['HELLO 3', 'CLIENT TRACKING ON BCAST', 'SUBSCRIBE __keyevent@0__:set']) await ada(request)
    await admin('SET w 1')
    await admin('SET r 1')
    for (const message of [await ada.next(), await ada.next()]) expect(message).toMatch(/^>.* \$1 r$/)
  })
})

describe('ACL', () => {
  test('GETUSER shows the rules, also of the user default of a server without users', async () => {
    const open = await connectTo((await served()).address)
    expect(await open('ACL GETUSER default')).toMatch(/on \$6 nopass .*\+@all \$4 keys \$2 ~\* \$8 channels \$2 &\*/)
    expect(await open('ACL DRYRUN default FLUSHALL')).toBe('+OK')
    const { admin } = await start('%R~a* ~b +@all -@dangerous')
    expect(await admin('ACL GETUSER ada')).toContain('+@all -@dangerous $4 keys $8 %R~a* ~b')
  })

  test('LOG has each refusal once, with its reason and context, and at most 128', async () => {
    const { admin, ada } = await start('~a* +@read +@write -get')
    const entries = async (words = '') =>
      [...(await admin(`ACL LOG${words}`)).matchAll(/count :(\d+)((?: \S+){16})/g)].map(([, count, rest = '']) =>
        [count, ...rest.split(' ').filter((_, i) => i > 0 && i % 4 === 0)].join(' ')
      )
    for (const request of ['GET a', 'GET a', 'SET b 1', 'PUBLISH c 1', 'AUTH bob wrong', 'MULTI', 'GET a', 'DISCARD'])
      await ada(request)
    await ada('EVAL', "redis.pcall('del', 'd') for i = 1, 5000 do redis.call('exists', 'a') end", 0)
    for (const request of ['MULTI', 'SET a 1']) await ada(request)
    await admin('ACL SETUSER ada -set')
    await ada('EXEC')
    expect(await entries()).toEqual([
      '1 command multi set ada',
      '1 key lua d ada',
      '1 command multi get ada',
      '1 auth toplevel auth bob',
      '1 channel toplevel c ada',
      '1 key toplevel b ada',
      '2 command toplevel get ada'
    ])
    for (let i = 0; i < 130; i++) await ada(`DEL ${i}`)
    expect([(await entries()).length, (await entries(' 999')).length]).toEqual([10, 128])
    expect(await admin('ACL LOG 1')).toMatch(
      /entry-id :\d+ \S+ timestamp-created :\d+ \S+ timestamp-last-updated :\d+$/
    )
    expect([await admin('ACL LOG RESET'), await admin('ACL LOG')]).toEqual(['+OK', '*0'])
  })
})
