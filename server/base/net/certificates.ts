// Reads certificate, private key and CA from their files, and checks what needs no handshake.
import { createPrivateKey, X509Certificate } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { createSecureContext, type SecureContextOptions } from 'node:tls'
import { messageOf } from '../../../lib/internal/base.ts'
import { certificatesIn, explicitCurveFault } from './pem.ts'

export interface CertificatePaths {
  /** Paths of PEM files. `ca` has signed the certificates of the peers. */
  readonly cert: string
  readonly key: string
  readonly ca?: string | undefined
}

export interface CertificateExpiry {
  readonly use: 'cert' | 'ca'
  readonly path: string
  readonly expiresMs: number
}

/** A check that certificates fail although they can be loaded. */
export interface Objection {
  readonly check: string
  /** Otherwise it is only a reason to prefer certificates that pass the check. */
  readonly isCertain: boolean
  /** The file, the cause and the remedy. Health checks show it without a login, so hosts belong in `detail`. */
  readonly text: string
  readonly detail?: string | undefined
}

export const sentenceOf = ({ text, detail }: Pick<Objection, 'text' | 'detail'>): string =>
  detail === undefined ? text : `${text} In that file, ${detail}.`

type Contents = Partial<Record<keyof CertificatePaths, Buffer>>

const filesOf = (paths: CertificatePaths): (readonly [keyof CertificatePaths, string])[] =>
  (['cert', 'key', 'ca'] as const).flatMap((name) => (paths[name] === undefined ? [] : [[name, paths[name]] as const]))

const unreadable = (name: string, cause: unknown): Error =>
  new Error(`tls.${name} cannot be read: ${messageOf(cause)}.`, { cause })

/** Reads the files and checks that certificate and private key belong together. Errors have a message for the user. */
export function readCertificates(paths: CertificatePaths): SecureContextOptions {
  const contents: Contents = {}
  for (const [name, path] of filesOf(paths)) {
    try {
      contents[name] = readFileSync(path)
    } catch (error) {
      throw unreadable(name, error)
    }
  }
  return checked(paths, contents)
}

/** @see readCertificates */
export async function readCertificatesAsync(paths: CertificatePaths): Promise<SecureContextOptions> {
  const contents: Contents = {}
  for (const [name, path] of filesOf(paths))
    contents[name] = await readFile(path).catch((error: unknown) => Promise.reject(unreadable(name, error)))
  return checked(paths, contents)
}

function checked(paths: CertificatePaths, contents: Contents): SecureContextOptions {
  for (const [name, path] of filesOf(paths)) {
    const fault = explicitCurveFault(path, contents[name] as Buffer)
    if (fault !== undefined) throw new Error(`tls.${name}: ${fault}`)
  }
  const options: SecureContextOptions = { ...contents, minVersion: 'TLSv1.2' }
  try {
    createSecureContext(options)
    // OpenSSL keeps a key of another type for a further certificate, and then fails each handshake.
    if (!new X509Certificate(contents.cert as Buffer).checkPrivateKey(createPrivateKey(contents.key as Buffer)))
      throw new Error('key type mismatch')
  } catch (error) {
    const reason = messageOf(error)
    if (reason.includes('key too small'))
      throw new Error(`${paths.cert} or its CA has an RSA key of less than 2 048 bits. Make new ones with varve certs.`)
    throw new Error(`${paths.cert} and ${paths.key} are no certificate and its private key, both as PEM (${reason}).`)
  }
  return options
}

/** What every client or member would object to, whichever CAs it trusts. */
export function objectionsOfAll(
  paths: CertificatePaths,
  { cert, ca }: SecureContextOptions,
  nowMs: number
): Objection[] {
  const { validFrom, validTo } = new X509Certificate(cert as Buffer)
  const from = new Date(validFrom)
  const to = new Date(validTo)
  const texts = {
    dates:
      nowMs < from.getTime()
        ? `${paths.cert} is not valid before ${from.toISOString()}. Wait until then, or check the clock.`
        : nowMs > to.getTime() && `${paths.cert} expired at ${to.toISOString()}. Renew it.`,
    authorities:
      ca !== undefined &&
      !/-END [A-Z\d ]*CERTIFICATE-/.test(String(ca)) &&
      `${paths.ca} has no certificate of a CA in PEM format.`
  }
  return Object.entries(texts).flatMap(([check, text]) => (text === false ? [] : { check, isCertain: true, text }))
}

/** A chain ends with its first certificate that expires. A file of CAs, which may keep old ones, ends with its last. */
export function expiriesOf(paths: CertificatePaths, contents: SecureContextOptions): CertificateExpiry[] {
  return (['cert', 'ca'] as const).flatMap((use) => {
    const path = paths[use]
    const times = certificatesIn(contents[use]).map(({ validTo }) => Date.parse(validTo))
    if (path === undefined || times.length === 0) return []
    return { use, path, expiresMs: use === 'cert' ? Math.min(...times) : Math.max(...times) }
  })
}
