// A directory of certificates: ca.pem and ca-key.pem, and the certificates that this CA has signed, with their keys.
//
// 1. A private key is never replaced, and only its owner can read it.
// 2. A renewal replaces one file by renaming, so a running server always finds a certificate that matches its key.
// 3. A refused request writes nothing.
import { createPrivateKey, type KeyObject, type X509Certificate } from 'node:crypto'
import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs'
import { isIP } from 'node:net'
import { join } from 'node:path'
import { replaceFileSync } from '../../base/files/replace-file.ts'
import { certificatesIn, explicitCurveFault } from '../../base/net/pem.ts'
import { exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { say } from '../../tooling/terminal/output.ts'
import { type Authority, hostsOf, issue, newAuthority, newKey } from './issue.ts'

export interface CertificateRequest {
  readonly hosts: readonly string[]
  /** Without any of the next four, the certificate is cert.pem, which all members can share. */
  readonly member?: string | undefined
  readonly client?: string | undefined
  readonly shard?: string | undefined
  readonly etcdClient?: boolean | undefined
  readonly days: number
  readonly renew?: boolean | undefined
}

export interface Described {
  readonly file: string
  readonly name: string
  readonly hosts: readonly string[]
  /** In ISO 8601. */
  readonly expires: string
}

export interface Issued extends Described {
  readonly key: string
  readonly ca: string
  readonly isNewCa: boolean
}

const authorityDays = 3650
const hostPattern = /^(?=.{1,253}$)(\*\.)?\w[\w-]{0,62}(\.\w[\w-]{0,62})*$/

const refusal = (sentence: string): Error => exit(exitCodes.usage, sentence)

/** Makes or renews a certificate. The first one in a directory also makes the CA. */
export function certify(directory: string, request: CertificateRequest): Issued {
  const { stem, commonName } = holderOf(request)
  const file = join(directory, `${stem ?? 'cert'}.pem`)
  const keyFile = join(directory, stem === undefined ? 'key.pem' : `${stem}-key.pem`)
  const ca = join(directory, 'ca.pem')
  const caKey = join(directory, 'ca-key.pem')
  if (request.renew && !existsSync(file)) throw refusal(`There is no ${file} to renew. Leave out --renew to make it.`)
  if (!request.renew && existsSync(file)) {
    throw refusal(
      `${file} exists. Renew it with --renew, or make another certificate with --shard, --member or --client.`
    )
  }
  if (!request.renew && existsSync(keyFile)) {
    throw refusal(`${keyFile} exists without ${file}. varve never replaces a key: move it away first.`)
  }
  const hosts =
    request.renew && request.hosts.length === 0
      ? readCertificates(file).slice(0, 1).flatMap(hostsOf)
      : [...new Set(request.hosts)]
  checkHosts(hosts, request)
  const key = request.renew ? readKey(keyFile) : newKey()
  const isNewCa = !request.renew && !existsSync(ca) && !existsSync(caKey)
  const authority = isNewCa ? newAuthority(Math.max(authorityDays, request.days)) : readAuthority(ca, caKey)
  const certificate = issue(authority, { commonName, hosts, key }, request.days)
  mkdirSync(directory, { recursive: true, mode: 0o700 })
  if (isNewCa) {
    writeKey(caKey, authority.key)
    writeCertificate(ca, authority.certificate)
  }
  if (!request.renew) writeKey(keyFile, key)
  writeCertificate(file, certificate)
  return { ...describe(file, certificate), key: keyFile, ca, isNewCa }
}

export function listCertificates(directory: string): Described[] {
  const names = existsSync(directory) ? readdirSync(directory).filter((name) => name.endsWith('.pem')) : []
  return names.sort().flatMap((name) => {
    const file = join(directory, name)
    const pem = readFileSync(file, 'latin1')
    const certificates = certificatesIn(pem)
    if (certificates.length < pem.split('-----BEGIN CERTIFICATE-----').length - 1)
      say(`${file} has a damaged certificate, which is not listed. Restore the file from a copy.`)
    return certificates.map((certificate) => describe(file, certificate))
  })
}

/** Members accept a certificate whose common name is a member's name, so that of a client is never a bare name. */
function holderOf({ member, client, shard, etcdClient }: CertificateRequest): {
  stem: string | undefined
  commonName: string | undefined
} {
  for (const name of [member, client, shard]) if (name !== undefined) checkName(name)
  // With logins, the JSON gateway of etcd refuses a certificate that has a common name.
  if (etcdClient) return { stem: 'etcd-client', commonName: undefined }
  if (client !== undefined) return { stem: `client-${client}`, commonName: `client ${client}` }
  // The ids of members repeat in each shard, so only the hosts identify this one.
  if (shard !== undefined)
    return { stem: `shard-${shard}${member === undefined ? '' : `-member-${member}`}`, commonName: `shard ${shard}` }
  return { stem: member && `member-${member}`, commonName: member ?? 'varve' }
}

function checkName(name: string): void {
  if (/^\w[\w.@-]{0,49}$/.test(name) && !name.endsWith('-key')) return
  throw refusal(
    `"${name}" cannot name a certificate. Use up to 50 letters, digits and "_.@-", without "-key" at the end.`
  )
}

function checkHosts(hosts: readonly string[], { client, etcdClient = false }: CertificateRequest): void {
  const isClient = client !== undefined || etcdClient
  if (isClient && hosts.length > 0) throw refusal('The certificate of a client has no hosts. Leave them out.')
  if (!isClient && hosts.length === 0) {
    throw refusal('List the host names and IP addresses at which the server is reached, such as localhost 127.0.0.1.')
  }
  const wrong = hosts.find((host) =>
    isIP(host) ? host.includes('%') : !hostPattern.test(host) || /^[\d.]+$/.test(host)
  )
  if (wrong !== undefined) {
    throw refusal(`"${wrong}" is neither a host name nor an IP address. Give each as its own argument, without a port.`)
  }
}

function readAuthority(file: string, keyFile: string): Authority {
  const missing = [file, keyFile].find((path) => !existsSync(path))
  if (missing !== undefined) {
    throw refusal(
      `${missing} is missing, so the CA cannot sign. Put the file back, or make a new CA in another directory.`
    )
  }
  const key = readKey(keyFile)
  const certificate = readCertificates(file).find((one) => one.ca && one.checkPrivateKey(key))
  if (certificate === undefined)
    throw refusal(`${keyFile} is not the key of a CA in ${file}. Put the matching files there.`)
  if ((key.asymmetricKeyDetails?.modulusLength ?? 2_048) < 2_048)
    throw refusal(`${keyFile} has less than 2 048 bits, which Node.js rejects. Make a new CA in another directory.`)
  if (Date.parse(certificate.validTo) <= Date.now()) {
    throw refusal(`The CA in ${file} expired on ${certificate.validTo}. Make a new one in another directory.`)
  }
  return { certificate, key }
}

function readPem(file: string): Buffer {
  const pem = readFileSync(file)
  const fault = explicitCurveFault(file, pem)
  if (fault !== undefined) throw refusal(fault)
  return pem
}

const readCertificates = (file: string): X509Certificate[] => certificatesIn(readPem(file))

function readKey(file: string): KeyObject {
  const pem = readPem(file)
  try {
    // With a passphrase, OpenSSL does not ask for one on the terminal.
    return createPrivateKey({ key: pem, passphrase: '' })
  } catch (error) {
    throw refusal(`${file} is not an unencrypted private key in PEM format (${messageOf(error)}).`)
  }
}

function writeKey(file: string, key: KeyObject): void {
  writeFileSync(file, key.export({ type: 'pkcs8', format: 'pem' }), { flag: 'wx', mode: 0o600, flush: true })
}

function writeCertificate(file: string, certificate: X509Certificate): void {
  // A certificate is public, and the umask of the program would hide it from the account of a server.
  replaceFileSync(file, certificate.toString(), 0o644)
}

const describe = (file: string, certificate: X509Certificate): Described => ({
  file,
  name: /^CN=(.*)$/m.exec(certificate.subject)?.[1] ?? /^O=(.*)$/m.exec(certificate.subject)?.[1] ?? '',
  hosts: hostsOf(certificate),
  expires: new Date(certificate.validTo).toISOString()
})
