// Reads the requests of the console's page, and decides whether their connection may carry secrets.
import type { IncomingMessage } from 'node:http'
import { TLSSocket } from 'node:tls'
import { isLoopback } from '../../base/net/loopback.ts'
import { HttpError } from '../answer.ts'

/** The JSON object of a request. All its values are texts. */
export type Fields = Readonly<Record<string, string | undefined>>

/** `usual` has room for the longest prefix and cursor in base64, and `edit` for a value that the page shows whole and its new form. */
export const bodyBytes = { usual: 256 * 2 ** 10, edit: 2 * 2 ** 20 } as const

/** A missing field has no bytes. */
export const bytesIn = (fields: Fields, name: string): Buffer => Buffer.from(fields[name] ?? '', 'base64')

/** A missing field is 0. */
export function countIn(fields: Fields, name: string): number {
  const text = fields[name] ?? '0'
  if (/^\d{1,15}$/.test(text)) return Number(text)
  throw new HttpError(400, `The field ${name} must be a whole number from 0 on, with at most 15 digits.`)
}

const urlOf = (text: string): URL | undefined => (URL.canParse(text) ? new URL(text) : undefined)

const proxyHeaders = /^(x-)?forwarded(-|$)|^(via|x-real-ip|(x|true)-client-ip|cf-connecting-ip)$/

export const isEncrypted = ({ socket }: IncomingMessage): boolean => socket instanceof TLSSocket

/**
 * Whether the request seems to come from a browser on this machine. A proxy that adds no header passes too, so this must
 * never replace a secret. The name of the host counts, because any web site can let its own name resolve to 127.0.0.1.
 */
export function isLocal({ socket, headers, httpVersion }: IncomingMessage): boolean {
  const name = urlOf(`http://${headers.host}`)?.hostname.replace(/^\[|\]$/g, '') ?? ''
  // No browser uses HTTP/1.0, but a bare `proxy_pass` of an older nginx does.
  const isProxied = httpVersion === '1.0' || Object.keys(headers).some((header) => proxyHeaders.test(header))
  return isLoopback(socket.remoteAddress ?? '') && isLoopback(name) && !isProxied
}

/** Browsers send JSON to another origin only after a preflight request, which this server never approves. */
export async function fieldsOf(request: IncomingMessage, bodyBytesMax: number = bodyBytes.usual): Promise<Fields> {
  const { origin, host, 'content-type': type, 'content-length': length } = request.headers
  const isForeign = ['cross-site', 'same-site'].includes(request.headers['sec-fetch-site'] ?? '')
  if (isForeign || (origin !== undefined && urlOf(origin)?.host !== host))
    throw new HttpError(403, 'The request comes from another origin.')
  if (type !== 'application/json') throw new HttpError(415, 'The content type must be application/json.')
  if (!(Number(length) <= bodyBytesMax))
    throw new HttpError(413, `The request must state a length of at most ${bodyBytesMax} bytes.`)
  const fields: unknown = await request
    .toArray()
    .then((chunks) => JSON.parse(Buffer.concat(chunks).toString()))
    .catch(() => null)
  if (
    typeof fields === 'object' &&
    fields !== null &&
    Object.values(fields).every((value) => typeof value === 'string')
  ) {
    return fields as Fields
  }
  throw new HttpError(400, 'The body must be a JSON object whose values are strings.')
}
