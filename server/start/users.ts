// Opens the users of a server, and adds the administrator of the configuration.
import { setTimeout as sleep } from 'node:timers/promises'
import { invalid, messageOf } from '../../lib/internal/base.ts'
import type { ServerConfig } from '../base/config/config.ts'
import type { Effective } from '../base/config/load.ts'
import { type ClusterView, leads } from '../base/topology/view.ts'
import { Users } from '../core/auth/users.ts'
import type { Log } from '../core/logging/log.ts'
import type { Store } from '../core/store/store.ts'
import { codeOf, failure } from './errors.ts'
import { refuseMisnamedPassword } from './misnamed-secrets.ts'

const pollMs = 100

export async function openUsers(
  { records, cluster }: Pick<Store, 'records' | 'cluster'>,
  effective: Effective,
  log: Log,
  signal?: AbortSignal
): Promise<Users> {
  const { auth } = effective.config
  const users = await retryUntilLeader(() => Users.open({ records }), signal)
  if (users.isOpen) refuseMisnamedPassword(effective)
  const isSeeded = await seedAdmin(users, auth, signal)
  // On a follower the leader writes the admin user. Until that write is applied here, this member would accept clients
  // without a password, so it waits. It tries again in case it has become the leader.
  for (let polls = 1; !isSeeded && users.isOpen; polls++) {
    await sleep(pollMs, undefined, { signal })
    if (polls % 20 === 0) await seedAdmin(users, auth, signal)
  }
  if (cluster !== undefined) seedWhenLeading(users, cluster, log)
  return users
}

/**
 * In a rolling restart, each member starts as a follower, which cannot store the administrator of its configuration. So it
 * does that when it becomes the leader.
 */
function seedWhenLeading(users: Users, view: ClusterView, log: Log): void {
  let seededTerm: number | undefined
  const seed = (): void => {
    if (!leads(view) || seededTerm === view.term) return
    seededTerm = view.term
    users.seedAsLeader().catch((err: unknown) => {
      if (leads(view))
        log.warn({ err }, 'the administrator of the configuration was not stored: send SIGHUP to the leader')
    })
  }
  view.onChange(seed)
  seed()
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
