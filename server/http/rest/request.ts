// Reads the commands of an HTTP request from its path, its body and its query.
import type { IncomingMessage } from 'node:http'
import { setImmediate as nextTurn } from 'node:timers/promises'
import { SliceCounter } from '../../../lib/internal/base.ts'
import { wordOf } from '../../base/protocol/description.ts'
import { ReplyError } from '../../base/protocol/resp-replies.ts'
import { HttpError } from '../answer.ts'
import type { Share } from './budget.ts'
import { type GivenWords, parseCommands } from './json-commands.ts'
import { unitsOfItem } from './limits.ts'

export type Words = readonly Buffer[]

export type RestRequest =
  | { readonly kind: 'events'; readonly words: Words }
  /** An error takes the place of a refused command, because clients put unrelated calls into one pipeline. */
  | { readonly kind: 'single' | 'pipeline' | 'multi-exec'; readonly commands: readonly (Words | ReplyError)[] }

const streamed: ReadonlySet<string> = new Set(['SUBSCRIBE', 'PSUBSCRIBE', 'MONITOR'])

/** These commands would change the meaning of later ones, or do not have exactly one reply. */
const refusals: ReadonlyMap<string, ReplyError> = new Map(
  Object.entries({
    'the token selects the user': ['AUTH', 'HELLO', 'RESET'],
    'send a transaction to /multi-exec, or use a script': ['MULTI', 'EXEC', 'DISCARD', 'WATCH', 'UNWATCH'],
    'request /subscribe/<channel> or /psubscribe/<pattern>': ['SUBSCRIBE', 'PSUBSCRIBE', 'SSUBSCRIBE'],
    'close the stream of events instead': ['UNSUBSCRIBE', 'PUNSUBSCRIBE', 'SUNSUBSCRIBE'],
    'request /monitor': ['MONITOR'],
    'all requests use database 0': ['SELECT'],
    'a request has no lasting connection': ['QUIT', 'READONLY', 'CLIENT REPLY', 'CLIENT TRACKING', 'CLIENT CAPA'],
    'use the Redis protocol': ['SYNC', 'PSYNC', 'REPLCONF']
  }).flatMap(([advice, names]) =>
    names.map((name) => [name, new ReplyError(`ERR ${name} is not available over HTTP: ${advice}`)] as const)
  )
)

const incompleteBody = 'The body is incomplete.'
const slowBody = 'The body arrives too slowly while other requests wait for limits.input. Nothing has run.'
const nullArgument = new ReplyError('ERR an argument is null or undefined: send a string or a number')

/** Unlike `decodeURIComponent`, it accepts bytes that are not UTF-8. */
export const percentDecoded = (text: string): Buffer =>
  Buffer.from(
    text.replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))),
    'latin1'
  )

export async function readRequest(request: IncomingMessage, body: Buffer, share: Share): Promise<RestRequest> {
  const [, path = '', query = ''] = /^\/([^?]*)\??(.*)$/s.exec(request.url ?? '') ?? []
  const kind = path === 'pipeline' || path === 'multi-exec' ? path : 'single'
  if (path === '' || kind !== 'single')
    return { kind, commands: (await parseCommands(body, kind !== 'single', share)).map(checked) }
  const words = path.split('/').map(percentDecoded)
  if (streamed.has(wordOf(words[0] as Buffer))) return { kind: 'events', words }
  return { kind, commands: [checked([...words, ...(body.length > 0 ? [body] : []), ...wordsOfQuery(query)])] }
}

/** `EX=100&NX` has three words. A token must not become an argument, which MONITOR or an error would show. */
const wordsOfQuery = (query: string): Buffer[] =>
  query
    .split('&')
    .filter((pair) => !pair.startsWith('_token='))
    .flatMap((pair) => pair.split(/=(.*)/s))
    .filter((word) => word !== '')
    .map((word) => percentDecoded(word.replaceAll('+', ' ')))

function checked(words: GivenWords): Words | ReplyError {
  if (words.includes(null)) return nullArgument
  const first = wordOf(words[0] as Buffer)
  const name = first === 'CLIENT' && words[1] ? `${first} ${wordOf(words[1])}` : first
  return refusals.get(name) ?? (words as Words)
}

export async function bodyOf(request: IncomingMessage, share: Share): Promise<Buffer> {
  const length = Number(request.headers['content-length'] ?? 0)
  share.expect(length)
  let body: Buffer | undefined
  let at = 0
  const chunks: Buffer[] = []
  await receive(request, share, (chunk) => {
    if (length === 0) chunks.push(chunk)
    else {
      body ??= Buffer.allocUnsafe(length)
      at += chunk.copy(body, at)
    }
  })
  return body ?? joined(chunks)
}

async function joined(chunks: Buffer[]): Promise<Buffer> {
  const body = Buffer.allocUnsafe(chunks.reduce((sum, { length }) => sum + length, 0))
  const slices = new SliceCounter()
  let at = 0
  for (const chunk of chunks.splice(0)) {
    at += chunk.copy(body, at)
    if (slices.endsWith(unitsOfItem(chunk.length))) await nextTurn()
  }
  return body
}

/** The rest of a refused body is read and dropped. Clients would send it again if the connection broke. */
async function receive(request: IncomingMessage, share: Share, keep: (chunk: Buffer) => void): Promise<void> {
  if (request.destroyed) throw new HttpError(400, incompleteBody)
  let wake = (): void => {}
  let isCut = false
  const onChange = (): void => wake()
  const cut = (): void => {
    isCut = true
    wake()
  }
  share.delay = { cause: 'client', cut }
  request.on('readable', onChange).on('close', onChange)
  try {
    while (!request.complete || request.readableLength > 0) {
      // A chunk waits in the stream, because taking it would make Node.js read the next one.
      if (request.readableLength > 0) await share.room()
      if (isCut) throw new HttpError(408, slowBody)
      if (request.destroyed) throw new HttpError(400, incompleteBody)
      const chunk: Buffer | null = request.read()
      if (chunk === null) await new Promise<void>((resolve) => (wake = resolve))
      else {
        share.take(chunk.length, 1)
        keep(chunk)
      }
    }
    await share.room()
  } finally {
    share.delay = undefined
    // Unlike `resume`, a listener takes effect in the tick in which the one for 'readable' is removed.
    request.off('readable', onChange).off('close', onChange).on('data', drop)
  }
}

const drop = (): void => {}
