// Metrics of backups, the archive and certificates.
import type { ArchiveState, ArchiveStats } from '../../../lib/index.ts'
import type { CertificateExpiry } from '../../base/net/certificates.ts'
import type { BackupStatus } from '../../core/backup/backups.ts'
import type { Exposition } from './exposition.ts'

export function exposeBackups(to: Exposition, status: BackupStatus): void {
  const { successes, failures, running, newestMs = 0, everyMs = 0 } = status
  to.counter('varve_backups_total', 'Backups that this process has completed.', successes)
  to.counter('varve_backup_failures_total', 'Backups that failed.', failures)
  to.gauge('varve_backup_running', 'Whether a backup is running.', running === undefined ? 0 : 1)
  to.gauge(
    'varve_backup_newest_timestamp_seconds',
    'The time of the newest backup; 0 if there is none.',
    newestMs / 1000
  )
  const ageMs = status.newestAtMs === undefined ? Date.now() : Math.round(performance.now() - status.newestAtMs)
  to.gauge(
    'varve_backup_age_seconds',
    'The age of the newest backup; the time since 1970 if there is none.',
    ageMs / 1000
  )
  to.gauge('varve_backup_interval_seconds', 'The time between scheduled backups; 0 without a schedule.', everyMs / 1000)
}

const archiveStates: readonly ArchiveState[] = ['starting', 'ok', 'failing', 'conflict', 'standby']

export function exposeArchive(to: Exposition, archive: ArchiveStats): void {
  const { lagMs, failures, gaps, losses = 0, chunks, bases, bytes, lastBaseMs = 0 } = archive
  const states = archiveStates.map((state) => ({ labels: { state }, value: state === archive.state ? 1 : 0 }))
  to.gauge('varve_archive_state', '1 for the state of the uploads to the archive.', states)
  to.gauge(
    'varve_archive_lag_seconds',
    'The age of the oldest write that is not uploaded; 0 on followers.',
    lagMs / 1000
  )
  to.gauge(
    'varve_archive_lacks_key',
    'Whether the archive is encrypted and this node has no key, so that it cannot upload.',
    archive.lacksKey ? 1 : 0
  )
  to.counter('varve_archive_failures_total', 'Uploads that failed.', failures)
  to.counter('varve_archive_gaps_total', 'How often the log was removed before it was uploaded.', gaps)
  to.counter('varve_archive_losses_total', 'How often an object was found missing, truncated or cold.', losses)
  to.counter('varve_archive_chunks_total', 'Uploaded chunks of the log.', chunks)
  to.counter('varve_archive_bases_total', 'Uploaded base backups.', bases)
  to.counter('varve_archive_uploaded_bytes_total', 'The size of the uploaded chunks and base backups.', bytes)
  to.gauge(
    'varve_archive_base_timestamp_seconds',
    'The time of the newest base backup; 0 if it is unknown.',
    lastBaseMs / 1000
  )
}

export function exposeCertificates(
  to: Exposition,
  expiries: readonly CertificateExpiry[],
  fault: string | undefined
): void {
  const samples = expiries.map(({ use, expiresMs }) => ({ labels: { certificate: use }, value: expiresMs / 1000 }))
  to.gauge('varve_certificate_expiry_timestamp_seconds', 'When a certificate in use expires.', samples)
  to.gauge(
    'varve_certificate_fault',
    'Whether the certificate files are refused, or TLS handshakes fail with them.',
    fault === undefined ? 0 : 1
  )
}
