// Signs requests with Signature Version 4.

import { AwsV4Signer } from 'aws4fetch'
import type { BucketCredentials } from '../../../options/bucket.ts'

interface Unsigned {
  readonly service: 's3' | 'sts'
  readonly region: string
  readonly method: string
  readonly url: URL
  readonly headers: Record<string, string>
  /** Only for STS. For S3, the signed header Content-MD5 stands for the body. */
  readonly body?: string
  /** Keeps the derived keys. */
  readonly cache?: Map<string, ArrayBuffer>
}

/** Returns all headers of the signed request. */
export async function sign(
  request: Unsigned,
  { accessKeyId, secretAccessKey, sessionToken = '' }: BucketCredentials,
  nowMs: number
): Promise<Record<string, string>> {
  // Each day and each secret adds a key.
  if (request.cache !== undefined && request.cache.size > 1) request.cache.clear()
  const datetime = new Date(nowMs).toISOString().replace(/[-:]|\.\d+/g, '')
  const url = request.url.href
  const { headers } = await new AwsV4Signer({
    ...request,
    url,
    accessKeyId,
    secretAccessKey,
    sessionToken,
    datetime
  }).sign()
  return Object.fromEntries(headers)
}

export const secretsOf = ({ sessionToken, secretAccessKey, accessKeyId }: BucketCredentials) => [
  sessionToken,
  secretAccessKey,
  accessKeyId
]
