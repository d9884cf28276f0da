// What the S3 servers and the mocks of AWS have in common.
import { createHash, createHmac } from 'node:crypto'
import { once } from 'node:events'
import { createServer, type IncomingHttpHeaders, type ServerResponse } from 'node:http'
import type { AddressInfo } from 'node:net'

export const credentials = { accessKeyId: 'TESTACCESSKEY', secretAccessKey: 'test/secret+of-the-bucket' }

export interface S3Server extends AsyncDisposable {
  /** The URL of an existing bucket. */
  readonly url: string
  readonly options: { readonly endpoint: string; readonly region: string; readonly credentials: typeof credentials }
  /** The same settings as variables, for child processes. */
  readonly env: Readonly<Record<string, string>>
  close(): Promise<void>
}

export function s3ServerAt(endpoint: string, bucket: string, close: () => Promise<void>): S3Server {
  const region = 'us-east-1'
  const env = {
    AWS_ENDPOINT_URL: endpoint,
    AWS_REGION: region,
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
    AWS_EC2_METADATA_DISABLED: 'true'
  }
  return { url: `s3://${bucket}`, options: { endpoint, region, credentials }, env, close, [Symbol.asyncDispose]: close }
}

export interface Received {
  readonly method: string
  readonly path: string
  readonly query: URLSearchParams
  readonly headers: IncomingHttpHeaders
  readonly body: Buffer
}

export interface Reply {
  readonly status: number
  readonly headers?: Readonly<Record<string, string>>
  readonly body?: string | Buffer
}

/** An HTTP server on loopback. `answer` returns undefined if it deals with the response itself. */
export async function serveHttp(
  answer: (request: Received, response: ServerResponse) => Reply | undefined | Promise<Reply | undefined>
): Promise<{ endpoint: string; close(): Promise<void> }> {
  // An idle connection stays open, so that no request fails by chance.
  const server = createServer({ keepAliveTimeout: 0, requestTimeout: 0 }, (request, response) => {
    const pieces: Buffer[] = []
    request.on('data', (piece) => pieces.push(piece))
    request.on('end', async () => {
      const { method = '', url = '', headers } = request
      const [path = '', search] = url.split('?')
      const received = { method, path, query: new URLSearchParams(search), headers, body: Buffer.concat(pieces) }
      const reply = await answer(received, response)
      if (reply !== undefined) response.writeHead(reply.status, reply.headers).end(reply.body)
    })
  })
  await once(server.listen(0, '127.0.0.1'), 'listening')
  const close = () => new Promise<void>((resolve) => server.close(() => resolve()).closeAllConnections())
  return { endpoint: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, close }
}

const sha256 = (data: string | Buffer): string => createHash('sha256').update(data).digest('hex')
const encode = (text: string): string =>
  text.replace(/[^\w.~-]+/g, (run) => Buffer.from(run).toString('hex').toUpperCase().replace(/../g, '%$&'))

/** Reads a signature of version 4. This is independent of the code that signs. */
export function signatureOf({ method, path, query, headers, body }: Received) {
  const pattern = /^AWS4-HMAC-SHA256 Credential=([^/]+)\/(\S+), ?SignedHeaders=(\S+), ?Signature=(\w+)$/
  const [, accessKeyId = '', scope = '', signed = '', signature] = pattern.exec(headers.authorization ?? '') ?? []
  const names = signed.split(';')
  const date = String(headers['x-amz-date'])
  const canonical = [
    method,
    path.replace(/[^/]+/g, (name) => encode(decodeURIComponent(name))),
    [...query]
      .map((pair) => pair.map(encode).join('='))
      .sort()
      .join('&'),
    ...names.map((name) => `${name}:${headers[name]}`),
    '',
    signed,
    headers['x-amz-content-sha256'] ?? sha256(body)
  ]
  const text = ['AWS4-HMAC-SHA256', date, scope, sha256(canonical.join('\n'))].join('\n')
  const isComplete = Object.keys(headers).every(
    (name) => !/^(host$|x-amz-|content-md5)/.test(name) || names.includes(name)
  )
  const hmac = (key: Buffer, data: string): Buffer => createHmac('sha256', key).update(data).digest()
  return {
    accessKeyId,
    region: scope.split('/')[1],
    timeMs: Date.parse(date.replace(/(....)(..)(..)T(..)(..)/, '$1-$2-$3T$4:$5:')),
    isBy: (secret: string): boolean =>
      isComplete && [...scope.split('/'), text].reduce(hmac, Buffer.from(`AWS4${secret}`)).toString('hex') === signature
  }
}
