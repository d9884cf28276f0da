// `varve doctor [dir]`: checks the machine and a data directory for problems. It writes nothing except one temporary
// file, which measures the speed of the disk. `varve doctor <url>` checks a server of Redis before a move to varve,
// or a bucket. With the configuration of a server, it checks its data directory, its certificates, its copies, its cluster, its shards and its etcd.
import { existsSync, statSync } from 'node:fs'
import { dirname, resolve } from 'node:path'
import { Command, InvalidArgumentError, Option } from 'commander'
import { endpointText } from '../../base/net/addresses.ts'
import { type SourceFlags, sourceOf } from '../../migration/import/redis/live/source.ts'
import { addBucketFlags, type BucketFlags, bucketOptionsOf, refuseBucketFlags } from '../../tooling/local/bucket.ts'
import { databaseExit } from '../../tooling/local/database-errors.ts'
import { refuseOtherStore } from '../../tooling/local/directory.ts'
import { effectiveConfig } from '../../tooling/local/server-config.ts'
import { exitCodes, messageOf } from '../../tooling/terminal/exit.ts'
import { examples, print, printJson } from '../../tooling/terminal/output.ts'
import { isBucketUrl, isServerUrl } from '../../tooling/terminal/paths.ts'
import { refuseOptions, sourceOptions } from '../source-options.ts'
import { conflictFindings } from './archive.ts'
import { clusterFindings } from './cluster.ts'
import { databaseFindings } from './database.ts'
import { bad, type Finding, warning } from './finding.ts'
import { machineFindings } from './machine.ts'
import { shardFindings } from './shards.ts'

interface DoctorFlags extends SourceFlags, BucketFlags {
  readonly sample?: number
  readonly json?: boolean
}

type Result = ({ readonly directory: string } | { readonly server: string } | { readonly bucket: string }) & {
  readonly findings: readonly Finding[]
}

const defaultSampleKeys = 10_000

export function doctorCommand(): Command {
  const command = addBucketFlags(new Command('doctor'))
    .description(
      'check this machine and a data directory, a bucket, or what a Redis server uses that varve lacks; exit code 1 for a serious problem'
    )
    .argument(
      '[dir|url|bucket]',
      'data directory, s3://bucket/prefix, or redis[s]://[user@]host[:port] with VARVE_SOURCE_PASSWORD; with only --file, the directory, certificates, cluster, shards and etcd of that server, and the encryption of its copies',
      './data'
    )
    .option('--json', 'print the result as one line of JSON')
    .addHelpText(
      'after',
      examples(
        'varve doctor',
        'varve doctor /var/lib/varve',
        'varve doctor ./data --json',
        'varve doctor -f server/server1.yaml',
        'varve doctor s3://bucket/orders',
        'varve doctor redis://cache.internal:6379 --sample all'
      )
    )
  for (const option of serverOptions()) command.addOption(option)
  return command.action(async (place: string, flags: DoctorFlags) => {
    // Beside a bucket, the file has the settings of that bucket.
    const { file, ...others } = flags
    const isConfigured = file !== undefined && command.args.length === 0
    if (!isBucketUrl(place)) refuseBucketFlags(isConfigured ? others : flags)
    const check = isBucketUrl(place) ? checkBucket : isServerUrl(place) ? checkServer : checkDirectory
    const result = await (isConfigured ? checkConfigured(file, flags) : check(place, flags))
    const isBad = result.findings.some(({ state }) => state === 'bad')
    if (flags.json) printJson({ ok: !isBad, ...result })
    else for (const finding of result.findings) print(lineOf(finding))
    if (isBad) process.exitCode = exitCodes.failed
  })
}

const serverOptions = (): Option[] => [
  new Option(
    '--sample <keys>',
    `with a URL: look at about so many keys, or at "all" (default: ${defaultSampleKeys})`
  ).argParser(parseSample),
  ...sourceOptions()
]

function parseSample(text: string): number {
  if (text === 'all') return Number.POSITIVE_INFINITY
  if (/^[1-9]\d{0,14}$/.test(text)) return Number(text)
  throw new InvalidArgumentError('It is a number of keys, or "all".')
}

const fileAdvice = '-f takes a configuration file, and varve import --dry-run checks a file with data'
const urlAdvice = 'A server is named as redis://host:port'

async function checkDirectory(dir: string, flags: DoctorFlags, file?: string, isShard = false): Promise<Result> {
  refuseOptions(serverOptions(), flags)
  const path = resolve(dir)
  const refusal = await refuseOtherStore(path).catch(messageOf)
  const isFile = existsSync(path) && !statSync(path).isDirectory()
  // The temporary file must not be written into the directory of another store.
  const findings: Finding[] = [...(await machineFindings(refusal || isFile ? dirname(path) : path))]
  if (refusal) findings.push(bad('database', refusal))
  else if (isFile) findings.push(bad('directory', `${path} is no directory. ${fileAdvice}`))
  else if (existsSync(path))
    findings.push(
      ...(await databaseFindings(path)),
      ...(await clusterFindings(path, file)),
      ...(await shardFindings(path, isShard ? file : undefined))
    )
  else findings.push(warning('directory', `${path} does not exist, so no database was checked. ${urlAdvice}`))
  return { directory: path, findings }
}

async function checkConfigured(file: string, flags: DoctorFlags): Promise<Result> {
  const effective = await effectiveConfig(file, { opensSecrets: true, secretsOf: 'shards' })
  const { config } = effective
  const { tlsFindings } = await import('./certificates.ts')
  const { etcdFindings } = await import('./etcd.ts')
  const { configuredCopyFindings } = await import('./copies.ts')
  const result = await checkDirectory(config.storage.dataDir, flags, file, config.shards.etcd.endpoints.length > 0)
  const others = [
    await tlsFindings(effective),
    await configuredCopyFindings(file, config),
    await etcdFindings(config.shards.etcd)
  ]
  if (config.archive.url !== undefined) others.push(await conflictFindings(file))
  return { ...result, findings: [...result.findings, ...others.flat()] }
}

async function checkBucket(url: string, flags: DoctorFlags): Promise<Result> {
  refuseOptions(serverOptions(), flags)
  const { bucketFindings } = await import('./bucket.ts')
  try {
    return { bucket: url, findings: await bucketFindings(url, await bucketOptionsOf(url, flags)) }
  } catch (error) {
    throw databaseExit(error)
  }
}

async function checkServer(url: string, flags: DoctorFlags): Promise<Result> {
  const source = await sourceOf(url, flags)
  const { serverFindings } = await import('./redis/findings.ts')
  const findings = await serverFindings(source, flags.sample ?? defaultSampleKeys, flags.singleNode)
  return { server: endpointText(source), findings }
}

const marks = { ok: 'ok   ', warning: 'WARN ', bad: 'BAD  ' } as const

const lineOf = ({ state, name, text }: Finding): string => `${marks[state]} ${name.padEnd(13)} ${text}`
