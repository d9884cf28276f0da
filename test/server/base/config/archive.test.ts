import { expect, test } from 'vitest'
import { type ConfigSources, loadConfig } from '../../../../server/base/config/load.ts'
import { shownSettings, yamlLines } from '../../../../server/base/config/print.ts'

const key = 'ab'.repeat(32)
const files: Record<string, string> = { key: `\ufeff${key}\r\n`, short: 'hunter2', empty: '' }
const load = (text: string, more: ConfigSources = {}) =>
  loadConfig({ file: { name: 'f', text }, readSecret: (path) => files[path] ?? expect.unreachable(path), ...more })

test('keys come from the file, from variables and from files of secrets, and are printed without secrets', () => {
  const env = {
    VARVE_ARCHIVE_ACCESS_KEY_ID: 'hunter1',
    VARVE_ARCHIVE_SECRET_ACCESS_KEY: 'hunter2\n',
    VARVE_ARCHIVE_REGION: ''
  }
  const result = load('archive: { url: s3://a/b, keep: 90d, encryption_key_file: key }', { env })
  const bucket = { encryptionKey: key, credentials: { accessKeyId: 'hunter1', secretAccessKey: 'hunter2' } }
  expect(result).toMatchObject({ config: { archive: { url: 's3://a/b', keepMs: 90 * 86_400_000, bucket } } })
  expect(result.ok && yamlLines(shownSettings(result, true)).join()).not.toMatch(/hunter|abab/)
})

test('a command for a bucket does not need the other secrets of a server', () => {
  expect(load('auth: { password_file: denied }', { secretsOf: 'archive' }).ok).toBe(true)
})

test.each([
  ['archive: { url: "s3://id:hunter/2@bucket/a" }', 's3://bucket/prefix'],
  ['archive: { url: "s3://bucket/a?secret=hunter2" }', 's3://bucket/prefix'],
  ['archive: { url: /mnt/archive }', 'file:///directory'],
  ['archive: { endpoint: "https://id:hunter2@127.0.0.1" }', 'a URL such as'],
  ['archive: { encryption_key: hunter2 }', 'openssl rand'],
  ['archive: { encryption_key_file: short }', 'openssl rand'],
  ['archive: { encryption_key_file: empty }', 'openssl rand'],
  ['archive: { secret_access_key: hunter2 }', 'needs archive.access_key_id'],
  ['archive: { keep: 7 }', 'such as 12h'],
  ['backup: { dir: "s3://id:hunter2@bucket" }', 'backup.dir must be']
])('%s is refused without showing a secret', (text, cause) => {
  expect(load(text)).toEqual({ ok: false, faults: [expect.stringContaining(cause)] })
  expect(JSON.stringify(load(text))).not.toContain('hunter')
})
