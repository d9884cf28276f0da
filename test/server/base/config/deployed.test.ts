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

const encodings: Record<string, (text: string) => Buffer> = {
  'UTF-8 with a mark': (text) => Buffer.from(`\ufeff${text}`),
  'UTF-16': (text) => Buffer.from(`\ufeff${text}`, 'utf16le'),
  'Windows-1252': (text) => Buffer.from(text.replace('€', '\x80'), 'latin1')
}

test.each(Object.entries(encodings))('a password is read from files in %s', async (_, encode) => {
  const inline = await configOf(encode('auth:\r\n  password: Käse5€\r\n'))
  const named = await configOf(`auth:\n  password_file: ${fileOf('password', encode('Käse5€\r\n'))}`)
  expect([inline.auth.password, named.auth.password]).toEqual(['Käse5€', 'Käse5€'])
})

test('an ambiguous encoding is refused with its line, without showing the password', async () => {
  const cyrillic = Buffer.from('auth:\n  password: x\xef\xe0\xf0\xee\n', 'latin1')
  await expect(configOf(cyrillic)).rejects.toThrow(/^[^"]*line 2 of [^"]*Save the file as UTF-8\.$/)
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
