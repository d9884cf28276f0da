// Starts redis-server without persistence, on a Unix socket in a temporary directory, to compare its replies with
// varve's.

import { copyFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { startRedisProcess } from '../../../scripts/support/servers.mjs'
import { scratch, temporaryDirectory } from '../../support/directory.ts'

export interface RedisServer {
  readonly path: string
  /** Its working directory, with `dump.rdb` after SAVE. It is removed when the server stops. */
  readonly directory: string
  stop(): Promise<void>
  [Symbol.asyncDispose](): Promise<void>
}

export interface Launch {
  /** The default is the `redis-server` in PATH. */
  readonly program?: string
  /** They override the defaults, such as `--appendonly no`. */
  readonly options?: readonly string[]
  /** The path of an RDB file that the server loads when it starts. */
  readonly loads?: string
}

export async function startRedis(): Promise<RedisServer> {
  return start({ options: [...withoutPersistence, '--port', '0'] })
}

export type RedisOnPort = RedisServer & { readonly port: number }

/** Also listens on a free port. */
export const startRedisOnPort = (...options: readonly string[]): Promise<RedisOnPort> => launchRedis({ options })

/** `startRedisOnPort` for any program and data. Rejects with the log of a server that ends while it starts. */
export async function launchRedis({ options = [], ...launch }: Launch): Promise<RedisOnPort> {
  const [port] = await steadyPorts(1)
  const defaults = ['--port', String(port), '--bind', '127.0.0.1', ...syncAtOnce, ...withoutPersistence]
  return { ...(await start({ ...launch, options: [...defaults, ...options] })), port: port as number }
}

/** In cluster mode, without hash slots yet. */
export async function startRedisCluster(): Promise<RedisOnPort> {
  const [bus] = await steadyPorts(1)
  return startRedisOnPort('--cluster-enabled', 'yes', '--cluster-port', String(bus))
}

/** A Sentinel that monitors a Redis under the given name. It stores its state in its configuration file. */
export async function startSentinel(name: string, port: number): Promise<RedisServer> {
  const file = join(scratch(), 'sentinel.conf')
  await writeFile(file, `sentinel monitor ${name} 127.0.0.1 ${port} 1\n`)
  return start({ options: [file, '--sentinel', '--port', '0'] })
}

/** By default a master waits five seconds for further replicas. */
const syncAtOnce = ['--repl-diskless-sync-delay', '0']
const withoutPersistence = ['--save', '', '--appendonly', 'no']

async function start({ program, options = [], loads }: Launch): Promise<RedisServer> {
  const { path: directory, [Symbol.dispose]: remove } = temporaryDirectory()
  const path = join(directory, 'socket')
  if (loads !== undefined) await copyFile(loads, join(directory, 'dump.rdb'))
  // The locale decides the order of SORT ALPHA.
  const env = { ...process.env, LC_ALL: 'C' }
  const server = await startRedisProcess([...options, '--unixsocket', path, '--dir', directory], { program, env })
  const stop = (): Promise<void> => server.end().then(remove)
  return { path, directory, stop, [Symbol.asyncDispose]: stop }
}
