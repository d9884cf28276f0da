// A real S3 server on loopback, for tests and benchmarks. SeaweedFS is installed from conda-forge into .cache/ at its first
// use, unless SEAWEEDFS is the path of its program `weed`.

import { randomUUID } from 'node:crypto'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import { AwsClient } from 'aws4fetch'
import { CondaEnvironment } from './conda.mjs'
import { steadyPorts } from './ports.mjs'
import { ServerProcess } from './servers.mjs'

const parts = ['s3', 'master', 'volume', 'filer']
let found = process.env.SEAWEEDFS || undefined

/** Empty if it cannot be installed. */
export function program() {
  const environment = new CondaEnvironment('seaweedfs-4.18', ['seaweedfs=4.18'])
  found ??= environment.install() ? join(environment.directory, 'bin', 'weed') : ''
  return found
}

export async function launch(credentials) {
  const directory = mkdtempSync(join(tmpdir(), 'varve-seaweed-'))
  const keys = { accessKey: credentials.accessKeyId, secretKey: credentials.secretAccessKey }
  const identity = { name: 'test', credentials: [keys], actions: ['Admin', 'Read', 'List', 'Write'] }
  writeFileSync(join(directory, 's3.json'), JSON.stringify({ identities: [identity] }))
  const ports = await steadyPorts(8)
  const flags = [
    ...parts.flatMap((part, i) => [`-${part}.port=${ports[i]}`, `-${part}.port.grpc=${ports[i + 4]}`]),
    ...['-dir=.', '-ip=127.0.0.1', '-ip.bind=127.0.0.1', '-master.telemetry=false', '-master.peers=none'],
    ...['-s3', '-s3.config=s3.json', '-s3.port.iceberg=0', '-s3.localSocket=s3.sock', '-filer.localSocket=filer.sock'],
    ...['-volume.max=100', '-volume.minFreeSpace=0', '-master.volumeSizeLimitMB=30000']
  ]
  // SeaweedFS also reads settings from the home directory and from variables. One volume suffices for a bucket.
  const env = { HOME: directory, TMPDIR: directory, WEED_MASTER_VOLUME_GROWTH_COPY_1: '1' }
  const server = new ServerProcess([program(), 'server', ...flags], { cwd: directory, env })
  const { child } = server
  const ended = server.exited.then(() => {
    if (!child.killed) console.error(`SeaweedFS has ended:\n${server.output.slice(-8000)}`)
    // No flag moves these sockets.
    for (const [i, part] of parts.entries()) rmSync(`/tmp/seaweedfs-${part}-grpc-${ports[i + 4]}.sock`, { force: true })
    rmSync(directory, { recursive: true, force: true })
  })
  const stop = () => server.end().then(() => ended)
  return { endpoint: `http://127.0.0.1:${ports[0]}`, pid: child.pid, stop }
}

/** Resolves to the name of a new bucket when it accepts writes without delay, which takes 15 s after the launch. */
export async function createBucket({ endpoint, pid }, credentials) {
  const bucket = `test-${randomUUID()}`
  const client = new AwsClient({ ...credentials, service: 's3', retries: 0 })
  const repeat = async (method, path, body = null) => {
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
  return bucket
}
