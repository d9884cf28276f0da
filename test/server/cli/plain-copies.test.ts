// Servers and members without a key beside encrypted copies, and encrypted ones beside plain copies.

import { rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { expect, test } from 'vitest'
import { backups, open, pruneBackups, restore, rewrite } from '../../../lib/index.ts'
import { keyOption } from '../../../lib/options/values.ts'
import { steadyPorts } from '../../../scripts/support/ports.mjs'
import { loadConfig } from '../../../server/base/config/load.ts'
import { refusePlainFolder } from '../../../server/cluster/shards/copies/plain-folders.ts'
import { logToLogger } from '../../../server/core/logging/log.ts'
import { keysAsNames } from '../../../server/start/listen.ts'
import { runServer, type Serving } from '../../../server/start/run.ts'
import { errorReply, startMockS3 } from '../../support/buckets/mock-s3.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'
import { findMarks } from '../../support/marks.ts'
import { opened, redisOf, served } from '../start/support.ts'
import { archiveKeys } from '../support/archive.ts'
import { callOnce } from '../support/decoding-client.ts'
import { run } from './support/in-process.ts'

const encryptionKey = '1a'.repeat(32)
const mark = 'a marked value'
const storage = { encryption_key: encryptionKey }
const refusal = /has encrypted copies.*varve encrypt.*varve decrypt/

const output = async (...args: (string | number | undefined)[]): Promise<string> => {
  const { stdout, stderr } = await run(args.map(String))
  return stdout + stderr
}

function fileOf(config: object): string {
  const file = join(scratch(), 'varve.yaml')
  writeFileSync(file, JSON.stringify(config))
  return file
}

/** Leaves a plain and then an encrypted base in the archive. */
async function encryptedLater(archive: { readonly url: string }): Promise<string> {
  const path = scratch()
  for (const key of [undefined, encryptionKey]) {
    if (key !== undefined) await rewrite(path, { newEncryptionKey: key })
    await using db = await open(path, { ...keyOption(key), archive })
    await db.put('lake', 'deep')
    await db.backupToArchive()
  }
  return path
}

/** A member in this process. Its cluster has the replication ports `ports`. */
async function member(id: number, ports: readonly number[], config: { storage: object; [section: string]: object }) {
  const text = JSON.stringify({
    node: { id: String(id) },
    server: { port: 0 },
    replication: { port: ports[id - 1] },
    peers: ports.map((port) => ({ host: '127.0.0.1', port })),
    ...config,
    storage: { data_dir: scratch(), compression: 'none', ...config.storage }
  })
  const effective = loadConfig({ file: { name: 'varve.yaml', text } })
  if (!effective.ok) throw new Error(effective.faults.join('\n'))
  let stop = (): void => {}
  const stopped = new Promise<void>((resolve) => (stop = resolve))
  const serving = await new Promise<Serving>((onServing, reject) => {
    const log = logToLogger('error', { info() {}, warn() {}, error() {} })
    const host = { effective, log, names: keysAsNames, onListening: () => stopped, onServing, onRejoin: () => {} }
    const ended = runServer(host).catch(reject)
    atEnd(async () => {
      stop()
      await ended
    })
  })
  return { port: serving.address?.port as number, database: serving.served.database, view: serving.served.node?.view }
}

test('a server without its key writes no copy, says so everywhere, and continues after a decryption', async () => {
  const [path, place, dir] = [scratch(), scratch(), scratch()]
  const url = pathToFileURL(place).href
  {
    await using db = await open(await encryptedLater({ url }), { encryptionKey })
    await db.backup(dir)
  }
  await restore(place, path, { backup: (await backups(place))[0]?.id as number, takeOverArchive: true })
  const lines: string[] = []
  const write = (line: string): void => void lines.push(line)
  const config = { archive: { url }, backup: { dir, every: '1s' }, storage: { compression: 'none' as const } }
  const logger = { info: write, warn: write, error: write }
  const start = () => served({ path, port: 0, config: { ...config, http: { port: 0 } }, logger })
  const doctor = () => output('doctor', '-f', fileOf({ ...config, storage: { data_dir: path } }))

  const server = await start()
  const http = async (name: string, init = {}) =>
    (await fetch(`http://127.0.0.1:${server.httpPort}/${name}`, init)).text()
  await redisOf(server).set('lake', mark)
  for (const args of [
    ['--port', server.port],
    ['--archive', '--port', server.port],
    [path, dir]
  ])
    expect(await output('backup', ...args)).toMatch(refusal)
  expect(await output('status', '--port', server.port)).toMatch(/^Archive: .*no key.*varve encrypt/m)
  expect(await http('metrics')).toMatch(/state="failing"\} 1$.*^varve_archive_lacks_key 1$/ms)
  const post = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' }
  expect(JSON.parse(await http('console/state', post)).archive).toMatchObject({ lacksKey: true })
  expect(lines.join('\n')).toMatch(/archive-lacks-key.*varve encrypt/)
  expect((await doctor()).match(/^BAD +encryption .*has encrypted copies/gm)).toHaveLength(2)
  await server.close()
  expect([...findMarks(place, [mark]), ...findMarks(dir, [mark])]).toEqual([])

  expect(await run(['decrypt', path])).toMatchObject({ code: 0, stderr: expect.stringContaining('plain copies') })
  expect(await doctor()).not.toMatch(/^\w+ +encryption/m)
  const [other, again] = [scratch(), await start()]
  {
    await using db = await open(scratch(), { encryptionKey })
    await db.backup(other)
  }
  for (const args of [
    ['--port', again.port],
    ['--archive', '--port', again.port],
    [path, other]
  ])
    expect(await run(['backup', ...args.map(String)])).toMatchObject({ code: 0 })
  expect(await redisOf(again).info()).toMatch(/archive_state:ok.*archive_lacks_key:0/s)
})

test('a member without its key serves and is shown, and the next leader uploads its writes', async () => {
  const [place, ports] = [scratch(), await steadyPorts(3)]
  const archive = { url: pathToFileURL(place).href }
  const start = (id: number, hasKey: boolean) => member(id, ports, { archive, storage: hasKey ? storage : {} })
  const members = await Promise.all([start(1, true), start(2, true), start(3, false)])
  const [first, , plain] = members
  type Member = typeof first
  const at = async <Result>(leader: Member, work: () => Promise<Result>): Promise<Result> => {
    let result: Result | undefined
    const attempt = async (): Promise<void> => {
      for (const { view } of members.filter((one) => one !== leader))
        await view?.transferLeadership(leader.view?.ownId).catch(() => {})
      result = await work()
    }
    await expect.poll(() => attempt().then(() => true)).toBe(true)
    return result as Result
  }
  await at(first, () => first.database.backupToArchive())
  await expect
    .poll(() => output('cluster', 'status', '--port', first.port))
    .toMatch(/^1 .* encrypted.*^mixed encryption: plain data on 3;/ms)
  expect(await output('cluster', 'status', '--port', first.port)).toMatch(/^3 .* plain/m)

  await at(plain, async () => {
    expect(await callOnce(plain, 'SET', 'lake', mark)).toBe('OK')
    await expect(plain.database.flushArchive()).rejects.toThrow(refusal)
  })
  await at(first, () => first.database.flushArchive())
  expect(plain.database.stats().archive).toMatchObject({ lacksKey: true })
  expect(findMarks(place, [mark])).toEqual([])
  const restored = scratch()
  await restore(place, restored, { storageKey: encryptionKey })
  await using db = await open(restored, { encryptionKey, readOnly: true })
  expect(await db.get('lake')).toBe(mark)
})

test('a new shard without its key begins no folder beside encrypted ones', async () => {
  const [place, dir] = [scratch(), scratch()]
  for (const root of [place, dir]) {
    await using db = await open(scratch(), { encryptionKey })
    await db.backup(join(root, `shards-${'c'.repeat(12)}`, `a-${'a'.repeat(12)}`))
  }
  const [own = 0, etcd] = await steadyPorts(2)
  const { port, database } = await member(1, [own], {
    storage: {},
    archive: { url: pathToFileURL(place).href },
    backup: { dir },
    shards: { etcd_endpoints: [`http://127.0.0.1:${etcd}`] }
  })
  await expect.poll(() => database.stats().archive).toMatchObject({ state: 'failing', lacksKey: true })
  await expect(callOnce({ port }, 'SAVE')).rejects.toThrow(refusal)
  for (const root of [place, dir]) rmSync(join(root, `shards-${'c'.repeat(12)}`), { recursive: true })
  await database.flushArchive()
  expect(await callOnce({ port }, 'SAVE')).toBe('OK')
})

test('the newest copy decides on a new folder, and not those that earlier shards have left', async () => {
  const [place, path] = [scratch(), scratch()]
  const folder = (set: string, shard: string) => join(place, `shards-${set.repeat(12)}`, `s-${shard.repeat(12)}`)
  let nowMs = Date.now()
  const backUp = async (dest: string, key?: string): Promise<void> => {
    nowMs += 60_000
    await using db = await open(scratch(), { ...(key && { encryptionKey: key }), clock: () => nowMs })
    await db.backup(dest)
  }
  const check = (dest: string) => refusePlainFolder(path, place, dest, {})
  const [added, restored] = [folder('c', 'd'), folder('e', 'd')]
  await refusePlainFolder(path, join(place, 'missing'), join(place, 'missing', 'empty-1'), {})
  await backUp(place, encryptionKey)
  await backUp(folder('c', 'a'), encryptionKey)
  await backUp(folder('c', 'b'))
  for (const dest of [added, restored]) await check(dest)
  await backUp(folder('c', 'c'), encryptionKey)
  for (const dest of [added, restored]) await expect(check(dest)).rejects.toThrow(refusal)
})

test('the status, the doctor and the list show the plain copies of an archive until they are pruned', async () => {
  const place = scratch()
  const archive = { url: pathToFileURL(place).href }
  const path = await encryptedLater(archive)
  expect(await output('backups', archive.url)).toMatch(/ plain$.* encrypted$/ms)
  for (const args of [[archive.url], ['-f', fileOf({ archive, storage: { ...storage, data_dir: path } })]])
    expect(await output('doctor', ...args)).toMatch(/^WARN +encryption .* has copies in plain text/m)
  const { port } = await served({ path, port: 0, config: { storage, archive } })
  expect(await output('status', '--port', port)).toContain(`Encryption: all files except ${archive.url}\n`)
  await pruneBackups(place, { keep: 1 })
  await expect.poll(() => output('status', '--port', port)).toContain('Encryption: all files\n')
})

test('the status does not list the bucket of a program with the settings of the server', async () => {
  const s3 = await startMockS3()
  atEnd(() => s3.close())
  const url = `${s3.url}/orders`
  const db = await opened({ encryptionKey, archive: { url, ...s3.options } })
  const { port } = await served({ db, port: 0 })
  expect(await output('status', '--port', port)).toContain(`Encryption: all files except ${url} (not checked)\n`)
})

test('the status names a bucket that it cannot read, and then its plain backups', async () => {
  const s3 = await startMockS3()
  atEnd(() => s3.close())
  const { url: dir, encryption_key: _, restore_if_missing: __, ...archive } = archiveKeys(s3)
  {
    await using db = await open(scratch())
    await db.backup(dir, s3.options)
  }
  s3.fault = errorReply(403, 'AccessDenied')
  const { port } = await served({ temporary: true, port: 0, config: { storage, archive, backup: { dir } } })
  expect(await output('status', '--port', port)).toContain(`Encryption: all files except ${dir} (not checked)\n`)
  s3.fault = undefined
  expect(await run(['backup', '--port', String(port)])).toMatchObject({ code: 0 })
  await expect.poll(() => output('status', '--port', port)).toContain(`Encryption: all files except ${dir}\n`)
})
