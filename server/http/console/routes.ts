// The routes of the console: its page at /, and the page's files and calls under /console/. Both may follow a token
// (../url-token.ts).
import { readFile } from 'node:fs/promises'
import type { IncomingMessage } from 'node:http'
import { createRequire } from 'node:module'
import { extname } from 'node:path'
import { promisify } from 'node:util'
import { gzip } from 'node:zlib'
import { type Answer, HttpError } from '../answer.ts'
import { tokenPathIn } from '../url-token.ts'
import type { ConsoleApi } from './api.ts'
import { fieldsOf } from './request.ts'

const prefix = '/console/'
const fileName = /^[a-z][a-z-]*\.(js|css|svg)$/
const types: Readonly<Record<string, string>> = {
  '.html': 'text/html',
  '.css': 'text/css',
  '.js': 'text/javascript',
  '.svg': 'image/svg+xml'
}

// With this policy the browser loads nothing from other hosts, and lets no script turn a text into HTML.
const headers = {
  'content-security-policy':
    "default-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'; require-trusted-types-for 'script'",
  // The path may have a token.
  'referrer-policy': 'strict-origin',
  'cross-origin-resource-policy': 'same-origin',
  'x-content-type-options': 'nosniff'
}

/** The files of the page by their paths. */
const compressed = new Map<string, Buffer>()

const json = (status: number, value: object): Answer => ({
  status,
  type: 'application/json',
  body: JSON.stringify(value),
  headers
})

/** The calls of a server, or of a directory. */
type Api = Pick<ConsoleApi, 'call'> & Partial<Pick<ConsoleApi, 'bodyBytesMax'>>

/** A refusal as the page reads it for a call, and as a person reads it otherwise. */
export const refusalOf = ({ method }: IncomingMessage, status: number, error: string): Answer =>
  method === 'POST'
    ? json(status, { error })
    : { status, type: 'text/plain; charset=utf-8', body: `${error}\n`, headers }

/** Undefined if the request is not for the console. While the server is starting, `api` is what it waits for. */
export async function answerConsole(request: IncomingMessage, api: Api | string): Promise<Answer | undefined> {
  const { url = '' } = request
  const tokenPath = tokenPathIn(url)
  const [path = ''] = url.slice(tokenPath.length).split('?', 1)
  // The links of the page are relative, so its URL has to end with a slash. A proxy may have put a path before it.
  if (path === '' && tokenPath !== '')
    return { status: 307, type: 'text/plain', body: '', headers: { location: `.${tokenPath}/` } }
  const name = path.startsWith(prefix) ? path.slice(prefix.length) : undefined
  if (request.method === 'POST' && name !== undefined) return answerCall(name, request, api)
  const file = path === '/' ? 'index.html' : fileName.exec(name ?? '')?.[0]
  if (file === undefined || (request.method !== 'GET' && request.method !== 'HEAD')) return undefined
  const found = pathOf(file)
  if (found === undefined) return undefined
  const answer = { status: 200, type: `${types[extname(file)]}; charset=utf-8`, headers }
  if (!/\bgzip\b/.test(request.headers['accept-encoding'] ?? '')) return { ...answer, body: await readFile(found) }
  const body = compressed.get(found) ?? (await promisify(gzip)(await readFile(found)))
  compressed.set(found, body)
  return { ...answer, body, headers: { ...headers, 'content-encoding': 'gzip' } }
}

/** Only dist/ has uPlot beside the files of the page. */
function pathOf(file: string): string | undefined {
  try {
    return createRequire(import.meta.url).resolve(`#console/${file}`)
  } catch {
    return undefined
  }
}

async function answerCall(name: string, request: IncomingMessage, api: Api | string): Promise<Answer> {
  try {
    const fields = await fieldsOf(request, typeof api === 'string' ? undefined : api.bodyBytesMax?.(name, request))
    return typeof api === 'string' ? json(503, { error: api }) : json(200, await api.call(name, fields, request))
  } catch (error) {
    if (error instanceof HttpError) return json(error.status, { error: error.message })
    throw error
  }
}
