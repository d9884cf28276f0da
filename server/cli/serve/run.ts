// Runs the server of `varve serve`, and adds what belongs to a process: signals, V8 flags, the banner and exit codes.
import { resolve } from 'node:path'
import { isDeepStrictEqual } from 'node:util'
import type { ServerConfig } from '../../base/config/config.ts'
import type { KeyName } from '../../base/config/keys.ts'
import type { Effective } from '../../base/config/load.ts'
import { version } from '../../base/config/version.ts'
import { endpointText, isWildcard } from '../../base/net/addresses.ts'
import { CertificateFiles } from '../../base/net/certificate-files.ts'
import type { Address } from '../../base/net/connection.ts'
import type { Users } from '../../core/auth/users.ts'
import type { Log, OpenLog } from '../../core/logging/log.ts'
import { runServer } from '../../start/run.ts'
import { seedAdmin } from '../../start/users.ts'
import { databaseExit } from '../../tooling/local/database-errors.ts'
import { setV8Flag } from '../../tooling/local/v8-flags.ts'
import { codeOf, exit, exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { print } from '../../tooling/terminal/output.ts'
import { exitAtSignal, shutdownRequests, untilSignal } from './signals.ts'

export async function run(configured: Omit<Reloading, 'users'>, stopExitingAtSignal: () => void): Promise<void> {
  const { effective, opened, file } = configured
  const { log } = opened
  const { http, tls, server } = effective.config
  let provideUsers: (users: Users) => void = () => {}
  const reloadOnceStarted = (): void =>
    reloadAtHangup({ ...configured, users: new Promise((resolve) => (provideUsers = resolve)) })
  let stopExiting = stopExitingAtSignal
  let isServing = false
  const { onShutdown, requested } = shutdownRequests(log)
  reloadOnceStarted()
  try {
    await runServer({
      effective,
      log,
      onShutdown,
      prepareMember,
      configFile: file && resolve(file),
      names: { host: '--host', port: '--port', httpPort: '--http-port' },
      onListening: (users) => {
        provideUsers(users)
        const stopped = untilSignal(log)
        stopExiting()
        return Promise.race([stopped, requested])
      },
      onServing: (serving) => {
        isServing = true
        const isMember = serving.served.node !== undefined
        const isTls = tls.cert !== undefined
        const { isEncrypted } = serving.served.database.stats().encryption
        const hasOtherPort = server.advertise !== undefined && server.advertise.port !== serving.address?.port
        const isMapped = hasOtherPort && http.publicUrl === undefined
        const routes = { hasConsole: http.console, consoleUrl: serving.server.view.consoleUrl?.(), hasRest: http.rest }
        printBanner({ ...serving, ...routes, isMapped, isTls, isMember, isEncrypted })
        // V8 optimizes the access to a property for up to four shapes of objects, but there are five types of collections.
        // This comes last, because Node.js cannot use the cached code of its own modules once a flag has changed.
        // For that reason, and because the flag also changes how the program's own code is optimized, `serve()` sets none.
        setV8Flag('--max-valid-polymorphic-map-count=10')
      },
      onRejoin: () => {
        isServing = false
        const stopFormer = stopExiting
        stopExiting = exitAtSignal(opened)
        stopFormer()
        reloadOnceStarted()
      }
    })
  } catch (error) {
    if (['MEMBER_REMOVED', 'MEMBER_FAILED'].includes(codeOf(error))) throw exit(exitCodes.failed, messageOf(error))
    throw isServing ? error : databaseExit(error)
  }
  print('varve has stopped')
}

/**
 * Prepares the process for a member of a cluster.
 *
 * V8 compiles a function at its first call. A follower would compile the whole path of a write when it first leads,
 * while all clients wait for it, as in every rolling restart. These modules are therefore compiled as they are loaded.
 */
async function prepareMember({ shards }: ServerConfig): Promise<void> {
  setV8Flag('--no-lazy')
  try {
    await import('../../start/server.ts')
    await import('../../cluster/member/node.ts')
  } finally {
    setV8Flag('--lazy')
  }
  if (shards.etcd.endpoints.length > 0) prepareForMoves()
}

function prepareForMoves(): void {
  // V8 lets a small heap grow by only 8 MB between full collections, and counts buffers against that. The buffers of a
  // move would cause five of them a second.
  setV8Flag('--heap-growing-percent=200')
  // Those collections discard code that has not run for a while, which would be compiled again during the handover.
  setV8Flag('--no-flush-bytecode')
}

interface Banner {
  /** Undefined if there is no TCP port. */
  readonly address: Address | undefined
  readonly socket?: string | undefined
  readonly dataDir: string
  /** Undefined if the HTTP port is off. */
  readonly http: Address | undefined
  readonly hasConsole: boolean
  readonly consoleUrl: string | undefined
  readonly hasRest?: boolean
  /** Clients are told another port than the server listens on, as in a container, and `http.public_url` is not set. */
  readonly isMapped: boolean
  readonly isTls: boolean
  readonly isMember: boolean
  readonly isEncrypted: boolean
}

/** Prints the addresses on which the server listens, and example commands to try. */
function printBanner(banner: Banner): void {
  const { address, socket, dataDir, http, hasConsole, consoleUrl, hasRest, isMapped, isTls, isMember, isEncrypted } =
    banner
  const onPort = address && `${endpointText(address)}${isTls ? ' with TLS' : ''}`
  print(`varve ${version()} listening on ${onPort ?? socket}`)
  if (address !== undefined && socket !== undefined) print(`  socket ${socket}`)
  print(`  data   ${dataDir}`)
  if (http !== undefined) print(`  http   ${urlOf(http)}/readyz and ${urlOf(http)}/metrics`)
  else if (hasConsole) print('  http   off; --http-port 9080 serves the console, health checks and metrics')
  if (http !== undefined && consoleUrl !== undefined)
    print(`  open   ${consolePlaceOf(consoleUrl, http, isMapped)} in a browser for the console`)
  if (http !== undefined && hasRest) print(`  rest   ${urlOf(http, isTls)} for @upstash/redis and @vercel/kv`)
  print(`  disk   ${isEncrypted ? 'encrypted' : 'not encrypted, because no key was given'}`)
  const commands =
    address === undefined
      ? [`redis-cli -s ${socket} set hello world`, `npx --no-install varve set hello world --socket ${socket}`]
      : exampleCommands(reachableHost(address.host), address.port, isTls, isMember)
  for (const [index, command] of commands.entries()) {
    print(`  ${index === 0 ? 'try' : 'or '}    ${command}`)
  }
  print('  stop   Ctrl-C')
}

/** The examples of a member do not write, because it may be a follower. */
function exampleCommands(host: string, port: number, isTls: boolean, isMember: boolean): string[] {
  const hasNetcat = process.platform !== 'win32' && !isTls && !isMember
  const [ofRedis, ofVarve] = isMember ? ['role', 'cluster status'] : ['set hello world', 'set hello world']
  const at = host === '127.0.0.1' || host === 'localhost' ? '' : ` -h ${host}`
  return [
    ...(hasNetcat ? [`printf 'PUT hello world\\nGET hello\\nQUIT\\n' | nc ${host} ${port}`] : []),
    `redis-cli${at} -p ${port}${isTls ? ' --tls' : ''} ${ofRedis}`,
    `npx --no-install varve ${ofVarve}${at && ` --host ${host}`}${port === 9000 ? '' : ` --port ${port}`}${isTls ? ' --tls' : ''}`
  ]
}

/** Where ports are mapped, the same port of the reader's machine may be the console of another server. */
const consolePlaceOf = (url: string, http: Address, isMapped: boolean): string =>
  isMapped && isWildcard(http.host)
    ? `the path ${new URL(url).pathname} of the port at which ${http.port} is published`
    : url

const reachableHost = (host: string): string => (isWildcard(host) ? 'localhost' : host)
const urlOf = ({ host, port }: Address, isTls = false): string =>
  `http${isTls ? 's' : ''}://${endpointText({ host: reachableHost(host), port })}`

interface Reloading {
  /** The configuration with which the server has started. */
  readonly effective: Effective
  readonly file?: string | undefined
  readonly load: (running: Effective) => Promise<Effective>
  readonly opened: OpenLog
  /** Resolves when the server has started. */
  readonly users: Promise<Users>
}

const reloadable: readonly KeyName[] = ['logging.level', 'auth.user', 'auth.password', 'auth.password_file']

let handler = (): void => {}

/**
 * Makes SIGHUP read the configuration again and apply the log level, the certificates and the administrator. An invalid
 * configuration changes nothing. The handler stays until the next call replaces it, because SIGHUP would otherwise
 * interrupt the shutdown.
 */
function reloadAtHangup(reloading: Reloading): void {
  if (process.platform === 'win32') return
  const previous = handler
  handler = () => {
    reload(reloading).catch((error: unknown) => {
      reloading.opened.log.error(`SIGHUP: the previous settings stay in use. ${messageOf(error)}`)
    })
  }
  process.on('SIGHUP', handler).off('SIGHUP', previous)
}

async function reload({ effective, load, opened: { log, setLevel }, users }: Reloading): Promise<void> {
  await CertificateFiles.reloadAll()
  const loaded = await load(effective)
  setLevel(loaded.config.logging.level)
  warnOfFixedKeys(effective, loaded, log)
  if (!(await seedAdmin(await users, loaded.config.auth))) {
    log.warn('SIGHUP: only the leader can change the password of the administrator. Send SIGHUP to the leader, too.')
  }
  log.info('SIGHUP: the configuration was read again')
}

function warnOfFixedKeys(before: Effective, after: Effective, log: Log): void {
  const changed = [...after.settings]
    .filter(
      ([name, { value }]) => !reloadable.includes(name) && !isDeepStrictEqual(value, before.settings.get(name)?.value)
    )
    .map(([name]) => name)
  if (changed.length > 0) log.warn(`SIGHUP: the change of ${changed.join(', ')} takes effect at the next start.`)
  if (changed.includes('storage.encryption_key'))
    log.warn(
      'SIGHUP: the data directory keeps its key. Change it before that start: npx --no-install varve rekey --help'
    )
}
