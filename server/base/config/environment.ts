// Reads configuration keys from environment variables: `server.port` is VARVE_SERVER_PORT, and `peers` is VARVE_PEERS
// with host:port pairs separated by commas. The same readers as for files check the values. A variable that begins like
// a section but names no key is an error, because it was probably misspelt.
import { nearest } from '../../../lib/internal/base.ts'
import { type EmptySecret, emptySecrets } from './empty-secrets.ts'
import { childrenOf, isKey, type KeyName, keyNames, type LayerResult, type Setting, table } from './keys.ts'
import { isList, shown, speltValue } from './readers.ts'

export type Environment = Readonly<Record<string, string | undefined>>

export const variableOf = (name: KeyName): string => `VARVE_${name.replaceAll('.', '_').toUpperCase()}`

const sections = childrenOf('')
  .filter((section) => !isKey(section))
  .map((section) => `VARVE_${section.toUpperCase()}_`)

export function readEnvironmentLayer(variables: Environment): LayerResult {
  const env = withoutServiceLinks(variables)
  const layer = new Map<KeyName, Setting>()
  const faults: string[] = []
  const notes: string[] = []
  for (const name of keyNames) {
    const variable = variableOf(name)
    const { reader, isSecret } = table[name]
    const given = isSecret ? env[variable] : env[variable]?.trim()
    // Compose files pass unset variables on as empty strings. `emptyVariables` finds those that must not be.
    if (given === undefined || given === '') continue
    const [value, as] = isList(reader) ? [reader.read(given), given] : readText(given, reader.read)
    const what = isList(reader) ? 'host:port, separated by commas' : reader.what
    if (value === undefined) faults.push(`${variable} must be ${what}, not ${isSecret ? 'what it is' : shown(as)}.`)
    else layer.set(name, { value, origin: variable })
    const note = value === undefined ? undefined : reader.note?.(as)
    if (note !== undefined) notes.push(`${variable}: ${note}`)
  }
  return { layer, faults: [...faults, ...unknownVariables(env)], notes }
}

export const emptyVariables = (env: Environment): EmptySecret[] =>
  emptySecrets((name) =>
    env[variableOf(name)]?.trim() === '' ? { clause: `${variableOf(name)} is empty`, removal: 'unset it' } : undefined
  )

const linkSuffix = /_(SERVICE_HOST|SERVICE_PORT(_\w+)?|PORT_\d+_(TCP|UDP|SCTP)(_\w+)?|ENV_\w+)$/

/**
 * Kubernetes and `docker run --link` describe every service to a container by variables. A service that is called
 * varve-server yields VARVE_SERVER_PORT=tcp://10.0.0.7:9000, VARVE_SERVER_SERVICE_HOST and others.
 */
export function withoutServiceLinks(env: Environment): Environment {
  const isLink = (name: string, value = ''): boolean =>
    linkSuffix.test(name) ||
    (name.endsWith('_PORT') && /^(tcp|udp|sctp):\/\//.test(value)) ||
    (name.endsWith('_NAME') && /^\/[\w.-]+\/[\w.-]+$/.test(value))
  return Object.fromEntries(Object.entries(env).filter(([name, value]) => !isLink(name, value)))
}

/** Reads the text itself, or if that is invalid, the number or boolean that it spells. */
function readText(given: string, read: (value: unknown) => unknown): [value: unknown, as: unknown] {
  const value = read(given)
  if (value !== undefined) return [value, given]
  const as = speltValue(given)
  return [read(as), as]
}

/** Names the variables that were probably meant to give this encryption key. REQUIRES: no source has given it. */
export function missingKeyWarnings(env: Environment, name: `${'storage' | 'archive'}.encryption_key`): string[] {
  const variable = variableOf(name)
  const isOfBucket = name === 'archive.encryption_key'
  const effect = isOfBucket ? 'there is no key for the bucket' : 'there is no key to encrypt the data'
  const isMisnamed = (other: string): boolean =>
    /^varve.*(crypt|key(_?file)?$)|^(storage|archive)_encryption_key/i.test(other) &&
    !/access|tls|etcd|^VARVE_NEW_/i.test(other) &&
    /archive|bucket|s3/i.test(other) === isOfBucket &&
    !keyNames.map(variableOf).includes(other)
  return Object.keys(withoutServiceLinks(env))
    .filter(isMisnamed)
    .map(
      (other) =>
        `${other} is no variable of varve, so ${effect}. Name it ${variable}${/file$/i.test(other) ? '_FILE' : ''}.`
    )
}

function unknownVariables(env: Environment): string[] {
  const variables = keyNames.map(variableOf)
  return Object.keys(env)
    .filter((variable) => sections.some((section) => variable.startsWith(section)) && !variables.includes(variable))
    .map((variable) => {
      const meant = nearest(variable, variables)
      return `There is no variable ${variable}${meant === undefined ? '.' : `; did you mean ${meant}?`}`
    })
}
