// Users for tests. The password of each is its name.
import crypto from 'node:crypto'
import { syncBuiltinESMExports } from 'node:module'
import { vi } from 'vitest'
import { Users } from '../../../server/core/auth/users.ts'
import { commands } from '../../../server/core/commands/table.ts'
import { atEndOfFile } from '../../support/cleanup.ts'

/**
 * Lowers the cost of scrypt until setup.ts restores the mocks after the file, which saves tens of milliseconds for each
 * login. The records of users still state the real cost, so their hashes are not valid in another file or process.
 */
export function useCheapHashes(): void {
  const { scrypt } = crypto
  vi.spyOn(crypto, 'scrypt').mockImplementation((password, salt, length, options, done) =>
    scrypt(password, salt, length, { ...options, N: 16 }, done)
  )
  // The sources, which coverage runs, import the function by its name.
  syncBuiltinESMExports()
  atEndOfFile(syncBuiltinESMExports)
}

export async function usersWith(name: string, rules: string): Promise<Users> {
  const users = new Users()
  await users.seed('default', Buffer.from('secret'))
  const fault = await users.change(
    name,
    `on >${name} ${rules}`.split(' ').map((rule) => Buffer.from(rule)),
    { commands }
  )
  if (fault !== undefined) throw new Error(fault)
  return users
}
