// Provokes every error code with calls of the public API. The type of the table makes sure that no code is missing.
import { spawnSync } from 'node:child_process'
import { mkdirSync, readdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { loadMsgpack } from '../../../lib/bytes/msgpack.ts'
import { backups, type ErrorCode, errorCodes, open, VarveError } from '../../../lib/index.ts'
import { becomeMember } from '../../../lib/member/member.ts'
import { startMockS3 } from '../../support/buckets/mock-s3.ts'
import { scratch } from '../../support/directory.ts'
import { copyLibrary } from '../../support/fresh-copy.ts'
import { root } from '../../support/varve.ts'
import { archiveWorld } from '../support/archives.ts'
import { lineOf, openMemory } from '../support/databases.ts'
import { putHead } from '../support/heads.ts'
import { hurry } from '../support/hurry.ts'
import { inThread } from '../support/sharers.ts'

/** Creates a closed database, and returns the path of its first file whose name matches. */
async function closedDatabase(pattern: RegExp): Promise<{ path: string; file: string }> {
  const path = scratch()
  const db = await open(path)
  await db.put('a', '1')
  await db.flush()
  await db.close()
  return { path, file: join(path, readdirSync(path).find((name) => pattern.test(name)) as string) }
}

/** Opens a database on a disk on which calls of these kinds fail from here on. */
async function failing(operations: number): Promise<Awaited<ReturnType<typeof openMemory>>> {
  const fs = native.memoryFileSystem()
  const db = await openMemory(fs)
  native.memoryFaults(fs, { atCall: 1, forever: true, operations })
  return db
}

interface Unavailable {
  readonly name: string
  readonly code: string
  readonly message: string
  /** Whether the class of the same module copy recognises the error. */
  readonly isVarveError: boolean
  readonly directory: string
}

/** Installs the package without an addon, and returns the error of importing it. */
function withoutAddon(broken?: string, load = `import('varve')`): Unavailable {
  const directory = join(scratch(), 'varve')
  copyLibrary(directory)
  symlinkSync(join(root, 'node_modules'), join(directory, 'node_modules'), 'junction')
  if (broken !== undefined) {
    mkdirSync(join(directory, 'build', 'Release'), { recursive: true })
    writeFileSync(join(directory, 'build', 'Release', 'varve.node'), broken)
  }
  const program = `new Promise((resolve) => resolve(${load})).then(
    () => console.log('{}'),
    async (error) => {
      const { VarveError } = require('./dist/bundles/loader.cjs').load('base', 'lib/base/errors.ts')
      const { name, code, message } = error
      console.log(JSON.stringify({ name, code, message, isVarveError: error instanceof VarveError }))
    })`
  const { LD_PRELOAD: _, VARVE_NATIVE_BINDING: __, ...env } = process.env
  const child = spawnSync(process.execPath, ['-e', program], { cwd: directory, encoding: 'utf8', env })
  // A program that catches the error continues normally.
  const { stdout, stderr, status } = child
  expect({ stderr: stderr.replace(/^.*ExperimentalWarning.*\n.*\n/gm, ''), status }).toEqual({ stderr: '', status: 0 })
  return { ...JSON.parse(stdout), directory }
}

async function besideHungOwner(call: 'flush' | 'clear'): Promise<void> {
  const path = scratch()
  const thread = await inThread(path)
  await using db = await open(path, { shared: true })
  await thread.hang()
  hurry()
  await db[call]()
}

const provocations: Readonly<Record<ErrorCode, () => Promise<unknown>>> = {
  VARVE_INVALID_ARGUMENT: () => open(scratch(), { memtableBytes: -1 }),
  VARVE_NOT_FOUND: () => open(join(scratch(), 'none'), { createIfMissing: false }),
  async VARVE_EXISTS() {
    const { path } = await closedDatabase(/^CURRENT$/)
    return open(path, { errorIfExists: true })
  },
  async VARVE_LOCKED() {
    const path = scratch()
    await using _ = await open(path)
    return await open(path)
  },
  async VARVE_DUPLICATE_KEY() {
    await using db = await open(scratch())
    db.index('value', (value) => value, { unique: true })
    return await Promise.all([db.put('a', 'same'), db.put('b', 'same')])
  },
  async VARVE_WOULD_BLOCK() {
    await using db = await open(scratch(), { shared: true })
    return db.putSync('a', '1')
  },
  async VARVE_WRONG_TYPE() {
    await using db = await open(scratch())
    await putHead(db, 'a')
    return await db.get('a')
  },
  async VARVE_NO_GROUP() {
    await using db = await open(scratch())
    return await db.stream('a').group('g').pending()
  },
  async VARVE_HISTORY_GONE() {
    const path = scratch()
    {
      await using writer = await open(path)
      await writer.put('a', 'v'.repeat(100_000))
    }
    await using db = await open(path)
    return db.changes({ since: 0 })
  },
  async VARVE_MEMBER() {
    const path = scratch()
    await becomeMember(path, { clusterId: 'lakes', memberId: 1, membership: {} })
    return open(path)
  },
  async VARVE_OTHER_STORE() {
    const path = scratch()
    writeFileSync(join(path, '000005.ldb'), '')
    return open(path)
  },
  async VARVE_CORRUPTION() {
    const { path, file } = await closedDatabase(/\.sst$/)
    writeFileSync(file, readFileSync(file).subarray(0, -20))
    return open(path)
  },
  async VARVE_UNSUPPORTED() {
    const { path, file } = await closedDatabase(/^MANIFEST/)
    writeFileSync(file, lineOf('{"format":99}'))
    return open(path)
  },
  async VARVE_IO_ERROR() {
    const path = join(scratch(), 'file')
    writeFileSync(path, 'in the way')
    return open(path)
  },
  async VARVE_DISK_FULL() {
    const fs = native.memoryFileSystem()
    await using db = await openMemory(fs, { memtableBytes: 128 << 10 })
    native.memoryCapacity(fs, 1)
    for (let i = 0; i < 4; i++) await db.put(`k${i}`, 'x'.repeat(1_000_000))
    return undefined
  },
  async VARVE_POISONED() {
    await using db = await failing(8)
    return await db.put('a', '1', { sync: true })
  },
  async VARVE_READ_ONLY() {
    const { path } = await closedDatabase(/^CURRENT$/)
    await using db = await open(path, { readOnly: true })
    return await db.put('a', '1')
  },
  async VARVE_OWNER_ONLY() {
    await using owner = await open(scratch())
    await using db = await open(owner.path, { attach: true })
    return await db.flush()
  },
  VARVE_OWNER_TIMEOUT: () => besideHungOwner('flush'),
  VARVE_OUTCOME_UNKNOWN: () => besideHungOwner('clear'),
  async VARVE_CLOSED() {
    const db = await open(scratch())
    await db.close()
    return db.get('a')
  },
  async VARVE_TOO_LARGE() {
    await using db = await open(scratch())
    return await db.put('k'.repeat(65_536), 'v')
  },
  async VARVE_MIGRATION_MISMATCH() {
    await using db = await open(scratch())
    await db.migrate([{ name: 'a', run() {} }])
    return await db.migrate([])
  },
  async VARVE_SELF_CONFLICT() {
    await using db = await open(scratch())
    return await db.transaction(async (tx) => {
      await tx.increment('a')
      await db.increment('a')
    })
  },
  async VARVE_CONFLICT() {
    await using db = await open(scratch())
    return await db.transaction(
      async (tx) => {
        await tx.get('a')
        await db.put('a', '1')
        tx.put('b', '2')
      },
      { retries: 0 }
    )
  },
  async VARVE_TRANSACTION_TOO_LARGE() {
    await using db = await open(scratch())
    await db.batch(Array.from({ length: 10_001 }, (_, i) => ({ type: 'put', key: `k${i}`, value: '' }) as const))
    return await db.transaction((tx) => tx.keys().all())
  },
  async VARVE_ENCODING_MISMATCH() {
    await using db = await open(scratch())
    await db.put('a', 'not json')
    return await db.get('a', { valueEncoding: 'json' })
  },
  async VARVE_BUCKET() {
    await using s3 = await startMockS3()
    await backups('s3://missing', s3.options)
  },
  async VARVE_ARCHIVE_CONFLICT() {
    const world = await archiveWorld()
    for (const key of ['first', 'second']) await world.write(await world.open(), key)
  },
  async VARVE_ENCRYPTION_KEY() {
    const dest = scratch()
    await using db = await open(scratch())
    await db.backup(dest, { encryptionKey: new Uint8Array(32) })
    await backups(dest)
  },
  async VARVE_MISSING_PACKAGE() {
    return loadMsgpack(() => {
      throw new Error("Cannot find module 'msgpackr'")
    })
  },
  async VARVE_ABORTED() {
    await using db = await open(scratch())
    await db.put('a', '1')
    return await db.iterator({ signal: AbortSignal.abort('enough') }).next()
  },
  async VARVE_NATIVE_UNAVAILABLE() {
    const { isVarveError, code, message } = withoutAddon()
    expect(isVarveError).toBe(true)
    throw new VarveError(code as ErrorCode, message)
  }
}

test.each(Object.keys(errorCodes) as ErrorCode[])('%s', async (code) => {
  const error = await provocations[code]().then(
    () => undefined,
    (reason: unknown) => reason
  )
  expect(error).toBeInstanceOf(VarveError)
  expect(error).toMatchObject({ name: 'VarveError', code })
  expect((error as VarveError).message).toMatch(/^[A-Za-z/].*[.)]$/s)
})

describe('a package without its addon', () => {
  test('the error tells what was tried and what to do', () => {
    const { code, message, directory } = withoutAddon()
    expect(code).toBe('VARVE_NATIVE_UNAVAILABLE')
    expect(message).toContain('varve could not load its native addon')
    expect(message).toContain(`Tried:\n  - the prebuild ${process.platform}-${process.arch}`)
    expect(message).toContain(`node "${join(directory, 'native', 'build.cjs')}"`)
    expect(message).toContain('node_modules is not portable')
  })

  test('require throws the same error', () => {
    const error = withoutAddon(undefined, `require('varve')`)
    expect(error).toMatchObject({ name: 'VarveError', code: 'VARVE_NATIVE_UNAVAILABLE', isVarveError: true })
  })

  test('an addon that does not load is named in the error', () => {
    const { code, message, directory } = withoutAddon('not a shared object')
    expect(code).toBe('VARVE_NATIVE_UNAVAILABLE')
    expect(message).toContain(`  - a local build in ${join(directory, 'build')}: `)
    expect(message).toContain('  - the prebuild')
  })
})
