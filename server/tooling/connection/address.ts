// Which server a command connects to, and as which user: from the flags, else from `varve config set`, else the default
// address on this machine.
import { readFileSync } from 'node:fs'
import type { Command } from 'commander'
import { InvalidArgumentError, Option } from 'commander'
import { parseEndpoint } from '../../base/config/readers.ts'
import type { Address } from '../../base/net/connection.ts'
import { explicitCurveFault } from '../../base/net/pem.ts'
import { connectionExit, exit, exitCodes, messageOf } from '../terminal/exit.ts'
import { say } from '../terminal/output.ts'
import { databaseOption } from './databases.ts'
import { askPassword } from './password.ts'
import { flagsOfUrl } from './server-url.ts'
import { isPort, readSettings } from './settings.ts'
import { type Target, Wire } from './wire.ts'

export interface ClientFlags {
  readonly host?: string
  readonly port?: number
  readonly db?: number
  readonly socket?: string
  readonly user?: string
  /** Only a URL can contain it. */
  readonly password?: string
  readonly tls?: boolean
  readonly ca?: string
  readonly cert?: string
  readonly key?: string
  readonly json?: boolean
}

const defaultAddress: Address = { host: '127.0.0.1', port: 9000 }

export function addClientFlags(command: Command): Command {
  // As in redis-benchmark, -n of `varve bench` is the number of requests.
  const hasShortDb = command.name() !== 'bench'
  // The name of --ca in redis-cli.
  command.addOption(new Option('--cacert <file>').hideHelp())
  command.on('option:cacert', (file: string) => command.setOptionValue('ca', file))
  return command
    .option(
      '-h, --host <host>',
      `host of the server (default: "varve config set host", else ${defaultAddress.host})`,
      parseHost
    )
    .option(
      '-p, --port <port>',
      `port of the server (default: "varve config set port", else ${defaultAddress.port})`,
      parsePort
    )
    .addOption(
      new Option(
        '-u, --url <url>',
        'redis://[user@]host:port[/database], or rediss:// for TLS; flags override its parts'
      ).conflicts('dir')
    )
    .addOption(databaseOption(hasShortDb))
    .addOption(
      new Option('-s, --socket <path>', 'Unix socket of the server, instead of host and port').conflicts([
        'host',
        'port',
        'url'
      ])
    )
    .option(
      '--user <name>',
      'log in as this user; the password comes from VARVE_PASSWORD, the file VARVE_PASSWORD_FILE, or a prompt'
    )
    .option('--tls', 'connect with TLS and verify the certificate of the server')
    .option('--ca <file>', 'CA certificate that signed it (default: the CAs that Node.js trusts)')
    .option('--cert <file>', 'client certificate')
    .option('--key <file>', 'private key of the client certificate')
    .option('--json', 'print the result as one line of JSON')
    .hook('preAction', expandUrl)
}

/** Sets the flags that the URL stands for, so that no command has to know about it. */
function expandUrl(command: Command): void {
  const { url } = command.opts<{ url?: string }>()
  if (url === undefined) return
  const flags = flagsOfUrl(url)
  if (flags.password !== undefined) {
    say('Other users of this machine can read a password in --url. VARVE_PASSWORD keeps it private.')
  }
  for (const [name, value] of Object.entries(flags)) {
    if (value !== undefined && command.getOptionValue(name) === undefined) command.setOptionValue(name, value)
  }
}

/** Refuses the next flag as a host, which `-h $HOST --json` gives if the variable is empty. */
export function parseHost(text: string): string {
  if (text.startsWith('-')) throw new InvalidArgumentError('A host name or an address must follow it.')
  if (text.includes('@')) throw new InvalidArgumentError('A host has no login. --url takes the URL of a server.')
  return text
}

export function parsePort(text: string): number {
  const port = /^\d{1,5}$/.test(text) ? Number(text) : Number.NaN
  if (!isPort(port)) throw new InvalidArgumentError('A port is a whole number from 0 to 65535.')
  return port
}

export function parseEndpointFlag(text: string): string {
  if (parseEndpoint(text) === undefined) throw new InvalidArgumentError('Write it as host:port.')
  return text
}

export function addressOf({ host, port }: ClientFlags): Address {
  const settings = readSettings()
  return {
    host: host ?? settings.host ?? defaultAddress.host,
    port: port ?? settings.port ?? defaultAddress.port
  }
}

/** The address, login and TLS options of the flags. Prompts for the password if a user is given without one. */
export async function targetOf(flags: ClientFlags): Promise<Target> {
  const user = flags.user ?? readSettings().user
  const password = user === undefined ? undefined : (flags.password ?? (await askPassword(user)))
  return { ...addressOf(flags), socket: flags.socket, user, password, database: flags.db, tls: tlsOf(flags) }
}

function tlsOf({ tls, ca, cert, key }: ClientFlags): Target['tls'] {
  if (!tls && ca === undefined && cert === undefined) return undefined
  return {
    ...(ca === undefined ? {} : { ca: contentOf(ca) }),
    ...(cert === undefined ? {} : { cert: contentOf(cert), key: contentOf(key ?? cert) })
  }
}

/** Reads a certificate or key. */
export function contentOf(file: string): Buffer {
  let pem: Buffer
  try {
    pem = readFileSync(file)
  } catch (error) {
    throw exit(exitCodes.usage, `${file} cannot be read: ${messageOf(error)}.`)
  }
  const fault = explicitCurveFault(file, pem)
  if (fault !== undefined) throw exit(exitCodes.usage, fault)
  return pem
}

/** Runs `work` with a connection. Connection errors become messages that say what to do. */
export async function withClient<T>(flags: ClientFlags, work: (wire: Wire) => Promise<T>): Promise<T> {
  return withTarget(await targetOf(flags), work)
}

export async function withTarget<T>(
  target: Target,
  work: (wire: Wire) => Promise<T>,
  signal?: AbortSignal
): Promise<T> {
  let wire: Wire | undefined
  try {
    wire = await Wire.connect(target, signal)
    return await work(wire)
  } catch (error) {
    throw connectionExit(error, target)
  } finally {
    await wire?.close()
  }
}
