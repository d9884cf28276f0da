// Runs every example of every `--help` and every command of the manual. Only addresses and directories are replaced:
// the examples use a server of this test and a temporary directory.

import { spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { chmodSync, cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { gzipSync } from 'node:zlib'
import { ClassicLevel } from 'classic-level'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { wordsOf } from '../../../server/base/protocol/shell-words.ts'
import { completionScript } from '../../../server/cli/completion.ts'
import { createProgram } from '../../../server/cli/program.ts'
import { Users } from '../../../server/core/auth/users.ts'
import { run as varve } from '../../server/cli/support/in-process.ts'
import { type LocalServer, startServer } from '../../server/cli/support/local-server.ts'
import { type MockRedis, mockRedis } from '../../server/cli/support/mock-redis.ts'
import { ServedShards, until } from '../../server/cluster/shards/support/served-shards.ts'
import { startCluster } from '../../server/cluster/support/steered-cluster.ts'
import { campaign } from '../../support/campaign.ts'
import { temporaryDirectory } from '../../support/directory.ts'
import { blocksOf, pages } from '../../support/pages.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'
import { type Ended, program, type RunningServer, root, startServerProcess, tracked } from '../../support/varve.ts'
import { redis7 } from '../redis/support/products.ts'
import { onDisks, onNewPorts, start as startGroup } from '../shards/support/disks.ts'
import { needsEtcd } from '../shards/support/shards.ts'
import { etcdOfTest } from '../shards/support/with-etcd.ts'

const configurations = [
  'server/server1.yaml',
  ...readdirSync(join(root, 'examples', 'config')).map((name) => `examples/config/${name}`)
]

const password = 'correct horse'
const directory = temporaryDirectory()
const work = directory.path
const bucket = pathToFileURL(join(work, 'bucket')).href
const home = join(work, 'home')
let server: LocalServer
let redis: MockRedis
let env: Readonly<Record<string, string>>
let before = ''

beforeAll(async () => {
  server = await startServer({ password })
  redis = await mockRedis({ keys: [{ key: 'from', value: 'Redis' }] })
  env = {
    HOME: home,
    XDG_CONFIG_HOME: join(home, 'config'),
    PATH: `${join(work, 'bin')}:${process.env['PATH']}`,
    VARVE_PASSWORD: password
  }
  await prepare()
  before = process.cwd()
  process.chdir(work)
})

afterAll(async () => {
  process.chdir(before)
  await server[Symbol.asyncDispose]()
  redis[Symbol.dispose]()
  directory[Symbol.dispose]()
})

const backups = 3

/** Creates the files, databases and backups that the examples use. */
async function prepare(): Promise<void> {
  for (const path of ['bin', 'home/config/varve', 'home/.config/fish/completions']) {
    mkdirSync(join(work, path), { recursive: true })
  }
  const shim = join(work, 'bin', 'varve')
  writeFileSync(shim, `#!/bin/sh\nexec "${process.execPath}" "${program}" "$@"\n`)
  chmodSync(shim, 0o755)
  const settings = { host: '127.0.0.1', port: server.port, user: 'root' }
  writeFileSync(join(home, 'config', 'varve', 'config.json'), JSON.stringify(settings))
  for (const path of configurations) cpSync(join(root, path), join(work, path))
  await freePeerPorts()
  // `varve ping --file` uses the port in this file: here that of the test's server, which has no HTTP port.
  const production = join(work, 'examples', 'config', 'production.yaml')
  const text = readFileSync(production, 'utf8').replace(/^http:[\s\S]*/m, '')
  writeFileSync(production, text.replace('port: 9000', `port: ${server.port}`))
  const cities = '{"key":"city:1","value":"Ada"}\n'
  const files = {
    'cities.jsonl': cities,
    'cities.jsonl.gz': gzipSync(cities),
    'users.csv': 'key,value\nuser:1,Ada\n',
    'people.csv': 'id;name;city\n1;Ada;London\n2;Grace;New York\n',
    'commands.redis': 'SET city:1 "Ada Town"\n',
    'dump.rdb': Buffer.from(`REDIS0010\0\x06city:1\x03Ada\xff${'\0'.repeat(8)}`, 'latin1'),
    'password.txt': 'battery staple\n',
    'root.txt': password,
    'commands.txt': 'SET a 1\nGET a\n',
    'counters.lua': "#!lua name=counters\nredis.register_function('one', function() return 1 end)",
    'faults.json': '[]',
    'first.key': '1a'.repeat(32),
    'second.key': '2b'.repeat(32)
  }
  for (const [name, content] of Object.entries(files)) writeFileSync(join(work, name), content)
  const level = new ClassicLevel(join(work, 'old'))
  await level.put('from', 'LevelDB')
  await level.close()
  await (await open(join(work, 'secrets'))).close()
  const db = await open(join(work, 'data'))
  await db.put('hello', 'world')
  await db.flush()
  await db.put('more', 'in the log')
  for (let i = 0; i < backups; i++) await db.backup(join(work, 'backups'))
  await db.close()
  const clock = (): number => Date.now() - 3_600_000
  await using archived = await open(join(work, 'archived'), { archive: { url: `${bucket}/orders` }, clock })
  await archived.put('written', 'an hour ago')
  await archived.flushArchive()
}

/** The example files have fixed ports for members, which another program may use. */
async function freePeerPorts(): Promise<void> {
  const ports = await steadyPorts(3)
  for (const name of configurations) {
    const path = join(work, name)
    writeFileSync(
      path,
      readFileSync(path, 'utf8').replace(/\b910([0-2])\b/g, (_, member) => String(ports[Number(member)]))
    )
  }
}

const fewerSteps = campaign('examples of simulate', { short: ' --steps 300', long: '' })

/** Reduces the amount of work, so that the test is fast. */
const shortened = (line: string): string =>
  line
    .replace(/--seeds 1000/, '--seeds 2')
    .replace(/^varve simulate [^|#]*\w/, (simulate) => simulate + fewerSteps)
    .replace(/^varve bench.*/, (bench) => `${bench} -n 40 -r 20`)

const localized = (line: string): string =>
  shortened(line)
    .replace(/\s+# .*$/, '')
    .replace(/\bnpx --no-install varve\b/g, 'varve')
    .replaceAll('redis://cache.internal:6379', redis.url)
    .replaceAll('10.0.1.10', '127.0.0.1')
    .replace(/\bport 9\d\d\d\b/g, `port ${server.port}`)
    .replace(/ -p 9\d\d\d\b/g, ` -p ${server.port}`)
    .replace(/s3:\/\/[\w.-]+/g, bucket)
    .replaceAll('/mnt/backups', './backups')
    .replaceAll('/var/lib/varve', './data')
    .replace(/^(varve restore \S+) \.\/data/, '$1 ./restored')

/** Results of earlier examples, which the next ones would not overwrite. */
const targets = ['data-before-upgrade', 'restored', 'data2', 'all.jsonl', 'all.jsonl.gz', 'data-repaired']

/** Runs `varve` in this process and everything else in a shell, which is faster than a process for each example. */
async function runExample(example: string): Promise<Ended> {
  if (example.startsWith('varve cluster')) return await runAtFirst(example)
  const line = localized(example)
  for (const target of targets) rmSync(join(work, target), { recursive: true, force: true })
  if (line.includes(';')) return await runInBash(line)
  const sourced = /^source <\((.*)\)$/.exec(line)?.[1]
  const stages = sourced === undefined ? line.split(/ \| /) : [sourced, 'source <(cat)']
  let ended: Ended = { code: 0, stdout: '', stderr: '' }
  for (const stage of stages) ended = await runStage(stage, ended.stdout)
  return ended
}

/** Runs the example on the first of three members, which is the leader. */
async function runAtFirst(example: string): Promise<Ended> {
  const { group, leader } = await startCluster(async () => {
    const users = new Users()
    await users.seed('root', Buffer.from(password))
    return { users }
  })
  return await runHere(`${example.replace(/ --port \d+/, '')} --port ${group.port(leader)}`, '').finally(() =>
    group.close()
  )
}

async function runStage(stage: string, piped: string): Promise<Ended> {
  const [, command = '', into, from] = /^(.*?)(?: >>? (\S+)| < (\S+)| \|\| .*)?$/.exec(stage) ?? []
  // A simulation of production code replaces the timers of its process, so it needs its own.
  if (!/^(\w+=\S+ )?varve /.test(command) || /--(production|shards)/.test(command)) return await runInBash(stage, piped)
  const ended = await runHere(command, from === undefined ? piped : readFileSync(join(work, from), 'utf8'))
  if (into !== undefined) writeFileSync(into.replace('~', home), ended.stdout)
  return ended
}

async function runHere(line: string, input: string): Promise<Ended> {
  const words = wordsOf(line)
  if (!words.ok) throw new Error(`${line}: ${words.fault}`)
  const [first = '', ...args] = words.words.map(String)
  const variable = /^([A-Z_]+)=(.*)$/.exec(first)
  const more = variable === null ? {} : { [variable[1] ?? '']: variable[2] ?? '' }
  const typed = line.startsWith('varve user add') ? 'battery staple\n' : 'PING\n'
  return await varve(variable === null ? args : args.slice(1), { env: { ...env, ...more }, input: input || typed })
}

async function runInBash(line: string, input = ''): Promise<Ended> {
  const options = { cwd: work, env: { ...process.env, ...env } }
  const child = tracked(spawn('bash', ['--norc', '-c', `set -o pipefail\n${line}`], options))
  child.stdin.on('error', () => {})
  child.stdin.end(input)
  let [stdout, stderr] = ['', '']
  child.stdout.on('data', (chunk: Buffer) => {
    stdout += chunk
  })
  child.stderr.on('data', (chunk: Buffer) => {
    stderr += chunk
  })
  const [code] = (await once(child, 'close')) as [number | null]
  return { code, stdout, stderr }
}

const commands = await createProgram()

function pathsOf(command = commands, path: readonly string[] = []): (readonly string[])[] {
  return [path, ...command.commands.flatMap((child) => pathsOf(child, [...path, child.name()]))]
}

const paths = pathsOf()

/** The distinct examples in the help of all commands. */
async function examplesOf(): Promise<string[]> {
  const found: string[] = []
  for (const path of paths) {
    const { stdout } = await varve([...path, '--help'])
    const lines = [...stdout.matchAll(/^ {2}\$ (.*)$/gm)].map(([, line]) => line ?? '')
    expect([path, lines.length > 0]).toEqual([path, true])
    found.push(...lines)
  }
  return [...new Set(found)]
}

const isServe = (line: string): boolean => /\bvarve serve\b/.test(line)
const isConsole = (line: string): boolean => line.startsWith('varve console ')
const needsConsole = (line: string): boolean => line.startsWith('varve console-url')
const needsRealRedis = (line: string): boolean => /^varve import .* --(follow|users)/.test(line)
/** These need real members. Tests in test/system/cluster/ run those of `varve cluster`. */
const changesMembers = (line: string): boolean =>
  /^varve (shards|cluster (add|replace|remove|promote|drain|verify|upgrade|recover)) /.test(line)

describe('the examples of --help', () => {
  let ofHelp: readonly string[]

  beforeAll(async () => {
    ofHelp = await examplesOf()
  })

  test('succeed', async () => {
    const failed: string[] = []
    const testedApart = [isServe, isConsole, needsConsole, needsRealRedis, changesMembers]
    for (const example of ofHelp.filter((line) => !testedApart.some((matches) => matches(line)))) {
      const { code, stderr } = await runExample(example)
      if (code !== 0) failed.push(`${example} ended with ${code}: ${stderr}`)
    }
    expect(failed).toEqual([])
  })

  test.runIf(redis7.isThere())('of --follow and --users copy a real Redis into an empty server', async () => {
    const examples = ofHelp.filter(needsRealRedis)
    expect(examples.length).toBeGreaterThan(0)
    for (const example of examples) {
      await using target = await startServer({ password })
      const source = await redis7.start({ options: ['--repl-diskless-sync', 'no'] })
      const line = example
        .replace(/redis:\S+/, `redis://127.0.0.1:${source.port}`)
        .replace(/port \d+/, `port ${target.port}`)
      const { code, stderr } = await runHere(line.replace('--follow', '$& --finish'), '').finally(source.stop)
      expect(code, `${example}: ${stderr}`).toBe(0)
    }
  })

  test.runIf(skipUnless(...needsEtcd))('of shards succeed', async () => {
    const { endpoints } = await etcdOfTest()
    const config = { shards: { etcd_endpoints: endpoints }, auth: { user: 'root', password } }
    const site = await ServedShards.unsharded({ a: 1, b: 1, c: 1 }, () => config)
    const [a, b, c] = [site.member('a'), site.member('b'), site.member('c')]
    const left = new Set(ofHelp.filter((line) => line.startsWith('varve shards ')))
    let { port } = a
    const run = async (...starts: string[]): Promise<void> => {
      for (const start of starts) {
        for (const example of [...left].filter((line) => line.startsWith(`varve shards ${start}`))) {
          const line = localized(example)
            .replace(/:9010\b/, `:${b.port}`)
            .replace(/:9020\b/, `:${c.port}`)
          const flags = start === 'detach' ? '' : ` --port ${port}${start === 'check' ? ' --duration 1s' : ''}`
          const { code, stderr } = await runHere(line + flags, '')
          expect(code, `${example}: ${stderr}`).toBe(0)
          left.delete(example)
        }
      }
    }
    await run('check', 'init --', 'init', 'add', 'rebalance', 'status', 'cancel', 'remove')
    await c.stop()
    await runExample(`varve checkpoint ${c.config.storage?.data_dir} ./restored`)
    await run('rejoin', 'detach', 'claim')
    const copy = await startGroup(onDisks(await onNewPorts([c]), [String(c.config.storage?.data_dir)]))
    await until(() => copy.store.shard?.record?.suspension)
    port = copy.port
    await run('fork')
    expect([...left]).toEqual([])
  })

  test('of console-url print the URL', async () => {
    await using server = await startServerProcess(['--port', '0', '--http-port', '0', '--data-dir', join(work, 'url')])
    for (const line of ofHelp.filter(needsConsole)) {
      const { stdout } = await varve([...line.split(' ').slice(1), '--port', String(server.port)])
      expect(server.output).toContain(`open   ${line.includes('--json') ? JSON.parse(stdout).url : stdout.trim()} `)
    }
  })

  test('of console serve the page until they are stopped', async () => {
    const examples = ofHelp.filter(isConsole)
    expect(examples.length).toBeGreaterThan(0)
    for (const line of examples) {
      const args = line.replace(/--port \d+/, '--port 0').split(' ')
      const child = tracked(spawn(process.execPath, [program, ...args.slice(1)], { cwd: work }))
      const [printed] = (await once(child.stdout, 'data')) as [Buffer]
      const url = line.includes('--json') ? JSON.parse(String(printed)).url : String(printed).trim()
      expect(await (await fetch(url)).text()).toContain('<title>varve</title>')
      child.kill('SIGINT')
      expect(await once(child, 'exit')).toEqual([0, null])
    }
  })

  test('of serve start a server, as does every example configuration', { tags: 'long' }, async () => {
    const examples = ofHelp.filter(isServe).map((line) => line.replace(/\s+# .*$/, ''))
    expect(examples.length).toBeGreaterThanOrEqual(4)
    const lines = new Set([...examples, ...configurations.map((path) => `varve serve -f ${path}`)])
    // All are started before the first is stopped, because the members of a cluster wait for each other.
    const begun = await Promise.allSettled([...lines].map((line, i) => startsBy(line, join(work, `serve-${i}`))))
    for (const one of begun) if (one.status === 'fulfilled') await one.value[Symbol.asyncDispose]()
    expect(begun.flatMap((one) => (one.status === 'rejected' ? [String(one.reason)] : []))).toEqual([])
  })
})

/** Runs an example of `varve serve` with a free port, a new data directory and existing secrets. */
async function startsBy(line: string, dataDir: string): Promise<RunningServer> {
  const [, variable = '', flags = ''] = /^(\S+=\S+ )?varve serve ?(.*)$/.exec(line) ?? []
  const args = flags.split(' ').filter(Boolean)
  const [name = '', value = ''] = variable.trim().split('=')
  const secret = { VARVE_AUTH_PASSWORD_FILE: join(work, 'root.txt'), ...(name === '' ? {} : { [name]: value }) }
  const more = ['--port', '0', '--data-dir', dataDir, '--http-port', '0']
  const started = await startServerProcess([...args, ...more], secret)
  expect([line, started.output]).toEqual([line, expect.stringMatching(/listening on \S+:\d+\n/)])
  return started
}

describe('the manual', () => {
  const blocks = pages.flatMap((page) => blocksOf(page, 'console'))

  /** The commands of the manual with their printed output. */
  const steps = blocks.flatMap((block) =>
    block
      .split(/^\$ /m)
      .slice(1)
      .map((step) => {
        const [command = '', ...printed] = step.trimEnd().split('\n')
        return { command, printed: printed.join('\n') }
      })
  )

  test('has examples', () => {
    expect(steps.filter(({ command }) => command.includes('varve')).length).toBeGreaterThanOrEqual(8)
  })

  test('shows the real output of its commands', async () => {
    for (const { command, printed } of steps.filter(({ command }) => /\bvarve (?!serve)/.test(command))) {
      const { stdout, stderr } = await runExample(command)
      expect([command, shapeOf(stdout + stderr)]).toEqual([command, shapeOf(printed === '' ? '' : `${printed}\n`)])
    }
  })

  test('mentions only existing commands', () => {
    const known = new Set(paths.map((path) => path.join(' ')))
    const named = pages.flatMap(({ text }) =>
      [...text.matchAll(/`(?:npx --no-install )?varve ([a-z][a-z-]*)/g)].map(([, name]) => name ?? '')
    )
    expect([...new Set(named)].filter((name) => !known.has(name))).toEqual([])
  })
})

/** Replaces numbers, which differ between runs. */
const shapeOf = (text: string): string => text.replace(/\d+(\.\d+)?/g, '0').replace(/ +/g, ' ')

describe('completion', () => {
  const complete = (...words: string[]) => {
    const script = `${completionScript('bash', commands)}\nCOMP_WORDS=("$@"); COMP_CWORD=$(($#-1)); _varve; echo "\${COMPREPLY[@]}"`
    const { stdout, stderr } = spawnSync('bash', ['--norc', '-c', script, 'bash', ...words], { encoding: 'utf8' })
    expect(stderr).toBe('')
    return stdout.trim().split(' ')
  }

  test('for bash includes commands, subcommands and options', () => {
    expect(complete('varve', 'ver')).toEqual(['verify'])
    expect(complete('varve', 'inspect', '')).toEqual(['wal', 'manifest', 'table', 'levels', '--help'])
    expect(complete('varve', 'inspect', 'table', '--f')).toEqual(['--file'])
    expect(complete('varve', 'get', 'some', '--us')).toEqual(['--user'])
  })

  test.runIf(skipUnless('powershell', hasCommand('pwsh'), 'needs pwsh'))('for PowerShell includes them too', () => {
    const script = `${completionScript('powershell', commands)}
foreach ($line in 'varve ver', 'varve inspect table --f') {
  (TabExpansion2 $line $line.Length).CompletionMatches.CompletionText
}`
    const { stdout } = spawnSync('pwsh', ['-NoProfile', '-Command', script], { encoding: 'utf8' })
    expect(stdout.trim().split(/\r?\n/)).toEqual(['verify', '--file'])
  })

  test('for the other shells includes every command', () => {
    const scripts = (['zsh', 'fish', 'powershell'] as const).map((shell) => completionScript(shell, commands))
    for (const [name = ''] of paths.filter((path) => path.length === 1)) {
      for (const script of scripts) expect(script).toContain(name)
    }
  })
})
