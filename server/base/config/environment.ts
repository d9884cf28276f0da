// Reads configuration keys from environment variables: `server.port` is VARVE_SERVER_PORT, and `peers` is VARVE_PEERS
// with host:port pairs separated by commas. The same readers as for files check the values. A variable that begins like
// a section but names no key is an error, because it was probably misspelt.
import { nearest } from '../../../lib/internal/base.ts'
import { type EmptySecret, emptySecrets, lacks, type Protection } from './empty-secrets.ts'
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

export interface MisnamedSecret {
  readonly secret: Protection
  readonly warning: string
  /** The variable has a value, and its name can mean nothing else. */
  readonly isCertain: boolean
}

const keyLike = /^varve.*(crypt|key(_?file)?$)|^(storage|archive)_encryption_key/i
const certainKey = /^VARVE_(\w*CRYPT\w*(KEY|SECRET|PASS(WORD|PHRASE))|((DATA|DATABASE|DB|DISK|MASTER)_)?KEY)(_?FILE)?$/i
const certainPassword =
  /^VARVE_(((ADMIN|DATABASE|DB|DEFAULT|REDIS|ROOT)_?|REQUIRE_?)PASS(WORD|WD)?|PASS|PASSWD|AUTH)(_?FILE)?$/i

/** The secret that a variable which is no key of the configuration probably means. VARVE_PASSWORD is that of a client. */
function secretMeantBy(variable: string): Protection | undefined {
  if (certainPassword.test(variable)) return 'auth.password'
  if (!keyLike.test(variable) || /access|tls|etcd|^VARVE_NEW_/i.test(variable)) return undefined
  return /archive|bucket|s3/i.test(variable) ? 'archive.encryption_key' : 'storage.encryption_key'
}

/** The variables that were probably meant to give this secret. REQUIRES: no source has given it. */
export const misnamedVariables = (env: Environment, secret: Protection): MisnamedSecret[] =>
  Object.entries(withoutServiceLinks(env))
    .filter(([other]) => secretMeantBy(other) === secret && !keyNames.map(variableOf).includes(other))
    .map(([other, value]) => {
      const right = `${variableOf(secret)}${/file$/i.test(other) ? '_FILE' : ''}`
      return {
        secret,
        warning: `${other} is no variable of varve, so ${lacks[secret]}. Name it ${right}.`,
        isCertain: Boolean(value) && (secret === 'auth.password' || certainKey.test(other))
      }
    })

function unknownVariables(env: Environment): string[] {
  const variables = keyNames.map(variableOf)
  return Object.keys(env)
    .filter((variable) => sections.some((section) => variable.startsWith(section)) && !variables.includes(variable))
    .map((variable) => {
      const meant = nearest(variable, variables)
      return `There is no variable ${variable}${meant === undefined ? '.' : `; did you mean ${meant}?`}`
    })
}
