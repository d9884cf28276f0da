// Addresses as written in configurations and memberships: host:port, with an IPv6 address in brackets.
import { isIPv6 } from 'node:net'
import type { Address } from '../../base/net/connection.ts'

/** Returns undefined if the text is not an address. */
export function parseAddress(text: string): Address | undefined {
  const match = /^(?:\[([^\]]+)\]|([^:[\]]+)):(\d{1,5})$/.exec(text)
  const host = match?.[1] ?? match?.[2]
  const port = Number(match?.[3])
  if (host === undefined || !(port >= 1 && port <= 65_535)) return undefined
  if (match?.[1] !== undefined && !isIPv6(host)) return undefined
  return { host, port }
}

export const addressText = ({ host, port }: Address): string => (isIPv6(host) ? `[${host}]:${port}` : `${host}:${port}`)

export const hostsOf = (addresses: readonly string[]): string[] =>
  addresses.flatMap((address) => parseAddress(address)?.host ?? [])
