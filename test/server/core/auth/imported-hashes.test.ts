// Passwords that arrive as the SHA-256 of Redis.
import crypto, { createHash } from 'node:crypto'
import { beforeAll, expect, test, vi } from 'vitest'
import { withSubcommands } from '../../../../server/base/protocol/description.ts'
import { canRun } from '../../../../server/core/auth/command-rules.ts'
import { isImported } from '../../../../server/core/auth/password.ts'
import { rulesOf } from '../../../../server/core/auth/rules.ts'
import type { User } from '../../../../server/core/auth/user.ts'
import { Users } from '../../../../server/core/auth/users.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { Tokens } from '../../../../server/http/console/tokens.ts'
import { lead, startCluster } from '../../cluster/support/steered-cluster.ts'
import { connectTo } from '../../support/ask.ts'
import { useCheapHashes } from '../../support/users.ts'
import { bytes, MemberRecords, Records, rules } from './support/records.ts'

beforeAll(useCheapHashes)

const sha256 = (password: string): string => createHash('sha256').update(password).digest('hex')

async function start(line: string, records = new Records()) {
  const users = await Users.open({ records })
  await users.seed('root', bytes('root'))
  const change = (text: string) => users.change('ann', rules(text), { commands })
  expect(await change(line)).toBeUndefined()
  const isRight = async (password: string) => 'identity' in (await users.login('ann', bytes(password), password))
  const kinds = async () => {
    // A change waits for the earlier ones.
    await users.remove('nobody')
    return users.get('ann')?.hashes.map(isImported)
  }
  return { users, change, isRight, kinds }
}

test('the digest is neither stored nor a password, and a login replaces only the hash of its password', async () => {
  const records = new Records()
  const { isRight, kinds } = await start(`on #${sha256('a')} #${sha256('b')} >c`, records)
  const digest = Buffer.from(sha256('a'), 'hex')
  for (const encoding of ['hex', 'base64', 'latin1'] as const) {
    expect(JSON.stringify([...records.kept])).not.toContain(digest.toString(encoding))
    expect(await isRight(digest.toString(encoding))).toBe(false)
  }
  expect([await isRight('c'), await kinds()]).toEqual([true, [true, true, false]])
  expect(await Promise.all(['a', 'b'].map(isRight))).toEqual([true, true])
  expect(await kinds()).toEqual([false, false, false])
  expect(await (await Users.open({ records })).login('ann', bytes('a'), '')).toHaveProperty('identity')
})

test('each way to remove a password also removes an imported one', async () => {
  for (const rule of ['<a', `!${sha256('a')}`, 'resetpass', 'off']) {
    const { change, isRight } = await start(`on #${sha256('a')}`)
    expect([await change(rule), await isRight('a')], rule).toEqual([undefined, false])
  }
  const { change, isRight } = await start(`on >a #${sha256('a')}`)
  expect([await change('<a'), await isRight('a')]).toEqual([undefined, false])
  expect(await change(`!${sha256('a')}`)).toMatch(/no such hash/)
  for (const digits of ['abc', `${sha256('a')}0`, sha256('a').toUpperCase()])
    expect(await change(`#${digits}`)).toMatch(/64 hexadecimal digits/)
})

test('the digest of a long password does not become a password at a login', async () => {
  for (const length of [64, 65]) {
    const password = 'x'.repeat(length)
    const { users, isRight, kinds } = await start(`on #${sha256(password)}`)
    expect([await isRight(password), await kinds()]).toEqual([true, [length > 64]])
    expect(await users.login('ann', Buffer.from(sha256(password), 'hex'), '')).toEqual({ fault: 'wrong' })
  }
})

test('the removal of a hash is refused if its password may stay valid', async () => {
  const { change, isRight, kinds } = await start(`on #${sha256('a')}`)
  expect([await isRight('a'), await change(`#${sha256('a')}`), await kinds()]).toEqual([true, undefined, [false, true]])
  expect(await change(`!${sha256('a')}`)).toMatch(/<password or resetpass/)
  expect([await change(`resetpass #${sha256('b')}`), await isRight('a')]).toEqual([undefined, false])
})

test('a failed login costs as many hashes for each name', async () => {
  const { users, change } = await start(`on #${sha256('a')}`)
  const costs = async (password: string) => {
    const counts: number[] = []
    for (const name of ['ann', 'root', 'nobody']) {
      vi.mocked(crypto.scrypt).mockClear()
      await users.login(name, bytes(password), name)
      counts.push(vi.mocked(crypto.scrypt).mock.calls.length)
    }
    return counts
  }
  expect(await costs('x')).toEqual([1, 1, 1])
  await change('>b')
  expect(await costs('y')).toEqual([2, 2, 2])
})

test('the rights of a line outlast the login, a new password, and a copy by ACL LIST', async () => {
  for (const line of ['+@write', '+@all -@dangerous +info', '']) {
    const { users, change, isRight, kinds } = await start(`on #${sha256('a')} %W~a* &b ${line}`.trim())
    const listed = (name: string) => rulesOf(users.get(name) as User, commands).join(' ')
    const allowed = (name: string) => withSubcommands(commands).map((each) => canRun(users.get(name) as User, each))
    const before = listed('ann')
    expect([await isRight('a'), await kinds(), listed('ann')]).toEqual([true, [false], before])
    for (const rule of [`#${sha256('b')}`, 'resetpass off', `on #${sha256('c')}`, '>d', 'sanitize-payload'])
      expect([await change(rule), listed('ann').replace(/^off/, 'on')], rule).toEqual([undefined, before])
    expect(await users.change('copy', rules(`${before} >a`), { commands })).toBeUndefined()
    expect(allowed('copy')).toEqual(allowed('ann'))
  }
})

test('a login works if its write fails, as on a full disk', async () => {
  const records = new Records()
  const { isRight, kinds } = await start(`on #${sha256('a')}`, records)
  vi.spyOn(records, 'put').mockRejectedValue(new Error('ENOSPC'))
  expect([await isRight('a'), await kinds(), await isRight('a')]).toEqual([true, [true], true])
})

test('the replacement does not undo a change that the member learns late', async () => {
  const records = new MemberRecords()
  const { users, isRight, kinds } = await start(`on #${sha256('a')}`, records)
  await records.elsewhere.del('user:ann')
  records.hold()
  expect(await isRight('a')).toBe(true)
  records.tell()
  records.letGo()
  expect([await kinds(), users.list().length, records.kept.has('user:ann')]).toEqual([undefined, 1, false])
})

test('a login of the console outlasts the replacement, but not a new password', async () => {
  const { users, change, kinds } = await start(`on #${sha256('a')}`)
  const tokens = new Tokens(users, () => {})
  const token = await tokens.logIn('ann', 'a', '')
  expect([await kinds(), tokens.identityOf(token)?.name]).toEqual([[false], 'ann'])
  await change('resetpass >b')
  expect(tokens.identityOf(token)).toBeUndefined()
})

test('a follower accepts the password, and the first login at the leader replaces the hash on all members', async () => {
  const members = new Map<number, Users>()
  const { group, leader, follower } = await startCluster(async (id, { records }) => {
    const users = await Users.open({
      records: { ...records, list: (prefix) => (members.has(id) ? records.list(prefix) : Promise.resolve([])) }
    })
    members.set(id, users)
    return { users }
  })
  await lead(group, leader)
  const at = (id: number) => connectTo({ port: group.ports[id - 1] as number })
  expect(await (await at(leader))(`ACL SETUSER ann on sanitize-payload #${sha256('a')} ~* &* +@all`)).toBe('+OK')
  const kinds = async () => {
    await group.members.quiet()
    return [...members.values()].flatMap((users) => users.get('ann')?.hashes.map(isImported))
  }
  await expect.poll(kinds).toEqual([true, true, true])
  const ask = await at(follower)
  expect([await ask('AUTH ann b'), await ask('AUTH ann a')]).toEqual([expect.stringMatching(/^-WRONGPASS/), '+OK'])
  expect(await ask('ACL GETUSER ann')).toContain('(scrypt of SHA-256)')
  expect(await (await at(leader))('AUTH ann a')).toBe('+OK')
  await expect.poll(kinds).toEqual([false, false, false])
  expect([await ask('ACL WHOAMI'), await (await at(follower))('AUTH ann a')]).toEqual(['$3 ann', '+OK'])
})
