// Starts redis-server without persistence, on a Unix socket in a temporary directory, to compare its replies with
// varve's.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { mkdtemp, rm, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { steadyPorts } from '../../system/cluster/support/ports.ts'

export interface RedisServer {
  readonly path: string
  stop(): Promise<void>
}

export async function startRedis(): Promise<RedisServer> {
  return start(['--port', '0'])
}

export type RedisOnPort = RedisServer & { readonly port: number }

/** Also listens on a free port. */
export async function startRedisOnPort(...options: readonly string[]): Promise<RedisOnPort> {
  const [port] = await steadyPorts(1)
  return {
    ...(await start(['--port', String(port), '--bind', '127.0.0.1', ...syncAtOnce, ...options])),
    port: port as number
  }
}

/** In cluster mode, without hash slots yet. */
export async function startRedisCluster(): Promise<RedisOnPort> {
  const [bus] = await steadyPorts(1)
  return startRedisOnPort('--cluster-enabled', 'yes', '--cluster-port', String(bus))
}

/** A Sentinel that monitors a Redis under the given name. It stores its state in its configuration file. */
export async function startSentinel(name: string, port: number): Promise<RedisServer> {
  const directory = await mkdtemp(join(tmpdir(), 'varve-sentinel-'))
  const file = join(directory, 'sentinel.conf')
  await writeFile(file, `sentinel monitor ${name} 127.0.0.1 ${port} 1\n`)
  const sentinel = await start([file, '--sentinel', '--port', '0'], [])
  return {
    path: sentinel.path,
    async stop() {
      await sentinel.stop()
      await rm(directory, { recursive: true, force: true })
    }
  }
}

/** By default a master waits five seconds for further replicas. */
const syncAtOnce = ['--repl-diskless-sync-delay', '0']
const withoutPersistence = ['--save', '', '--appendonly', 'no']

async function start(own: readonly string[], common = withoutPersistence): Promise<RedisServer> {
  const directory = await mkdtemp(join(tmpdir(), 'varve-redis-'))
  const path = join(directory, 'socket')
  const options = [...own, '--unixsocket', path, ...common, '--dir', directory]
  // The locale decides the order of SORT ALPHA.
  const child = spawn('redis-server', options, {
    env: { ...process.env, LC_ALL: 'C' },
    stdio: ['ignore', 'pipe', 'inherit']
  })
  const ended = once(child, 'exit')
  for await (const line of createInterface({ input: child.stdout })) {
    if (/ready to accept|\+monitor/.test(line)) break
  }
  child.stdout.resume()
  return {
    path,
    async stop() {
      child.kill('SIGKILL')
      await ended
      await rm(directory, { recursive: true, force: true })
    }
  }
}
