// A real S3 server on loopback, which checks signatures. SeaweedFS is installed from conda-forge into .cache/ at its
// first use, unless SEAWEEDFS is the path of its program `weed`.
//
//   test.runIf(seaweed.isThere())('…', async () => {
//     await using s3 = await startSeaweed()
import { spawn } from 'node:child_process'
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

export async function startSeaweed(): Promise<S3Server> {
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
  // SeaweedFS also reads settings from the home directory and from variables. In its first 15 s it creates only one
  // volume, and some writes would wait for the other six that it wants by default.
  const env = { HOME: directory.path, TMPDIR: directory.path, WEED_MASTER_VOLUME_GROWTH_COPY_1: '1' }
  const child = tracked(
    spawn(program(), ['server', ...flags], { cwd: directory.path, env, stdio: ['ignore', 'ignore', 'pipe'] })
  )
  let log = ''
  child.stderr.on('data', (text) => {
    log = (log + text).slice(-8000)
  })
  const ended = once(child, 'close')
  const server = s3ServerAt(`http://127.0.0.1:${ports[0]}`, 'bucket', async () => {
    child.kill('SIGKILL')
    await ended
    // No flag moves these sockets.
    for (const [i, part] of parts.entries()) rmSync(`/tmp/seaweedfs-${part}-grpc-${ports[i + 4]}.sock`, { force: true })
    directory[Symbol.dispose]()
  })
  const client = new AwsClient({ ...credentials, service: 's3', retries: 0 })
  const repeat = async (method: string, path: string, body?: string): Promise<void> => {
    for (; child.exitCode === null && child.signalCode === null; await sleep(50)) {
      const reply = await client
        .fetch(`${server.options.endpoint}/${path}`, { method, body: body ?? null })
        .catch(() => undefined)
      await reply?.arrayBuffer()
      if (reply?.ok || reply?.status === 409) return
    }
    await server.close()
    throw new Error(`SeaweedFS has ended:\n${log}`)
  }
  await repeat('PUT', 'bucket')
  // The first write waits for the volumes.
  await repeat('PUT', 'bucket/ready', 'x'.repeat(4096))
  await repeat('DELETE', 'bucket/ready')
  return server
}
