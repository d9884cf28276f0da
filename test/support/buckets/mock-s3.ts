// An S3 server in this process, with one bucket and with faults. It checks what Amazon's documentation demands:
// signature, region, time, Content-MD5, conditions, ranges, and the limits of multipart uploads.
import { createHash } from 'node:crypto'
import type { ServerResponse } from 'node:http'
import { credentials, type Received, type Reply, type S3Server, s3ServerAt, serveHttp, signatureOf } from './servers.ts'

export interface MockRequest extends Omit<Received, 'body'> {
  /** Empty for a list. */
  readonly key: string
}

/**
 * 'down' closes the connection, 'hang' never answers, and 503 or a reply is sent instead of executing the request.
 * 'lost-reply' and 'cut-reply' execute it, and close the connection before the reply or in its middle.
 */
export type Fault = undefined | 'down' | 'hang' | 'lost-reply' | 'cut-reply' | 'other-reply' | 503 | Reply

export interface MockObject {
  bytes: Buffer
  modifiedMs?: number
  etag?: string
  storageClass?: string
  /** The cold tier of an object in INTELLIGENT_TIERING. A listing does not show it. */
  accessTier?: 'ARCHIVE_ACCESS' | 'DEEP_ARCHIVE_ACCESS'
  /** A temporary copy of an object in GLACIER or DEEP_ARCHIVE can be read. Its class stays. */
  isRetrieved?: boolean
}

type Uploaded = Required<Pick<MockObject, 'bytes' | 'modifiedMs' | 'etag'>>

const md5 = (bytes: Buffer): Buffer => createHash('md5').update(bytes).digest()
const etagOf = (bytes: Buffer): string => `"${md5(bytes).toString('hex')}"`
const field = (name: string, text: unknown): string =>
  `<${name}>${String(text)
    .replaceAll('&', '&amp;')
    .replace(/[<>"']/g, (mark) => `&#${mark.charCodeAt(0)};`)}</${name}>`
const document = (name: string, ...fields: string[]): Reply => ({
  status: 200,
  body: `<?xml version="1.0"?>\n<${name} xmlns="http://s3.amazonaws.com/doc/2006-03-01/">${fields.join('')}</${name}>`
})
const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b))

export const errorReply = (status: number, code: string, message = 'Refused.', more = ''): Reply => ({
  status,
  body: `<Error>${field('Code', code)}${field('Message', message)}${more}</Error>`
})

class Store {
  readonly objects = new Map<string, MockObject>()
  /** The keys that a request has deleted. A versioned bucket keeps a delete marker for each. */
  readonly markers = new Set<string>()
  /** For each page of a listing, the delete markers that S3 would have had to pass. */
  readonly passedMarkers: string[][] = []
  /** The unfinished multipart uploads. */
  readonly uploads = new Map<string, { key: string; parts: Map<number, Uploaded> }>()
  readonly requests: MockRequest[] = []
  readonly accounts = new Map<string, { secretAccessKey: string; sessionToken?: string }>([
    [credentials.accessKeyId, credentials]
  ])
  /** A function that takes its time makes the server slow. */
  fault: Fault | ((request: MockRequest) => Fault | Promise<Fault>)
  ignoresConditions = false
  pageSize = 1000
  region = 'us-east-1'
  /** How far the clock of the server is ahead. */
  skewMs = 0
  readonly #bucket: string
  #uploadCount = 0

  constructor(bucket: string) {
    this.#bucket = bucket
  }

  async answer(received: Received, response: ServerResponse): Promise<Reply | undefined> {
    const { body, ...head } = received
    const [, bucket, ...names] = decodeURIComponent(head.path.replaceAll('+', ' ')).split('/')
    const request = { ...head, key: names.join('/') }
    this.requests.push(request)
    const fault = typeof this.fault === 'function' ? await this.fault(request) : this.fault
    if (fault === 'hang') return undefined
    if (fault === 'down') return void response.destroy()
    response.setHeader('date', new Date(this.#nowMs()).toUTCString())
    if (fault === 503) return errorReply(503, 'SlowDown')
    if (typeof fault === 'object') return fault
    if (bucket !== this.#bucket) return errorReply(404, 'NoSuchBucket')
    const reply = this.#refusal(received) ?? this.#execute(request, body)
    if (fault === undefined) return reply
    if (fault === 'other-reply') return { status: reply.status, body: '{"done":true}' }
    if (fault === 'lost-reply' || reply.body === undefined) return void response.destroy()
    response
      .writeHead(reply.status, reply.headers)
      .write(reply.body.slice(0, reply.body.length / 2), () => response.destroy())
    return undefined
  }

  /** Checks no signature. A fault must be a reply, because there is no connection. */
  async answerDirectly(request: MockRequest, body: Buffer): Promise<Reply> {
    this.requests.push(request)
    const fault = typeof this.fault === 'function' ? await this.fault(request) : this.fault
    if (fault !== undefined && typeof fault !== 'object') throw new Error(`The fault ${fault} needs HTTP.`)
    return fault ?? this.#execute(request, body)
  }

  #nowMs(): number {
    return Date.now() + this.skewMs
  }

  #refusal(received: Received): Reply | undefined {
    const { method, headers, body } = received
    const { accessKeyId, region, timeMs, isBy } = signatureOf(received)
    const account = this.accounts.get(accessKeyId)
    if (account === undefined) return errorReply(403, 'InvalidAccessKeyId')
    if (region !== this.region) return errorReply(400, 'AuthorizationHeaderMalformed', '', field('Region', this.region))
    if (!(Math.abs(timeMs - this.#nowMs()) <= 900_000)) return errorReply(403, 'RequestTimeTooSkewed')
    if (headers['x-amz-security-token'] !== account.sessionToken) return errorReply(400, 'InvalidToken')
    if (headers['x-amz-content-sha256'] === undefined) return errorReply(400, 'InvalidRequest')
    if (!isBy(account.secretAccessKey)) return errorReply(403, 'SignatureDoesNotMatch')
    if (method !== 'PUT' && body.length === 0) return undefined
    if (headers['content-length'] === undefined) return errorReply(411, 'MissingContentLength')
    // A bucket with Object Lock demands the digest.
    return headers['content-md5'] === md5(body).toString('base64') ? undefined : errorReply(400, 'BadDigest')
  }

  #execute(request: MockRequest, bytes: Buffer): Reply {
    const { method, key, query, headers } = request
    if (Buffer.byteLength(key) > 1024) return errorReply(400, 'KeyTooLongError')
    if (key === '')
      return method === 'GET' && query.get('list-type') === '2' ? this.#list(query) : errorReply(501, 'NotImplemented')
    if (query.has('uploadId')) return this.#continueUpload(request, bytes)
    if (method === 'POST' && query.has('uploads')) {
      const id = `upload+/${++this.#uploadCount}=`
      this.uploads.set(id, { key, parts: new Map() })
      return document('InitiateMultipartUploadResult', field('UploadId', id))
    }
    if (method === 'GET') return this.#get(request)
    if (method === 'DELETE') {
      this.objects.delete(key)
      this.markers.add(key)
      return { status: 204 }
    }
    const condition = this.ignoresConditions ? undefined : headers['if-none-match']
    if (method !== 'PUT' || (condition ?? '*') !== '*') return errorReply(501, 'NotImplemented')
    if (condition === '*' && this.objects.has(key)) return errorReply(412, 'PreconditionFailed')
    const object = this.#objectOf(bytes)
    this.objects.set(key, object)
    return { status: 200, headers: { etag: object.etag } }
  }

  #objectOf(bytes: Buffer, etag = etagOf(bytes)): Uploaded {
    return { bytes, etag, modifiedMs: Math.floor(this.#nowMs() / 1000) * 1000 }
  }

  #get({ key, headers }: MockRequest): Reply {
    const object = this.objects.get(key)
    if (object === undefined) return errorReply(404, 'NoSuchKey')
    const { bytes, etag = etagOf(bytes), storageClass = '', accessTier, isRetrieved } = object
    if (accessTier !== undefined || (['GLACIER', 'DEEP_ARCHIVE'].includes(storageClass) && !isRetrieved)) {
      const more = field('StorageClass', storageClass) + (accessTier ? field('AccessTier', accessTier) : '')
      return errorReply(403, 'InvalidObjectState', 'Refused.', more)
    }
    const [, first, last] = /^bytes=(\d+)-(\d+)$/.exec(headers.range ?? '')?.map(Number) ?? []
    if (first === undefined || last === undefined) return { status: 200, headers: { etag }, body: bytes }
    if (first >= bytes.length) return errorReply(416, 'InvalidRange')
    const body = bytes.subarray(first, last + 1)
    return {
      status: 206,
      headers: { etag, 'content-range': `bytes ${first}-${first + body.length - 1}/${bytes.length}` },
      body
    }
  }

  #list(query: URLSearchParams): Reply {
    const [prefix, token] = [query.get('prefix') ?? '', query.get('continuation-token')]
    const after = token === null ? (query.get('start-after') ?? '') : Buffer.from(token, 'base64').toString()
    const folderEnd = (key: string) => (query.get('delimiter') === '/' ? key.indexOf('/', prefix.length) + 1 : 0)
    const keys = [...this.objects.keys()].filter((key) => key.startsWith(prefix))
    const names = [...new Set(keys.map((key) => key.slice(0, folderEnd(key) || undefined)))]
    const left = names.filter((name) => byBytes(name, after) > 0).sort(byBytes)
    const page = left.slice(0, this.pageSize)
    const entries = page.map((name) => {
      if (folderEnd(name) > 0) return `<CommonPrefixes>${field('Prefix', name)}</CommonPrefixes>`
      const { bytes, etag = '', modifiedMs = 0, storageClass = 'STANDARD' } = this.objects.get(name) as MockObject
      const modified = field('LastModified', new Date(modifiedMs).toISOString())
      return `<Contents>${field('Key', name)}${modified}${field('ETag', etag)}${field('Size', bytes.length)}${field('StorageClass', storageClass)}</Contents>`
    })
    const isTruncated = page.length < left.length
    const isPassed = (marker: string): boolean => {
      if (!marker.startsWith(prefix) || marker <= after || this.objects.has(marker)) return false
      const folder = marker.slice(0, folderEnd(marker))
      if (isTruncated && (folder || marker) > (page.at(-1) ?? '')) return false
      // A folder is searched up to its first object.
      return folder === '' || !keys.some((key) => key.startsWith(folder) && key < marker)
    }
    this.passedMarkers.push([...this.markers].filter(isPassed))
    const next = isTruncated ? field('NextContinuationToken', Buffer.from(page.at(-1) ?? '').toString('base64')) : ''
    const head = [field('Prefix', prefix), field('KeyCount', page.length), field('IsTruncated', isTruncated)]
    return document('ListBucketResult', ...head, next, ...entries)
  }

  #continueUpload({ method, key, query }: MockRequest, bytes: Buffer): Reply {
    const id = query.get('uploadId') ?? ''
    const upload = this.uploads.get(id)
    if (upload?.key !== key) return errorReply(404, 'NoSuchUpload')
    if (method === 'DELETE') {
      this.uploads.delete(id)
      return { status: 204 }
    }
    if (method === 'PUT') {
      const [number, part] = [Number(query.get('partNumber')), this.#objectOf(bytes)]
      if (!(number >= 1 && number <= 10_000)) return errorReply(400, 'InvalidArgument')
      upload.parts.set(number, part)
      return { status: 200, headers: { etag: part.etag } }
    }
    const named = [...bytes.toString().matchAll(/<Part><PartNumber>(\d+)<\/PartNumber><ETag>(.*?)<\/ETag><\/Part>/g)]
    if (named.length === 0) return errorReply(400, 'MalformedXML')
    if (named.some(([, number], i) => Number(number) <= Number(named[i - 1]?.[1])))
      return errorReply(400, 'InvalidPartOrder')
    if (named.some(([, number, etag]) => upload.parts.get(Number(number))?.etag !== etag))
      return errorReply(400, 'InvalidPart')
    const parts = named.map(([, number]) => (upload.parts.get(Number(number)) as MockObject).bytes)
    if (parts.slice(0, -1).some((part) => part.length < 5 << 20)) return errorReply(400, 'EntityTooSmall')
    const etag = `"${md5(Buffer.concat(parts.map(md5))).toString('hex')}-${parts.length}"`
    this.objects.set(key, this.#objectOf(Buffer.concat(parts), etag))
    this.uploads.delete(id)
    return document('CompleteMultipartUploadResult', field('ETag', etag))
  }
}

export type MockS3 = Store & S3Server

export async function startMockS3(bucket = 'bucket'): Promise<MockS3> {
  const store = new Store(bucket)
  const { endpoint, close } = await serveHttp((request, response) => store.answer(request, response))
  return Object.assign(store, s3ServerAt(endpoint, bucket, close))
}
