// The users of a server: their logins, their changes, and how open connections follow the changes.
import { describe, expect, test } from 'vitest'
import { canAccessKey, fullAccess, noAccess } from '../../../../server/core/auth/access.ts'
import { Throttle } from '../../../../server/core/auth/throttle.ts'
import { Users } from '../../../../server/core/auth/users.ts'
import { bytes, MemberRecords, Records, rules } from './support/records.ts'

describe('users', () => {
  const admin = rules('on >secret allkeys allchannels +@all')

  test('without users, every connection has full access, and no login is needed', async () => {
    const users = new Users()
    expect(users.guest.access).toBe(fullAccess)
    expect(await users.login('default', bytes('any'), '')).toEqual({ identity: users.guest })
    expect(await users.login('ada', bytes('any'), '')).toEqual({ fault: 'wrong' })
  })

  test('the first user must be an admin', async () => {
    const users = new Users()
    expect(await users.change('bob', rules('on >x +@read'))).toMatch(/the first user must be an admin/)
    expect(await users.change('ada', admin)).toBeUndefined()
  })

  test('with users, connections without a login have no access', async () => {
    const users = new Users()
    await users.change('ada', admin)
    expect(users.guest.access).toBe(noAccess)
    expect(await users.login('default', bytes('any'), '')).toEqual({ fault: 'wrong' })
    expect(await users.login('ada', bytes('wrong'), '')).toEqual({ fault: 'wrong' })
    expect(await users.login('ada', bytes('secret'), '')).toMatchObject({ identity: { name: 'ada' } })
  })

  /** The admin ada, and bob, with their records. */
  async function adaAndBob() {
    const records = new Records()
    const users = await Users.open({ records })
    await users.change('ada', admin)
    await users.change('bob', rules('on >x ~b:* +@read'))
    return { records, users }
  }

  test('the last admin cannot be removed, disabled or left without a password', async () => {
    const { users } = await adaAndBob()
    expect(await users.remove('ada')).toMatch(/ada is the last admin/)
    expect(await users.change('ada', rules('off'))).toMatch(/ada is the last admin/)
    expect(await users.change('ada', rules('resetpass'))).toMatch(/ada is the last admin/)
  })

  test('users are stored without their passwords, and removed users are not stored', async () => {
    const { records, users } = await adaAndBob()
    expect(await users.remove('eve')).toBe(false)
    const again = await Users.open({ records })
    expect(again.list()).toEqual(users.list())
    expect(await again.login('bob', bytes('x'), '')).toMatchObject({ identity: { name: 'bob' } })
    expect(await again.remove('bob')).toBe(true)
    expect([...records.kept.keys()]).toEqual(['user:ada'])
    expect(JSON.stringify([...records.kept])).not.toContain('secret')
  })

  test('changes by other members apply at once, even without a connection to the cluster', async () => {
    const records = new MemberRecords()
    const users = await Users.open({ records })
    expect(users.isOpen).toBe(true)
    const elsewhere = await Users.open({ records: records.elsewhere })
    await elsewhere.change('ada', admin)
    await elsewhere.change('bob', rules('on >x ~* +@read'))
    records.isAlone = true
    records.tell()
    expect(users.isOpen).toBe(false)
    expect(users.guest.access).toBe(noAccess)
    const identity = users.identityOf('bob')
    expect(identity.access).not.toBe(noAccess)
    await elsewhere.remove('bob')
    records.tell()
    expect(users.identityOf('bob').access).toBe(noAccess)
    expect(identity.access).toBe(noAccess)
    await expect(records.list('user:')).rejects.toThrow('nobody leads')
  })

  test('changes of other records neither fail a login nor call the listeners', async () => {
    const records = new MemberRecords()
    const users = await Users.open({ records })
    await users.change('ada', admin)
    await (await Users.open({ records: records.elsewhere })).change('bob', rules('on'))
    let calls = 0
    users.onChange(() => calls++)
    const login = users.login('ada', bytes('secret'), '')
    records.tell()
    records.tell()
    expect([await login, calls]).toMatchObject([{ identity: { name: 'ada' } }, 1])
  })

  test('a change during the first read of the users is not missed', async () => {
    const records = new MemberRecords()
    const elsewhere = await Users.open({ records: records.elsewhere })
    records.hold()
    const opening = Users.open({ records })
    await elsewhere.change('ada', admin)
    records.tell()
    records.letGo()
    expect((await opening).list().map(({ name }) => name)).toEqual(['ada'])
  })

  test('changed grants apply to open connections', async () => {
    const users = new Users()
    await users.change('ada', admin)
    await users.change('bob', rules('on >x ~b:* +@read'))
    const login = await users.login('bob', bytes('x'), '')
    if (!('identity' in login)) throw new Error('bob cannot log in')
    await users.change('bob', rules('~c +@read +@write'))
    expect(login.identity.access.role).toBe('write')
    expect(canAccessKey(login.identity.access, bytes('c'))).toBe(true)
    await users.change('bob', rules('off'))
    expect(login.identity.access).toBe(noAccess)
    expect(await users.login('bob', bytes('x'), '')).toEqual({ fault: 'wrong' })
    await users.change('bob', rules('on'))
    await users.remove('bob')
    expect(login.identity.access).toBe(noAccess)
  })

  test('a removed password is refused, even if it worked before', async () => {
    const users = new Users()
    await users.change('ada', admin)
    await users.change('ada', rules('>second'))
    expect(await users.login('ada', bytes('second'), '')).toHaveProperty('identity')
    await users.change('ada', rules('<second'))
    expect(await users.login('ada', bytes('second'), '')).toEqual({ fault: 'wrong' })
    expect(await users.login('ada', bytes('secret'), '')).toHaveProperty('identity')
  })

  test('the configured admin gets full access and the configured password, whatever was stored', async () => {
    const records = new Records()
    const users = await Users.open({ records })
    await users.seed('root', bytes('first'))
    await users.change('ada', admin)
    await users.change('root', rules('off -@all'))
    const again = await Users.open({ records })
    expect(await again.seed('root', bytes('second'))).toBeUndefined()
    expect(await again.login('root', bytes('first'), '')).toEqual({ fault: 'wrong' })
    expect(await again.login('root', bytes('second'), '')).toMatchObject({
      identity: { access: { isUnrestricted: true } }
    })
  })

  test('an unchanged configured admin is not stored again', async () => {
    const records = new Records()
    const users = await Users.open({ records })
    expect(await users.seed('root', bytes('first'))).toBeUndefined()
    const stored = records.kept.get('user:root')
    expect(await users.seed('root', bytes('first'))).toBeUndefined()
    expect(records.kept.get('user:root')).toBe(stored)
  })

  test('a configured admin with an invalid name or an empty password is refused', async () => {
    const users = new Users()
    expect(await users.seed('with space', bytes('x'))).toMatch(/a name of a user/)
    expect(await users.seed('root', bytes(''))).toMatch(/1 to 16384 bytes/)
  })

  test('simultaneous logins of a client pool count as one attempt', async () => {
    const users = new Users({ throttle: new Throttle({ nowMs: () => 0, address: { burst: 1, refillMs: 1_000 } }) })
    await users.change('ada', admin)
    const logins = await Promise.all(Array.from({ length: 50 }, () => users.login('ada', bytes('secret'), '10.0.0.1')))
    expect(logins.every((login) => 'identity' in login)).toBe(true)
  })

  test('an address with too many failed logins has to wait, others do not', async () => {
    let nowMs = 0
    const users = new Users({ throttle: new Throttle({ nowMs: () => nowMs, address: { burst: 2, refillMs: 1_000 } }) })
    await users.change('ada', admin)
    const tryWith = async (password: string, address: string) => {
      const login = await users.login('ada', bytes(password), address)
      return 'fault' in login ? login.fault : 'in'
    }
    expect(await tryWith('a', '10.0.0.1')).toBe('wrong')
    expect(await tryWith('secret', '10.0.0.1')).toBe('in')
    expect(await tryWith('b', '10.0.0.1')).toBe('wrong')
    expect(await tryWith('c', '10.0.0.1')).toBe('throttled')
    expect(await tryWith('c', '10.0.0.2')).toBe('wrong')
    nowMs = 1_000
    expect(await tryWith('d', '10.0.0.1')).toBe('wrong')
  })

  test('a client that repeats an old password is throttled alone', async () => {
    const users = new Users({ nowMs: () => 0 })
    await users.change('ada', admin)
    for (let i = 0; i < 500; i++) await users.login('ada', bytes('old'), '10.0.0.1')
    expect(await users.login('ada', bytes('old'), '10.0.0.1')).toMatchObject({ fault: 'throttled' })
    expect(await users.login('ada', bytes('secret'), '10.0.0.1')).toHaveProperty('identity')
    await users.change('ada', rules('>old'))
    expect(await users.login('ada', bytes('old'), '10.0.0.1')).toHaveProperty('identity')
  })

  test('a known login passes the throttle until its address has tried 100 more passwords', async () => {
    const nowMs = () => 0
    const users = new Users({ nowMs, throttle: new Throttle({ nowMs, address: { burst: 1, refillMs: 1_000 } }) })
    await users.change('ada', admin)
    for (let i = 0; i <= 100; i++) {
      expect(await users.login('ada', bytes('secret'), '10.0.0.1')).toHaveProperty('identity')
      await users.login('ada', bytes(`guess ${i}`), '10.0.0.1')
    }
    expect(await users.login('ada', bytes('secret'), '10.0.0.1')).toMatchObject({ fault: 'throttled' })
  })
})
