// Whether an address belongs to the loopback interface, which other machines cannot reach.
import { BlockList, isIP } from 'node:net'
import { bareHost } from './addresses.ts'

// The list also matches the IPv6 forms of its IPv4 addresses.
const loopback = new BlockList()
loopback.addSubnet('127.0.0.0', 8, 'ipv4')
loopback.addAddress('::1', 'ipv6')

/** Names other than localhost are not resolved; they count as addresses that other machines can reach. */
export function isLoopback(host: string): boolean {
  const address = bareHost(host).toLowerCase()
  const family = isIP(address)
  if (family === 0) return address === 'localhost'
  return loopback.check(address.replace(/%.*/, ''), family === 4 ? 'ipv4' : 'ipv6')
}

/** Why members must not connect without TLS at this host; undefined if they may. */
export function plainMembersFault(host: string): string | undefined {
  if (isLoopback(host)) return undefined
  return (
    `${host} can be reached by other machines, and connections between members would not be encrypted. Give each member ` +
    'a certificate (tls.cert, tls.key and tls.ca, with tls.mode require), or set insecure (server.insecure) if the network is private.'
  )
}
