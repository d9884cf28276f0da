// The options of `varve import` and `varve doctor` for a server of Redis as their source.
import { InvalidArgumentError, Option } from 'commander'
import { defaultTimeoutSeconds } from '../migration/import/redis/live/source.ts'
import { exit, exitCodes } from '../tooling/terminal/exit.ts'

const timeoutSecondsMax = 86_400

export const sourceOptions = (): Option[] => [
  new Option('--source-ca <file>', 'with rediss://: CA certificate of the source (default: those that Node.js trusts)'),
  new Option('--source-cert <file>', 'with rediss://: client certificate for the source'),
  new Option('--source-key <file>', 'private key of that certificate'),
  new Option(
    '--source-insecure',
    'do not verify the certificate of the source; with --source-ca, only ignore its host name'
  ),
  new Option(
    '--source-timeout <seconds>',
    `give up if the source is silent for so long (default: ${defaultTimeoutSeconds})`
  ).argParser(parseTimeout),
  new Option('--single-node', 'read only the node of Redis Cluster that the URL names, not all masters')
]

function parseTimeout(text: string): number {
  const seconds = Number(text)
  if (seconds >= 0.001 && seconds <= timeoutSecondsMax) return seconds
  throw new InvalidArgumentError(`It is a number of seconds above 0, and at most ${timeoutSecondsMax}.`)
}

/** For a command whose argument is not a URL. */
export function refuseOptions(options: readonly Option[], flags: object): void {
  const given = options.find((option) => option.attributeName() in flags)
  if (given !== undefined) throw exit(exitCodes.usage, `${given.long} needs the URL of a server, such as redis://host.`)
}
