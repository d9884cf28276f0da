// Which database may begin to write to an archive that another one has used.
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { archiveSpans, type Database, open, restore, type TakeoverOption } from '../../../../lib/index.ts'
import { errorReply } from '../../../support/buckets/mock-s3.ts'
import { holdTime } from '../../../support/buckets/time.ts'
import { scratchInMemory as scratch } from '../../../support/directory.ts'
import { type ArchiveWorld, archiveWorld } from '../../support/archives.ts'

const conflict = { code: 'VARVE_ARCHIVE_CONFLICT' }

async function production() {
  const world = await archiveWorld({}, scratch)
  const db = await world.open()
  await world.write(db, 'a')
  return { world, db, timelines: async () => (await archiveSpans(world.url, world.bucket)).length }
}

type CopyOf = (source: { world: ArchiveWorld; db: Database }, options: TakeoverOption) => Promise<string>

const copies = {
  'a restored moment': ({ world }, options) => world.restored(options),
  'a restored base': async ({ world, db }, options) =>
    world.restored({ ...options, backup: (await db.backupToArchive()).id }),
  'a restored backup': async ({ db }, options) => {
    const [backups, path] = [scratch(), scratch()]
    await db.backup(backups)
    await restore(backups, path, options)
    return path
  },
  'a checkpoint': async ({ db }, options) => {
    const path = scratch()
    await db.checkpoint(path, options)
    return path
  }
} satisfies Record<string, CopyOf>

describe.each(Object.entries(copies))('%s', (_, copyOf) => {
  test('leaves the archive to its original, also after a restart', async () => {
    const given = await production()
    const { world, db, timelines } = given
    const path = await copyOf(given, {})
    for (let start = 0; start < 2; start++) {
      const copy = await world.open(path)
      await expect(copy.flushArchive()).rejects.toMatchObject({
        ...conflict,
        message: expect.stringMatching(/without takeOverArchive/)
      })
      expect(await copy.get('a')).toBe('a')
      await copy.close()
    }
    await world.write(db, 'b')
    expect([await world.keysAt(), await timelines()]).toEqual([['a', 'b'], 1])
  })

  test('takes it over with takeOverArchive, also if it was first opened without it', async () => {
    const given = await production()
    const { world, db, timelines } = given
    const path = await copyOf(given, { takeOverArchive: true })
    await (await open(path)).close()
    const copy = await world.open(path)
    await world.write(copy, 'c')
    await copy.backupToArchive()
    await expect(world.write(db, 'b')).rejects.toMatchObject(conflict)
    expect([await world.keysAt(), await timelines()]).toEqual([['a', 'c'], 2])
  })

  test('does not inherit the permission of its source', async () => {
    const { world, db } = await production()
    await db.close()
    const path = await world.restored({ takeOverArchive: true })
    const successor = await world.open(path)
    await world.write(successor, 'b')
    const copy = await world.open(await copyOf({ world, db: successor }, {}))
    await expect(copy.flushArchive()).rejects.toMatchObject(conflict)
  })

  test('refuses a takeOverArchive that is no boolean', async () => {
    await expect(copyOf(await production(), { takeOverArchive: 'false' as never })).rejects.toMatchObject({
      code: 'VARVE_INVALID_ARGUMENT'
    })
  })
})

test('a copy of a new container leaves the archive to it', async () => {
  const { world, db } = await production()
  await db.close()
  const container = await world.open(scratch(), { restoreIfMissing: true })
  const copy = await world.open(await copies['a checkpoint']({ world, db: container }, {}))
  await expect(copy.flushArchive()).rejects.toMatchObject(conflict)
  await world.write(container, 'b')
})

test('takeOverArchive does not apply to the archive of an unrelated database', async () => {
  const [one, other] = [await production(), await production()]
  const copy = await other.world.open(await one.world.restored({ takeOverArchive: true }))
  await expect(copy.flushArchive()).rejects.toMatchObject({
    ...conflict,
    message: expect.stringMatching(/Another database owns/)
  })
})

test('a copy begins an archive of its own without the option', async () => {
  const [{ world }, own] = [await production(), await archiveWorld({}, scratch)]
  const copy = await own.open(await world.restored())
  await copy.backupToArchive()
  expect(await own.keysAt()).toEqual(['a'])
})

describe('a new database', () => {
  const refusal = { ...conflict, message: expect.stringMatching(/restoreIfMissing/) }

  test.each([{}, { shared: true }])('is refused beside a used archive, with %o', async (options) => {
    const { world, db } = await production()
    const path = scratch()
    await expect(world.open(path, {}, options)).rejects.toMatchObject(refusal)
    await db.backupToArchive()
    await db.close()
    await expect(world.open(path, {}, options)).rejects.toMatchObject(refusal)
    expect(readdirSync(path)).not.toContain('CURRENT')
    expect(await (await world.open(path, { restoreIfMissing: true }, options)).get('a')).toBe('a')
  })

  test('is refused beside an archive in a directory', async () => {
    const archive = { url: pathToFileURL(scratch()).href }
    await using db = await open(scratch(), { archive })
    await db.flushArchive()
    await expect(open(scratch(), { archive })).rejects.toMatchObject(refusal)
  })

  test.each(['backups', 'log'])('is created beside the files of another program in %s', async (folder) => {
    const root = scratch()
    mkdirSync(join(root, folder), { recursive: true })
    for (const name of ['.DS_Store', '2027-01-31.gz']) writeFileSync(join(root, folder, name), 'text')
    const archive = { url: pathToFileURL(root).href }
    await using db = await open(scratch(), { archive })
    await db.flushArchive()
    await expect(open(scratch(), { archive })).rejects.toMatchObject(refusal)
  })

  test.each(['down', 503, errorReply(403, 'AccessDenied')] as const)(
    'is created if the bucket gives %o',
    async (fault) => {
      const { world } = await production()
      world.s3.fault = fault
      const db = await world.open(scratch(), { closeTimeoutMs: 0 })
      world.s3.fault = undefined
      await expect(db.flushArchive()).rejects.toMatchObject(conflict)
    }
  )

  test('is created after three seconds if the bucket is silent', async () => {
    const world = await archiveWorld({ closeTimeoutMs: 0 }, scratch)
    const time = holdTime()
    world.s3.fault = () => {
      world.s3.fault = undefined
      time.advance(3_000)
      return 'hang'
    }
    await world.write(await world.open(), 'a')
    expect(await world.keysAt()).toEqual(['a'])
  })
})
