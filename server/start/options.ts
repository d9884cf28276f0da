// The options of `serve`, and the configuration that follows from them. Environment variables are not read: they belong
// to the program.
import { randomBytes } from 'node:crypto'
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import type { Database } from '../../lib/index.ts'
import { checkOptions, invalid } from '../../lib/internal/base.ts'
import { currentName, isUnset } from '../../lib/internal/tools.ts'
import { type EmptySecret, emptySecrets } from '../base/config/empty-secrets.ts'
import { readObjectLayer } from '../base/config/file.ts'
import { type KeyName, type Setting, table, type Values } from '../base/config/keys.ts'
import { type Effective, loadConfig } from '../base/config/load.ts'
import { connectionsDefault } from '../base/config/machine.ts'
import { shown } from '../base/config/readers.ts'
import { readSecretFile } from '../base/config/secret-files.ts'

/** Sizes are texts such as '64MiB'. */
type Given<Value> = (Value extends number ? number | string : Value) | undefined
type SectionOf<Name> = Name extends `${infer Section}.${string}` ? Section : never

/**
 * The keys of the configuration file, for example `{ limits: { connections: 100 } }`. Sizes are texts such as '64MiB'.
 */
export type Config = {
  readonly [Section in SectionOf<KeyName>]?:
    | {
        readonly [Name in KeyName as Name extends `${Section}.${infer Key}` ? Key : never]?: Given<Values[Name]>
      }
    | undefined
} & { readonly peers?: Values['peers'] | undefined }

/** Receives lines of text. `console` is a valid logger, and so are those of pino and winston. */
export interface ServerLogger {
  debug?(message: string): void
  info(message: string): void
  warn(message: string): void
  error(message: string): void
}

/** One of `temporary`, `path` and `db` says where the data is. */
export interface ServeOptions {
  /** Keeps the data in a new temporary directory, which `close` removes. Default: false. */
  readonly temporary?: boolean | undefined
  /** The data directory. It is created if it does not exist. */
  readonly path?: string | undefined
  /** An open database, which the program goes on using. The server does not close it. */
  readonly db?: Pick<Database, 'path' | 'spaces' | 'close'> | undefined
  /** The TCP port; 0 chooses a free one. Without `port` and `socket`, nothing listens. */
  readonly port?: number | undefined
  /** The path of a Unix socket to listen on. Default: none. */
  readonly socket?: string | undefined
  /**
   * Serves Redis over HTTP, on a free port unless `config.http` names one. `server.rest` has the URL and the token.
   * Default: false.
   */
  readonly rest?: boolean | undefined
  /** Further settings, with the keys and defaults of the configuration file. */
  readonly config?: Config | undefined
  /**
   * Receives the log of the server. By default the server prints nothing, and only its warnings about encryption become
   * those of the process.
   */
  readonly logger?: ServerLogger | undefined
  /** Cancels the start, during which a member waits for its peers. It has no effect afterwards. */
  readonly signal?: AbortSignal | undefined
}

const optionNames = ['temporary', 'path', 'db', 'port', 'socket', 'rest', 'config', 'logger', 'signal']
const keysOfOptions = {
  path: 'storage.data_dir',
  port: 'server.port',
  socket: 'server.socket',
  rest: 'http.rest'
} as const

/** The keys that only a server with a database of its own can apply. */
const isOfOpen = (name: KeyName): boolean =>
  name === 'server.threads' ||
  name.startsWith('archive.') ||
  (name.startsWith('storage.') && !['storage.max_size', 'storage.eviction', 'storage.data_dir'].includes(name))

/** Throws VARVE_INVALID_ARGUMENT with all faults. The data directory of `temporary` and `db` is not set. @internal */
export function effectiveOf(options: ServeOptions): Effective {
  checkTypes(options)
  const read = options.config === undefined ? undefined : readObjectLayer(options.config, 'config')
  const layer = new Map<KeyName, Setting>(read?.layer)
  const faults = [...(read?.faults ?? [])]
  for (const [option, name] of Object.entries(keysOfOptions)) {
    const given = options[option as keyof typeof keysOfOptions]
    if (given === undefined) continue
    const { reader } = table[name]
    if (reader.read(given) === undefined) faults.push(`${option} must be ${reader.what}, not ${shown(given)}.`)
    else if (layer.has(name)) faults.push(`${option} and config.${name} are the same setting: leave one of them out.`)
    else layer.set(name, { value: given, origin: option })
  }
  if (faults.length === 0) faults.push(...dataFaults(options, layer))
  if (!layer.has('server.tcp')) layer.set('server.tcp', { value: layer.has('server.port'), origin: 'default' })
  // The cores and the descriptors belong to the program.
  if (!layer.has('server.io_threads')) layer.set('server.io_threads', { value: 1, origin: 'default' })
  if (!layer.has('limits.connections'))
    layer.set('limits.connections', { value: connectionsDefault.least, origin: 'default' })
  if (layer.get('http.rest')?.value === true) addRestDefaults(layer)
  // Like `open`, it accepts an undefined key for a database that exists.
  const unset = unsetSecretsIn(options.config ?? {}).filter(
    ({ secret }) => secret !== 'storage.encryption_key' || !hasDatabase(options, layer)
  )
  const program = { layer, faults, notes: read?.notes ?? [], emptySecrets: unset }
  const result = loadConfig({ program, readSecret: readSecretFile })
  if (!result.ok) throw invalid(result.faults.join('\n'))
  return result
}

function hasDatabase({ db }: ServeOptions, layer: ReadonlyMap<KeyName, Setting>): boolean {
  const path = layer.get('storage.data_dir')?.value
  return db !== undefined || (typeof path === 'string' && existsSync(join(path, currentName)))
}

const unsetSecretsIn = (config: Config): EmptySecret[] =>
  emptySecrets((name) => {
    const [section, key] = name.split('.') as [keyof Config, string]
    if (!isUnset(config[section], key)) return undefined
    return { clause: `config.${name} is undefined`, removal: `leave it out, as in { ...(value && { ${key}: value }) }` }
  })

/** A port that is opened only for the REST API has no console. */
function addRestDefaults(layer: Map<KeyName, Setting>): void {
  const add = (name: KeyName, value: unknown): unknown =>
    layer.has(name) || layer.set(name, { value, origin: 'default' })
  if (!layer.has('http.port')) add('http.console', false)
  add('http.port', 0)
  const secrets: KeyName[] = ['auth.password', 'auth.password_file', 'http.rest_token_file']
  if (!secrets.some((name) => layer.has(name))) add('http.rest_token', randomBytes(24).toString('hex'))
}

function checkTypes(options: ServeOptions): void {
  checkOptions('serve', options, optionNames)
  const { temporary, config, logger, signal } = options
  if (temporary !== undefined && typeof temporary !== 'boolean') throw invalid('temporary must be true or false.')
  if (config !== undefined && (typeof config !== 'object' || config === null || Array.isArray(config)))
    throw invalid(`config must be an object with the keys of the configuration file, not ${shown(config)}.`)
  if (logger !== undefined && [logger?.info, logger?.warn, logger?.error].some((one) => typeof one !== 'function'))
    throw invalid('logger must have the methods info, warn and error, as console has.')
  if (signal !== undefined && typeof signal?.addEventListener !== 'function')
    throw invalid('signal must be an AbortSignal.')
}

function dataFaults({ temporary, db }: ServeOptions, layer: ReadonlyMap<KeyName, Setting>): string[] {
  const directory = layer.get('storage.data_dir')?.origin.replace('config', 'config.storage.data_dir')
  const places = [temporary === true && 'temporary', directory, db !== undefined && 'db'].filter(Boolean)
  if (places.length === 0) return ['serve needs a place for the data: give { temporary: true }, { path } or { db }.']
  if (places.length > 1) return [`${places.join(' and ')} each say where the data is: give only one of them.`]
  if (db === undefined) return []
  const faults = [...layer.keys()]
    .filter(isOfOpen)
    .map((name) => `config.${name} cannot change a database that is open. Leave it out, and give the option to open().`)
  if ((layer.get('peers')?.value as readonly unknown[] | undefined)?.length)
    faults.push('db cannot be a member of a cluster, because its writes would not be replicated. Give path instead.')
  return faults
}
