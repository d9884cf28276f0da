// Builds and signs X.509 certificates (RFC 5280). The library encodes them; keys and signatures come from node:crypto.
import {
  createHash,
  createPublicKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
  sign,
  X509Certificate
} from 'node:crypto'
import { isIP } from 'node:net'
import { AsnConvert, OctetString } from '@peculiar/asn1-schema'
import * as x509 from '@peculiar/asn1-x509'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'

export interface Authority {
  readonly certificate: X509Certificate
  readonly key: KeyObject
}

export interface Subject {
  readonly commonName: string | undefined
  /** The DNS names and IP addresses of a server. Empty for a client, whose certificate no server can use. */
  readonly hosts: readonly string[]
  readonly key: KeyObject
}

const dayMs = 86_400_000
/** A certificate is valid from a day ago, for machines whose clock is behind. */
const backdatingMs = dayMs
const commonNameId = '2.5.4.3'
const organizationId = '2.5.4.10'

export const newKey = (): KeyObject => generateKeyPairSync('ec', { namedCurve: 'P-256' }).privateKey

export function newAuthority(days: number): Authority {
  const key = newKey()
  // While a CA is replaced, one file holds two. Some clients tell them apart only by their names.
  const name = distinguishedName(`varve CA ${randomBytes(4).toString('hex')}`)
  const usage = x509.KeyUsageFlags.keyCertSign | x509.KeyUsageFlags.cRLSign
  const extensions = [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: true }), true),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(usage), true)
  ]
  const endMs = Date.now() + days * dayMs
  return { key, certificate: signed({ subject: name, issuer: name, key, endMs, extensions }, key) }
}

/** The certificate expires after `days`, or with the authority if that is earlier. */
export function issue(authority: Authority, { commonName, hosts, key }: Subject, days: number): X509Certificate {
  const issuer = AsnConvert.parse(authority.certificate.raw, x509.Certificate).tbsCertificate
  const issuerId = issuer.extensions?.find(({ extnID }) => extnID === x509.id_ce_subjectKeyIdentifier)
  // A member is also a client of the other members.
  const purposes = hosts.length > 0 ? [x509.id_kp_serverAuth, x509.id_kp_clientAuth] : [x509.id_kp_clientAuth]
  const extensions = [
    extension(x509.id_ce_basicConstraints, new x509.BasicConstraints({ cA: false }), true),
    extension(x509.id_ce_keyUsage, new x509.KeyUsage(x509.KeyUsageFlags.digitalSignature), true),
    extension(x509.id_ce_extKeyUsage, new x509.ExtendedKeyUsage(purposes))
  ]
  if (hosts.length > 0) {
    const names = hosts.map(
      (host) => new x509.GeneralName(isIP(host) ? { iPAddress: addressOf(host) } : { dNSName: host })
    )
    extensions.push(extension(x509.id_ce_subjectAltName, new x509.SubjectAlternativeName(names)))
  }
  if (issuerId !== undefined) {
    const keyIdentifier = AsnConvert.parse(issuerId.extnValue, x509.KeyIdentifier)
    extensions.push(extension(x509.id_ce_authorityKeyIdentifier, new x509.AuthorityKeyIdentifier({ keyIdentifier })))
  }
  const endMs = Math.min(Date.now() + days * dayMs, Date.parse(authority.certificate.validTo))
  return signed(
    { subject: distinguishedName(commonName), issuer: issuer.subject, key, endMs, extensions },
    authority.key
  )
}

/** The DNS names and IP addresses for which a certificate is issued. */
export function hostsOf(certificate: X509Certificate): string[] {
  const { extensions } = AsnConvert.parse(certificate.raw, x509.Certificate).tbsCertificate
  const names = extensions?.find(({ extnID }) => extnID === x509.id_ce_subjectAltName)
  if (names === undefined) return []
  return [...AsnConvert.parse(names.extnValue, x509.SubjectAlternativeName)].flatMap(
    (name) => name.dNSName ?? name.iPAddress ?? []
  )
}

interface Contents {
  readonly subject: x509.Name
  readonly issuer: x509.Name
  /** The private key of the subject. */
  readonly key: KeyObject
  readonly endMs: number
  readonly extensions: readonly x509.Extension[]
}

function signed({ subject, issuer, key, endMs, extensions }: Contents, signer: KeyObject): X509Certificate {
  const publicKey = AsnConvert.parse(
    createPublicKey(key).export({ type: 'spki', format: 'der' }),
    x509.SubjectPublicKeyInfo
  )
  // RFC 7093, section 2, method 1.
  const id = createHash('sha256').update(Buffer.from(publicKey.subjectPublicKey)).digest().subarray(0, 20)
  const { algorithm, digest } = signatureOf(signer)
  const tbsCertificate = new x509.TBSCertificate({
    version: x509.Version.v3,
    // The first byte keeps the number positive and its encoding minimal.
    serialNumber: Uint8Array.of(1, ...randomBytes(16)).buffer,
    signature: algorithm,
    issuer,
    validity: new x509.Validity({ notBefore: wholeSecond(Date.now() - backdatingMs), notAfter: wholeSecond(endMs) }),
    subject,
    subjectPublicKeyInfo: publicKey,
    extensions: new x509.Extensions([
      ...extensions,
      extension(x509.id_ce_subjectKeyIdentifier, new x509.SubjectKeyIdentifier(id))
    ])
  })
  const signatureValue = Uint8Array.from(sign(digest, Buffer.from(AsnConvert.serialize(tbsCertificate)), signer)).buffer
  const certificate = new x509.Certificate({ tbsCertificate, signatureAlgorithm: algorithm, signatureValue })
  return new X509Certificate(Buffer.from(AsnConvert.serialize(certificate)))
}

function signatureOf({ asymmetricKeyType: type }: KeyObject): {
  algorithm: x509.AlgorithmIdentifier
  digest: string | null
} {
  const identifier = (algorithm: string, more = {}) => new x509.AlgorithmIdentifier({ algorithm, ...more })
  if (type === 'ec') return { algorithm: identifier('1.2.840.10045.4.3.2'), digest: 'sha256' }
  if (type === 'rsa') return { algorithm: identifier('1.2.840.113549.1.1.11', { parameters: null }), digest: 'sha256' }
  if (type === 'ed25519') return { algorithm: identifier('1.3.101.112'), digest: null }
  throw exit(exitCodes.usage, `The CA has a key of type ${type}. varve signs with EC, RSA and Ed25519 keys.`)
}

/** The library misreads an IPv6 address that ends in dotted notation. A URL has only hexadecimal groups. */
const addressOf = (ip: string): string => (isIP(ip) === 6 ? new URL(`http://[${ip}]`).hostname.slice(1, -1) : ip)

/** RFC 5280 forbids fractions of a second. */
const wholeSecond = (ms: number): Date => new Date(ms - (ms % 1000))

/** A subject must not be empty, so one without a common name has an organization. */
function distinguishedName(commonName: string | undefined): x509.Name {
  const type = commonName === undefined ? organizationId : commonNameId
  const value = new x509.AttributeValue({ utf8String: commonName ?? 'varve' })
  return new x509.Name([new x509.RelativeDistinguishedName([new x509.AttributeTypeAndValue({ type, value })])])
}

const extension = (extnID: string, value: object, critical = false): x509.Extension =>
  new x509.Extension({ extnID, critical, extnValue: new OctetString(AsnConvert.serialize(value)) })
