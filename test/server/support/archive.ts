// The configuration of a server whose archive is in an S3 server of the test.
import { credentials, type S3Server } from '../../support/buckets/servers.ts'

export const encryptionKey: string = 'c4'.repeat(32)

export const archiveKeys = (s3: S3Server, prefix = 'orders') => ({
  url: `${s3.url}/${prefix}`,
  endpoint: s3.options.endpoint,
  region: s3.options.region,
  access_key_id: credentials.accessKeyId,
  secret_access_key: credentials.secretAccessKey,
  encryption_key: encryptionKey,
  restore_if_missing: true
})

export const archiveVariables = (s3: S3Server): Record<string, string> =>
  Object.fromEntries(
    Object.entries(archiveKeys(s3)).map(([name, value]) => [`VARVE_ARCHIVE_${name.toUpperCase()}`, String(value)])
  )
