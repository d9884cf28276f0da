// The flags of the commands that take the URL of a bucket. They override the keys `archive.*`, which these commands read
// from a file and from variables as a server does. No flag takes a secret, because other accounts can see arguments.

import type { Command } from 'commander'
import type { ArchiveSpan, BucketOptions } from '../../../lib/index.ts'
import { exit, exitCodes } from '../terminal/exit.ts'
import { say } from '../terminal/output.ts'
import { isBucketUrl } from '../terminal/paths.ts'
import { parseDuration } from './duration.ts'
import { effectiveConfig } from './server-config.ts'
import { hasStorageKey } from './storage-key.ts'

export interface BucketFlags {
  readonly file?: string
  readonly endpoint?: string
  readonly region?: string
  readonly encryptionKeyFile?: string
  readonly requestTimeout?: string
}

export const addBucketFlags = (command: Command): Command =>
  command
    .option(
      '-f, --file <config.yaml>',
      'take the key of the database from this file, and the settings of a bucket from its archive.*'
    )
    .option('--endpoint <url>', 'with a bucket: its server (default: that of the AWS tools, else Amazon S3)')
    .option('--region <region>', 'with a bucket: its region')
    .option('--encryption-key-file <file>', 'with a bucket: the file of the key that encrypts its objects')
    .option('--request-timeout <time>', 'with a bucket: how long a request may stall (default: 30s)', parseDuration)

/** Ignoring them could leave a backup unencrypted that the user believes to be encrypted. */
export function refuseBucketFlags({ file, endpoint, region, encryptionKeyFile, requestTimeout }: BucketFlags): void {
  if ((file ?? endpoint ?? region ?? encryptionKeyFile ?? requestTimeout) === undefined) return
  throw exit(
    exitCodes.usage,
    '--file, --endpoint, --region, --request-timeout and --encryption-key-file need s3://bucket/prefix or file:///directory.'
  )
}

/** The options of the library for a place, which may also be a directory. */
export const bucketOptionsOf = async (place: string, given: BucketFlags): Promise<BucketOptions> =>
  (await accessTo(place, given)).bucket

export interface Access {
  readonly bucket: BucketOptions
  /** Whether the configuration names a key of the database. */
  readonly isKeyConfigured: boolean
}

/** Reads the configuration of a bucket only once, because it may be a pipe. */
export async function accessTo(place: string, given: BucketFlags): Promise<Access> {
  if (!isBucketUrl(place)) {
    // The file may be there for the key of the data directory.
    const { file, ...others } = given
    const isKeyConfigured = file !== undefined && (await hasStorageKey())
    refuseBucketFlags(isKeyConfigured ? others : given)
    return { bucket: {}, isKeyConfigured }
  }
  const flags = {
    'archive.endpoint': given.endpoint,
    'archive.region': given.region,
    'archive.request_timeout': given.requestTimeout,
    'archive.encryption_key_file': given.encryptionKeyFile
  }
  const use = { flags, opensSecrets: true, secretsOf: 'archive' }
  const { config, settings, misnamed } = await effectiveConfig(given.file, use)
  for (const { warning } of misnamed) say(warning)
  const key = config.storage.encryptionKey ?? settings.get('storage.encryption_key_file')?.value
  return { bucket: { ...config.archive.bucket, onWait }, isKeyConfigured: key !== undefined }
}

function onWait(error: Error | undefined): void {
  // The message takes the line of a progress bar, which is then drawn below it.
  if (process.stderr.isTTY) process.stderr.write('\r\x1b[K')
  say(error === undefined ? 'The bucket answers again.' : `Waiting up to five minutes for the bucket. ${error.message}`)
}

export const spanText = ({ first, last }: ArchiveSpan): string =>
  `${new Date(first.timeMs).toISOString()} to ${new Date(last.timeMs).toISOString()}  sequence ${first.sequence} to ${last.sequence}`
