// The counters of go-redis, Jedis and StackExchange.Redis. GO_REDIS names a checkout of go-redis, JEDIS is a class path
// with Jedis and its dependencies, and STACKEXCHANGE_REDIS is a folder with the assemblies of that library.
import { execFileSync } from 'node:child_process'
import { writeFileSync } from 'node:fs'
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

export function stackExchangeLibraries(): Library[] {
  const assemblies = process.env['STACKEXCHANGE_REDIS']
  const isThere = assemblies !== undefined && hasCommand('dotnet')
  if (!skipUnless('StackExchange.Redis', isThere, 'needs dotnet and STACKEXCHANGE_REDIS')) return []
  const folder = scratch()
  const project = `<Project Sdk="Microsoft.NET.Sdk">
    <PropertyGroup><OutputType>Exe</OutputType><TargetFramework>net10.0</TargetFramework></PropertyGroup>
    <ItemGroup><Compile Include="$(Program)" /><Reference Include="$(STACKEXCHANGE_REDIS)/*.dll" /></ItemGroup>
  </Project>`
  writeFileSync(join(folder, 'counter.csproj'), project)
  // The empty folder takes the place of NuGet's registry, because the program needs no package.
  const flags = ['--source', scratch(), '--disable-build-servers', '--output', join(folder, 'out')]
  const env = { ...process.env, Program: sourceOf('StackExchangeCounter.cs'), DOTNET_CLI_TELEMETRY_OPTOUT: '1' }
  execFileSync('dotnet', ['build', folder, ...flags], { env })
  const modes = {
    'StackExchange.Redis plain': 'plain',
    'StackExchange.Redis without CONFIG': 'no-config',
    'StackExchange.Redis Sentinel': 'sentinel'
  }
  return librariesOf(modes, 'dotnet', [join(folder, 'out', 'counter.dll')])
}
