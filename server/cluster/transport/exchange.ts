// The exchange of statements between nodes that need not be members: one node sends its statement, the other answers
// with its own, and the connection closes. The content of a statement is opaque here; member/bootstrap/codec.ts and
// member/membership/discovery.ts define it.

import type { Address } from '../../base/net/connection.ts'
import type { Accepted } from './acceptor.ts'
import { dial } from './dial.ts'
import { badBytes, TransportFault } from './fault.ts'
import { encodeFrame, frameKinds } from './frames.ts'
import { versionIn } from './handshake.ts'
import type { Identity, MemberInfo } from './identity.ts'
import type { Wiring } from './wiring.ts'

/**
 * Handles the statement of a node and returns the answer. `peer` is the identity from the handshake, and `version` the
 * highest cluster version that both nodes support.
 */
export type OnStatement = (statement: Buffer, peer: MemberInfo, version: number) => Uint8Array

export interface Answer {
  readonly statement: Buffer
  readonly peer: Identity
  /** The highest cluster version that both nodes support. */
  readonly version: number
  readonly introduction?: string | undefined
}

const statementBytesMax = 2 ** 20

/** Sends a statement and resolves with the answer. Rejects with a TransportFault, which the reason of `ending` has to be too. */
export function exchange(
  wiring: Wiring,
  address: Address,
  name: string | undefined,
  statement: Uint8Array,
  ending: AbortSignal
): Promise<Answer> {
  let abort = () => {}
  return new Promise<Answer>((resolve, reject) => {
    ending.throwIfAborted()
    let cancelDeadline = () => {}
    const end = (fault: TransportFault) => {
      cancelDeadline()
      reject(fault)
    }
    let hangUp = dial(wiring, {
      address,
      channel: 'bootstrap',
      target: { name },
      onEnd: (_, fault) => end(fault),
      onReady: (connection, { identity, features, introduction }) => {
        hangUp = () => connection.end('own', ending.reason)
        cancelDeadline = wiring.clock.after(wiring.limits.handshakeMs, () =>
          connection.end('own', new TransportFault('SILENT', `Node "${identity.name}" did not answer in time.`))
        )
        connection.become(statementBytesMax, (kind, payload) => {
          if (kind !== frameKinds.statement) throw badBytes(`a statement was answered with a frame of kind ${kind}`)
          resolve({ statement: payload, peer: identity, version: versionIn({ features }), introduction })
          connection.closeAfterFlush()
        })
        connection.write(encodeFrame(frameKinds.statement, (writer) => writer.raw(statement)).parts)
      }
    })
    abort = () => {
      hangUp()
      end(ending.reason)
    }
    ending.addEventListener('abort', abort)
  }).finally(() => ending.removeEventListener('abort', abort))
}

export function answer(wiring: Wiring, { connection, peer, version }: Accepted, onStatement: OnStatement): void {
  const cancelDeadline = wiring.clock.after(wiring.limits.handshakeMs, () =>
    connection.end('own', new TransportFault('SILENT', 'No statement was received in time.'))
  )
  connection.become(statementBytesMax, (kind, payload) => {
    cancelDeadline()
    if (kind !== frameKinds.statement) throw badBytes(`a frame of kind ${kind} is not a statement`)
    const reply = onStatement(payload, peer, version)
    connection.write(encodeFrame(frameKinds.statement, (writer) => writer.raw(reply)).parts)
    connection.closeAfterFlush()
  })
}
