// Tests the backups of a running server: on request, on a schedule, and through its data directory.
import {
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  utimesSync,
  writeFileSync
} from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { afterEach, beforeEach, describe, expect, test, vi } from 'vitest'
import { Database } from '../../../../lib/database/database.ts'
import { backups, open, restore } from '../../../../lib/index.ts'
import { becomeMember, openMember } from '../../../../lib/member/member.ts'
import { type BackupSource, Backups, type BackupsOptions } from '../../../../server/core/backup/backups.ts'
import { answerRequests } from '../../../../server/core/backup/copy-requests.ts'
import { Wire } from '../../../../server/tooling/connection/wire.ts'
import { newMember } from '../../../lib/support/members.ts'
import { run } from '../../cli/support/in-process.ts'
import { type LocalServer, startServer } from '../../cli/support/local-server.ts'

const patiently = { timeout: 30_000, interval: 10 }
let server: LocalServer
let wire: Wire
let source: BackupSource
let closers: (() => Promise<void>)[]

beforeEach(async () => {
  server = await startServer()
  wire = await Wire.connect({ host: '127.0.0.1', port: server.port })
  source = { database: server.store.database, catchUp: async () => {} }
  closers = []
  await wire.call('MSET', 'a', '0', 'z', '0')
})

afterEach(async () => {
  vi.useRealTimers()
  for (const close of closers) await close()
  await wire.close()
  await server[Symbol.asyncDispose]()
})

const at = (name: string): string => join(server.directory, name)
const varve = (...args: string[]) => run(args, { env: { XDG_CONFIG_HOME: server.directory } })
const backUp = (...args: string[]) => varve('backup', '--port', String(server.port), ...args)

async function restoredValues(dest: string): Promise<number[]> {
  await restore(dest, at('restored'))
  await using db = await open(at('restored'))
  return (await db.getMany(['a', 'z'])).map(Number)
}

async function openBackups(options: Partial<BackupsOptions> = {}): Promise<Backups> {
  const opened = await Backups.open({ source, dir: at('own'), keep: 5, ...options })
  closers.push(() => opened.close())
  return opened
}

test('a clone and its original keep the backups of each other and warn, until one has been silent for a week', async () => {
  await (await open(at('original'))).close()
  cpSync(at('original'), at('clone'), { recursive: true })
  const warned: string[] = []
  const serve = async (name: string, keep: number) => {
    const database = await open(at(name))
    closers.push(() => database.close())
    return openBackups({ source: { ...source, database }, keep, onWarning: () => warned.push(name) })
  }
  const [original, clone] = [await serve('original', 2), await serve('clone', 1)]
  const ids = async () => (await backups(at('own'))).map(({ id }) => id)
  for (const one of [original, original, clone, clone, original]) await one.start().ended
  expect([await ids(), warned]).toEqual([
    [2, 4, 5],
    ['clone', 'original']
  ])
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 8 * 86_400_000 })
  await original.start().ended
  expect(await ids()).toEqual([5, 6])
})

test('a server on an empty volume keeps the backups of the lost data, reports them, and has none of its own', async () => {
  await (await openBackups()).start().ended
  await using database = await open(at('empty'))
  const onWarning = vi.fn()
  const empty = await openBackups({ source: { ...source, database }, keep: 1, onWarning })
  expect([empty.status.newestMs, onWarning.mock.calls]).toEqual([undefined, [[expect.stringContaining('--remove 1')]]])
  for (let i = 0; i < 3; i++) await empty.start().ended
  expect((await backups(at('own'))).map(({ id }) => id)).toEqual([1, 4])
  for (const words of [
    ['restore', at('own'), at('restored')],
    ['verify', at('own'), '--restore']
  ])
    expect(await varve(...words)).toMatchObject({ code: 2, stderr: expect.stringContaining('several databases') })
  expect((await varve('backups', at('own'))).stdout).toMatch(/^1 .* database \S+\n4 .* database \S+\n$/)
  expect((await varve('backups', at('own'), '--remove', '4-3')).code).toBe(2)
  expect((await varve('backups', at('own'), '--remove', '4')).stdout).toContain('removed 1 backup,')
  expect(await restoredValues(at('own'))).toEqual([0, 0])
})

test('--keep of one database leaves all backups of another', async () => {
  const own = await openBackups()
  for (let i = 0; i < 2; i++) await own.start().ended
  await (await open(at('other'))).close()
  for (let i = 0; i < 2; i++) await varve('backup', at('other'), at('own'), '--keep', '1')
  expect((await backups(at('own'))).map(({ id }) => id)).toEqual([1, 2, 4])
})

test('the members of a cluster are one database, and another cluster is not', async () => {
  for (const [memberId, clusterId] of ['lost', 'lakes', 'lakes', 'lakes'].entries()) {
    await becomeMember(at(`member-${memberId}`), { ...newMember, clusterId, memberId: memberId + 1 })
    const member = await openMember(at(`member-${memberId}`))
    closers.push(() => member.close())
    const own = await openBackups({ source: { ...source, database: member.database }, keep: 2 })
    expect(own.status.newestMs !== undefined).toBe(memberId > 1)
    await own.start().ended
  }
  expect((await backups(at('own'))).map(({ id }) => id)).toEqual([1, 3, 4])
})

// A new path changes the location of a database as a new host name does.
describe('at a new location', () => {
  async function backUpAt(name: string, keep = 2): Promise<{ ids: number[]; warnings: number }> {
    await using database = await open(at(name))
    const onWarning = vi.fn()
    const opened = await openBackups({ source: { ...source, database }, keep, onWarning })
    expect((await opened.start().ended).error).toBeUndefined()
    return { ids: (await backups(at('own'))).map(({ id }) => id), warnings: onWarning.mock.calls.length }
  }

  beforeEach(async () => {
    await backUpAt('a')
    renameSync(at('a'), at('b'))
  })

  test('the same volume prunes its earlier backups without a warning', async () => {
    expect(await backUpAt('b')).toEqual({ ids: [1, 2], warnings: 0 })
    renameSync(at('b'), at('c'))
    expect(await backUpAt('c')).toEqual({ ids: [2, 3], warnings: 0 })
    expect(await backUpAt('c', 1)).toEqual({ ids: [4], warnings: 0 })
  })

  test('a copy of the files keeps the backups from before it was made', async () => {
    cpSync(at('b'), at('clone'), { recursive: true })
    expect(await backUpAt('clone', 1)).toEqual({ ids: [1, 2], warnings: 1 })
  })

  test('a disk snapshot keeps all backups of an original that has made another', async () => {
    const noted = readFileSync(at('b/own-backups'))
    await backUpAt('b')
    renameSync(at('b'), at('clone'))
    writeFileSync(at('clone/own-backups'), noted)
    expect(await backUpAt('clone', 1)).toEqual({ ids: [1, 2, 3], warnings: 1 })
    expect((await backUpAt('clone', 1)).ids).toEqual([1, 2, 4])
  })
})

describe('on request', () => {
  test('a backup shows one moment and has every write that was acknowledged before it', async () => {
    await wire.call('MSET', 'a', 1, 'z', 1)
    let isDone = false
    const ended = backUp().finally(() => (isDone = true))
    for (let n = 2; !isDone; n++) await wire.call('MSET', 'a', n, 'z', n)
    expect(await ended).toMatchObject({ code: 0, stderr: expect.stringContaining('100 %') })
    const [a, z] = await restoredValues(at('served-backups'))
    expect(a).toBeGreaterThanOrEqual(1)
    expect(z).toBe(a)
  })

  test('the status gives the start of a running backup as a date', async () => {
    vi.useFakeTimers({ toFake: ['Date'], now: 1_800_000_000_000 })
    const { admin } = Database.componentsOf(source.database)
    const { copy } = admin
    let status: unknown
    vi.spyOn(admin, 'copy').mockImplementationOnce(async (...args) => {
      status = server.server.view.backups?.status
      return copy.apply(admin, args)
    })
    await wire.call('SAVE')
    expect(status).toMatchObject({ beganMs: 1_800_000_000_000 })
    expect(String(await wire.call('VARVE.BACKUP', 'STATUS'))).not.toContain('AtMs')
  })

  test('a table is copied once, and again with --full', async () => {
    const results = [await backUp('--json'), await backUp('--json'), await backUp('--json', '--full')]
    expect(results.map(({ stdout }) => JSON.parse(stdout).tablesCopied)).toEqual([1, 0, 1])
  })

  test('only the newest backups are kept', async () => {
    for (let i = 0; i < 3; i++) await wire.call('SAVE')
    expect((await backups(at('served-backups'))).map(({ id }) => id)).toEqual([2, 3])
  })

  test('BGSAVE refuses a second backup unless it may wait', async () => {
    await Promise.all([wire.call('MULTI'), wire.call('BGSAVE'), wire.call('BGSAVE'), wire.call('BGSAVE', 'schedule')])
    expect(await wire.call('EXEC')).toMatchObject([
      'Background saving started',
      { message: expect.stringContaining('already in progress') },
      'Background saving scheduled'
    ])
  })

  test('LASTSAVE is the time of the newest backup', async () => {
    vi.useFakeTimers({ toFake: ['Date'], now: 4_000_000_000_000 })
    await wire.call('SAVE')
    expect(await wire.call('LASTSAVE')).toBe(4_000_000_000)
  })

  test('the command and INFO report a failure', async () => {
    writeFileSync(at('served-backups'), 'a file')
    expect(await backUp()).toMatchObject({
      code: 1,
      stderr: expect.stringMatching(/on the server failed: .*served-backups/)
    })
    expect(String(await wire.call('INFO', 'persistence'))).toContain('rdb_last_bgsave_status:err')
  })

  test('requests during a backup share the next one', async () => {
    const own = await openBackups()
    own.start()
    await Promise.resolve()
    const outcomes = await Promise.all([own.start().ended, own.start().ended])
    expect(outcomes.map(({ backup }) => backup?.id)).toEqual([2, 2])
  })

  test('a backup is refused if it would fill the disk of the data', async () => {
    const { database } = server.store
    const stats = database.stats()
    vi.spyOn(database, 'stats').mockReturnValue({ ...stats, disk: { ...stats.disk, reserveBytes: 2 ** 52 } })
    const { error } = await (await openBackups()).start().ended
    expect(error).toContain('would fill the disk of the data')
  })

  test('stopping the server cancels a backup', async () => {
    const own = await openBackups()
    own.start()
    await own.close()
    expect([own.status.last?.error, existsSync(at('own'))]).toEqual([expect.stringContaining('server stopped'), false])
  })

  test.each([[['only-one']], [['a', 'b']], [['--keep', '1']]])('a server and %j are refused together', async (args) => {
    expect(await backUp(...args)).toMatchObject({ code: 2, stderr: expect.stringContaining('Name either') })
  })
})

describe('the schedule', () => {
  test('continues after a failure', async () => {
    const catchUp = vi.fn(async () => {}).mockRejectedValueOnce(new Error('no leader'))
    const own = await openBackups({ everyMs: 5, source: { ...source, catchUp } })
    await expect.poll(() => own.status.successes, patiently).toBeGreaterThan(1)
    expect(own.status.failures).toBe(1)
  })

  test('does not wait for the date of a backup from the future', async () => {
    await source.database.backup(at('own'))
    vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'], now: Date.now() - 86_400_000 })
    const own = await openBackups({ everyMs: 3_600_000 })
    vi.advanceTimersByTime(1)
    expect(own.status.running).toBeDefined()
  })

  test('counts from the newest backup, not from the start of the server', async () => {
    await source.database.backup(at('own'))
    const hourMs = 3_600_000
    vi.useFakeTimers({ toFake: ['Date', 'setTimeout', 'clearTimeout'], now: Date.now() + 4 * hourMs })
    const own = await openBackups({ everyMs: 6 * hourMs })
    vi.advanceTimersByTime(hourMs)
    expect(own.status.running).toBeUndefined()
    vi.advanceTimersByTime(hourMs)
    expect(own.status.running).toBeDefined()
  })
})

describe('through the data directory', () => {
  const answer = async (from = source) =>
    closers.push(await answerRequests(from, (error) => expect.fail(String(error))))

  test('varve backup needs no flag while the server runs', async () => {
    await answer()
    await wire.call('MSET', 'a', 5, 'z', 5)
    expect(await varve('backup', at('served'), at('plain'))).toMatchObject({ code: 0 })
    expect(await restoredValues(at('plain'))).toEqual([5, 5])
  })

  test('varve backup adds to earlier backups of the same database', async () => {
    await answer()
    await source.database.backup(at('own'))
    await wire.call('MSET', 'a', 7, 'z', 7)
    const { stdout } = await varve('backup', at('served'), at('own'))
    expect(stdout).toContain('1 of 2 tables copied')
    expect(new Set((await backups(at('own'))).map(({ database }) => database)).size).toBe(1)
    expect(await restoredValues(at('own'))).toEqual([7, 7])
  })

  test.each(['running server', 'stopped member'])(
    'the backup of a %s is not taken for that of a clone',
    async (kind) => {
      const path = at(kind === 'running server' ? 'served' : 'member')
      await (kind === 'running server' ? answer() : becomeMember(path, newMember))
      expect(await varve('backup', path, at('own'))).toMatchObject({ code: 0 })
      const member = kind === 'stopped member' ? await openMember(path, {}) : undefined
      closers.push(async () => member?.close())
      const [{ database }, onWarning] = [member ?? source, vi.fn()]
      await (await openBackups({ source: { ...source, database }, keep: 1, onWarning })).start().ended
      expect([await backups(at('own')), onWarning.mock.calls]).toMatchObject([[{ id: 2 }], []])
    }
  )

  test('varve checkpoint leaves only its copy behind', async () => {
    await answer()
    await varve('checkpoint', at('served'), at('copy'))
    await expect.poll(() => readdirSync(at('served/requests')), patiently).toEqual([])
    await using copy = await open(at('copy'))
    expect(await copy.get('a')).toBe('0')
  })

  test('a request of an unknown form gets an error', async () => {
    await answer()
    writeFileSync(at('served/requests/other.request'), '')
    const answered = () => readFile(at('served/requests/other.answer'), 'utf8')
    await expect.poll(answered, patiently).toContain('unknown form')
    expect(readdirSync(at('served/requests'))).not.toContain('other')
  })

  test('the error of the server reaches the command', async () => {
    await answer({ ...source, catchUp: () => Promise.reject(new Error('There is no leader.')) })
    expect(await varve('backup', at('served'), at('own'))).toMatchObject({
      code: 1,
      stderr: expect.stringContaining('There is no leader.')
    })
  })

  test('the outline of a command that was killed is removed', async () => {
    mkdirSync(at('served/requests/old'), { recursive: true })
    writeFileSync(at('served/requests/old.request'), '')
    utimesSync(at('served/requests/old.request'), 0, 0)
    await answer()
    expect(readdirSync(at('served/requests'))).toEqual([])
  })
})
