// No message repeats a secret, whatever slip has put it in the wrong place.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import { expect, test } from 'vitest'
import { variableOf } from '../../../server/base/config/environment.ts'
import { type KeyName, keyNames, table } from '../../../server/base/config/keys.ts'
import { loadConfig } from '../../../server/base/config/load.ts'
import { shownSettings } from '../../../server/base/config/print.ts'
import { Client } from '../../../server/client/index.ts'
import { serve } from '../../../server/start/index.ts'
import { scratch } from '../../support/directory.ts'
import { run } from './support/in-process.ts'

const [password, key] = ['Zq7swordfish', '5e'.repeat(32)]
const url = `redis://ada:${password}@127.0.0.1:1`
const pem = `-----BEGIN PRIVATE KEY-----\n${password}\n-----END PRIVATE KEY-----\n`
const leak = /swordfish|5e5e/
const secrets = keyNames.filter((name) => table[name].isSecret)

/** The errors, or else the settings as `varve config print` and the log may show them. */
function shownFor(text: string, env = {}): string {
  const loaded = loadConfig({ file: { name: 'f.yaml', text }, env })
  return loaded.ok ? JSON.stringify([...shownSettings(loaded, false), loaded.misnamed]) : loaded.faults.join('\n')
}

test.each(secrets)('slips in YAML around %s', (full) => {
  const [section, name] = full.split('.')
  const other = keyNames.find((one) => one.startsWith(`${section}.`) && !table[one].isSecret)?.split('.')[1]
  const secret = name === 'encryption_key' ? key : password
  const pairs = [':', '=', ' = ', ' ', ';', ' :', '::', ':\u00a0', '：'].map((between) => `${name}${between}${secret}`)
  const values = ['|', '>', '!', '!a!', '*', '@', '`', '%', '"', "'", '[', '{', '- ', '? ', '] ', '"\\x', '"a" ', 'a: ']
  const texts = [
    ...[...pairs, secret, ...values.map((start) => `${name}: ${start}${secret}`)].flatMap((line) => [
      `${section}:\n  ${line}\n`,
      `${section}:\n  - ${line}\n`,
      `${section}:\n  ${other}: a\n  ${line}\n`,
      `${section}:\n  ${line}\n  ${other}: a\n`,
      `${section}: { ${line} }\n`,
      `${section}:\n${line}\n`,
      `${section}.${line}\n`,
      `logging:\n  ${line}\n`,
      `peers:\n  ${line}\n`,
      `peers:\n  - ${line}\n`
    ]),
    ...[':', '=', ' = '].flatMap((between) => [
      `${section}:\n  ${other}: a\n    ${name}${between}${secret}\n`,
      `${section}:\n  ${name}${between}${secret}: a\n`
    ]),
    `${section}: { ${name}: a,${secret} }\n`,
    `${section}:\n  ${name}_file: ${secret}\n`
  ]
  expect(texts.map((text) => [text, shownFor(text)]).filter(([, shown = '']) => leak.test(shown))).toEqual([])
  expect(shownFor(`${section}:\n  ${name}:${secret}\n`)).toContain('with a space after the colon')
})

test('a key that continues the line above is not taken for a part of the data directory', () => {
  expect(shownFor(`storage:\n  data_dir: ./data\n    encryption_key:${key}\n`)).toMatch(
    /^f.yaml:2: .*setting of a secret/
  )
})

test('the variables of a service are not taken for a misnamed key', () => {
  const env = { VARVE_ENCRYPTED_SERVICE_HOST: '10.0.0.7', VARVE_ENCRYPTED_PORT: 'tcp://10.0.0.7:9000' }
  expect(loadConfig({ env })).toMatchObject({ misnamed: [] })
})

test('a program that logs its server prints no secret', async () => {
  await using server = await serve({
    temporary: true,
    config: { auth: { password }, storage: { encryption_key: key } }
  })
  expect(inspect(server, { depth: null }) + JSON.stringify(server)).not.toMatch(leak)
  expect({ ...server.connection }).toMatchObject({ password })
})

test('a login or a private key in a setting for addresses or files is refused, and is not shown', () => {
  const refusals = (names: KeyName[], value: string) =>
    names
      .map((name) => shownFor('', { [variableOf(name)]: value }))
      .filter((shown) => !/must be/.test(shown) || leak.test(shown))
  const addresses = keyNames.filter((name) => /host|port|advertise|peers|endpoint|url|dir$/.test(name))
  expect(refusals(addresses, url)).toEqual([])
  expect(refusals(['tls.key', 'tls.cert', 'shards.etcd_key'], pem)).toEqual([])
  expect(refusals(['server.port', 'storage.durability'], key)).toEqual([])
})

test.each(secrets)('%s in place of the name of its file', async (name) => {
  const file = join(scratch(), 'varve.yaml')
  writeFileSync(file, '')
  for (const secret of [password, key, `/${password}K7MDENG/bPxRfiCYEXAMPLEKEY`, password.repeat(40)]) {
    const env = { [`${variableOf(name)}_FILE`]: secret }
    const strict = await run(['config', 'check', file, '--strict'], { env })
    expect(strict.code).toBe(2)
    for (const { stderr } of [strict, await run(['config', 'check', file], { env })]) {
      expect(stderr).toMatch(/name of a file, not the (key|secret) itself/)
      expect(stderr).not.toMatch(leak)
    }
  }
})

test.each<[string[], Record<string, string>?]>([
  [['get', 'a', '--host', url]],
  [['get', 'a', '--host', `ada:${password}@127.0.0.1`]],
  [['get', 'a', '--port', url]],
  [['get', 'a', '--port', key]],
  [['get', 'a', '--url', `${url}?x`]],
  [['get', 'a', '--socket', url]],
  [['get', 'a', '--socket', 'none', '--cert', pem]],
  [['get', 'a', '--socket', 'none', '--user', 'ada'], { VARVE_PASSWORD_FILE: password }],
  [['config', 'set', 'host', url]],
  [['config', 'set', `password=${password}`, 'a']],
  [['config', 'check', key]],
  [['verify', url]],
  [['backups', `s3://ada:${password}@bucket`]],
  [['backups', 'file:///none', '--endpoint', `http://ada:${password}@127.0.0.1:1`]],
  [['decrypt', 'none', key]],
  [[key]],
  [[`VARVE_PASSWORD=${password}`, 'get', 'a']]
])('the command line %j', async (args, env = {}) => {
  const { code, stdout, stderr } = await run(args, { env: { XDG_CONFIG_HOME: scratch(), ...env } })
  expect(code).not.toBe(0)
  expect(stdout + stderr).not.toMatch(leak)
})

test.each([{ host: url }, { host: `ada:${password}@127.0.0.1` }, { addresses: [url] }, { addresses: [`${url}/0`] }])(
  'the client with %j',
  async (options) => {
    await expect(Client.connect(options)).rejects.toMatchObject({
      code: 'INVALID_ARGUMENT',
      message: expect.not.stringMatching(leak)
    })
  }
)
