// Asks a node for a snapshot as a replica does, and stores it.
//
//   reply to PSYNC = { LF } · "+FULLRESYNC" id offset CRLF · reply to SYNC
//   reply to SYNC  = { LF } · ( "$" length CRLF · RDB  |  "$EOF:" mark CRLF · RDB · mark )
//
// The line feeds keep the connection alive while the snapshot is made. A mark has 40 random bytes.
import { setTimeout } from 'node:timers/promises'
import { ReplyError } from '../../../../base/protocol/resp-replies.ts'
import { exit, exitCodes } from '../../../../tooling/terminal/exit.ts'
import { Progress } from '../../../../tooling/terminal/progress.ts'
import type { Download } from '../download.ts'
import { Lost, SourceConnection } from './connection.ts'
import type { Source } from './source.ts'
import { retryMs, Waiting } from './waiting.ts'

/** Each is a request of its own, because a server refuses those that it does not know. */
const wishes = [
  // The source sends the snapshot while it makes it, if it is set up for that.
  ['capa', 'eof'],
  // Otherwise Valkey 9 writes an older format, and fails at the first key that does not fit it.
  ['version', '9.0.0']
]

export async function introduce(connection: SourceConnection, ownWish: string[]): Promise<void> {
  for (const wish of wishes.toSpliced(1, 0, ownWish)) await connection.call('REPLCONF', ...wish)
}

/** Returns undefined if the snapshot is stored. Otherwise nothing is, and it returns why the source gave none. */
export async function downloadSnapshot(source: Source, download: Download): Promise<string | undefined> {
  using connection = await SourceConnection.open(source)
  let head: string | ReplyError
  try {
    // The source then keeps no later writes for this connection.
    await introduce(connection, ['rdb-only', '1'])
    head = await headWhenLinked(connection)
  } catch (error) {
    if (error instanceof Lost) return error.reason
    throw error
  }
  if (head instanceof ReplyError) return connection.quote(head)
  try {
    await receive(connection, head, download)
    return undefined
  } catch (error) {
    if (!(error instanceof Lost)) throw error
    const advice = 'Its log may say why. --method scan reads it without replication.'
    throw exit(error.exitCode, `${error.message} The snapshot ends after ${download.bytes} bytes. ${advice}`)
  }
}

/** A replica gives no snapshot while it has lost its master, or has not got the data yet. */
async function headWhenLinked(connection: SourceConnection): Promise<string | ReplyError> {
  using waiting = new Waiting(connection, 'reach its master')
  for (const endMs = performance.now() + connection.source.silenceMs; ; await setTimeout(retryMs)) {
    let head = await headOf(connection, ['PSYNC', '?', '-1'])
    if (head instanceof ReplyError && !isUnlinked(head)) {
      // Redis 2.6 has only SYNC, and an ACL may allow either.
      const second = await headOf(connection, ['SYNC'])
      if (!(second instanceof ReplyError) || isUnlinked(second)) head = second
    }
    if (!(head instanceof ReplyError && isUnlinked(head))) return head
    if (performance.now() > endMs) {
      const advice = 'Import from the master, or take what the replica has with --method scan.'
      throw exit(exitCodes.failed, `The source ${connection.endpoint} is a replica without its master. ${advice}`)
    }
    waiting.goOn()
  }
}

export const isUnlinked = ({ code, message }: ReplyError): boolean =>
  ['NOMASTERLINK', 'MASTERDOWN', 'LOADING'].includes(code) || message.includes('not connected with my master')

/** Returns the line before the snapshot. */
export async function headOf(
  connection: SourceConnection,
  request: readonly string[],
  onResync?: (id: string, offset: number) => void
): Promise<string | ReplyError> {
  using waiting = new Waiting(connection, 'make a snapshot')
  connection.send(request)
  for (;;) {
    const line = await connection.line()
    if (line.startsWith('-')) return new ReplyError(line.slice(1))
    if (line.startsWith('$')) return line
    if (line !== '' && !line.startsWith('+FULLRESYNC ')) return new ReplyError(`it answers ${request[0]} with ${line}`)
    const [, id, offset] = /^\+FULLRESYNC (\w{40}) (\d{1,16})/.exec(line) ?? []
    if (id !== undefined) onResync?.(id, Number(offset))
    waiting.goOn()
  }
}

export async function receive(connection: SourceConnection, head: string, download: Download): Promise<void> {
  const [, length, mark] = /^\$(?:(\d{1,15})|EOF:([!-~]{40}))$/.exec(head) ?? []
  const total = length === undefined ? undefined : Number(length)
  const progress = new Progress('download')
  const store = (chunk: Buffer): void => {
    download.append(chunk)
    progress.update({ done: download.bytes, total, bytes: download.bytes, isBytes: true })
  }
  try {
    if (total !== undefined) {
      download.expect(total)
      await connection.copy(total, store)
    } else if (mark !== undefined) await copyToMark(connection, Buffer.from(mark), store)
    else throw connection.malformed('its snapshot begins with neither a length nor a mark')
  } finally {
    progress.end()
  }
}

async function copyToMark(connection: SourceConnection, mark: Buffer, store: (chunk: Buffer) => void): Promise<void> {
  for (let held = Buffer.alloc(0); ;) {
    const bytes = Buffer.concat([held, await connection.chunk()])
    const markAt = bytes.indexOf(mark)
    // The last bytes may be the beginning of the mark.
    const end = markAt === -1 ? Math.max(0, bytes.length - mark.length) : markAt
    store(bytes.subarray(0, end))
    if (markAt !== -1) return connection.unread(bytes.length - markAt - mark.length)
    held = bytes.subarray(end)
  }
}
