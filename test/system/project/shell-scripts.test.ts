// The shell scripts of a clone, and the commands that build.sh writes, as a newcomer calls them. The slow ones run in
// scripts/check-scripts.mjs.
import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect, test } from 'vitest'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { temporaryDirectory } from '../../support/directory.ts'
import { root, tracked } from '../../support/varve.ts'

const directory = temporaryDirectory()
let port = 0

/** Runs a command line in the clone, as a shell does. */
function sh(line: string, env: Readonly<Record<string, string>> = {}) {
  const { status, stdout, stderr } = spawnSync('bash', ['--norc', '-c', line], {
    cwd: root,
    encoding: 'utf8',
    env: { ...process.env, XDG_CONFIG_HOME: directory.path, ...env }
  })
  return { status, stdout, stderr }
}

const cli = (line: string) => sh(`./build/cli/kvstore-cli ${line}`)

/** Starts a program and waits until it says something. */
async function start(line: string, env: Readonly<Record<string, string>>, ready: string): Promise<ChildProcess> {
  const child = tracked(spawn('bash', ['--norc', '-c', `exec ${line}`], { cwd: root, env: { ...process.env, ...env } }))
  let said = ''
  await new Promise<void>((resolve, reject) => {
    child.stdout.on('data', (text) => {
      said += text
      if (said.includes(ready)) resolve()
    })
    child.once('exit', (code) => reject(new Error(`${line} ended with ${code}: ${said}`)))
  })
  return child
}

beforeAll(async () => {
  port = (await steadyPorts(1))[0] as number
})

describe('build.sh', () => {
  test('writes the commands', () => {
    const { status, stdout } = sh('./scripts/build.sh all Release')
    expect(status).toBe(0)
    expect(stdout).toContain('build/engine/engine_tests\nbuild/server/kv_server\nbuild/cli/kvstore-cli\n')
    for (const [part, file] of [
      ['engine', 'build/engine/engine_tests'],
      ['server', 'build/server/kv_server'],
      ['cli', 'build/cli/kvstore-cli']
    ])
      expect(sh(`./scripts/build.sh ${part}`)).toMatchObject({ status: 0, stdout: `${file}\n` })
  })

  test('refuses what it does not know', () => {
    expect(sh('./scripts/build.sh everything')).toMatchObject({ status: 2 })
    expect(sh('./scripts/build.sh all Fast').stderr).toBe('build.sh: the type is Release or Debug, not "Fast".\n')
  })
})

describe('the commands', () => {
  let server: ChildProcess

  beforeAll(async () => {
    const env = { VARVE_SERVER_PORT: String(port), VARVE_STORAGE_DATA_DIR: join(directory.path, 'data') }
    server = await start('./build/server/kv_server -f server/server1.yaml', env, 'Ctrl-C')
  })

  afterAll(() => server.kill('SIGKILL'))

  test('kv_server --help', () => {
    expect(sh('./build/server/kv_server --help').stdout).toContain('--data-dir')
  })

  test('kvstore-cli talks to the server that flags or its settings name', () => {
    const at = `--host 127.0.0.1 --port ${port}`
    expect(cli(`${at} set mykey myvalue`).stdout).toBe('OK\n')
    expect(cli(`${at} get mykey`).stdout).toBe('myvalue\n')
    expect(cli('config set host 127.0.0.1').status).toBe(0)
    expect(cli(`config set port ${port}`).status).toBe(0)
    expect(cli('ping').stdout).toMatch(/^PONG/)
    expect(cli('set key1 value1').stdout).toBe('OK\n')
    expect(cli('get key1').stdout).toBe('value1\n')
    expect(cli('del key1').stdout).toBe('OK\n')
    expect(cli('status').stdout).toMatch(/^Node ID: 1\nRole: LEADER\n/)
  })
})

test('run.sh shows its help, and refuses a command that there is not', () => {
  expect(sh('./scripts/run.sh --help').stdout).toContain('tests [--valgrind]')
  expect(sh('./scripts/run.sh fly').stderr).toContain('run.sh: there is no command "fly".')
})
