// An inquiry asks the node at an address about its cluster, and optionally to admit the sender. It travels as a
// statement (transport/exchange.ts), so the two nodes need not know each other.
//
//   inquiry, finding := byte 0, with which no statement of a bootstrap begins · JSON
import type { NodeId } from '../../raft/types.ts'
import { parseAddress } from '../../transport/address.ts'
import { badBytes, TransportFault } from '../../transport/fault.ts'
import type { Identity } from '../../transport/identity.ts'
import type { Transport } from '../../transport/transport.ts'
import { isRoster, type Roster } from './member-list.ts'
import type { Verdict } from './rules.ts'

export interface Inquiry {
  /** The id of the cluster that the sender asks to join. */
  readonly joins?: string | undefined
  readonly token?: string | undefined
}

export interface Finding {
  /** Missing if the node is not a member, or runs version 1. */
  readonly roster?: Roster
  /** The members whose addresses in the roster are known to work. */
  readonly reached?: readonly NodeId[]
  readonly verdict?: Verdict | undefined
}

export interface Answered extends Finding {
  readonly peer: Identity
}

export const isInquiry = (statement: Buffer): boolean => statement[0] === 0

export const encodeInquiry = (body: Inquiry | Finding): Buffer => Buffer.from(`\0${JSON.stringify(body)}`)

function fieldsOf(statement: Buffer): Record<string, unknown> {
  try {
    return { ...(JSON.parse(statement.toString('utf8', 1)) as object) }
  } catch {
    throw badBytes('an inquiry or its answer is not JSON')
  }
}

export function decodeInquiry(statement: Buffer): Inquiry {
  const { joins, token } = fieldsOf(statement)
  return { joins: typeof joins === 'string' ? joins : undefined, token: typeof token === 'string' ? token : undefined }
}

function decodeFinding(statement: Buffer): Finding {
  if (statement.length === 0) return {}
  const { roster, reached, verdict } = fieldsOf(statement) as Finding
  if (!isRoster(roster) || !Array.isArray(reached)) return {}
  return { roster, reached, verdict: typeof verdict?.sentence === 'string' ? verdict : undefined }
}

/** Resolves with the answer, or with the reason why there is none. */
export async function inquire(transport: Transport, at: string, inquiry: Inquiry): Promise<Answered | TransportFault> {
  const address = parseAddress(at)
  if (address === undefined) return new TransportFault('UNREACHABLE', `${at} is not an address.`)
  try {
    const { peer, statement } = await transport.exchange(address, undefined, encodeInquiry(inquiry), 2)
    return { ...decodeFinding(statement), peer }
  } catch (error) {
    if (error instanceof TransportFault) return error
    throw error
  }
}
