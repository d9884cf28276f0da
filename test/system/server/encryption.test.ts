// Writes marks through a server and through imports, kills the processes, and searches their files and TMPDIR.

import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs'
import { type AddressInfo, createServer } from 'node:net'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { ClassicLevel } from 'classic-level'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { directoryOf, logOf, partsOf, rdbOf, records } from '../../server/cli/support/aof.ts'
import { run } from '../../server/cli/support/in-process.ts'
import { redisOf, served } from '../../server/start/support.ts'
import { callOf } from '../../server/support/decoding-client.ts'
import { scratch } from '../../support/directory.ts'
import { noiseBytes } from '../../support/layouts.ts'
import { filesBelow, findMarks, marksIn } from '../../support/marks.ts'
import { program, startServerProcess, tracked, varve } from '../../support/varve.ts'

const [key, value, index, user] = ['marked-key', 'marked-value', 'marked_index', 'marked-user']
const marks = [key, value, index, user]
const encryptionKey = '1a'.repeat(32)

async function marksOfServer(keyEnv: Record<string, string>): Promise<string[]> {
  const root = scratch()
  const archive = { VARVE_ARCHIVE_URL: pathToFileURL(join(root, 'archive')).href }
  const env = { ...keyEnv, ...archive, TMPDIR: root, VARVE_STORAGE_COMPRESSION: 'none' }
  const server = await startServerProcess(['--port', '0', '--data-dir', join(root, 'data')], env)
  const call = await callOf(server.port)
  const write = async (...words: string[]) => expect(String(await call(...words))).not.toMatch(/^-/)
  await write('FT.CREATE', index, 'SCHEMA', 'field', 'TAG')
  await write('HSET', `${key}:hash`, 'field', value)
  await write('SET', `${key}:large`, value.repeat(1_000), 'EX', '1000')
  await write('ACL', 'SETUSER', 'default', 'on', '>other password', '~*', '&*', '+@all')
  await write('AUTH', 'other password')
  await write('ACL', 'SETUSER', user, 'on', '>a password')
  const client = { VARVE_PASSWORD: 'other password' }
  const at = ['--port', String(server.port), '--user', 'default']
  for (const args of [at, ['--archive', ...at], [join(root, 'data'), join(root, 'copies')]]) {
    const { code, stderr } = await run(['backup', ...args], { env: { ...keyEnv, ...client } })
    expect(code, stderr).toBe(0)
  }
  await write('SET', `${key}:last`, value)
  await server.end('SIGKILL')
  expect(marksIn(Buffer.from(server.output), [key, value, encryptionKey])).toEqual([])
  await using db = await open(join(root, 'data'), {
    readOnly: true,
    encryptionKey: keyEnv['VARVE_STORAGE_ENCRYPTION_KEY']
  })
  const [, stored] = (await db.system.iterator().all()).find(([name]) => name.includes(user)) ?? []
  const [hash = ''] = JSON.stringify(stored).match(/[\w+/-]{43}/) ?? []
  return findMarks(root, [...marks, hash]).map((found) => found.replace(hash, 'its hash'))
}

test('an encrypted server leaves no mark', async () => {
  expect(await marksOfServer({ VARVE_STORAGE_ENCRYPTION_KEY: encryptionKey })).toEqual([])
})

test('a plain server leaves each mark, and some in each place', { tags: 'long' }, async () => {
  const found = (await marksOfServer({})).join('\n')
  for (const part of [...marks, 'its hash', '.wal', '.sst', 'data/backup/', 'archive/', 'copies/'])
    expect(found).toContain(part)
})

/** Kills the import when it has read its source and asks its target. Returns its TMPDIR. */
async function killedImport(args: readonly string[], input?: Buffer): Promise<string> {
  const temporary = scratch()
  await using target = createServer((socket) => socket.on('error', () => {}).resume()).listen(0, '127.0.0.1')
  await once(target, 'listening')
  const port = String((target.address() as AddressInfo).port)
  const env = { ...process.env, TMPDIR: temporary, TEMP: temporary }
  const child = tracked(spawn(process.execPath, [program, 'import', ...args, '--port', port], { env }))
  child.stdin.end(input)
  const exited = once(child, 'exit')
  await Promise.race([once(target, 'connection'), exited])
  child.kill('SIGKILL')
  expect(await exited).toEqual([null, 'SIGKILL'])
  return temporary
}

test.each([
  ['an RDB file from a pipe', () => killedImport(['-', '--format', 'rdb'], rdbOf(records.string(key, value)))],
  ['an append-only file', () => killedImport([directoryOf(partsOf(rdbOf(), logOf(`SET ${key} ${value}`)))])]
])('the temporary files of an import of %s have no mark', async (_, killed) => {
  const temporary = await killed()
  expect(filesBelow(temporary).some((path) => statSync(path).size > 0)).toBe(true)
  expect(findMarks(temporary, marks)).toEqual([])
})

test('without the addon, a download is imported into a server, and is said to be plain', async () => {
  const server = await served({ temporary: true, port: 0 })
  const args = ['import', '-', '--format', 'rdb', '--port', String(server.port)]
  const env = { VARVE_NATIVE_BINDING: join(scratch(), 'none.node') }
  const ended = await varve(args, { env, input: rdbOf(records.string(key, value)) })
  expect(ended).toMatchObject({ code: 0, stderr: expect.stringContaining('are not encrypted') })
  expect(await redisOf(server).get(key)).toBe(value)
})

test('varve console shows an encrypted directory', { tags: 'long' }, async () => {
  await using db = await open(scratch(), { encryptionKey })
  await db.put(key, value)
  const env = { ...process.env, VARVE_STORAGE_ENCRYPTION_KEY: encryptionKey }
  const child = tracked(spawn(process.execPath, [program, 'console', db.path, '--json'], { env }))
  const { url } = JSON.parse(String(await once(child.stdout, 'data')))
  const call = async (name: string, fields: object): Promise<string> => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(fields) }
    return (await fetch(`${url}console/${name}`, init)).text()
  }
  const shown = await call('value', { space: '0', key: Buffer.from(key).toString('base64') })
  expect(JSON.parse(shown)).toMatchObject({ bytes: Buffer.from(value).toString('base64') })
  expect(await call('state', {})).not.toContain(encryptionKey)
  child.kill()
  await once(child, 'exit')
})

test('with a key, the copy of LevelDB lies beside its source', { tags: 'long' }, async () => {
  const [parent, keyFile] = [scratch(), join(scratch(), 'key')]
  writeFileSync(keyFile, encryptionKey)
  const level = new ClassicLevel(join(parent, 'old'))
  await level.put(key, value)
  await level.close()
  expect(readdirSync(await killedImport(['--from', 'level', level.location, '--storage-key-file', keyFile]))).toEqual(
    []
  )
  expect(readdirSync(parent)).toHaveLength(2)
})

test('a download is imported that is large enough for a second thread', { tags: 'long' }, async () => {
  const [source, dump, target] = [scratch(), join(scratch(), 'dump.rdb'), scratch()]
  const lines = Array.from({ length: 40 }, (_, i) =>
    JSON.stringify({ key: `k${i}`, value: Buffer.from(noiseBytes(i, 2 ** 19)).toString('hex') })
  )
  await run(['import', '-', '--format', 'jsonl', '--dir', source], { input: lines.join('\n') })
  await run(['export', dump, '--dir', source])
  expect(statSync(dump).size).toBeGreaterThan(2 ** 25)
  const { stdout } = await run(['import', '-', '--format', 'rdb', '--dir', target, '--json'], {
    input: readFileSync(dump)
  })
  expect(JSON.parse(stdout)).toMatchObject({ entries: 40 })
})
