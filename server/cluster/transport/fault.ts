// TransportFault is the error class of the connections between members. Its code names the kind of error, its message
// is a sentence for the log.
import { messageOf } from '../../../lib/internal/base.ts'
import type { Identity } from './identity.ts'

const transportFaultCodes = {
  BYTES: 'The received bytes violate the protocol, so the connection is closed.',
  REFUSED: 'The other node refuses the connection and gives the reason.',
  OUTDATED: 'The other node runs a release that this one refuses.',
  STARTING: 'The other node is still starting, and does not accept the connections of members yet.',
  IDENTITY: 'A different node than the dialled one answered.',
  INSECURE: 'The address can be reached by other machines, and the connection would not be encrypted.',
  TLS: 'The TLS handshake failed, or one side rejects the certificate of the other.',
  UNREACHABLE: 'The node cannot be reached.',
  LOST: 'The connection ended too early.',
  SILENT: 'Nothing was received from the other side for too long.',
  CLOSED: 'The transport was closed.'
} as const

export type TransportFaultCode = keyof typeof transportFaultCodes

export class TransportFault extends Error {
  readonly code: TransportFaultCode
  /** With the code OUTDATED: the refused node. */
  outdated: Identity | undefined

  constructor(code: TransportFaultCode, message: string, cause?: unknown) {
    super(message, cause === undefined ? undefined : { cause })
    this.name = 'TransportFault'
    this.code = code
  }
}

export const badBytes = (what: string): TransportFault => new TransportFault('BYTES', what)

export const outdatedFault = (outdated: Identity, sentence: string): TransportFault =>
  Object.assign(new TransportFault('OUTDATED', sentence), { outdated })

/** Converts any thrown value into a TransportFault. */
export function faultOf(error: unknown, code: TransportFaultCode = 'LOST'): TransportFault {
  if (error instanceof TransportFault) return error
  return new TransportFault(code, messageOf(error), error)
}
