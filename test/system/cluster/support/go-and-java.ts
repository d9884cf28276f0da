// The counters of go-redis and Jedis. GO_REDIS names a checkout of go-redis, and JEDIS is a class path with Jedis and
// its dependencies.
import { execFileSync } from 'node:child_process'
import { delimiter, join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { scratch } from '../../../support/directory.ts'
import { hasCommand, skipUnless } from '../../../support/skip.ts'
import { type Library, programStep } from './counters.ts'

const sourceOf = (name: string): string => fileURLToPath(new URL(name, import.meta.url))

const librariesOf = (modes: Record<string, string>, command: string, args: readonly string[] = []): Library[] =>
  Object.entries(modes).map(([name, mode]) => [
    name,
    async (ports) => programStep(command, [...args, mode, ...ports.map(String)])
  ])

export function goRedisLibraries(): Library[] {
  const checkout = process.env['GO_REDIS']
  if (!skipUnless('go-redis', checkout !== undefined && hasCommand('go'), 'needs go and GO_REDIS')) return []
  const program = join(scratch(), 'go-redis')
  execFileSync('go', ['build', '-o', program, sourceOf('go-redis.go')], { cwd: checkout })
  const modes = {
    'go-redis plain': 'plain',
    'go-redis Sentinel': 'sentinel',
    'go-redis Sentinel, transactions': 'sentinel-transaction',
    'go-redis FailoverClusterClient': 'sentinel-cluster',
    'go-redis Cluster': 'cluster',
    'go-redis Cluster, reload': 'cluster-reload'
  }
  return librariesOf(modes, program)
}

export function jedisLibraries(): Library[] {
  const jedis = process.env['JEDIS'] ?? ''
  if (!skipUnless('Jedis', jedis !== '' && hasCommand('javac'), 'needs javac and JEDIS')) return []
  const classes = scratch()
  execFileSync('javac', ['-cp', jedis, '-d', classes, sourceOf('JedisCounter.java')])
  const modes = {
    'Jedis plain': 'plain',
    'Jedis Sentinel': 'sentinel',
    'Jedis Cluster': 'cluster',
    'Jedis ClusterPipeline, refresh': 'pipeline-refresh'
  }
  // The optimizing compiler of several virtual machines would take the processor from the members.
  return librariesOf(modes, 'java', ['-XX:TieredStopAtLevel=1', '-cp', classes + delimiter + jedis, 'JedisCounter'])
}
