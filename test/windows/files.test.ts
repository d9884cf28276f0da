// Open files on Windows: the directory of a database and its LOCK cannot be renamed or removed. Other files can be, as on POSIX systems.
import { readdirSync, readFileSync, renameSync, unlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, test } from 'vitest'
import native from '#native'
import { Disk } from '../../lib/disk/fs.ts'
import { outcome } from '../../lib/disk/jobs.ts'
import { open, restore } from '../../lib/index.ts'
import { failureOf } from '../lib/support/databases.ts'
import { scratch } from '../support/directory.ts'
import { needsWindows, skipUnless } from '../support/skip.ts'

const disk = new Disk(native.posixFileSystem(), native.threadExecutor(1, 1))

describe.runIf(skipUnless(...needsWindows))('on Windows', () => {
  test('the directory and LOCK of an open database cannot be renamed or removed', async () => {
    const base = scratch()
    const path = join(base, 'data')
    await using db = await open(path)
    expect(() => renameSync(path, join(base, 'moved'))).toThrow(/EBUSY|EPERM|EACCES/)
    expect(() => unlinkSync(join(path, 'LOCK'))).toThrow(/EBUSY|EPERM|EACCES/)
    await db.put('key', 'value', { sync: true })
  })

  test('directories above an open database cannot be renamed', async () => {
    const base = scratch()
    await using db = await open(join(base, 'above', 'data'))
    expect(() => renameSync(join(base, 'above'), join(base, 'moved'))).toThrow(/EBUSY|EPERM|EACCES/)
    await db.put('key', 'value', { sync: true })
  })

  test('an open file can be replaced and removed, and its name is free at once', async () => {
    const base = scratch()
    const [log, next] = [join(base, 'log'), join(base, 'next')]
    const { executor, fs } = disk
    const file = await outcome(native.openAppend(executor, fs, log, 1))
    await outcome(native.append(executor, file, Buffer.from('old')))
    await disk.writeFile(next, Buffer.from('new'))
    await disk.rename(next, log)
    expect(readFileSync(log, 'utf8')).toBe('new')
    await outcome(native.append(executor, file, Buffer.from('er')))
    const other = await outcome(native.openAppend(executor, fs, log, 0))
    await disk.unlink(log)
    expect(readdirSync(base)).not.toContain('log')
    await disk.writeFile(log, Buffer.from('third'))
    native.release(file)
    native.release(other)
    expect(readdirSync(base)).toEqual(['log'])
    expect(readFileSync(log, 'utf8')).toBe('third')
  })

  test('a failed restore leaves no files', async () => {
    const base = scratch()
    await using db = await open(join(base, 'data'))
    await db.put('key', 'value')
    await db.backup(join(base, 'backups'))
    const tables = join(base, 'backups', 'tables')
    for (const name of readdirSync(tables)) writeFileSync(join(tables, name), 'damaged')
    expect((await failureOf(() => restore(join(base, 'backups'), join(base, 'one', 'two')))).code).toBe(
      'VARVE_CORRUPTION'
    )
    expect(readdirSync(base).sort()).toEqual(['backups', 'data'])
  })
})
