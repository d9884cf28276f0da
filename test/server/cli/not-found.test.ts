// No command reports success about something that it has not found.
import { mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { expect, test, vi } from 'vitest'
import { open } from '../../../lib/index.ts'
import { scratch } from '../../support/directory.ts'
import { run } from './support/in-process.ts'

const containing = (text: string) => expect.stringContaining(text)

test.each([
  ['localhost:1', 'redis://localhost:1'],
  ['[::1]:1/3', 'redis://[::1]:1/3'],
  ['127.0.0.1', 'redis://127.0.0.1'],
  ['ada:sesame@localhost:1', 'redis://localhost:1']
])('the address %s is not taken for a path', async (address, url) => {
  for (const command of ['doctor', 'import']) {
    const ended = await run([command, address])
    expect(ended).toEqual({ code: 2, stdout: '', stderr: containing(url) })
    expect(ended.stderr).not.toContain('sesame')
  }
})

test('doctor says if it has found no database', async () => {
  const path = scratch()
  expect((await run(['doctor', join(path, 'typo')])).stdout).toMatch(/WARN .* does not exist/)
  expect((await run(['doctor', path])).stdout).toMatch(/WARN .* has no database/)
  await (await open(path)).close()
  expect(await run(['doctor', join(path, 'CURRENT')])).toMatchObject({ code: 1, stdout: containing('is no directory') })
  rmSync(join(path, 'CURRENT'))
  writeFileSync(join(path, '000009.sst'), '')
  expect(await run(['doctor', path])).toMatchObject({ code: 1, stdout: containing('varve repair') })
})

test('a backup directory without backups does not pass', async () => {
  const path = scratch()
  mkdirSync(join(path, 'backups'))
  expect(await run(['verify', path])).toMatchObject({ code: 1, stdout: '', stderr: containing('no backups') })
  expect((await run(['backups', path])).stderr).toContain('nothing that can be restored')
})

test('an export refuses a missing space, and to leave out one that has entries', async () => {
  const [path, file] = [scratch(), join(scratch(), 'out')]
  const db = await open(path)
  await db.space('users').put('a', '1')
  await db.space('void').put('a', '1')
  await db.space('void').del('a')
  await db.close()
  for (const format of ['jsonl', 'csv', 'rdb']) {
    const args = ['export', file, '--format', format, '--dir', path]
    expect(await run([...args, '--space', 'user'])).toMatchObject({ code: 1, stderr: containing('It has: users') })
    expect(await run(args)).toMatchObject({ code: 2, stderr: containing('have entries: users. ') })
    expect(await run([...args, '--db', '0'])).toMatchObject({ code: 0 })
  }
})

test('certs names a damaged certificate, and does not call an expired one valid', async () => {
  const path = scratch()
  await run(['certs', path, 'localhost', '--days', '1'])
  writeFileSync(join(path, 'cut.pem'), '-----BEGIN CERTIFICATE-----\nMIIB')
  const later = Date.now() + 3 * 86_400_000
  using _now = vi.spyOn(Date, 'now').mockReturnValue(later)
  const { stdout, stderr } = await run(['certs', path])
  expect(stdout).toMatch(/ca.pem: .* valid until .*\n.*cert.pem: for localhost, expired on /)
  expect(stderr).toMatch(/^.*cut.pem has a damaged certificate.*\n$/)
})

test('simulate says if it has run no seed', async () => {
  expect((await run(['simulate', '--seeds', '0'])).stderr).toContain('nothing was simulated')
})
