// The source of `varve import <url>` and `varve doctor <url>`. Its options and variables have names of their own, so
// that its login and certificates never mix with those of the target.
import { isIP } from 'node:net'
import type { ConnectionOptions } from 'node:tls'
import { endpointText } from '../../../../base/net/addresses.ts'
import { contentOf } from '../../../../tooling/connection/address.ts'
import { askPassword, passwordOfEnvironment } from '../../../../tooling/connection/password.ts'
import { flagsOfUrl } from '../../../../tooling/connection/server-url.ts'
import type { Target } from '../../../../tooling/connection/wire.ts'
import { exit, exitCodes, messageOf } from '../../../../tooling/terminal/exit.ts'
import { say } from '../../../../tooling/terminal/output.ts'

export interface SourceFlags {
  readonly sourceCa?: string
  readonly sourceCert?: string
  readonly sourceKey?: string
  readonly sourceInsecure?: boolean
  /** In seconds. */
  readonly sourceTimeout?: number
  readonly singleNode?: boolean
}

export interface Source extends Target {
  /** The only database to read; undefined means all. */
  readonly database: number | undefined
  /** How long the source may be silent. */
  readonly silenceMs: number
  /** How long the source may answer without making progress, as while it loads its data or writes a snapshot. */
  readonly patienceMs: number
}

/** How an import reads the source. */
export const methods = ['replica', 'scan'] as const
export type Method = (typeof methods)[number]

export const passwordVariable = 'VARVE_SOURCE_PASSWORD'
export const defaultTimeoutSeconds = 30
const timeoutsPerWait = 120
const databaseCountMax = 2 ** 31

export async function sourceOf(url: string, flags: SourceFlags): Promise<Source> {
  const { host, port, db, user, password, tls } = flagsOfUrl(url, 'the URL', databaseCountMax)
  const { sourceCa, sourceCert, sourceKey, sourceInsecure, sourceTimeout = defaultTimeoutSeconds } = flags
  if (!tls && (sourceCa ?? sourceCert ?? sourceKey ?? sourceInsecure) !== undefined) {
    throw exit(exitCodes.usage, 'Certificates for the source need TLS: begin the URL with rediss://.')
  }
  if (password !== undefined) {
    say(`Other users of this machine can read a password in the URL. ${passwordVariable} keeps it private.`)
  }
  // No message names the user, because redis-cli takes redis://secret@host for a password.
  const ask = () => askPassword(`the source ${endpointText({ host, port })}`, passwordVariable)
  return {
    host,
    port,
    user,
    tls: tls && (await tlsOf(host, flags)),
    password: password ?? (user === undefined ? passwordOfEnvironment(passwordVariable) : await ask()),
    database: db,
    silenceMs: Math.round(sourceTimeout * 1000),
    patienceMs: Math.round(sourceTimeout * 1000) * timeoutsPerWait
  }
}

async function tlsOf(
  host: string,
  { sourceCa, sourceCert, sourceKey, sourceInsecure }: SourceFlags
): Promise<ConnectionOptions> {
  if (sourceKey !== undefined && sourceCert === undefined) {
    throw exit(exitCodes.usage, '--source-key needs --source-cert.')
  }
  const options = {
    // Hosted services find the database by this name.
    ...(isIP(host) === 0 ? { servername: host } : {}),
    ...(sourceCa === undefined ? {} : { ca: contentOf(sourceCa) }),
    ...(sourceCert === undefined ? {} : { cert: contentOf(sourceCert), key: contentOf(sourceKey ?? sourceCert) })
  }
  const { createSecureContext } = await import('node:tls')
  try {
    createSecureContext(options)
  } catch (error) {
    const fault = '--source-cert and --source-key are not a certificate and its private key in PEM format'
    throw exit(exitCodes.usage, `${fault} (${messageOf(error)}).`)
  }
  if (!sourceInsecure) return options
  if (sourceCa !== undefined) return { ...options, checkServerIdentity: () => undefined }
  say('The certificate of the source is not verified, so an attacker on the network can read its password and data.')
  return { ...options, rejectUnauthorized: false }
}

/** Another node of the same cluster. If it is announced by its address, its certificate must have the name in the URL. */
export function nodeAt(source: Source, host: string, port: number): Source {
  const tls = source.tls && { ...source.tls, ...(isIP(host) === 0 ? { servername: host } : {}) }
  return { ...source, host, port, tls }
}
