// `varve serve`: serves a database, alone or as a member of a cluster, until a signal stops it.
import { Command, InvalidArgumentError, Option } from 'commander'
import { defaultConfig, type LogLevel } from '../../base/config/config.ts'
import type { Effective, FlagValues } from '../../base/config/load.ts'
import { fileMode } from '../../base/config/readers.ts'
import { parseEndpointFlag, parseHost, parsePort } from '../../tooling/connection/address.ts'
import { effectiveConfig } from '../../tooling/local/server-config.ts'
import { exit, exitCodes } from '../../tooling/terminal/exit.ts'
import { examples, outliveReaders } from '../../tooling/terminal/output.ts'
import { addRedisFlags, withRedisFlags } from './redis-flags.ts'
import { exitAtSignal } from './signals.ts'

interface ServeFlags {
  readonly file?: string
  readonly host?: string
  readonly port?: number
  readonly socket?: string
  readonly socketMode?: string
  readonly tcp: boolean
  readonly advertise?: string
  readonly dataDir?: string
  readonly storageKeyFile?: string
  readonly httpPort?: number
  readonly httpRest?: boolean
  readonly insecure?: boolean
  readonly logLevel?: LogLevel
}

export const serveCommand = (): Command =>
  addRedisFlags(new Command('serve'))
    .description('serve a data directory over RESP and the line protocol; by default only to clients on this machine')
    .argument('[config.yaml]', 'the same as --file')
    .option('-f, --file <config.yaml>', 'configuration file; environment variables and flags override it')
    .option('-h, --host <host>', `address to listen on (default: ${defaultConfig.server.host})`, parseHost)
    .option(
      '-p, --port <port>',
      `port to listen on; 0 chooses a free one (default: ${defaultConfig.server.port})`,
      parsePort
    )
    .option('--socket <path>', 'also listen on this Unix socket')
    .option('--socket-mode <mode>', 'permissions of the socket; 660 admits the group (default: 600)', parseMode)
    .option('--no-tcp', 'listen on the socket only')
    .option(
      '--data-dir <dir>',
      `data directory, created if it does not exist (default: ${defaultConfig.storage.dataDir})`
    )
    .option('--storage-key-file <file>', 'file with the key that encrypts the data directory (default: none)')
    .option(
      '--advertise <host:port>',
      'address that clients use, if it differs from the address to listen on',
      parseEndpointFlag
    )
    .option(
      '--http-port <port>',
      'port for health checks, metrics and the console; 0 chooses a free one (default: none)',
      parsePort
    )
    .option('--http-rest', 'serve @upstash/redis and @vercel/kv on that port; needs users or VARVE_HTTP_REST_TOKEN')
    .option('--insecure', 'accept clients from other machines without a password')
    .addOption(new Option('--log-level <level>', 'lowest level that is logged').choices([...levels]))
    .addHelpText(
      'after',
      examples(
        'varve serve',
        'varve serve --port 9001 --data-dir ./data2 --http-port 9081',
        'varve serve -f server/server1.yaml',
        'VARVE_SERVER_PORT=9001 varve serve   # every key of the file is also a variable'
      )
    )
    .action((argument: string | undefined, flags: ServeFlags, command: Command) => {
      if (argument !== undefined && flags.file !== undefined)
        throw exit(exitCodes.usage, 'Name only one configuration file.')
      return serve(flags.file ?? argument, withRedisFlags(command, flagValues(flags)))
    })

/** The flag that sets each key, by its name in commander. */
export const flagsOfKeys: { readonly [Name in keyof FlagValues]: keyof ServeFlags } = {
  'server.host': 'host',
  'server.port': 'port',
  'server.socket': 'socket',
  'server.socket_mode': 'socketMode',
  'server.tcp': 'tcp',
  'server.advertise': 'advertise',
  'storage.data_dir': 'dataDir',
  'storage.encryption_key_file': 'storageKeyFile',
  'http.port': 'httpPort',
  'http.rest': 'httpRest',
  'server.insecure': 'insecure',
  'logging.level': 'logLevel'
}

function flagValues(flags: ServeFlags): FlagValues {
  // commander sets `tcp` also if --no-tcp is not given.
  const given = { ...flags, tcp: flags.tcp ? undefined : false }
  return Object.fromEntries(Object.entries(flagsOfKeys).map(([key, flag]) => [key, given[flag]]))
}

const levels: readonly LogLevel[] = ['debug', 'info', 'warn', 'error']

function parseMode(text: string): string {
  const mode = fileMode.read(text)
  if (mode === undefined) throw new InvalidArgumentError(`A mode is ${fileMode.what}.`)
  return mode
}

async function serve(file: string | undefined, flags: FlagValues): Promise<void> {
  // Until `run` handles SIGHUP, the signal must not end the process.
  process.on('SIGHUP', () => {})
  const load = (running?: Effective): Promise<Effective> =>
    effectiveConfig(file, { flags, opensSecrets: true, running })
  const effective = await load()
  const { openLog } = await import('../../core/logging/log.ts')
  const opened = openLog(effective.config.logging)
  outliveReaders()
  const stopExitingAtSignal = exitAtSignal(opened)
  const [{ run }, { encryptionWarnings, warnOfReadableSecrets }] = await Promise.all([
    import('./run.ts'),
    import('../../start/warnings.ts')
  ])
  for (const note of effective.notes) opened.log.info(note)
  if (flags['storage.max_size'])
    opened.log.info('--maxmemory limits the data on disk. storage.cache_size limits the cache in memory.')
  warnOfReadableSecrets(effective, file, opened.log)
  for (const warning of encryptionWarnings(effective)) opened.log.warn(warning)
  try {
    await run({ effective, load, opened, file }, stopExitingAtSignal)
  } finally {
    opened.flush()
  }
}
