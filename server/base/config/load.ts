// Builds the effective configuration and records the source of every value. The sources in descending precedence are
// the flags, the environment, the file and the defaults.

import { isUrl } from '../../../lib/internal/base.ts'
import { socketPathFault } from '../net/addresses.ts'
import { configOf, type ServerConfig } from './config.ts'
import { type EmptySecret, lacks, type Protection } from './empty-secrets.ts'
import {
  type Environment,
  emptyVariables,
  type MisnamedSecret,
  misnamedVariables,
  readEnvironmentLayer
} from './environment.ts'
import { readFileLayer } from './file.ts'
import { type KeyName, keyNames, type Layer, type LayerResult, type Setting, table, type Values } from './keys.ts'
import { bareSecret } from './readers.ts'
import { isEncryptionKey, secretFileFault } from './secret-files.ts'

/** The values of flags by configuration key; flags that were not given are undefined. */
export type FlagValues = { readonly [Name in KeyName]?: Values[Name] | undefined }

/** Reads the file of the secret with this name; throws the error of the system. undefined: the file was not read. */
export type ReadSecret = (path: string, name: KeyName) => string | undefined

/** Decides from the settings, before any secret is read, whether the files of secrets are read. */
export type OpensSecrets = (settings: Effective['settings']) => boolean

export interface ConfigSources {
  readonly file?: { readonly name: string; readonly text: string } | undefined
  /** The settings of a program, in place of a file. Its server needs neither a port nor a socket. */
  readonly program?: LayerResult & { readonly emptySecrets: readonly EmptySecret[] }
  readonly env?: Environment
  readonly flags?: FlagValues
  /** Left out: secrets are not read from files. */
  readonly readSecret?: ReadSecret | undefined
  readonly opensSecrets?: OpensSecrets | undefined
  /** Only the secrets of this section are read from their files. */
  readonly secretsOf?: string | undefined
}

export interface Effective {
  readonly config: ServerConfig
  readonly settings: ReadonlyMap<KeyName, Setting>
  readonly notes: readonly string[]
  /** Variables with another name that were probably meant to give a secret that is lacking. */
  readonly misnamed: readonly MisnamedSecret[]
}

export type ConfigResult =
  ({ readonly ok: true } & Effective) | { readonly ok: false; readonly faults: readonly string[] }

export function loadConfig({
  file,
  program,
  env = {},
  flags = {},
  readSecret,
  opensSecrets,
  secretsOf = ''
}: ConfigSources): ConfigResult {
  const fromFile = file === undefined ? (program ?? nothing) : readFileLayer(file.text, file.name)
  const fromEnv = readEnvironmentLayer(env)
  const faults = [...fromFile.faults, ...fromEnv.faults]
  const settings = new Map<KeyName, Setting>(keyNames.map((name) => [name, byDefault(name)]))
  for (const layer of [fromFile.layer, fromEnv.layer, flagLayer(flags)]) {
    for (const [name, setting] of layer) settings.set(name, setting)
    for (const [secret, file] of secrets) overrideSecret(secret, file, layer, settings, faults)
  }
  if (readSecret !== undefined && opensSecrets?.(settings) !== false) {
    for (const [secret, file] of secrets)
      if (secret.startsWith(secretsOf)) openSecret(secret, file, settings, readSecret, faults)
    if (faults.length === 0) faults.push(...secretFaults(settings, secretsOf))
    for (const { secret, fault } of program?.emptySecrets ?? emptyVariables(env))
      if (isLacking(secret, settings, secretsOf)) faults.push(fault)
  }
  const expiries = settings.get('storage.log_expiries')
  if (expiries?.value === true && !settings.get('storage.history')?.value) {
    faults.push(`${expiries.origin}: storage.log_expiries needs storage.history, for example 256MiB.`)
  }
  faults.push(...listeningFaults(settings, program === undefined), ...etcdFaults(settings), ...restFaults(settings))
  if (faults.length > 0) return { ok: false, faults }
  const values = Object.fromEntries([...settings].map(([name, { value }]) => [name, value]))
  const notes = [...fromFile.notes, ...fromEnv.notes]
  const misnamed = misnamedIn(settings, env, secretsOf)
  return { ok: true, config: configOf(values as unknown as Values), settings, notes, misnamed }
}

/** Whether the secret would protect something in this section, and no source gives it. */
function isLacking(name: Protection, settings: ReadonlyMap<KeyName, Setting>, section: string): boolean {
  const of = (name: string): unknown => settings.get(name as KeyName)?.value
  const hasBucket = section === 'archive' || [of('archive.url'), of('backup.dir')].some((place) => isUrl(String(place)))
  if (name === 'archive.encryption_key' && !hasBucket) return false
  return name.startsWith(section) && (of(name) ?? of(`${name}_file`)) === undefined
}

const misnamedIn = (settings: ReadonlyMap<KeyName, Setting>, env: Environment, section: string): MisnamedSecret[] =>
  (Object.keys(lacks) as Protection[])
    .filter((name) => isLacking(name, settings, section))
    .flatMap((name) => misnamedVariables(env, name))

function listeningFaults(settings: ReadonlyMap<KeyName, Setting>, mustListen: boolean): string[] {
  const of = (name: KeyName): Setting => settings.get(name) ?? byDefault(name)
  const host = of('server.host')
  const tcp = of('server.tcp')
  const socket = of('server.socket')
  if (String(host.value).includes('/'))
    return [`${host.origin}: server.host is not a path. Name a Unix socket with --socket or server.socket.`]
  if (typeof socket.value !== 'string')
    return mustListen && tcp.value === false
      ? [`${tcp.origin}: a server without a TCP port needs --socket or server.socket.`]
      : []
  const fault = socketPathFault(socket.value)
  return fault === undefined ? [] : [`${socket.origin}: ${fault}`]
}

function restFaults(settings: ReadonlyMap<KeyName, Setting>): string[] {
  const rest = settings.get('http.rest')
  const token = settings.get('http.rest_token')
  if (rest?.value !== true) return []
  if (settings.get('http.port')?.value === undefined)
    return [`${rest.origin}: http.rest needs http.port (--http-port).`]
  if (token?.value === undefined) return []
  if (settings.get('auth.password')?.value !== undefined)
    return [`${token.origin}: with auth.password, a token is <user>:<password>. Leave http.rest_token out.`]
  if (/^[\x21-\x7e]{1,1024}$/.test(String(token.value))) return []
  return [`${token.origin}: http.rest_token must have 1 to 1024 printable ASCII characters, without spaces.`]
}

function etcdFaults(settings: ReadonlyMap<KeyName, Setting>): string[] {
  const given = (name: string): Setting | undefined =>
    [name, `${name}_file`].map((key) => settings.get(`shards.etcd_${key}` as KeyName)).find((one) => one?.value)
  const needs = (name: string, what: string): string[] => {
    const origin = given(name)?.origin
    return origin === undefined ? [] : [`${origin}: shards.etcd_${name} needs ${what}.`]
  }
  const faults = Object.entries({ password: 'user', cert: 'key', key: 'cert' }).flatMap(([name, other]) =>
    given(other) === undefined ? needs(name, `shards.etcd_${other}`) : []
  )
  if (!String(given('endpoints')?.value).includes('http://')) return faults
  return [...faults, ...['ca', 'cert'].flatMap((name) => needs(name, 'endpoints that begin with https://'))]
}

/** No reader has seen the secrets that come from files. */
function secretFaults(settings: ReadonlyMap<KeyName, Setting>, section: string): string[] {
  const pair: KeyName[] = ['archive.access_key_id', 'archive.secret_access_key']
  const missing = pair.find((name) => settings.get(name)?.value === undefined)
  return [...pair, ...(['archive.encryption_key', 'storage.encryption_key'] as const)].flatMap((name) => {
    const { value, origin } = settings.get(name) ?? byDefault(name)
    const { read, what } = table[name].reader
    if (value === undefined || !name.startsWith(section)) return []
    if (read(value) === undefined) return `${origin}: the file of ${name} must contain ${what}.`
    return pair.includes(name) && missing !== undefined ? `${origin}: ${name} needs ${missing}.` : []
  })
}

/** Reads a file alone, without the environment and the files of secrets. */
export const parseConfig = (text: string, name: string): ConfigResult => loadConfig({ file: { name, text } })

const nothing = { layer: new Map<KeyName, Setting>(), faults: [], notes: [] } as const

const byDefault = (name: KeyName): Setting => ({ value: table[name].fallback, origin: 'default' })

function flagLayer(flags: FlagValues): Layer {
  const given = Object.entries(flags).filter(([, value]) => value !== undefined)
  return new Map(
    given.map(([name, value]) => {
      const usual = name.startsWith('http.') ? name.replace('.', '-') : (name.split('.')[1] ?? name)
      const option = name === 'storage.encryption_key_file' ? 'storage-key-file' : usual
      return [name as KeyName, { value, origin: `--${value === false ? 'no-' : ''}${option.replaceAll('_', '-')}` }]
    })
  )
}

/** Each secret key with the key that names its file. */
const secrets = keyNames
  .filter((name) => table[name].isSecret)
  .map((secret) => [secret, `${secret}_file` as KeyName] as const)

/**
 * A secret and its file are one setting: if a layer sets either, it replaces both from lower layers. Setting both in
 * one layer is an error.
 */
function overrideSecret(
  secret: KeyName,
  file: KeyName,
  layer: Layer,
  settings: Map<KeyName, Setting>,
  faults: string[]
): void {
  const given = layer.get(secret)
  const named = layer.get(file)
  if (given !== undefined && named !== undefined) {
    faults.push(`${named.origin}: ${secret} is given by ${given.origin} too: leave one of them out.`)
  } else if (given !== undefined) settings.set(file, byDefault(file))
  else if (named !== undefined) settings.set(secret, byDefault(secret))
}

function openSecret(
  secret: KeyName,
  file: KeyName,
  settings: Map<KeyName, Setting>,
  readSecret: ReadSecret,
  faults: string[]
): void {
  const { value: path, origin } = settings.get(file) ?? byDefault(file)
  if (typeof path !== 'string' || faults.length > 0) return
  try {
    const text = readSecret(path, secret)
    if (text !== undefined) settings.set(secret, { value: bareSecret(text), origin })
  } catch (error) {
    const why = secretFileFault(path, error, isEncryptionKey(secret) ? 'key' : 'secret')
    faults.push(`${origin}: ${file} cannot be read: ${why}.`)
  }
}
