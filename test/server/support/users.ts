// Users for tests. The password of each is its name.
import { beforeAll } from 'vitest'
import { scryptParameters } from '../../../server/auth/password.ts'
import { Users } from '../../../server/auth/users.ts'
import { commands } from '../../../server/commands/table.ts'
import { atEndOfFile } from '../../support/cleanup.ts'

/** Lowers the cost of scrypt for the users that this file creates, which saves tens of milliseconds for each login. */
export function useCheapHashes(): void {
  const { cost } = scryptParameters
  beforeAll(() => {
    scryptParameters.cost = 16
    atEndOfFile(() => Object.assign(scryptParameters, { cost }))
  })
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
