// The banner that `varve serve` prints when it is listening: its addresses, and example commands to try.

import { version } from '../../base/config/version.ts'
import { endpointText } from '../../base/net/addresses.ts'
import type { Address } from '../terminal/exit.ts'
import { print } from '../terminal/output.ts'

export interface Banner {
  /** Undefined if there is no TCP port. */
  readonly address: Address | undefined
  readonly socket?: string | undefined
  readonly dataDir: string
  /** Undefined if the HTTP port is off. */
  readonly http: Address | undefined
  readonly hasConsole: boolean
  readonly hasRest?: boolean
  readonly isTls: boolean
}

export function printBanner({ address, socket, dataDir, http, hasConsole, hasRest, isTls }: Banner): void {
  const onPort = address && `${endpointText(address)}${isTls ? ' with TLS' : ''}`
  print(`varve ${version()} listening on ${onPort ?? socket}`)
  if (address !== undefined && socket !== undefined) print(`  socket ${socket}`)
  print(`  data   ${dataDir}`)
  if (http !== undefined) print(`  http   ${urlOf(http)}/readyz and ${urlOf(http)}/metrics`)
  else if (hasConsole) print('  http   off; --http-port 9080 serves the console, health checks and metrics')
  if (http !== undefined && hasConsole) print(`  open   ${urlOf(http)}/ in a browser for the console`)
  if (http !== undefined && hasRest) print(`  rest   ${urlOf(http, isTls)} for @upstash/redis and @vercel/kv`)
  const commands =
    address === undefined
      ? [`redis-cli -s ${socket} set hello world`, `npx varve set hello world --socket ${socket}`]
      : exampleCommands(reachableHost(address.host), address.port, isTls)
  for (const [index, command] of commands.entries()) {
    print(`  ${index === 0 ? 'try' : 'or '}    ${command}`)
  }
  print('  stop   Ctrl-C')
}

/** Example commands that store a key on this server. */
function exampleCommands(host: string, port: number, isTls: boolean): string[] {
  const hasNetcat = process.platform !== 'win32' && !isTls
  const at = host === '127.0.0.1' || host === 'localhost' ? '' : ` -h ${host}`
  return [
    ...(hasNetcat ? [`printf 'PUT hello world\\nGET hello\\nQUIT\\n' | nc ${host} ${port}`] : []),
    `redis-cli${at} -p ${port}${isTls ? ' --tls' : ''} set hello world`,
    `npx varve set hello world${at && ` --host ${host}`}${port === 9000 ? '' : ` --port ${port}`}${isTls ? ' --tls' : ''}`
  ]
}

const reachableHost = (host: string): string => (host === '0.0.0.0' || host === '::' ? 'localhost' : host)
const urlOf = ({ host, port }: Address, isTls = false): string =>
  `http${isTls ? 's' : ''}://${endpointText({ host: reachableHost(host), port })}`
