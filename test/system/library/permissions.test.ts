// The installed package under Node's permission model.
import { cpSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { beforeAll, expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { isLinux } from '../../support/skip.ts'
import { runNode } from '../../support/varve.ts'
import { root } from '../../tidy/files.ts'

const app = scratch()
const both = (path: string): string[] => [`--allow-fs-read=${path}`, `--allow-fs-write=${path}`]

beforeAll(() => {
  const installed = join(app, 'node_modules/varve')
  const parts = [
    'package.json',
    'dist/lib/index.js',
    'dist/server/start/index.js',
    'dist/server/client/index.js',
    'dist/bundles',
    'native/index.cjs'
  ]
  for (const part of [...parts, 'dist/server/core/lua'])
    cpSync(join(root, part), join(installed, part), { recursive: true })
  const prebuild = `prebuilds/${process.platform}-${process.arch}/${isLinux ? 'varve.glibc.node' : 'varve.node'}`
  cpSync(join(root, 'build/Release/varve.node'), join(installed, prebuild))
  for (const name of ['pino-std-serializers', 'safe-stable-stringify', 'yaml', 'aws4fetch'])
    cpSync(join(root, 'node_modules', name), join(app, 'node_modules', name), { recursive: true })
})

/** Runs the calls one after the other, and returns the result or the message of each. */
async function outcomes(
  flags: readonly string[],
  calls: readonly string[],
  env = {},
  model = '--permission'
): Promise<string[]> {
  const functions = calls.map((call) => `async (varve) => ${call}`)
  writeFileSync(
    join(app, 'main.mjs'),
    `const outcomes = []
    for (const call of [${functions}]) outcomes.push(await import('varve').then(call).then(String, (error) => error.message))
    console.log(JSON.stringify(outcomes))`
  )
  const { stdout, stderr } = await runNode(['--no-warnings', model, `--allow-fs-read=${app}`, ...flags, 'main.mjs'], {
    cwd: app,
    env
  })
  expect(stderr).toBe('')
  return JSON.parse(stdout)
}

const q = JSON.stringify
const using = (opening: string, call: string): string =>
  `{ const db = await ${opening}; try { return await ${call} } finally { await db.close() } }`

test('the features need only the rights to their directories', async () => {
  const [base, temporary] = [scratch(), scratch()]
  const [data, backups, restored] = ['data', 'backups', 'restored'].map((name) => q(join(base, name)))
  const calls = [
    using(`varve.open(${data})`, `db.hash('h').set('a', '1').then(() => db.backup(${backups})).then(({ id }) => id)`),
    `varve.restore(${backups}, ${restored}).then(() => varve.verify(${restored})).then(({ ok }) => ok)`,
    using(`varve.open(${restored}, { shared: true })`, `db.increment('n')`),
    using('varve.open({ temporary: true })', `db.increment('n')`),
    using(
      `(await import('varve/server')).serve({ path: ${data} })`,
      `db.client().then((client) => client.hash('h').get('a'))`
    ),
    `varve.destroy(${data})`
  ]
  const flags = ['--allow-addons', '--allow-net', ...both(base), ...both(temporary)]
  const env = { TMPDIR: temporary, TEMP: temporary }
  expect(await outcomes(flags, calls, env)).toEqual(['1', 'true', '1', '1', '1', 'undefined'])
  expect(readdirSync(temporary)).toEqual([])
})

test('without the right to load addons, the error names its flag', async () => {
  expect(await outcomes([], ['0'])).toEqual([expect.stringMatching(/Start Node.js with --allow-addons\.$/)])
})

test('errors name the flag for what Node.js refuses', async () => {
  const [own, readable] = [scratch(), scratch()]
  const calls = [
    'varve.open({ temporary: true })',
    `varve.open(${q(join(readable, 'shared'))}, { shared: true })`,
    using(
      `(await import('varve/server')).serve({ path: ${q(own)} })`,
      `db.client().then((client) => client.call(['EVAL', 'for i = 1, 1e9 do end', 0]))`
    )
  ]
  const flags = ['--allow-addons', '--allow-net', ...both(own), `--allow-fs-read=${readable}`]
  expect(await outcomes(flags, calls, { TMPDIR: readable, TEMP: readable })).toEqual(
    ['--allow-fs-write=', '--allow-fs-write=', '--allow-worker'].map((flag) => expect.stringContaining(`with ${flag}`))
  )
})

test('a directory that the model forbids is refused before anything changes, and the named flag allows it', async () => {
  const [own, readable, hidden] = [scratch(), scratch(), scratch()]
  const [read, data, copy, backups] = ['read', 'data', 'copy', 'backups'].map((name) => join(readable, name))
  await (await open(read as string)).close()
  const names = readdirSync(read as string)
  const calls = [
    using(`varve.open(${q(read)}, { readOnly: true })`, `db.has('a')`),
    using(`varve.open(${q(hidden)})`, `db.increment('n')`),
    using(`varve.open(${q(read)})`, `db.increment('n')`),
    using(`varve.open(${q(data)})`, `db.increment('n')`),
    using(`varve.open(${q(own)})`, `db.checkpoint(${q(copy)}).then(() => 1)`),
    using(`varve.open(${q(own)})`, `db.backup(${q(`file://${backups}`)}).then(() => 1)`),
    `varve.destroy(${q(read)}).then(() => 1)`
  ]
  const flags = ['--allow-addons', ...both(own), `--allow-fs-read=${readable}`]
  const results = await outcomes(flags, calls)
  const named = results.slice(1).map((text) => /Start Node.js with (.*)\.$/.exec(text)?.[1] ?? text)
  expect([results[0], ...named]).toEqual([
    'false',
    `--allow-fs-read="${hidden}/*"`,
    ...[read, data, copy, backups, read].map((path) => `--allow-fs-write="${path}/*"`)
  ])
  expect([readdirSync(hidden), readdirSync(readable), readdirSync(read as string)]).toEqual([[], ['read'], names])
  const granted = [...new Set(named)].map((flag) => flag.replaceAll('"', ''))
  expect(await outcomes([...flags, ...granted, `--allow-fs-write=${hidden}`], calls)).toEqual([
    'false',
    ...named.map(() => '1')
  ])
})

test('two rights with a wildcard may share a prefix', async () => {
  const [data, backups] = [join(scratch(), 'data')].flatMap((path) => [path, `${path}-backups`])
  const flags = ['--allow-addons', ...both(`${data}/*`), ...both(`${backups}/*`)]
  expect(await outcomes(flags, [using(`varve.open(${q(data)})`, `db.increment('n')`)])).toEqual(['1'])
})

test('without the right to use the network, each use of it is refused with the flag', async () => {
  const [served, own] = [scratch(), scratch()]
  const serving = (options: object): string =>
    `(await import('varve/server')).serve(${q({ path: join(served, 'data'), ...options })}).then((server) => server.close())`
  const bucket = {
    endpoint: 'http://localhost:1',
    region: 'us-east-1',
    credentials: { accessKeyId: 'a', secretAccessKey: 'b' }
  }
  const calls = [
    serving({ port: 0 }),
    serving({ socket: join(served, 'socket') }),
    serving({ config: { http: { port: 0 } } }),
    `(await import('varve/client')).Client.connect({ host: 'localhost', port: 1 })`,
    `varve.open(${q(join(own, 'shared'))}, { shared: true })`,
    using(`varve.open(${q(join(own, 'data'))})`, `db.backup('s3://bucket/backups', ${q(bucket)})`)
  ]
  const flags = ['--allow-addons', ...both(served), ...both(own)]
  expect(await outcomes(flags, calls)).toEqual(calls.map(() => expect.stringMatching(/with --allow-net\.$/)))
  expect(readdirSync(served)).toEqual([])
  const inMemory = using(
    `(await import('varve/server')).serve({ path: ${q(served)} })`,
    `db.client().then((client) => client.increment('n'))`
  )
  expect(await outcomes(flags, [inMemory])).toEqual(['1'])
})

test('an audit of the permissions refuses nothing', async () => {
  const call = using(
    `(await import('varve/server')).serve({ path: ${q(scratch())}, port: 0 })`,
    `db.client().then((client) => client.increment('n'))`
  )
  expect(await outcomes(['--allow-addons'], [call], {}, '--permission-audit')).toEqual(['1'])
})
