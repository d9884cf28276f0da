// The command line and the server with encrypted data directories.
import { randomUUID } from 'node:crypto'
import { cpSync, existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import type { Command } from 'commander'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import type { Member } from '../../../lib/member/member.ts'
import { createProgram } from '../../../server/cli/program.ts'
import { serve } from '../../../server/start/index.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { filesBelow, findMarks } from '../../support/marks.ts'
import { Site } from '../cluster/support/site.ts'
import { redisOf, served } from '../start/support.ts'
import { archiveKeys } from '../support/archive.ts'
import { run } from './support/in-process.ts'

const [first, second] = ['1a'.repeat(32), '2b'.repeat(32)]
const mark = 'a marked value'

function fileOf(content: string): string {
  const path = join(scratch(), 'file')
  writeFileSync(path, `${content}\n`)
  return path
}

const withKey = (key: string): string[] => ['--storage-key-file', fileOf(key)]
const newKey = (key: string): string[] => ['--new-key-file', fileOf(key)]
const refusal = (words: string | RegExp, code = 2) => ({ code, stderr: expect.stringMatching(words) })
const contentsOf = (dir: string) => filesBelow(dir).map((path) => [path, readFileSync(path, 'latin1')])

async function succeeds(args: readonly string[], env: Record<string, string> = {}) {
  const ended = await run(args, { env })
  expect(ended.code, `${args.join(' ')}: ${ended.stderr}${ended.stdout}`).toBe(0)
  return ended
}

async function directoryWith(encryptionKey: string | undefined): Promise<string> {
  await using db = await open(scratch(), { ...(encryptionKey && { encryptionKey }), compression: 'none' })
  await db.put('lake', mark)
  await db.flush()
  await db.put('later', mark)
  return db.path
}

async function valueAt(dir: string, encryptionKey: string | undefined): Promise<string | undefined> {
  await using db = await open(dir, { encryptionKey, readOnly: true })
  return await db.get('lake')
}

test('each command with a data directory has the flag for its key', async () => {
  const all = (command: Command): Command[] => [command, ...command.commands.flatMap(all)]
  const withDirectory = all(await createProgram()).filter((one) => /data directory/.test(one.helpInformation()))
  const without = withDirectory.filter(({ options }) => !options.some(({ long }) => long === '--storage-key-file'))
  expect(withDirectory.length).toBeGreaterThan(20)
  expect(without.filter(({ commands }) => commands.length === 0).map((one) => one.name())).toEqual([])
})

test('the commands work with the key, and change nothing with a wrong or missing one', async () => {
  const [dir, out] = [await directoryWith(first), scratch()]
  const lines = [
    ...['wal', 'manifest', 'table', 'levels'].map((subject) => ['inspect', subject, dir]),
    ['verify', dir],
    ['repair', dir],
    ['compact', dir],
    ['backup', dir, join(out, 'backups')],
    ['checkpoint', dir, join(out, 'checkpoint')],
    ['import', fileOf(JSON.stringify({ key: 'imported', value: mark })), '--format', 'jsonl', '--dir', dir],
    ['index', 'list', '--dir', dir],
    ['export', '-', '--dir', dir]
  ]
  const before = contentsOf(dir)
  for (const line of [...lines, ['console', dir], ['shards', 'detach', dir], ['decrypt', dir]]) {
    expect(await run(line), line[0]).toMatchObject(refusal('is encrypted. Give its key with --storage-key-file'))
    expect(await run([...line, ...withKey(second)]), line[0]).toMatchObject(refusal('another key.*--storage-key-file'))
  }
  expect(contentsOf(dir)).toEqual(before)
  for (const line of lines) await succeeds([...line, ...withKey(first)])
  expect([...findMarks(dir, [mark]), ...findMarks(out, [mark])]).toEqual([])
  expect(await succeeds(['export', '-', '--dir', dir], { VARVE_STORAGE_ENCRYPTION_KEY: first })).toMatchObject({
    stdout: expect.stringContaining('imported'),
    stderr: expect.stringContaining('the export is not')
  })
  await succeeds(['verify', dir], { VARVE_STORAGE_ENCRYPTION_KEY_FILE: fileOf(first) })
  await succeeds(['verify', dir, '-f', fileOf(`storage: { encryption_key_file: ${JSON.stringify(fileOf(first))} }`)])
  expect(await run(['verify', dir, ...withKey('short')])).toMatchObject(refusal('--storage-key-file: .* 32 random'))
  expect((await run(['doctor', dir])).stdout).toMatch(/^BAD +encryption .*--storage-key-file/m)
  expect((await run(['doctor', dir, ...withKey(first)])).stdout).toMatch(/^ok +encryption /m)
})

test('a key that is given in place of its file is not shown', async () => {
  const dir = scratch()
  for (const key of [first, Buffer.from(first, 'hex').toString('base64')]) {
    for (const ended of [
      await run(['verify', dir, '--storage-key-file', key]),
      await run(['encrypt', dir, '--new-key-file', key]),
      await run(['verify', dir], { env: { VARVE_STORAGE_ENCRYPTION_KEY_FILE: key } })
    ]) {
      expect(ended).toMatchObject(refusal('not the key itself'))
      expect(ended.stderr).not.toContain(key)
    }
    const env = { VARVE_STORAGE_ENCRYPTION_KEY_FILE: key, VARVE_ARCHIVE_ENCRYPTION_KEY_FILE: key }
    const { stdout } = await succeeds(['config', 'print'], env)
    expect(stdout.match(/encryption_key_file: "\*\*\*"/g)).toHaveLength(2)
  }
})

test('varve config shows no key, and does not take it for a file', async () => {
  const file = fileOf(`storage: { encryption_key: ${first}, data_dir: ${JSON.stringify(scratch())} }`)
  expect(JSON.parse((await succeeds(['config', 'check', file, '--json'])).stdout).notes).toEqual([])
  for (const flags of [[], ['--json']]) {
    const { stdout } = await succeeds(['config', 'print', '-f', file, ...flags])
    expect(stdout).toContain('encryption_key')
    expect(stdout).not.toContain(first)
  }
})

test('encrypt, rekey and decrypt keep the data, remove temporary files and name what stays', async () => {
  const dir = await directoryWith(undefined)
  const requested = ['', 'pin-'].map((prefix) => `requests/${prefix}${randomUUID()}`)
  for (const folder of ['lost/1', 'expiries', 'varve-copy-1', ...requested])
    cpSync(await directoryWith(undefined), join(dir, folder), { recursive: true })
  mkdirSync(join(dir, 'incoming'))
  for (const name of ['0a.sst', 'notes.txt']) writeFileSync(join(dir, 'incoming', name), name === '0a.sst' ? mark : '')
  expect(await run(['encrypt', dir])).toMatchObject(refusal('--new-key-file'))
  expect(await run(['verify', dir, ...withKey(first)])).toMatchObject(refusal('not encrypted.*"varve encrypt"'))

  const { stderr } = await succeeds(['encrypt', dir], {
    VARVE_NEW_STORAGE_KEY: first,
    VARVE_STORAGE_ENCRYPTION_KEY: first
  })
  expect(stderr).toMatch(/lost.1 has files in plain text/)
  expect(findMarks(dir, [mark]).filter((found) => !found.startsWith('lost/'))).toEqual([])
  expect(readdirSync(join(dir, 'incoming'))).toEqual(['notes.txt'])

  const rekey = ['rekey', dir, ...withKey(first), ...newKey(second), '--json']
  expect(JSON.parse((await succeeds(rekey)).stdout)).toMatchObject({ leftovers: [{ isPlain: true }] })
  await succeeds(rekey)
  expect(await valueAt(dir, second)).toBe(mark)
  await succeeds(['encrypt', dir, ...withKey(second), ...newKey(first)])
  expect(await valueAt(dir, first)).toBe(mark)
  await succeeds(['decrypt', dir, ...withKey(first)])
  expect(await valueAt(dir, undefined)).toBe(mark)
})

test('a restore names the wrong one of both keys, takes several, and needs a flag for plain backups', async () => {
  const [url, bucketKey] = [pathToFileURL(scratch()).href, ['--encryption-key-file', fileOf(second)]]
  await succeeds(['backup', await directoryWith(first), url, ...withKey(first), ...bucketKey])
  const restore = (...flags: string[]) => run(['restore', url, scratch(), ...flags])
  expect(await restore(...withKey(first))).toMatchObject(refusal('--encryption-key-file'))
  expect(await restore(...bucketKey, ...withKey(second))).toMatchObject(refusal('had then with --storage-key-file'))
  const target = scratch()
  await succeeds(['restore', url, target, ...bucketKey, ...withKey(second), ...withKey(first)])
  expect(await valueAt(target, second)).toBe(mark)
  await succeeds(['verify', url, '--restore', ...bucketKey, ...withKey(first)])

  const [plain, encrypted] = [scratch(), scratch()]
  await succeeds(['backup', await directoryWith(undefined), plain])
  expect(await run(['restore', plain, encrypted, ...withKey(first)])).toMatchObject(refusal('--allow-plain'))
  await succeeds(['restore', plain, encrypted, ...withKey(first), '--allow-plain'])
  expect(await valueAt(encrypted, first)).toBe(mark)
})

test('a server needs its key, and reports plain folders until they are gone', async () => {
  const path = await directoryWith(undefined)
  await succeeds(['backup', path, join(path, 'backup')])
  cpSync(await directoryWith(undefined), join(path, 'lost', '1'), { recursive: true })
  await succeeds(['encrypt', path, ...newKey(first)])
  await expect(serve({ path })).rejects.toThrow('Give its key with storage.encryption_key_file.')
  await expect(serve({ path, config: { storage: { encryption_key_file: fileOf('short') } } })).rejects.toThrow(
    '32 bytes'
  )

  const config = { storage: { encryption_key_file: fileOf(first) }, backup: { keep: 1 }, http: { port: 0 } }
  const server = await served({ path, port: 0, config })
  const at = ['--port', String(server.port)]
  const metrics = async () => (await fetch(`http://127.0.0.1:${server.httpPort}/metrics`)).text()
  const state = async () => JSON.parse((await succeeds(['status', '--json', ...at])).stdout).encryption
  const plainPaths = [join(path, 'lost', '1'), join(path, 'backup')]
  expect(await state()).toEqual({ areAllFilesEncrypted: false, plainPaths, archiveNeedsOtherKey: false })
  expect(await metrics()).toMatch(/^varve_storage_encrypted 1$[\s\S]*^varve_storage_all_files_encrypted 0$/m)
  rmSync(join(path, 'lost'), { recursive: true })
  await succeeds(['backup', ...at])
  await expect.poll(state).toMatchObject({ areAllFilesEncrypted: true })
  expect(await metrics()).toMatch(/^varve_storage_all_files_encrypted 1$/m)
  expect(findMarks(path, [mark])).toEqual([])
  expect(JSON.stringify(await redisOf(server).config('GET', '*'))).not.toContain(first)
  expect((await succeeds(['export', '-', ...at])).stderr).toContain('the export is not')
})

test('a server restores its encrypted archive into an empty directory', { tags: 'long' }, async () => {
  const bucket = scratch()
  const config = {
    storage: { encryption_key: first },
    archive: { url: pathToFileURL(bucket).href, restore_if_missing: true }
  }
  const lost = await served({ temporary: true, config })
  await redisOf(lost).set('lake', mark)
  await lost.close()
  expect(await redisOf(await served({ temporary: true, config })).get('lake')).toBe(mark)
  expect(findMarks(bucket, [mark])).toEqual([])
})

test('the status says that the archive needs the old key until a new base exists', { tags: 'long' }, async () => {
  const s3 = await startMockS3()
  atEnd(() => s3.close())
  const [path, archive] = [scratch(), archiveKeys(s3)]
  const start = (encryption_key: string, at = path) =>
    served({ path: at, port: 0, config: { storage: { encryption_key }, archive } })
  const before = await start(first)
  await redisOf(before).set('lake', mark)
  await succeeds(['backup', '--archive', '--port', String(before.port)])
  await before.close()
  await succeeds(['rekey', path, ...withKey(first), ...newKey(second)])
  s3.fault = ({ method, key }) => (method === 'PUT' && key.endsWith('.catalogue') ? 503 : undefined)
  const after = await start(second)
  const at = ['--port', String(after.port)]
  const status = async () => (await succeeds(['status', ...at])).stdout
  await expect.poll(status, { timeout: 60_000 }).toMatch(/^Encryption: all files. Until its next base backup/m)
  s3.fault = undefined
  await succeeds(['backup', '--archive', ...at])
  await expect.poll(status, { timeout: 60_000 }).toMatch(/^Encryption: all files$/m)
  await after.close()
  expect(await redisOf(await start(second, scratch())).get('lake')).toBe(mark)
})

test('a member replaces its damaged tables with those of a leader with another key', { tags: 'long' }, async () => {
  const site = await Site.empty()
  const opened = new Map<number, Member>()
  const start = (n: number) =>
    site.start(n, {
      engine: { encryptionKey: n === 3 ? second : first, compression: 'none' },
      onOpen: (member) => opened.set(n, member)
    })
  await Promise.all([1, 2, 3].map(start))
  const keys = Array.from({ length: 40 }, (_, i) => `lake ${i}`)
  const value = mark.repeat(100)
  for (const key of keys) await site.put(key, value)
  await site.get(3, 'lake 39')
  await opened.get(3)?.flush()
  await site.stop(3)
  const [table = ''] = filesBelow(site.directory(3)).filter((path) => path.endsWith('.sst'))
  const bytes = readFileSync(table)
  bytes.writeUInt8(bytes.readUInt8(bytes.length >>> 1) ^ 1, bytes.length >>> 1)
  writeFileSync(table, bytes)
  await start(3)
  for (const key of keys) expect(await site.get(3, key)).toBe(value)
  await site.until(() => !site.node(3).store.isDamaged)
  await site.stop(1, 2, 3)
  expect(existsSync(join(site.directory(3), 'former'))).toBe(false)
  await succeeds(['verify', site.directory(3), ...withKey(second)])
  expect(findMarks(site.root, [mark])).toEqual([])
})

test('members change their keys one at a time, and are recovered with them', { tags: 'long' }, async () => {
  const site = await Site.empty()
  const start = (n: number, encryptionKey?: string) =>
    site.start(n, { engine: { ...(encryptionKey && { encryptionKey }), compression: 'none' } })
  await Promise.all([start(1, first), start(2, second), start(3)])
  await site.put('lake', mark)
  for (const n of [1, 2, 3]) expect(await site.get(n, 'lake')).toBe(mark)

  await site.stop(3)
  await succeeds(['encrypt', site.directory(3), ...newKey(first)])
  const before = contentsOf(site.directory(3))
  for (const wrong of [undefined, second])
    await expect(start(3, wrong)).rejects.toMatchObject({ code: 'VARVE_ENCRYPTION_KEY' })
  expect(contentsOf(site.directory(3))).toEqual(before)
  await start(3, first)
  await site.put('later', mark)
  expect(await site.get(3, 'later')).toBe(mark)

  await site.stop(1, 2, 3)
  expect(existsSync(join(site.directory(3), 'former'))).toBe(false)
  await succeeds(['checkpoint', site.directory(3), site.directory('copy'), ...withKey(first)])
  expect(await valueAt(site.directory('copy'), first)).toBe(mark)
  await succeeds(['cluster', 'recover', site.directory(3), site.directory(2), ...withKey(second), ...withKey(first)])
  await succeeds(['rekey', site.directory(3), ...withKey(first), ...newKey(second)])
  await start(3, second)
  expect(await site.get(3, 'later')).toBe(mark)
  await site.stop(3)
  expect(findMarks(site.root, [mark])).toEqual([])
})

test('an encrypted member that has lost its log joins again', { tags: 'long' }, async () => {
  const site = await Site.empty()
  const start = (n: number) => site.start(n, { engine: { encryptionKey: first, compression: 'none' } })
  await Promise.all([1, 2, 3].map(start))
  await site.put('lake', mark)
  await site.get(3, 'lake')
  await site.stop(3)
  for (const path of filesBelow(site.directory(3))) if (path.endsWith('.wal')) rmSync(path)
  await start(3)
  await site.voters(1, 2, 3)
  expect(await site.get(3, 'lake')).toBe(mark)
  await site.stop(1, 2, 3)
  expect(existsSync(join(site.directory(3), 'former'))).toBe(true)
  expect(findMarks(site.root, [mark])).toEqual([])
})
