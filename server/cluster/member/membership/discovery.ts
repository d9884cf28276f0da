// A discovery request asks the node at an address about its cluster, and optionally to admit the sender. It travels as
// a statement (transport/exchange.ts), so the two nodes need not know each other.
//
//   request, response := byte 0, with which no statement of a bootstrap begins · JSON
import { type Fields, fieldsOf } from '../../../../lib/internal/base.ts'
import type { NodeId } from '../../raft/types.ts'
import { parseAddress } from '../../transport/address.ts'
import { badBytes, TransportFault } from '../../transport/fault.ts'
import type { Identity } from '../../transport/identity.ts'
import type { Transport } from '../../transport/transport.ts'
import { isMemberList, type MemberList } from './member-list.ts'
import type { Verdict } from './rules.ts'

export interface DiscoveryRequest {
  /** The id of the cluster that the sender asks to join. */
  readonly joins?: string | undefined
  readonly token?: string | undefined
}

export interface DiscoveryResponse {
  /** The member list. It is missing if the node is no member, or is opening its database. */
  readonly roster?: MemberList
  /** The members whose addresses in the member list are known to work. */
  readonly reached?: readonly NodeId[]
  /**
   * The introduction that belongs to this member list. A handshake has none while the node is still opening its
   * database. Up to version 0.7.0, only the handshake has one.
   */
  readonly introduction?: string | undefined
  readonly verdict?: Verdict | undefined
  /** What is wrong with the node's lookups of the sender's name. */
  readonly lookup?: string | undefined
}

export interface Answered extends DiscoveryResponse {
  readonly peer: Identity
  /** The highest cluster version that both nodes support. */
  readonly version: number
}

export const isDiscoveryRequest = (statement: Buffer): boolean => statement[0] === 0

export const encodeDiscovery = (body: DiscoveryRequest | DiscoveryResponse): Buffer =>
  Buffer.from(`\0${JSON.stringify(body)}`)

function decodeBody(statement: Buffer): Fields {
  try {
    return fieldsOf(JSON.parse(statement.toString('utf8', 1)))
  } catch {
    throw badBytes('a discovery request or its response is not JSON')
  }
}

export function decodeDiscoveryRequest(statement: Buffer): DiscoveryRequest {
  const { joins, token } = decodeBody(statement)
  return { joins: typeof joins === 'string' ? joins : undefined, token: typeof token === 'string' ? token : undefined }
}

function decodeDiscoveryResponse(statement: Buffer): DiscoveryResponse {
  const { roster: memberList, reached, introduction, verdict, lookup } = decodeBody(statement) as DiscoveryResponse
  if (!isMemberList(memberList) || !Array.isArray(reached)) return {}
  return {
    roster: memberList,
    reached,
    introduction: typeof introduction === 'string' ? introduction : undefined,
    verdict: typeof verdict?.sentence === 'string' ? verdict : undefined,
    lookup: typeof lookup === 'string' ? lookup : undefined
  }
}

/** Resolves with the answer, or with the reason why there is none. */
export async function discover(
  transport: Transport,
  at: string,
  request: DiscoveryRequest
): Promise<Answered | TransportFault> {
  const address = parseAddress(at)
  if (address === undefined) return new TransportFault('UNREACHABLE', `${at} is not an address.`)
  try {
    const { peer, version, introduction, statement } = await transport.exchange(
      address,
      undefined,
      encodeDiscovery(request)
    )
    const response = decodeDiscoveryResponse(statement)
    return { ...response, peer, version, introduction: response.introduction ?? introduction }
  } catch (error) {
    if (error instanceof TransportFault) return error
    throw error
  }
}
