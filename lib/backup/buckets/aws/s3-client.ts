// S3Client: addresses, signs and repeats the requests to one bucket. It learns the region and the time from the server's
// replies.

import native from '#native'
import { checkSignal, unlessAborted } from '../../../base/abort.ts'
import { type Backoff, backoffMs } from '../../../base/backoff.ts'
import { sleep } from '../../../base/clock.ts'
import { networkFault } from '../../../base/permissions.ts'
import { keepAliveTimers, timers } from '../../../base/timers.ts'
import type { Disk } from '../../../disk/fs.ts'
import { outcome as outcomeOfJob } from '../../../disk/jobs.ts'
import { type BucketCredentials, type BucketOptions, isRegion, parseEndpoint } from '../../../options/bucket.ts'
import type { Environment } from '../../../options/options.ts'
import { sizeOf } from '../chunks.ts'
import { bucketError, type Call } from '../store.ts'
import { Credentials } from './credentials.ts'
import { bodyText, type HttpReply, type HttpRequest, reasonOf, send } from './http.ts'
import { isTransientError } from './providers.ts'
import { ServerTime } from './server-time.ts'
import {
  type AwsSettings,
  amazonEndpoint,
  configuredEndpoint,
  type EndpointVariant,
  readSettings,
  variantOf
} from './settings.ts'
import { secretsOf, sign } from './signing.ts'
import { UploadLimit } from './upload-limit.ts'
import { describeError, fieldOf } from './xml.ts'

export interface S3Request<Result> extends Pick<HttpRequest, 'method' | 'headers' | 'body'> {
  readonly key: string
  readonly query?: Readonly<Record<string, string>>
  readonly timeoutMs?: number
  /** Returns undefined if the reply is an error or malformed. `code` is that of an error reply. */
  readonly read: (reply: HttpReply, code: string | undefined, isRepeated: boolean) => Result | undefined
}

export interface Address extends EndpointVariant {
  readonly bucket: string
  readonly region: string
  readonly endpoint?: URL | undefined
  readonly forcePathStyle?: boolean | undefined
}

/** 'corrected': the client has changed what the server objected to. 'transient': the same request may succeed later. */
type Outcome<Result> =
  | { readonly kind: 'done'; readonly result: Result }
  | { readonly kind: 'corrected' | 'transient' | 'lasting'; readonly error: unknown; readonly isFull?: boolean }

const backoff: Backoff = { firstMs: 200, mostMs: 5_000, jitter: 0.5 }
/** A request that has been failing for this long meets an outage, even if it has attempts left. */
const outageMsMin = 10_000
/** The region, the time and the credentials may all be wrong. */
const correctionsMax = 3
const transientCodes = /^(RequestTimeout|BadDigest|IncompleteBody|OperationAborted|ConditionalRequestConflict)$/
const credentialCodes = /^(ExpiredToken|InvalidToken|TokenRefreshRequired|InvalidAccessKeyId|SignatureDoesNotMatch)$/

const encode = (text: string): string =>
  encodeURIComponent(text).replace(/[!'()*]/g, (mark) => `%${mark.charCodeAt(0).toString(16).toUpperCase()}`)

export function addressOf(bucket: string, options: BucketOptions, settings: AwsSettings): Address {
  const { endpoint: given } = options
  const endpoint = given === undefined ? configuredEndpoint(settings, 's3') : parseEndpoint('endpoint', given)
  const style = settings.profile?.get('s3.addressing_style') ?? 'auto'
  const forcePathStyle = options.forcePathStyle ?? (style === 'auto' ? undefined : style === 'path')
  return { bucket, region: settings.region, endpoint, forcePathStyle, ...variantOf(settings, 's3') }
}

export function requestUrl(address: Address, key: string, query: Readonly<Record<string, string>> = {}): URL {
  const { bucket, region, endpoint } = address
  const url = new URL(endpoint ?? amazonEndpoint('s3', region, address))
  // Amazon's certificates do not cover a bucket with a dot in its name.
  const fitsHost = /^[a-z\d-]+$/.test(bucket) && !/^[\d.]+$|^\[/.test(url.hostname)
  const isInPath = !fitsHost || (address.forcePathStyle ?? endpoint !== undefined)
  if (!isInPath) url.hostname = `${bucket}.${url.hostname}`
  const names = [...(isInPath ? [bucket] : []), ...(key === '' ? [] : key.split('/'))]
  url.pathname = `${url.pathname.replace(/\/+$/, '')}/${names.map(encode).join('/')}`
  url.search = Object.entries(query)
    .map(([name, value]) => `${name}=${encode(value)}`)
    .join('&')
  return url
}

export class S3Client {
  readonly #bucket: string
  readonly #options: BucketOptions
  readonly #disk: Disk
  readonly #random: Environment['random']
  readonly #timeoutMs: number
  readonly #credentials: Credentials
  readonly #uploads: UploadLimit
  readonly #signingKeys = new Map<string, ArrayBuffer>()
  readonly #time = new ServerTime()
  #address: Address | undefined

  constructor(bucket: string, options: BucketOptions, disk: Disk, random: Environment['random'], closing: AbortSignal) {
    this.#bucket = bucket
    this.#options = options
    this.#disk = disk
    this.#random = random
    this.#timeoutMs = options.requestTimeoutMs ?? 30_000
    this.#uploads = new UploadLimit(this.#timeoutMs)
    this.#credentials = new Credentials(options, {
      disk,
      timeoutMs: this.#timeoutMs,
      signal: closing,
      time: this.#time
    })
  }

  async request<Result>(given: S3Request<Result>, call: Call): Promise<Result> {
    // Some servers do not check x-amz-content-sha256, but all that were tried check the MD5.
    const headers = {
      ...given.headers,
      ...(given.body && { 'content-md5': (await this.md5Of(given.body)).toString('base64') })
    }
    const request = { ...given, headers }
    let isAnswered = false
    try {
      const result = await this.#repeat(request, call)
      isAnswered = true
      return result
    } finally {
      call.outage?.noteEnd(request, isAnswered)
    }
  }

  async #repeat<Result>(request: S3Request<Result>, call: Call): Promise<Result> {
    const { signal, attempts, outage } = call
    let failingMs = 0
    for (let failures = 0, corrections = 0; ;) {
      const { outcome, ms } = await this.#attemptWithinLimit(request, call, failures > 0)
      if (outcome.kind === 'done') return outcome.result
      if (outcome.kind === 'corrected' && corrections++ < correctionsMax) continue
      if (outcome.kind !== 'transient' || signal.aborted) throw outcome.error
      // On a slow line, an attempt may have made progress for minutes.
      failingMs += Math.min(ms, this.#timeoutMs)
      const isLast = ++failures >= attempts
      const isOutage = !outcome.isFull && (isLast || failingMs >= outageMsMin)
      const waits = isOutage && outage?.allows(request, outcome.error as Error, failingMs)
      if (isLast && !waits) throw outcome.error
      const [byte = 0] = this.#random(1)
      const pauseMs = backoffMs(failures, backoff, 1 - byte / 256)
      failingMs += pauseMs
      const isBackground = (this.#options.isBackground && ms >= this.#timeoutMs) || (waits && outage?.isBackground)
      await sleep(isBackground ? timers : keepAliveTimers, pauseMs, signal)
      checkSignal('The request', signal)
    }
  }

  md5Of(body: readonly Uint8Array[]): Promise<Buffer> {
    return outcomeOfJob(native.md5(this.#disk.executor, body))
  }

  // Only the uploads of a transfer wait for each other. Its lease and the log of an archive must not wait for them.
  async #attemptWithinLimit<Result>(
    request: S3Request<Result>,
    { signal, outage }: Call,
    isRepeated: boolean
  ): Promise<{ outcome: Outcome<Result>; ms: number }> {
    const isLimited = outage !== undefined && request.method === 'PUT' && sizeOf(request.body ?? []) > 0
    if (isLimited) await this.#uploads.begin(signal)
    const startMs = timers.monotonicMs()
    let outcome: Outcome<Result> | undefined
    try {
      // The remaining attempts of the waiting uploads would add up.
      if (isLimited && isRepeated && outage.failure !== undefined) throw outage.failure
      outcome = await this.#attempt(request, signal, isRepeated)
      return { outcome, ms: timers.monotonicMs() - startMs }
    } finally {
      if (isLimited) this.#uploads.end(outcome?.kind === 'done', timers.monotonicMs() - startMs)
    }
  }

  async #attempt<Result>(
    request: S3Request<Result>,
    signal: AbortSignal,
    isRepeated: boolean
  ): Promise<Outcome<Result>> {
    const fault = networkFault(`requests to s3://${this.#bucket}`)
    if (fault !== undefined) return { kind: 'lasting', error: bucketError(fault) }
    const { method, key, query, body = [], timeoutMs = this.#timeoutMs } = request
    this.#address ??= addressOf(this.#bucket, this.#options, await readSettings(this.#disk, this.#options))
    const address = this.#address
    let credentials: BucketCredentials
    try {
      signal.throwIfAborted()
      credentials = await unlessAborted('The request', signal, this.#credentials.get())
    } catch (error) {
      return { kind: isTransientError(error) ? 'transient' : 'lasting', error }
    }
    const url = requestUrl(address, key, query)
    const signedMs = this.#time.nowMs()
    const unsigned = { method, url, headers: { ...request.headers }, region: address.region, cache: this.#signingKeys }
    const headers = await sign({ service: 's3', ...unsigned }, credentials, signedMs)
    const what = `${method} s3://${address.bucket}/${query?.['prefix'] ?? key} failed: ${url.origin}`
    let reply: HttpReply
    try {
      reply = await send({ method, url, headers, body, timeoutMs, signal, isBackground: this.#options.isBackground })
    } catch (error) {
      return { kind: 'transient', error: bucketError(`${what} cannot be reached (${reasonOf(error)}).`) }
    }
    const { status } = reply
    const isSkewed = this.#time.learn(reply, signedMs)
    // The completion of an upload reports its errors with the status 200.
    const xml = status >= 300 || method === 'POST' ? bodyText(reply) : ''
    const code = fieldOf(xml, 'Code')
    const result = request.read(reply, code, isRepeated)
    if (result !== undefined) return { kind: 'done', result }
    const said = describeError(status, xml, secretsOf(credentials))
    const error = bucketError(`${what} answered ${said}.${adviceFor(status, code)}`)
    if (isTransient(status, code)) return { kind: 'transient', error, isFull: status === 507 }
    const isStale = credentialCodes.test(code ?? '')
    if (isStale) this.#credentials.discard(credentials)
    return { kind: this.#learnRegion(reply, xml, address) || isSkewed || isStale ? 'corrected' : 'lasting', error }
  }

  // Returns whether the refused request had another region than the server.
  #learnRegion({ headers }: HttpReply, xml: string, address: Address): boolean {
    const region = headers['x-amz-bucket-region'] ?? fieldOf(xml, 'Region')
    const isElsewhere = isRegion(region) && region !== address.region
    if (isElsewhere) this.#address = { ...address, region }
    return isElsewhere
  }
}

const isTransient = (status: number, code = ''): boolean =>
  status < 300 || status === 408 || status === 429 || (status >= 500 && status !== 501) || transientCodes.test(code)

function adviceFor(status: number, code: string | undefined): string {
  if (code === 'NoSuchBucket') return ' Create the bucket, or correct its name.'
  if (status === 401 || status === 403) return ' Check the credentials and their permissions.'
  if ((status >= 300 && status < 400) || code?.startsWith('IllegalLocation'))
    return ' Check the region and the endpoint.'
  return code === undefined && status < 500 ? ' That is not a reply of S3: check the endpoint.' : ''
}
