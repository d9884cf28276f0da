// Reads what a PEM file contains.
import { X509Certificate } from 'node:crypto'

/** Leaves out damaged certificates, as OpenSSL does in a file of CAs. */
export function certificatesIn(pem: unknown): X509Certificate[] {
  const blocks = String(pem).match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? []
  return blocks.flatMap((block) => {
    try {
      return new X509Certificate(block)
    } catch {
      return []
    }
  })
}

/** The object identifiers of the field types of X9.62 in DER. They occur only where a curve is spelled out. */
const fieldTypes = ['06072a8648ce3d0101', '06072a8648ce3d0102'].map((hex) => Buffer.from(hex, 'hex'))

/** OpenSSL loads such keys and certificates, but fails each handshake that verifies them, and does not say why. */
export function explicitCurveFault(file: string, pem: Buffer): string | undefined {
  const blocks = [...String(pem).matchAll(/-----BEGIN [A-Z ]*(?:KEY|CERTIFICATE)-----([^-]+)-----END/g)]
  const contents = blocks.map(([, text = '']) => Buffer.from(text, 'base64'))
  if (!contents.some((der) => fieldTypes.some((type) => der.includes(type)))) return undefined
  return (
    `${file} has a key with explicit curve parameters, which TLS peers reject. The openssl of macOS (LibreSSL) writes ` +
    'such keys. Make new certificates in an empty directory with: varve certs <dir> <hosts>'
  )
}
