// S3Store: the operations of an ObjectStore as requests of S3. Large objects travel in parts, each of which is repeated
// by itself. Only a well-formed reply of S3 counts as "stored", "missing" or "the end of the list", so the page of a
// proxy is never taken for an empty bucket.

import { createHash } from 'node:crypto'
import { type Chunks, inBufferedParts, inParts, type Part, sizeOf } from '../chunks.ts'
import { coldCode, coldError } from '../cold.ts'
import {
  bucketError,
  type Call,
  type Creation,
  type NameFilter,
  noConditionalWrites,
  type ObjectStore,
  type Page,
  type Range
} from '../store.ts'
import { bodyText, type HttpReply } from './http.ts'
import type { S3Client } from './s3-client.ts'
import { elementsOf, escapeXml, fieldOf } from './xml.ts'

/** S3 needs at least 5 MiB in each part but the last. */
const partBytes = 8 << 20
const partsMax = 10_000
const abortTimeoutMs = 1000

export const partSizeFor = (size: number): number => Math.max(partBytes, Math.ceil(size / partsMax))

const partsOf = (content: Chunks, size: number, mayFree: boolean): AsyncIterable<Part> =>
  mayFree ? inBufferedParts(content, Math.min(size, partSizeFor(size))) : inParts(content, partSizeFor(size))

const etagOf = ({ status, headers }: HttpReply): string | undefined => (status === 200 ? headers.etag : undefined)

export class S3Store implements ObjectStore {
  readonly #client: S3Client
  readonly #url: string
  readonly #prefix: string

  constructor(client: S3Client, { url, prefix }: { readonly url: string; readonly prefix: string }) {
    this.#client = client
    this.#url = url
    this.#prefix = prefix
  }

  async read(name: string, offset: number, call: Call, bytesMax = partBytes): Promise<Range | undefined> {
    const headers = { range: `bytes=${offset}-${offset + bytesMax - 1}` }
    const read = (reply: HttpReply, code?: string) => {
      if (code === coldCode) throw coldError(`${this.#url}/${name}`, coldClassOf(bodyText(reply)))
      return code === 'NoSuchKey' ? null : rangeOf(reply, offset)
    }
    return (await this.#client.request({ method: 'GET', key: this.#prefix + name, headers, read }, call)) ?? undefined
  }

  create(name: string, body: readonly Uint8Array[], call: Call): Promise<Creation> {
    const read = (reply: HttpReply, _code: unknown, isRepeated: boolean): Creation | undefined => {
      if (reply.status === 501) throw noConditionalWrites(this.#url)
      if (reply.status === 412) return isRepeated ? 'unsure' : 'exists'
      return etagOf(reply) === undefined ? undefined : 'created'
    }
    const headers = { 'if-none-match': '*' }
    return this.#client.request({ method: 'PUT', key: this.#prefix + name, headers, body, read }, call)
  }

  async write(name: string, size: number, content: Chunks, call: Call, mayFree = false): Promise<void> {
    const key = this.#prefix + name
    const etags: string[] = []
    let uploadId: string | undefined
    try {
      for await (const { chunks: body, isLast } of partsOf(content, size, mayFree)) {
        if (!isLast) uploadId ??= await this.#beginUpload(key, call)
        const query = uploadId === undefined ? {} : { partNumber: String(etags.length + 1), uploadId }
        etags.push(await this.#client.request({ method: 'PUT', key, query, body, read: etagOf }, call))
      }
      if (uploadId !== undefined) await this.#completeUpload(name, uploadId, etags, call)
    } catch (error) {
      if (uploadId !== undefined) await this.#abortUpload(key, uploadId)
      throw error
    }
  }

  async digestOf(size: number, content: Chunks): Promise<string> {
    const digests: Buffer[] = []
    for await (const { chunks } of partsOf(content, size, true)) digests.push(await this.#client.md5Of(chunks))
    return (digests.length > 1 ? await this.#client.md5Of(digests) : Buffer.concat(digests)).toString('hex')
  }

  list(folder: string, { after = '', startsWith = '' }: NameFilter, call: Call): Promise<Page> {
    const prefix = this.#prefix + folder
    const pageAt = async (token: string | undefined, pageCall: Call): Promise<Page> => {
      const start = token ? { 'continuation-token': token } : after !== '' && { 'start-after': prefix + after }
      const query = { 'list-type': '2', delimiter: '/', prefix: prefix + startsWith, ...start }
      const read = (reply: HttpReply) => listingOf(reply, prefix, token)
      const { nextToken, ...page } = await this.#client.request({ method: 'GET', key: '', query, read }, pageCall)
      return { ...page, next: nextToken === undefined ? undefined : (nextCall) => pageAt(nextToken, nextCall) }
    }
    return pageAt(undefined, call)
  }

  async delete(name: string, call: Call): Promise<void> {
    const read = ({ status }: HttpReply, code?: string) => status < 300 || code === 'NoSuchKey' || undefined
    await this.#client.request({ method: 'DELETE', key: this.#prefix + name, read }, call)
  }

  #beginUpload(key: string, call: Call): Promise<string> {
    const read = (reply: HttpReply) => (reply.status === 200 ? fieldOf(bodyText(reply), 'UploadId') : undefined)
    return this.#client.request({ method: 'POST', key, query: { uploads: '' }, read }, call)
  }

  async #completeUpload(name: string, uploadId: string, etags: readonly string[], call: Call): Promise<void> {
    const parts = etags.map(
      (etag, i) => `<Part><PartNumber>${i + 1}</PartNumber><ETag>${escapeXml(etag)}</ETag></Part>`
    )
    const body = [Buffer.from(`<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`)]
    const read = (reply: HttpReply, code: string | undefined, isRepeated: boolean) => {
      if (code === 'NoSuchUpload' && isRepeated) return 'unsure'
      const text = bodyText(reply)
      if (elementsOf(text, 'CompleteMultipartUploadResult').length > 0) return 'complete'
      // S3 sends the status and the XML declaration first. If nothing follows, it has aborted, and the request is repeated.
      const isAborted = /^\s*(<\?xml[^>]*>\s*)?$/.test(text)
      return reply.status === 200 && code === undefined && !isAborted ? 'unreadable' : undefined
    }
    const request = { key: this.#prefix + name, query: { uploadId }, headers: { 'content-type': 'application/xml' } }
    const outcome = await this.#client.request({ method: 'POST', ...request, body, read }, call)
    if (outcome === 'complete') return
    // An attempt whose reply was lost or unreadable may have completed the upload. The ETag of the object then follows from its parts.
    const digests = Buffer.from(etags.join('').replaceAll('"', ''), 'hex')
    if ((await this.read(name, 0, call))?.tag.includes(createHash('md5').update(digests).digest('hex'))) return
    if (outcome === 'unsure') throw bucketError(`The server has dropped the upload of ${this.#url}/${name}. Try again.`)
    throw bucketError(
      `The server has answered the completion of the upload of ${this.#url}/${name} with 200, but not as S3 does, and does not have that object. Check the endpoint, and any proxy before it.`
    )
  }

  // S3 keeps and bills the parts of an unfinished upload. So this runs also when the call was aborted.
  async #abortUpload(key: string, uploadId: string): Promise<void> {
    const request = { key, query: { uploadId }, timeoutMs: abortTimeoutMs, read: () => true }
    const call = { signal: new AbortController().signal, attempts: 1 }
    await this.#client.request({ method: 'DELETE', ...request }, call).catch(() => undefined)
  }
}

function rangeOf({ status, headers, body: chunks }: HttpReply, offset: number): Range | undefined {
  // An empty object has no range.
  if (status === 416) return { chunks: [], objectBytes: 0, tag: '' }
  const tag = headers.etag
  if (tag === undefined) return undefined
  if (status === 200 && offset === 0 && !headers['content-range']) return { chunks, objectBytes: sizeOf(chunks), tag }
  const [, range, size] = /^bytes (.+)\/(\d+)$/.exec(headers['content-range'] ?? '') ?? []
  const isExpected = status < 300 && range === `${offset}-${offset + sizeOf(chunks) - 1}`
  return isExpected ? { chunks, objectBytes: Number(size), tag } : undefined
}

const coldClassOf = (error: string): string =>
  ['StorageClass', 'AccessTier'].flatMap((name) => fieldOf(error, name)?.match(/^\w{1,40}$/) ?? []).join(' with ')

function storageClassOf(listed: string): { readonly storageClass?: string } {
  const storageClass = fieldOf(listed, 'StorageClass') ?? 'STANDARD'
  return storageClass === 'STANDARD' ? {} : { storageClass }
}

type Listing = Omit<Page, 'next'> & { readonly nextToken: string | undefined }

function listingOf(reply: HttpReply, prefix: string, token: string | undefined): Listing | undefined {
  const [xml] = reply.status === 200 ? elementsOf(bodyText(reply), 'ListBucketResult') : []
  if (xml === undefined) return undefined
  // A page may be short or empty without being the last.
  const isLast = fieldOf(xml, 'IsTruncated') === 'false'
  const nextToken = isLast ? undefined : fieldOf(xml, 'NextContinuationToken')
  if (!isLast && (!nextToken || nextToken === token)) return undefined
  const objects = elementsOf(xml, 'Contents').map((one) => ({
    name: fieldOf(one, 'Key') ?? '',
    bytes: Number(fieldOf(one, 'Size')),
    modifiedMs: Date.parse(fieldOf(one, 'LastModified') ?? ''),
    tag: fieldOf(one, 'ETag'),
    ...storageClassOf(one)
  }))
  const folders = elementsOf(xml, 'CommonPrefixes').map((one) => fieldOf(one, 'Prefix') ?? '')
  if (objects.some(({ name, bytes, modifiedMs }) => !name.startsWith(prefix) || Number.isNaN(bytes + modifiedMs))) {
    return undefined
  }
  if (folders.some((name) => !name.startsWith(prefix))) return undefined
  return {
    // Consoles mark a folder with an object whose name ends with "/".
    objects: objects
      .filter(({ name }) => !name.endsWith('/'))
      .map((one) => ({ ...one, name: one.name.slice(prefix.length) })),
    folders: folders.map((name) => name.slice(prefix.length, -1)).filter((name) => name !== ''),
    nextToken
  }
}
