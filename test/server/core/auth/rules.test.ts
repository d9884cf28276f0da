// The rules that define a user, and how a user is stored.
import { describe, expect, test } from 'vitest'
import { hashOf, isAmong, newHashing } from '../../../../server/core/auth/password.ts'
import { applyRules, newUser, rulesOf } from '../../../../server/core/auth/rules.ts'
import { decodeUser, encodeUser } from '../../../../server/core/auth/user.ts'
import { commands } from '../../../../server/core/commands/table.ts'
import { bytes, rules } from './support/records.ts'

describe('rules', () => {
  test.each([
    ['on ~app:* &news +@read', 'on ~app:* &news +@read'],
    ['allkeys allchannels +@all', 'off ~* &* +@all'],
    ['+@all -@admin', 'off +@read +@write'],
    ['+@admin -@admin', 'off -@read'],
    ['+@write', 'off -@read +@write'],
    ['+@read +@admin', 'off +@read +@admin'],
    ['+@admin +@write +@read', 'off +@all'],
    ['+@connection +@read +@write', 'off -@read +@connection +@read +@write'],
    ['+@blocking', 'off -@read +@blocking -changes'],
    ['+@read +@blocking', 'off +@read +@blocking'],
    ['+@all -@write', 'off +@read'],
    ['+@write +@read', 'off +@read +@write'],
    ['+@write -@read', 'off -@read'],
    ['~a ~b* ~a resetkeys ~c', 'off ~c -@read'],
    ['on +@all ~* reset', 'off -@read'],
    ['ON +@READ', 'on +@read'],
    ['+@all -@dangerous +INFO', 'off +@all -@dangerous +info'],
    ['+@all -get +get -get -client|id', 'off +@all -get -client|id'],
    ['+@read -keys +@write', 'off +@read -keys +@write'],
    ['+@read -keys allcommands', 'off +@all'],
    ['+@all -get -@pubsub +set nocommands', 'off -@all -@pubsub'],
    ['-@all +get', 'off -@all -@pubsub +get'],
    ['-@all +@pubsub', 'off -@all +@pubsub'],
    ['-@all +@read +@write', 'off +@read +@write -@pubsub'],
    ['-@all +@read -@read', 'off -@all -@pubsub'],
    ['%R~a* %w~b %RW~c* %R~d %W~d ~e %R~e', 'off %R~a* %W~b ~c* ~d ~e -@read']
  ])('%s gives %s', async (text, after) => {
    const ruled = await applyRules(newUser('ada'), rules(text), commands)
    expect('user' in ruled ? rulesOf(ruled.user, commands).join(' ') : ruled).toBe(after)
  })

  test.each([
    ['~a*b', 'a grant is a prefix with a star at its end, or one whole name: app:* or app:counter'],
    ['~', 'a grant is a prefix with a star at its end, or one whole name: app:* or app:counter'],
    ['&n?ws', 'a grant is a prefix with a star at its end, or one whole name: app:* or app:counter'],
    ['%X~a', 'a grant of keys begins with ~, %R~, %W~ or %RW~'],
    ...['nothing', '@nothing', '@only-write', '__proto__', 'client|nothing', 'select|0'].map((name) => [
      `+${name}`,
      `'${name}' is no command or category; ACL CAT lists the categories, and COMMAND LIST the commands`
    ]),
    ['nopass', 'every user of varve has a password: write >password'],
    ['>', 'a password is not empty: write >password'],
    ['<secret', 'the user has no such password'],
    [
      'wrong',
      'there is no such rule; there are on off >password <password ~key* %R~key* %W~key* &channel* +@category -command'
    ]
  ])('%s is refused', async (text, fault) => {
    expect(await applyRules(newUser('ada'), rules(text), commands)).toEqual({ fault })
  })

  test.each(['', '+get', '+@write', '-info', '+@pubsub', '-@all', '-@all +subscribe', '-@all +@read', '-publish'])(
    'the listed rules of "%s" make the same user',
    async (text) => {
      const ruled = await applyRules(newUser('ada'), rules(`on ~* &* ${text}`.trim()), commands)
      if (!('user' in ruled)) throw new Error(ruled.fault)
      const listed = rules(rulesOf(ruled.user, commands).join(' '))
      const blank = { ...newUser('ada'), hashing: ruled.user.hashing }
      expect(await applyRules(blank, listed, commands)).toEqual(ruled)
    }
  )

  test('passwords can be added and removed', async () => {
    const user = newUser('ada')
    const two = await applyRules(user, rules('>old >new >new'))
    const one = 'user' in two ? await applyRules(two.user, rules('<old')) : two
    expect('user' in two && two.user.hashes.length).toBe(2)
    expect('user' in one && isAmong(await hashOf(bytes('new'), user.hashing), one.user.hashes)).toBe(true)
    expect('user' in one && isAmong(await hashOf(bytes('old'), user.hashing), one.user.hashes)).toBe(false)
  })

  test('a stored user is read back unchanged, arbitrary bytes in grants included', async () => {
    const ruled = await applyRules(newUser('ada'), [
      ...rules('on >secret +@write'),
      bytes('~\xff\x00*'),
      bytes('&\xe4')
    ])
    if (!('user' in ruled)) throw new Error(ruled.fault)
    const stored = JSON.stringify(encodeUser(ruled.user))
    expect(decodeUser('user:ada', JSON.parse(stored))).toEqual(ruled.user)
    expect(stored).not.toContain('secret')
  })

  test.each([
    ['~a* %RW~b* &c +@all -@admin', 1],
    ['%R~a* ~%W~b +@read', 2],
    ['~* +@all -@dangerous', 2]
  ])('%s is stored in version %i', async (text, formatVersion) => {
    const ruled = await applyRules(newUser('ada'), rules(text), commands)
    if (!('user' in ruled)) throw new Error(ruled.fault)
    const stored = JSON.parse(JSON.stringify(encodeUser(ruled.user)))
    expect(stored).toMatchObject({ formatVersion })
    expect(decodeUser('user:ada', stored)).toEqual(ruled.user)
    expect(() => decodeUser('user:ada', { ...stored, formatVersion: 2, rules: ['-@later'] })).toThrow('upgrade varve')
  })

  test.each([[{}], [null], [{ formatVersion: 3, name: 'ada' }], [{ formatVersion: 1, name: 'bob' }]])(
    'a record that is not that of the user is refused: %j',
    (value) => {
      expect(() => decodeUser('user:ada', value)).toThrow(/no user that this version knows/)
    }
  )
})

test('each user has a salt, and hashing costs the same for known and unknown users', async () => {
  const hashing = newHashing()
  expect(await hashOf(bytes('a'), hashing)).toBe(await hashOf(bytes('a'), hashing))
  expect(await hashOf(bytes('a'), hashing)).not.toBe(await hashOf(bytes('a'), newHashing()))
  const { salt: _, ...cost } = hashing
  const { salt: __, ...costOfUser } = newUser('ada').hashing
  expect(costOfUser).toEqual(cost)
  expect(cost).toEqual({ cost: 2 ** 14, blockSize: 8, parallelization: 1 })
})
