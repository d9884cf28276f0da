// Tests configurations as orchestrators, templates and editors write them.
import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { defaultConfig } from '../../../../server/base/config/config.ts'
import { loadConfig } from '../../../../server/base/config/load.ts'
import { effectiveConfig } from '../../../../server/tooling/local/server-config.ts'
import { temporaryDirectory } from '../../../support/directory.ts'

const directory = temporaryDirectory()

function fileOf(name: string, content: string | Buffer): string {
  writeFileSync(join(directory.path, name), content)
  return join(directory.path, name)
}

const configOf = async (content: string | Buffer) =>
  (await effectiveConfig(fileOf('c.yaml', content), { opensSecrets: true })).config

test.each(['SERVER', 'HTTP', 'CLUSTER', 'REPLICATION', 'NODE_1', 'BACKUP'])(
  'the variables of a service varve-%s are ignored',
  (name) => {
    const links = {
      SERVICE_HOST: '10.0.0.7',
      SERVICE_PORT_RESP: '1',
      PORT: 'tcp://10.0.0.7:1',
      PORT_1_TCP_PROTO: 'tcp',
      NAME: '/app/varve'
    }
    const env = Object.fromEntries(Object.entries(links).map(([suffix, value]) => [`VARVE_${name}_${suffix}`, value]))
    expect(loadConfig({ env })).toMatchObject({ config: defaultConfig })
  }
)

test('variables lose their line ends, and a password keeps its spaces', () => {
  const env = {
    VARVE_AUTH_PASSWORD: '\ufeff a b \r\n',
    VARVE_AUTH_USER: 'root\n',
    VARVE_SERVER_PORT: '9001\r',
    VARVE_PEERS: '[::1]:9100,\n'
  }
  const config = {
    auth: { user: 'root', password: ' a b ' },
    server: { port: 9001 },
    peers: [{ host: '::1', port: 9100 }]
  }
  expect(loadConfig({ env })).toMatchObject({ config })
})

test.each(['', '\ufeff'])('a password is read from files in UTF-8 that begin with %j', async (mark) => {
  const inline = await configOf(`${mark}auth:\r\n  password: Käse5€\r\n`)
  const named = await configOf(`auth:\n  password_file: ${fileOf('password', `${mark}Käse5€\r\n`)}`)
  expect([inline.auth.password, named.auth.password]).toEqual(['Käse5€', 'Käse5€'])
})

const otherEncodings: Record<string, (text: string) => Buffer> = {
  'UTF-16': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'UTF-16 without a mark': (text) => Buffer.from(text, 'utf16le'),
  'Windows-1252': (text) => Buffer.from(text.replace('a', 'ä'), 'latin1')
}

test.each(Object.entries(otherEncodings))('files in %s are refused, and no secret is shown', async (_, encode) => {
  const texts = [
    encode('auth:\r\n  password: 5ecret\r\n'),
    `auth:\n  password_file: ${fileOf('password', encode('a5ecret\r\n'))}`,
    `storage:\n  encryption_key_file: ${fileOf('key', encode(`${'a5ec'.repeat(16)}\r\n`))}`
  ]
  for (const text of texts) await expect(configOf(text)).rejects.toThrow(/^(?!.*5ecr).*save the file as UTF-8/is)
})

test.each([
  ['server: { host: &h a }\nhttp: { host: *h }', { http: { host: 'a' } }],
  [
    'x-base: &b { host: a, port: 1 }\nserver: { port: 2, <<: *b }\npeers: [*b]',
    { server: { host: 'a', port: 2 }, peers: [{ port: 1 }] }
  ],
  ['server: &s { port: 2, <<: [*s] }', { server: { port: 2 } }],
  ['server:\r  port: "9001"\r  insecure: yes\r', { server: { port: 9001, insecure: true } }],
  ['auth:\n  password: |\n    yes\n', { auth: { password: 'yes' } }],
  ['backup: { every: 6h }', { backup: { everyMs: 21_600_000 } }]
])('%j is read as meant', async (text, config) => {
  expect(await configOf(text)).toMatchObject(config)
})

test.each([
  ['auth:\n  password: #word', 'begins with # needs quotes'],
  ['server:\n  port:\u00a01\n  host: a', 'no-break space'],
  ['```yaml\nserver: {}\n```', 'remove the code fences'],
  ['auth: { password }', 'auth.password must be a text'],
  ['auth:\n  password: !secret word', 'is a tag in YAML'],
  ['auth:\n  password: *word', 'is an alias in YAML'],
  ['sever: &s { port: 1 }\nhttp: *s', 'did you mean server'],
  ['backup: { every: 60 }', 'such as 30m or 6h']
])('%j is refused with the cause', async (text, cause) => {
  await expect(configOf(text)).rejects.toThrow(cause)
})
