// SIGHUP: reads the configuration again and applies the log level, the certificates and the administrator. An invalid
// configuration changes nothing.
import { isDeepStrictEqual } from 'node:util'
import type { KeyName } from '../../base/config/keys.ts'
import type { Effective } from '../../base/config/load.ts'
import { CertificateFiles } from '../../base/net/certificates.ts'
import type { Users } from '../../core/auth/users.ts'
import type { Log, OpenLog } from '../../core/logging/log.ts'
import { seedAdmin } from '../../start/users.ts'
import { messageOf } from '../terminal/exit.ts'

export interface Reloading {
  /** The configuration with which the server has started. */
  readonly effective: Effective
  /** The configuration file, if there is one. */
  readonly file?: string | undefined
  readonly load: () => Promise<Effective>
  readonly opened: OpenLog
  /** Resolves when the server has started. */
  readonly users: Promise<Users>
}

const reloadable: readonly KeyName[] = ['logging.level', 'auth.user', 'auth.password', 'auth.password_file']

let handler = (): void => {}

/** The handler stays until the next call replaces it, because SIGHUP would otherwise interrupt the shutdown. */
export function reloadAtHangup(reloading: Reloading): void {
  if (process.platform === 'win32') return
  const previous = handler
  handler = () => {
    reload(reloading).catch((error: unknown) => {
      reloading.opened.log.error(`SIGHUP: the previous settings stay in use. ${messageOf(error)}`)
    })
  }
  process.on('SIGHUP', handler).off('SIGHUP', previous)
}

async function reload({ effective, load, opened: { log, setLevel }, users }: Reloading): Promise<void> {
  CertificateFiles.reloadAll()
  const loaded = await load()
  setLevel(loaded.config.logging.level)
  warnOfFixedKeys(effective, loaded, log)
  if (!(await seedAdmin(await users, loaded.config.auth))) {
    log.warn('SIGHUP: only the leader can change the password of the administrator. Send SIGHUP to the leader, too.')
  }
  log.info('SIGHUP: the configuration was read again')
}

function warnOfFixedKeys(before: Effective, after: Effective, log: Log): void {
  const changed = [...after.settings]
    .filter(
      ([name, { value }]) => !reloadable.includes(name) && !isDeepStrictEqual(value, before.settings.get(name)?.value)
    )
    .map(([name]) => name)
  if (changed.length > 0) log.warn(`SIGHUP: the change of ${changed.join(', ')} takes effect at the next start.`)
}
