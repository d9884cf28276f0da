// What a process says about its key when it starts, and SIGHUP without the files of its secrets.
import { execFileSync } from 'node:child_process'
import { rmSync, writeFileSync } from 'node:fs'
import { writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { needsShell, skipUnless } from '../../support/skip.ts'
import { runNode, startServerProcess, talk } from '../../support/varve.ts'

const key = '3f'.repeat(32)
const start = (env: Record<string, string>, path = scratch()) =>
  startServerProcess(['--port', '0', '--data-dir', path], env)
const patiently = { timeout: 60_000 }

test('a server says whether it encrypts, and warns of a misnamed key', async () => {
  const existing = scratch()
  await (await open(existing)).close()
  await using plain = await start({ VARVE_ENCRYPTION_KEY: key }, existing)
  for (const words of [
    /^ {2}disk {3}not encrypted/m,
    /"isEncrypted":false.*"listening"/,
    /"warn".*VARVE_ENCRYPTION_KEY is no variable/
  ])
    await expect.poll(() => plain.output, patiently).toMatch(words)
  expect(plain.output).not.toMatch(/3f3f|EncryptionWarning/)

  await using encrypted = await start({ VARVE_STORAGE_ENCRYPTION_KEY: key, VARVE_STORAGE_ENCRYPTION_KEY_FILE: '' })
  for (const words of [/^ {2}disk {3}encrypted$/m, /"isEncrypted":true.*"listening"/])
    await expect.poll(() => encrypted.output, patiently).toMatch(words)
  expect(encrypted.output).not.toMatch(/3f3f|no key/)
})

test('a processor without AES instructions is reported once, and only with a key', async () => {
  const preload = join(scratch(), 'without-aes.cjs')
  writeFileSync(
    preload,
    `const { dlopen } = process
    process.dlopen = (module, ...rest) => {
      dlopen(module, ...rest)
      const isCipherAccelerated = { value: () => false, enumerable: true }
      module.exports = Object.create(null, { ...Object.getOwnPropertyDescriptors(module.exports), isCipherAccelerated })
    }`
  )
  const env = { NODE_OPTIONS: `--require ${JSON.stringify(preload)}` }
  const program = `const { open } = require('varve')
    ;(async () => {
      for (const options of [{}, { encryptionKey: '${key}' }, { encryptionKey: '${key}' }]) {
        await (await open({ temporary: true, ...options })).close()
        console.error('closed')
      }
    })()`
  const { stderr } = await runNode(['-e', program], { env })
  expect(stderr.match(/closed|lacks the AES/g)).toEqual(['closed', 'lacks the AES', 'closed', 'closed'])

  await using server = await start({ ...env, VARVE_STORAGE_ENCRYPTION_KEY: key })
  await expect.poll(() => server.output, patiently).toMatch(/"warn".*lacks the AES/)
  expect(server.output).not.toContain('EncryptionWarning')
})

test.runIf(skipUnless(...needsShell))('SIGHUP needs only the file of the password', async () => {
  const directory = scratch()
  const at = (name: string): string => join(directory, name)
  execFileSync('mkfifo', [at('key'), at('etcd')])
  for (const [name, text] of Object.entries({ password: 'first', bucket: key, id: 'id', secret: 'first' }))
    writeFileSync(at(name), text)
  const written = Promise.all([writeFile(at('key'), key), writeFile(at('etcd'), 'example')])
  await using server = await start({
    VARVE_STORAGE_ENCRYPTION_KEY_FILE: at('key'),
    VARVE_SHARDS_ETCD_USER: 'varve',
    VARVE_SHARDS_ETCD_PASSWORD_FILE: at('etcd'),
    VARVE_AUTH_PASSWORD_FILE: at('password'),
    VARVE_ARCHIVE_ENCRYPTION_KEY_FILE: at('bucket'),
    VARVE_ARCHIVE_ACCESS_KEY_ID_FILE: at('id'),
    VARVE_ARCHIVE_SECRET_ACCESS_KEY_FILE: at('secret')
  })
  await written
  for (const name of ['bucket', 'id']) rmSync(at(name))
  for (const name of ['password', 'secret']) writeFileSync(at(name), 'second')
  server.signal('SIGHUP')
  await expect.poll(() => server.output, patiently).toContain('the configuration was read again')
  expect(server.output).toContain('the change of archive.secret_access_key takes effect')
  expect(await talk(server.port, 'AUTH default second\nQUIT\n')).toBe('+OK\n+OK\n')
})
