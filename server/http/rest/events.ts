// Sends the messages of a subscription, or the lines of MONITOR, as server-sent events:
//
//   data: subscribe,news,1
//   data: message,news,hello
//
// Messages that the client does not read stay in the server's connection, where `limits.subscriber` applies.
import type { ServerResponse } from 'node:http'
import { carriageReturn, lineFeed } from '../../base/protocol/line-ends.ts'
import { ReplyError, type ReplyValue } from '../../base/protocol/resp-replies.ts'
import type { Share } from './budget.ts'
import { errorText, textPieces, valueJson } from './json-replies.ts'
import type { Words } from './request.ts'
import type { RespConnection } from './resp-connection.ts'
import { refuse, send, setHead } from './response.ts'

/** `fetch` and proxies close a response that stays silent. */
const heartbeatMs = 15_000

/** Resolves when the connection has closed. */
export async function streamEvents(
  words: Words,
  connection: RespConnection,
  response: ServerResponse,
  share: Share
): Promise<void> {
  await connection.send([words])
  let replies = await connection.read(share)
  if (replies.length === 0) return refuse(response, 503, 'ERR The server has closed the subscription. Try again.')
  if (replies[0] instanceof ReplyError) return refuse(response, 400, errorText(replies[0]))
  setHead(response, 200, 'text/event-stream')
  // nginx would otherwise hold the events back.
  response.setHeader('x-accel-buffering', 'no')
  while (replies.length > 0) {
    share.complete()
    await send(response, eventsOf(replies), false, share)
    share.release()
    const heartbeat = setInterval(() => response.write(':\n\n'), heartbeatMs)
    replies = await connection.read(share).finally(() => clearInterval(heartbeat))
  }
  response.end()
}

function* eventsOf(replies: readonly ReplyValue[]): Generator<string> {
  for (const reply of replies) {
    for (const [i, field] of (Array.isArray(reply) ? reply : [reply]).entries()) {
      yield i === 0 ? 'data: ' : ','
      yield* fieldText(field)
    }
    yield '\n\n'
  }
}

/** Clients take each line for a message and parse it as JSON. So a text with a line break is sent as a JSON string. */
function fieldText(field: ReplyValue): Iterable<string> {
  const bytes = typeof field === 'string' && field !== 'OK' ? Buffer.from(field) : field
  const isOneLine = Buffer.isBuffer(bytes) && !bytes.includes(lineFeed) && !bytes.includes(carriageReturn)
  return isOneLine ? textPieces(bytes, 'utf8') : valueJson(bytes, 'utf8')
}
