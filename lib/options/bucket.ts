// The URLs and options of buckets, and their checks. No message repeats a value, because it may be a secret.

import { fileURLToPath, pathToFileURL } from 'node:url'
import { invalid } from '../base/errors.ts'
import { parseKey } from './values.ts'

/** The credentials for S3. The providers of the AWS SDK return this shape. */
export interface BucketCredentials {
  readonly accessKeyId: string
  readonly secretAccessKey: string
  readonly sessionToken?: string | undefined
  /** A function that returned these credentials is called again before this time. */
  readonly expiration?: Date | undefined
}

/** Options of all calls that take the URL of a bucket. */
export interface BucketOptions {
  /** Requests to a silent bucket do not keep the process alive. @internal */
  readonly isBackground?: boolean | undefined
  /** The server, such as `https://s3.example.com`. Default: that of the AWS tools, else Amazon S3. */
  readonly endpoint?: string | undefined
  /** Default: that of the AWS tools, else `us-east-1`. If the server names another region, that one is used. */
  readonly region?: string | undefined
  /** Whether the bucket is named in the path instead of the host name. Default: true with an endpoint. */
  readonly forcePathStyle?: boolean | undefined
  /** A profile of `~/.aws/config` and `~/.aws/credentials`. Default: AWS_PROFILE, else `default`. */
  readonly profile?: string | undefined
  /** Default: variables, the profile, a web identity, the role of the container or that of the instance. */
  readonly credentials?: BucketCredentials | (() => BucketCredentials | Promise<BucketCredentials>) | undefined
  /** Encrypts all objects: 32 random bytes, also as hex or base64. Nothing can be restored without this key. */
  readonly encryptionKey?: string | Uint8Array | undefined
  /** A request to S3 that makes no progress for this time has failed, and is repeated. Default 30 000. */
  readonly requestTimeoutMs?: number | undefined
  /** false accepts a store without conditional writes. Two writers may then overwrite each other. Default true. */
  readonly requireConditionalWrites?: boolean | undefined
  /**
   * A backup, restore or verification waits up to five minutes for a bucket that has stopped answering. This is called
   * with the reason when a wait begins, and with undefined when the bucket answers again.
   */
  readonly onWait?: ((error: Error | undefined) => void) | undefined
}

/** @internal */
export const bucketOptionNames: readonly (keyof BucketOptions)[] = [
  'endpoint',
  'region',
  'forcePathStyle',
  'profile',
  'credentials',
  'encryptionKey',
  'requestTimeoutMs',
  'requireConditionalWrites',
  'onWait'
]

/** `url` has no slash at its end. `prefix` is empty or ends with one. @internal */
export type Location =
  | { readonly kind: 's3'; readonly url: string; readonly bucket: string; readonly prefix: string }
  | { readonly kind: 'file'; readonly url: string; readonly path: string }

const urlForms = 's3://bucket/prefix or file:///directory'

/** @internal */
export function parseLocation(given: unknown): Location {
  const url = typeof given === 'string' ? given.trim() : ''
  const scheme = /^(s3|file):\/\//i.exec(url)?.[1]?.toLowerCase()
  if (scheme === undefined) throw invalid(`The URL of a bucket must be ${urlForms}. A server is named by endpoint.`)
  if (/[?#\p{Cc}\p{Cs}]/u.test(url)) {
    throw invalid('The URL of a bucket must not contain ?, # or a control character. Give settings as options.')
  }
  if (scheme === 'file') return fileLocation(url)
  const [bucket = '', ...folders] = url.slice('s3://'.length).replace(/\/+$/, '').split('/')
  if (!/^[a-z\d][\w.-]*$/i.test(bucket)) {
    throw invalid('The name of a bucket must follow s3://. Give the endpoint and the credentials as options.')
  }
  if (folders.some((folder) => /^\.{0,2}$/.test(folder))) {
    throw invalid('The prefix in the URL of a bucket must not contain //, or a folder named . or ..')
  }
  return { kind: 's3', url: ['s3:/', bucket, ...folders].join('/'), bucket, prefix: [...folders, ''].join('/') }
}

function fileLocation(url: string): Location {
  const trimmed = url.replace(/\/+$/, '')
  try {
    const path = fileURLToPath(trimmed)
    if (path.length > 1 && !path.includes('\0')) return { kind: 'file', url: pathToFileURL(path).href, path }
  } catch {
    // The error of Node.js would repeat the URL.
  }
  throw invalid('A file URL needs the absolute path of a directory, as in file:///mnt/backups.')
}

/** `what` is the option or variable that has the value. @internal */
export function parseEndpoint(what: string, given: unknown): URL {
  const url = typeof given === 'string' && URL.canParse(given.trim()) ? new URL(given.trim()) : undefined
  if (url !== undefined && /^https?:$/.test(url.protocol) && url.username + url.password === '') return url
  throw invalid(`${what} must be a URL that begins with https:// or http://, without a user or password.`)
}

/** A region becomes a part of a host name. @internal */
export const isRegion = (text: unknown): text is string => typeof text === 'string' && /^[\w-]{1,63}$/.test(text)

/** Removes the white space around the values. undefined if one is missing, or does not fit into a header. @internal */
export function parseCredentials(given: unknown): BucketCredentials | undefined {
  const fields = (given ?? {}) as Record<keyof BucketCredentials, unknown>
  const text = (value: unknown): string => (typeof value === 'string' ? value.trim() : '')
  const accessKeyId = text(fields.accessKeyId)
  const secretAccessKey = text(fields.secretAccessKey)
  const sessionToken = text(fields.sessionToken)
  if (accessKeyId === '' || secretAccessKey === '' || /[^ -~]/.test(accessKeyId + sessionToken)) return undefined
  const expiration = fields.expiration ? new Date(fields.expiration as string) : undefined
  if (Number.isNaN(expiration?.getTime())) return undefined
  return { accessKeyId, secretAccessKey, sessionToken: sessionToken || undefined, expiration }
}

/** Throws VARVE_INVALID_ARGUMENT if the URL or an option is invalid. Ignores options of other names. @internal */
export function checkBucketOptions(url: unknown, options: BucketOptions): void {
  parseLocation(url)
  const { endpoint, region, profile, credentials, encryptionKey, requestTimeoutMs, onWait } = options
  if (onWait !== undefined && typeof onWait !== 'function') throw invalid('onWait must be a function.')
  if (endpoint !== undefined) parseEndpoint('endpoint', endpoint)
  if (encryptionKey !== undefined) parseKey(encryptionKey)
  if (region !== undefined && !isRegion(region)) throw invalid('region must be a name such as eu-central-1.')
  if (profile !== undefined && (typeof profile !== 'string' || profile === '')) throw invalid('profile must be a name.')
  if (credentials !== undefined && typeof credentials !== 'function' && parseCredentials(credentials) === undefined) {
    throw invalid(
      'credentials must be { accessKeyId, secretAccessKey, sessionToken? }, or a function that returns that.'
    )
  }
  if (requestTimeoutMs !== undefined && !(typeof requestTimeoutMs === 'number' && requestTimeoutMs > 0)) {
    throw invalid('requestTimeoutMs must be a number above 0.')
  }
  for (const name of ['forcePathStyle', 'requireConditionalWrites'] as const) {
    if (options[name] !== undefined && typeof options[name] !== 'boolean')
      throw invalid(`${name} must be true or false.`)
  }
}
