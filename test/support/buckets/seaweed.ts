// A real S3 server on loopback, which checks signatures. SeaweedFS is installed from conda-forge into .cache/ at its
// first use, unless SEAWEEDFS is the path of its program `weed`.
//
// Version 4.18 delays all writes but the first until it has run for 15 s. So a run of all system tests starts one server
// beforehand (`setup`), on which each test gets a bucket.
//
//   test.runIf(seaweed.isThere())('…', async () => {
//     await using s3 = await startSeaweed()
import { spawn } from 'node:child_process'
import { randomUUID } from 'node:crypto'
import { once } from 'node:events'
import { existsSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AwsClient } from 'aws4fetch'
import { CondaEnvironment } from '../../../scripts/deploy-check/conda.mjs'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { skipUnless } from '../skip.ts'
import { temporaryDirectory, tracked } from '../varve.ts'
import { credentials, type S3Server, s3ServerAt } from './servers.ts'

const parts = ['s3', 'master', 'volume', 'filer']
let found = process.env['SEAWEEDFS'] || undefined

function program(): string {
  const environment = new CondaEnvironment('seaweedfs-4.18', ['seaweedfs=4.18'])
  found ??= environment.install() ? join(environment.directory, 'bin', 'weed') : ''
  return found
}

export const seaweed = {
  /** Installs it if necessary. Reports a skip if it returns false. */
  isThere: (): boolean =>
    skipUnless('SeaweedFS', existsSync(program()), 'needs micromamba, or the path of weed in SEAWEEDFS')
}

interface Launched {
  readonly endpoint: string
  readonly pid: number
  stop?(): Promise<void>
}

async function launch(): Promise<Required<Launched>> {
  const directory = temporaryDirectory()
  const keys = { accessKey: credentials.accessKeyId, secretKey: credentials.secretAccessKey }
  const identity = { name: 'test', credentials: [keys], actions: ['Admin', 'Read', 'List', 'Write'] }
  writeFileSync(join(directory.path, 's3.json'), JSON.stringify({ identities: [identity] }))
  const ports = await steadyPorts(8)
  const flags = [
    ...parts.flatMap((part, i) => [`-${part}.port=${ports[i]}`, `-${part}.port.grpc=${ports[i + 4]}`]),
    ...['-dir=.', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false', '-master.peers=none'],
    ...['-s3', '-s3.config=s3.json', '-s3.port.iceberg=0', '-s3.localSocket=s3.sock', '-filer.localSocket=filer.sock'],
    ...['-volume.max=100', '-volume.minFreeSpace=0', '-master.volumeSizeLimitMB=30000']
  ]
  // SeaweedFS also reads settings from the home directory and from variables. One volume suffices for a bucket.
  const env = { HOME: directory.path, TMPDIR: directory.path, WEED_MASTER_VOLUME_GROWTH_COPY_1: '1' }
  const child = tracked(
    spawn(program(), ['server', ...flags], { cwd: directory.path, env, stdio: ['ignore', 'ignore', 'pipe'] })
  )
  let log = ''
  child.stderr.on('data', (text) => {
    log = (log + text).slice(-8000)
  })
  const ended = once(child, 'close').then(() => {
    if (!child.killed) console.error(`SeaweedFS has ended:\n${log}`)
    // No flag moves these sockets.
    for (const [i, part] of parts.entries()) rmSync(`/tmp/seaweedfs-${part}-grpc-${ports[i + 4]}.sock`, { force: true })
    directory[Symbol.dispose]()
  })
  const stop = (): Promise<void> => {
    child.kill('SIGKILL')
    return ended
  }
  return { endpoint: `http://127.0.0.1:${ports[0]}`, pid: child.pid as number, stop }
}

/** vitest calls this before the system tests, and its result after them. */
export async function setup(): Promise<Launched['stop']> {
  if (!process.env['VARVE_ALL_TESTS'] || !existsSync(program())) return undefined
  const launched = await launch()
  process.env['VARVE_SHARED_SEAWEED'] = JSON.stringify(launched)
  return launched.stop
}

/** Resolves when a new bucket accepts writes without delay. */
export async function startSeaweed(): Promise<S3Server> {
  const shared = process.env['VARVE_SHARED_SEAWEED']
  const { endpoint, pid, stop = async () => {} }: Launched = shared ? JSON.parse(shared) : await launch()
  const bucket = `test-${randomUUID()}`
  const client = new AwsClient({ ...credentials, service: 's3', retries: 0 })
  const repeat = async (method: string, path: string, body: string | null = null): Promise<void> => {
    // The signal 0 throws if the server has ended.
    for (; process.kill(pid, 0); await sleep(50)) {
      const reply = await client.fetch(`${endpoint}/${bucket}${path}`, { method, body }).catch(() => undefined)
      await reply?.arrayBuffer()
      if (reply?.ok || reply?.status === 409) return
    }
  }
  await repeat('PUT', '')
  for (const body of ['creates the volume', 'waits for the delay']) await repeat('PUT', '/ready', body)
  await repeat('DELETE', '/ready')
  return s3ServerAt(endpoint, bucket, stop)
}
