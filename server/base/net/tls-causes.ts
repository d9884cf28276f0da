// Explains the errors of a TLS handshake, which OpenSSL reports as codes or as lines of its error stack.

const untrusted = 'is not signed by a trusted CA'
const certificateCauses: Readonly<Record<string, string>> = {
  CERT_HAS_EXPIRED: 'or its CA has expired: renew it with varve certs --renew',
  CERT_NOT_YET_VALID: 'is not valid yet: check the clocks of both machines',
  CERT_SIGNATURE_FAILURE: untrusted,
  DEPTH_ZERO_SELF_SIGNED_CERT: untrusted,
  SELF_SIGNED_CERT_IN_CHAIN: untrusted,
  UNABLE_TO_GET_ISSUER_CERT: untrusted,
  UNABLE_TO_GET_ISSUER_CERT_LOCALLY: untrusted,
  UNABLE_TO_VERIFY_LEAF_SIGNATURE: untrusted,
  INVALID_PURPOSE: 'is not issued for this purpose: a member needs the extended key usages serverAuth and clientAuth',
  // Node.js has no code for the newer checks of OpenSSL.
  UNSPECIFIED:
    'or its CA is invalid, for example by an RSA key of less than 2 048 bits, or by explicit curve parameters as ' +
    'LibreSSL writes them: make a new one with varve certs'
}

/** Completes "The certificate …" for the code of a failed verification. `caSetting` is where trusted CAs are named. */
export function certificateCause(code: string, caSetting: string): string {
  const cause = certificateCauses[code] ?? `is rejected (${code})`
  return cause === untrusted ? `${cause}: name its certificate authority with ${caSetting}` : cause
}

/** The cause of a handshake that failed before a certificate was verified. */
export function handshakeCause(error: Error): string {
  const { code, reason } = error as { code?: string; reason?: string }
  if (code === 'ERR_SSL_WRONG_VERSION_NUMBER' || code === 'ERR_SSL_PACKET_LENGTH_TOO_LONG') {
    return 'the other side does not use TLS'
  }
  if (reason?.endsWith('key too small')) return 'a certificate or its CA has an RSA key of less than 2 048 bits'
  return (reason ?? error.message).trim().replace(/\.$/, '')
}
