// `varve certs <dir> [hosts...]`: makes, renews and lists the certificates of servers and clients, and their CA.
import { Command, InvalidArgumentError, Option } from 'commander'
import { codeOf, exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { examples, print, printJson } from '../../tooling/terminal/output.ts'
import type { CertificateRequest, Described, Issued } from './directory.ts'

interface CertsFlags extends Omit<CertificateRequest, 'hosts'> {
  readonly json?: boolean
}

/** macOS and iOS refuse the certificate of a server that is valid for over 825 days. */
const defaultDays = 820

export const certsCommand = (): Command =>
  new Command('certs')
    .description(
      'make or renew a certificate for TLS, and its CA if there is none; with only <dir>, list the certificates'
    )
    .argument('<dir>', 'directory of the CA and the certificates')
    .argument('[hosts...]', 'host names and IP addresses at which the servers are reached')
    .option('--member <id>', 'make member-<id>.pem for the member with this node.id, instead of cert.pem for all')
    .addOption(new Option('--client <name>', 'make client-<name>.pem for a client').conflicts('member'))
    .addOption(
      new Option(
        '--shard <name>',
        'make shard-<name>.pem for a shard, or shard-<name>-member-<id>.pem with --member'
      ).conflicts('client')
    )
    .addOption(
      new Option('--etcd-client', 'make etcd-client.pem for shards.etcd_cert').conflicts(['member', 'client', 'shard'])
    )
    .option('--renew', 'replace the certificate and keep its key; without hosts, keep those too')
    .option('--days <n>', 'days until the certificate expires, at the latest with its CA', parseDays, defaultDays)
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve certs ./certs localhost 127.0.0.1',
        'varve certs ./certs db4.example.com 10.0.1.14 --member 4',
        'varve certs ./certs b1.example.com --shard b --member 1',
        'varve certs ./certs --client ann',
        'varve certs ./certs --renew',
        'varve certs ./certs'
      )
    )
    .action(async (dir: string, hosts: string[], { json, ...flags }: CertsFlags) => {
      const { certify, listCertificates } = await import('./directory.ts')
      try {
        if (
          hosts.length > 0 ||
          flags.renew ||
          (flags.member ?? flags.client ?? flags.shard ?? flags.etcdClient) !== undefined
        ) {
          printIssued(certify(dir, { ...flags, hosts }), json)
        } else printList(dir, listCertificates(dir), json)
      } catch (error) {
        if (!codeOf(error).startsWith('E')) throw error
        throw exit(exitCodes.failed, `The certificates in ${dir} cannot be read or written: ${messageOf(error)}.`)
      }
    })

function parseDays(text: string): number {
  if (/^[1-9]\d{0,4}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('Give a whole number from 1 to 99999.')
}

function printIssued(issued: Issued, json: boolean | undefined): void {
  if (json) {
    printJson(issued)
    return
  }
  if (issued.isNewCa) print(`${issued.ca}: a new CA. Servers and clients need this file, but not ca-key.pem.`)
  print(lineOf(issued))
  print(`${issued.key}: its private key`)
}

function printList(dir: string, certificates: readonly Described[], json: boolean | undefined): void {
  if (certificates.length === 0) {
    throw exit(exitCodes.failed, `${dir} has no certificates. Make one with: varve certs ${dir} localhost 127.0.0.1`)
  }
  if (json) printJson({ certificates })
  else for (const certificate of certificates) print(lineOf(certificate))
}

function lineOf({ file, name, hosts, expires }: Described): string {
  const state = Date.parse(expires) > Date.now() ? 'valid until' : 'expired on'
  return `${file}: ${hosts.length > 0 ? `for ${hosts.join(', ')}` : name}, ${state} ${expires.slice(0, 10)}`
}
