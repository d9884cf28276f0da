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

const slowBody = 'The body arrives too slowly while other requests wait for limits.input. Nothing has run.'
const nullArgument = new ReplyError('ERR an argument is null or undefined: send a string or a number')

/** Unlike `decodeURIComponent`, it accepts bytes that are not UTF-8. */
export const percentDecoded = (text: string): Buffer =>
  Buffer.from(
    text.replace(/%([\da-f]{2})/gi, (_, hex: string) => String.fromCharCode(Number.parseInt(hex, 16))),
    'latin1'
  )

export async function readRequest(request: IncomingMessage, share: Share): Promise<RestRequest> {
  const [, path = '', query = ''] = /^\/([^?]*)\??(.*)$/s.exec(request.url ?? '') ?? []
  const body = await bodyOf(request, share)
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

async function bodyOf(request: IncomingMessage, share: Share): Promise<Buffer> {
  share.expect(Number(request.headers['content-length'] ?? 0))
  const chunks = await chunksOf(request, share)
  share.delay = undefined
  // The last chunk may have begun a wait.
  await share.room()
  if (chunks.length === 1) return chunks[0] as Buffer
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
function chunksOf(request: IncomingMessage, share: Share): Promise<Buffer[]> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = []
    const fail = (error: unknown): void => {
      request.off('data', take).resume()
      chunks.length = 0
      reject(error)
    }
    const take = (chunk: Buffer): void => {
      try {
        share.take(chunk.length, 1)
        chunks.push(chunk)
        const room = share.room()
        if (room === undefined) return
        request.pause()
        room.then(() => request.resume(), fail)
      } catch (error) {
        fail(error)
      }
    }
    const onClose = (): void => {
      if (!request.readableEnded) fail(new HttpError(400, 'The body is incomplete.'))
    }
    share.delay = { cause: 'client', cut: () => fail(new HttpError(408, slowBody)) }
    request.on('data', take).on('close', onClose)
    request.on('end', () => resolve(chunks))
    if (request.destroyed) onClose()
  })
}
