// Sends a snapshot over its own connection: a message that describes it, its bytes in chunks, and finally their number
// and checksum. The receiver answers with the result.
//
//   snapshot     the message, encoded as in message-codec.ts
//   chunk        at most `chunkBytesMax` bytes; each chunk is a frame and so has a checksum of its own
//   snapshotEnd  bytes varint · crc uint32, of all chunks together
//   snapshotResult (from the receiver)  flag accepted · reason text
//
// The source is read only as fast as the receiver accepts the chunks.
import native from '#native'
import type { InstallSnapshot } from '../raft/types.ts'
import { parseAddress } from './address.ts'
import { ByteReader } from './bytes.ts'
import type { Connection } from './connection.ts'
import { dial } from './dial.ts'
import { badBytes, faultOf, TransportFault } from './fault.ts'
import { encodeFrame, frameKinds } from './frames.ts'
import type { MemberInfo } from './identity.ts'
import { kindNumbers } from './message-codec.ts'
import type { Wiring } from './wiring.ts'

export type SnapshotSource = AsyncIterable<Uint8Array>

interface Opened {
  readonly connection: Connection
  /** Rejects when the connection ends. */
  readonly ended: Promise<never>
}

export interface SendingSnapshot {
  /**
   * Resolves once the peer has installed the snapshot. Otherwise rejects with a TransportFault, or with the error that
   * the source has thrown.
   */
  readonly done: Promise<void>
  keepAlive(nowMs: number, wasBlocked: boolean): void
  stop(fault: TransportFault): void
}

/** The chunks of the source are sent without a copy, so they must not change. */
export function sendSnapshot(
  wiring: Wiring,
  peer: MemberInfo,
  message: InstallSnapshot,
  source: SnapshotSource
): SendingSnapshot {
  let stop: (fault: TransportFault) => void = () => {}
  const stopped = new Promise<never>((_, reject) => {
    stop = reject
  })
  let connection: Connection | undefined
  const send = async () => {
    const opened = await open(wiring, peer)
    connection = opened.connection
    await sendOver(wiring, opened, message, source)
  }
  const done = Promise.race([send(), stopped]).finally(() => {
    connection?.end('own', new TransportFault('CLOSED', 'The snapshot has been sent.'))
  })
  // Without this handler, a failure would end the process if the caller does not wait for `done`.
  done.catch(() => {})
  return {
    done,
    stop,
    keepAlive: (nowMs, wasBlocked) => {
      if (wasBlocked) connection?.resetSilence(nowMs)
      connection?.keepAlive(nowMs, wiring.limits.silentMs)
    }
  }
}

/** Tries each address of the peer once, in order. */
async function open(wiring: Wiring, peer: MemberInfo): Promise<Opened> {
  let fault = new TransportFault('UNREACHABLE', `Node "${peer.name}" has no address.`)
  for (const text of peer.addresses.peer) {
    const address = parseAddress(text)
    if (address === undefined) continue
    try {
      return await new Promise<Opened>((resolve, reject) => {
        let end: (fault: TransportFault) => void = reject
        const ended = new Promise<never>((_, rejectEnded) => {
          end = rejectEnded
        })
        ended.catch(() => {})
        dial(wiring, {
          address,
          channel: 'snapshot',
          target: { id: peer.id, name: peer.name },
          onReady: (connection) => resolve({ connection, ended }),
          onEnd: (_, error) => {
            end(error)
            reject(error)
          }
        })
      })
    } catch (error) {
      fault = faultOf(error, 'UNREACHABLE')
    }
  }
  throw fault
}

async function sendOver(
  wiring: Wiring,
  { connection, ended }: Opened,
  message: InstallSnapshot,
  source: SnapshotSource
): Promise<void> {
  const result = resultOver(wiring, connection)
  // This flag is checked between chunks. A race of each chunk against the two promises would leave a reaction in them
  // every time, which leaks memory.
  let isOver = false
  const over = () => {
    isOver = true
  }
  Promise.race([result, ended]).then(over, over)
  connection.write(encodeFrame(kindNumbers.snapshot, (writer) => wiring.codec.encode(message, writer)).parts)
  let bytes = 0
  let crc = 0
  let bytesOfTurn = 0
  for await (const chunk of source) {
    bytes += chunk.length
    bytesOfTurn += chunk.length
    crc = native.crc32c(chunk, crc) >>> 0
    for (const slice of split(chunk, wiring.limits.chunkBytesMax)) {
      if (isOver) break
      connection.write(encodeFrame(frameKinds.chunk, (writer) => writer.raw(slice)).parts)
      await connection.drained()
    }
    if (isOver) break
    // While the operating system accepts everything at once, the awaits above run only microtasks. This one lets the
    // event loop handle other events.
    if (bytesOfTurn < wiring.limits.chunkBytesMax) continue
    bytesOfTurn = 0
    await new Promise(setImmediate)
  }
  if (!isOver) {
    connection.write(
      encodeFrame(frameKinds.snapshotEnd, (writer) => {
        writer.varint(bytes)
        writer.uint32(crc)
      }).parts
    )
  }
  await Promise.race([result, ended])
}

function resultOver({ limits }: Wiring, connection: Connection): Promise<void> {
  return new Promise((resolve, reject) => {
    connection.become(limits.helloBytesMax, (kind, payload) => {
      if (kind !== frameKinds.snapshotResult) throw badBytes(`a snapshot was answered with a frame of kind ${kind}`)
      const reader = new ByteReader(payload)
      const isTaken = reader.flag()
      const sentence = reader.text(limits.helloBytesMax)
      if (isTaken) resolve()
      else reject(new TransportFault('REFUSED', `The receiver refused the snapshot: ${sentence}`))
    })
  })
}

function* split(bytes: Uint8Array, lengthMax: number): Generator<Uint8Array> {
  for (let at = 0; at < bytes.length; at += lengthMax) yield bytes.subarray(at, at + lengthMax)
}
