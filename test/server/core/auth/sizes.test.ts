// Users may be as large as in Redis.
import { expect, test } from 'vitest'
import { Users } from '../../../../server/core/auth/users.ts'
import { connectTo } from '../../support/ask.ts'
import { served } from '../../support/served.ts'
import { useCheapHashes } from '../../support/users.ts'

useCheapHashes()

test('a user may have a long name, many passwords and grants, and a token as its password', async () => {
  const users = new Users()
  await users.seed('default', Buffer.from('secret'))
  const { address } = await served({ users })
  const [admin, client] = [await connectTo(address), await connectTo(address)]
  const [name, token] = ['n'.repeat(200), 't'.repeat(3_000)]
  const passwords = Array.from({ length: 9 }, (_, i) => `>p${i}`)
  const grants = Array.from({ length: 1_001 }, (_, i) => `~tenant${i}:*`)
  await admin('AUTH secret')
  expect(await admin('ACL', 'SETUSER', name, 'on', '+@read', `>${token}`, ...passwords, ...grants)).toBe('+OK')
  expect([await client('AUTH', name, token), await client('GET tenant1000:a')]).toEqual(['+OK', '$-1'])
  expect(await admin('ACL', 'SETUSER', name, `>${'t'.repeat(16_385)}`)).toContain('at most 16384 bytes')
})
