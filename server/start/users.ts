// Opens the users of a server, and adds the administrator of the configuration.
import { setTimeout as sleep } from 'node:timers/promises'
import { invalid, messageOf } from '../../lib/internal/base.ts'
import type { ServerConfig } from '../base/config/config.ts'
import { Users } from '../core/auth/users.ts'
import type { SystemRecords } from '../core/store/store.ts'
import { codeOf, failure } from './errors.ts'

const pollMs = 100

export async function openUsers(
  records: SystemRecords,
  auth: ServerConfig['auth'],
  signal?: AbortSignal
): Promise<Users> {
  const users = await retryUntilLeader(() => Users.open({ records }), signal)
  if (await seedAdmin(users, auth, signal)) return users
  // On a follower the leader writes the admin user. Until that write is applied here, this member would accept clients
  // without a password, so it waits. It tries again in case it has become the leader.
  for (let polls = 1; users.isOpen; polls++) {
    await sleep(pollMs, undefined, { signal })
    if (polls % 20 === 0) await seedAdmin(users, auth, signal)
  }
  return users
}

/** Resolves with false if the stored administrator differs and only the leader can change it. */
export async function seedAdmin(
  users: Users,
  { user, password }: ServerConfig['auth'],
  signal?: AbortSignal
): Promise<boolean> {
  if (password === undefined) return true
  let fault: string | undefined
  try {
    fault = await retryUntilLeader(() => users.seed(user, Buffer.from(password)), signal)
  } catch (error) {
    if (codeOf(error) === 'NOT_LEADER') return false
    throw failure('ERR_PASSWORD', `The password of the user ${user} cannot be stored. ${messageOf(error)}`, error)
  }
  if (fault !== undefined) throw invalid(`auth: ${fault}.`)
  return true
}

/** Retries an idempotent call until the cluster has a leader: this member may be the first one to start. */
async function retryUntilLeader<T>(call: () => Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  for (;;) {
    try {
      return await call()
    } catch (error) {
      if (codeOf(error) !== 'NO_LEADER' && codeOf(error) !== 'OUTCOME_UNKNOWN') throw error
      await sleep(pollMs, undefined, { ref: false, signal })
    }
  }
}
