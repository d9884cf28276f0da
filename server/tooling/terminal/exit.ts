// Exit codes, and errors as messages that tell the user what to do.
//
//   0  done
//   1  not found, or a check or a request failed
//   2  wrong arguments, options or configuration
//   3  no connection to a server or a bucket, or the server could not start (port in use, data directory locked)
//   4  damaged data
//   130  stopped by Ctrl-C

import { messageOf, permissionFault } from '../../../lib/internal/base.ts'
import { type Endpoint, endpointText } from '../../base/net/addresses.ts'
import { codeOf } from '../../start/errors.ts'

export const exitCodes = { done: 0, failed: 1, usage: 2, connection: 3, damaged: 4 } as const

export const interruptedExitCode = 130

export type ExitCode = (typeof exitCodes)[keyof typeof exitCodes]

/** An error that ends the program. Its message is printed to stderr without a stack trace. */
export interface Exit extends Error {
  readonly exitCode: ExitCode
}

export function exit(exitCode: ExitCode, sentence: string): Exit {
  return Object.assign(new Error(sentence), { exitCode })
}

/** An error in a file. `what` is a clause that continues "file:line: " and ends without a full stop. */
export const badLine = (file: string, line: number, what: string): Exit =>
  exit(exitCodes.failed, `${file}:${line}: ${what}.`)

export function isExit(error: unknown): error is Exit {
  return error instanceof Error && 'exitCode' in error && typeof error.exitCode === 'number'
}

export { codeOf, messageOf }

interface Dialled extends Endpoint {
  readonly tls?: { readonly cert?: unknown } | undefined
}

/** Turns an error of a connection or a reply into a message for the user. */
export function connectionExit(error: unknown, server: Dialled): Exit {
  if (isExit(error)) return error
  const { host, socket } = server
  const endpoint = endpointText(server)
  const forbidden = permissionFault(error, `a connection to ${endpoint}`)
  if (forbidden !== undefined) return exit(exitCodes.connection, forbidden)
  if (socket !== undefined && ['ENOENT', 'ECONNREFUSED'].includes(codeOf(error)))
    return exit(
      exitCodes.connection,
      `Nothing listens at ${socket}. Start the server with: npx --no-install varve serve --socket ${socket}`
    )
  if (socket !== undefined && codeOf(error) === 'EACCES')
    return exit(exitCodes.connection, `This user may not open ${socket}. See server.socket_mode in the configuration.`)
  switch (codeOf(error)) {
    case 'ERR_REPLY':
      return exit(exitCodes.failed, `The server at ${endpoint} answered: ${messageOf(error)}${hintOf(error)}`)
    case 'ERR_AUTH':
      return exit(exitCodes.connection, `The server at ${endpoint} refuses the login: ${messageOf(error)}`)
    case 'ERR_PROTOCOL':
      return exit(
        exitCodes.connection,
        `The server at ${endpoint} did not answer like varve: ${messageOf(error)} Check the port, and whether --tls is needed.`
      )
    case 'ECONNREFUSED':
      return exit(
        exitCodes.connection,
        `Nothing listens at ${endpoint}. Is the server running? Start it with: npx --no-install varve serve`
      )
    case 'EAI_AGAIN':
      return exit(
        exitCodes.connection,
        `The lookup of the name ${host} has failed. Check the name, and that the name server (DNS) answers.`
      )
    case 'ENOTFOUND':
      return exit(
        exitCodes.connection,
        `There is no host called ${host}. Name ${host.includes('/') ? 'a path with --socket' : 'one with --host'}.`
      )
    case 'ERR_SSL_TLSV13_ALERT_CERTIFICATE_REQUIRED':
      return exit(
        exitCodes.connection,
        `The server at ${endpoint} requires a client certificate: name it with --cert and --key.`
      )
    default:
      if (!codeOf(error).startsWith('E')) throw error
      return exit(
        exitCodes.connection,
        `Lost the server at ${endpoint}: ${messageOf(error).trim()}.${socket === undefined ? tlsHintOf(error, server.tls) : ''}`
      )
  }
}

/** A server closes the connection without a reason if it expects TLS, or does not trust the client's certificate. */
function tlsHintOf(error: unknown, tls: Dialled['tls']): string {
  if (!['ERR_CLOSED', 'ECONNRESET', 'EPIPE'].includes(codeOf(error))) return ''
  if (tls === undefined) return ' If it requires TLS, give --tls or --ca.'
  return tls.cert === undefined
    ? ''
    : ' Check that its tls.ca has signed the certificate of --cert, and that this has not expired.'
}

function hintOf(error: unknown): string {
  const word = error instanceof Error && 'word' in error ? error.word : ''
  return word === 'NOAUTH' ? ' Log in with --user.' : ''
}

export const capital = (sentence: string): string => sentence.charAt(0).toUpperCase() + sentence.slice(1)
