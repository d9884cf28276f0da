import { expect, test } from 'vitest'
import { Logins } from '../../../../server/core/auth/logins.ts'

test('different logins have different digests, and so does the same one in another process', () => {
  const long = 'x'.repeat(2_000)
  const texts = ['', 'a', 'b', 'ab', '1 a', 'é', 'Ã©', `${long}a`, `${long}b`]
  const passwords = [...texts.map((text) => Buffer.from(text)), Buffer.of(0xfe), Buffer.of(0xff)]
  const digestsOf = (logins: Logins) => texts.flatMap((user) => passwords.map((one) => logins.digestOf(user, one)))
  const logins = new Logins()
  expect(digestsOf(logins)).toEqual(digestsOf(logins))
  expect(new Set([...digestsOf(logins), ...digestsOf(new Logins())]).size).toBe(2 * texts.length * passwords.length)
})
