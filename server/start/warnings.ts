// Warnings about a deployment: files that other accounts can read, encryption keys, and certificates that expire.
import { chmodSync, readdirSync, statSync } from 'node:fs'
import { takeCipherWarning } from '../../lib/internal/tools.ts'
import type { Effective } from '../base/config/load.ts'
import type { CertificateFiles } from '../base/net/certificate-files.ts'
import type { CertificateExpiry } from '../base/net/certificates.ts'
import type { Log } from '../core/logging/log.ts'

const dayMs = 86_400_000
const warningDays = 21

/** Access by the group is not reported: that is how systemd and Kubernetes give files to a service. */
function rightsOfOthers(path: string): number {
  try {
    return process.platform === 'win32' ? 0 : statSync(path).mode & 0o007
  } catch {
    // The code that opens the file reports why it cannot be used.
    return 0
  }
}

const isPublic = (path: string): boolean => (rightsOfOthers(path) & 0o004) !== 0

/** Makes an empty data directory private. One with content keeps its mode, on which other accounts may rely. */
export function protectDataDirectory(path: string): void {
  if (!isPublic(path)) return
  try {
    if (readdirSync(path).every((name) => name === 'lost+found')) chmodSync(path, 0o700)
  } catch {
    // The directory belongs to another account.
  }
}

/**
 * The library follows the umask, so its directories are usually readable by all. That deserves a warning only if the
 * server restricts its clients, because the files are then a way around the restriction.
 */
export function reportDataDirectory(path: string, restrictsClients: boolean, log: Log): void {
  if (!isPublic(path)) return
  const isWritable = (rightsOfOthers(path) & 0o002) !== 0
  const command = `chmod o-rwx ${path}`
  if (restrictsClients || isWritable) log.warn(`Every local account can read the data directory. Run: ${command}`)
  else log.info(`To make the data directory private, run: ${command}`)
}

/** `file` is the configuration file, which is a secret if it contains one. */
export function warnOfReadableSecrets({ settings, config }: Effective, file: string | undefined, log: Log): void {
  const pathOf = (
    name: 'auth.password' | 'http.rest_token' | 'archive.secret_access_key' | `${'archive' | 'storage'}.encryption_key`
  ): unknown =>
    settings.get(`${name}_file`)?.value ?? (settings.get(name)?.origin.startsWith(`${file}:`) ? file : undefined)
  const secrets = {
    password: pathOf('auth.password'),
    token: pathOf('http.rest_token'),
    'access key': pathOf('archive.secret_access_key'),
    'encryption key': pathOf('archive.encryption_key'),
    'key of the data directory': pathOf('storage.encryption_key'),
    'private key': config.tls.key
  }
  for (const [secret, path] of Object.entries(secrets)) {
    if (typeof path === 'string' && isPublic(path)) {
      log.warn(`Every local account can read the ${secret} in ${path}. Run: chmod o-r ${path}`)
    }
  }
}

export function encryptionWarnings({ misnamed, config }: Effective): string[] {
  const warnings = misnamed.map(({ warning }) => warning)
  const slow = config.storage.encryptionKey === undefined ? undefined : takeCipherWarning()
  return slow === undefined ? warnings : [...warnings, slow]
}

/** Undefined if the certificate is valid for long enough. */
export function expiryWarning({ path, expiresMs }: CertificateExpiry, nowMs: number): string | undefined {
  if (expiresMs - nowMs > warningDays * dayMs) return undefined
  const date = new Date(expiresMs).toISOString()
  const state = expiresMs < nowMs ? `expired at ${date}, so TLS handshakes fail` : `expires at ${date}`
  return `A certificate in ${path} ${state}. Replace the file; the server reads it without a restart.`
}

/** Warns of each expiring certificate in use once a day, until the returned function is called. */
export function warnOfExpiries(files: CertificateFiles, log: Log): () => void {
  const warnedMs = new Map<string, number>()
  const check = (): void => {
    const nowMs = performance.now()
    for (const [warning, atMs] of warnedMs) if (nowMs - atMs >= dayMs) warnedMs.delete(warning)
    for (const expiry of files.expiries) {
      const warning = expiryWarning(expiry, Date.now())
      if (warning === undefined || warnedMs.has(warning)) continue
      warnedMs.set(warning, nowMs)
      log.warn(warning)
    }
  }
  const timer = setInterval(check, 60_000).unref()
  const stopListening = files.onChange(check)
  check()
  return () => {
    clearInterval(timer)
    stopListening()
  }
}
