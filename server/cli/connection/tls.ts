// TLS connections of the command line, and their errors as messages that tell the user what to do.
import type { Socket } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import { certificateCause, handshakeCause } from '../../base/net/tls-causes.ts'
import { codeOf, type Exit, exit, exitCodes, messageOf } from '../terminal/exit.ts'

export async function connectTls(options: ConnectionOptions): Promise<Socket> {
  const { connect, createSecureContext } = await import('node:tls')
  let secureContext: ReturnType<typeof createSecureContext>
  try {
    secureContext = createSecureContext(options)
  } catch (error) {
    throw exit(
      exitCodes.usage,
      `--cert and --key are not a certificate and its private key in PEM format (${messageOf(error)}).`
    )
  }
  return connect({ ...options, secureContext })
}

/** For an error between the TCP connection and the end of the handshake. */
export function handshakeExit(error: Error, socket: Socket, endpoint: string): Exit {
  const code = codeOf(error)
  if (code === 'ERR_TLS_CERT_ALTNAME_INVALID') {
    const cause = `is issued for other hosts (${handshakeCause(error)})`
    return exit(exitCodes.connection, `The certificate of ${endpoint} ${cause}. Name one of them with --host.`)
  }
  if ('authorizationError' in socket && socket.authorizationError) {
    return exit(exitCodes.connection, `The certificate of ${endpoint} ${certificateCause(code, '--ca')}.`)
  }
  return exit(
    exitCodes.connection,
    `The TLS handshake with ${endpoint} failed: ${handshakeCause(error)}. Check the port, and whether the server has tls.cert.`
  )
}
