// An archive whose writer has a clock that jumps. The store and the monotonic clock keep the true time.
import { readdirSync, utimesSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { describe, expect, test } from 'vitest'
import { decodeLogObject, encodeLogObject } from '../../../../lib/backup/archive/log/log-object.ts'
import { type ArchiveOptions, archiveSpans, backups, restore } from '../../../../lib/index.ts'
import { archiveWorld } from '../../../lib/support/archives.ts'
import { errorReply, type MockObject } from '../../../support/buckets/mock-s3.ts'
import { holdTime } from '../../../support/buckets/time.ts'
import { withoutHttp } from '../../../support/buckets/without-http.ts'
import { campaign } from '../../../support/campaign.ts'
import { scratchInMemory } from '../../../support/directory.ts'

const minuteMs = 60_000
const dayMs = 86_400_000
const offsets = campaign('offsets of the clock', { short: [dayMs], long: [dayMs, 20 * minuteMs, -dayMs] })
const diskLosses = campaign('new disks after a wrong clock', { short: [true], long: [false, true] })
const denied = errorReply(403, 'AccessDenied')

async function writer(options: Partial<ArchiveOptions> = {}, offMs = 0) {
  const held = holdTime()
  const world = await archiveWorld({ restoreIfMissing: true, ...options }, scratchInMemory)
  withoutHttp(world.s3)
  const clock = { offMs }
  const open = () => world.open(path, {}, { clock: () => Date.now() + clock.offMs })
  let path = scratchInMemory()
  await (await open()).close()
  let db = await open()
  await db.flushArchive()
  return {
    ...world,
    held,
    clock,
    db: () => db,
    /** Resolves to a true time after the writes, and before the next ones. */
    async put(keys: string): Promise<number> {
      for (const key of keys) {
        held.advance(10)
        await db.put(key, key)
      }
      held.advance(10)
      return Date.now() - 5
    },
    /** Closing completes the base that is due. */
    async restart({ offMs = clock.offMs, losesDisk = false, downMs = 0 } = {}): Promise<void> {
      await db.close()
      world.s3.fault = undefined
      held.advance(downMs)
      clock.offMs = offMs
      if (losesDisk) path = scratchInMemory()
      db = await open()
      await db.flushArchive()
    },
    /** Resolves to the keys, or to the advice of the error. */
    async at(time: number): Promise<string> {
      await db.close()
      return world.keysAt({ time }).then(
        (keys) => keys.join(''),
        ({ code, message }) =>
          (code === 'VARVE_NOT_FOUND' && /jumped\. Restore (.*) instead/.exec(message)?.[1]) || message
      )
    }
  }
}

describe('a restore by time', () => {
  test.each(offsets)('is exact before and after a clock was off by %d ms', async (offMs) => {
    const { put, clock, at, restart, url, bucket } = await writer()
    const before = await put('a')
    clock.offMs = offMs
    const during = await put('bc')
    await put('d')
    clock.offMs = 0
    const after = await put('e')
    await restart()
    const restarted = await put('f')
    await put('g')
    await restart({ losesDisk: true })
    const moved = await put('h')
    const last = await put('i')
    const found: string[] = []
    for (const time of [before, during, after, restarted, moved, last]) found.push(await at(time))
    expect(found).toEqual(['a', 'a sequence from 1 to 4', 'abcde', 'abcdef', 'abcdefgh', 'abcdefghi'])
    expect((await archiveSpans(url, bucket)).at(-1)?.last.timeMs).toBe(last - 5)
    for (const moment of [{ time: restarted }, { sequence: 6 }])
      expect(await restore(url, scratchInMemory(), { ...bucket, ...moment })).toMatchObject({ timeMs: restarted - 5 })
  })

  test.each(diskLosses)('is exact after a whole run with a wrong clock (new disks: %s)', async (losesDisk) => {
    const { put, at, restart } = await writer()
    const before = await put('a')
    await restart({ offMs: dayMs, losesDisk })
    const during = await put('b')
    await restart({ offMs: 0, losesDisk })
    const after = await put('c')
    await put('d')
    expect([await at(before), await at(after)]).toEqual(['a', 'abc'])
    expect(await at(during)).toMatch(/^a sequence from/)
  })

  test.each(diskLosses)('names both states of a time that came twice (new disk: %s)', async (losesDisk) => {
    const { put, at, restart, db } = await writer({}, 20 * minuteMs)
    const twice = (await put('a')) + 20 * minuteMs
    await put('b')
    await restart({ offMs: 0, losesDisk })
    const once = await put('c')
    const { lastSequence } = db().stats().log
    await restart({ downMs: 30 * minuteMs })
    const later = await put('d')
    await put('e')
    expect(await at(twice)).toBe(`sequence 1 or sequence ${lastSequence}`)
    expect([await at(once), await at(later)]).toEqual(['abc', 'abcd'])
  })

  test.each([20 * minuteMs, -20 * minuteMs])('refuses the true time while the clock stays %d ms off', async (offMs) => {
    const { put, at, clock } = await writer()
    await put('a')
    clock.offMs = offMs
    const time = await put('b')
    await put('c')
    expect([await at(time), await at(time + offMs)]).toEqual(['a sequence from 1 to 3', 'ab'])
  })

  test('has the last write if the clock was corrected while the database was idle', async () => {
    const { put, at, clock, db } = await writer()
    clock.offMs = dayMs
    await put('a')
    await db().flushArchive()
    clock.offMs = 0
    expect(await at(Date.now())).toBe('a')
  })

  test('refuses the times of writes whose dates were lost with their process', async () => {
    const { put, at, clock, restart, s3 } = await writer()
    clock.offMs = dayMs
    await put('a')
    clock.offMs = 0
    await restart()
    s3.fault = denied
    const lost = await put('b')
    await put('c')
    await restart()
    const known = await put('d')
    await put('e')
    expect([await at(lost), await at(known)]).toEqual(['a sequence from 1 to 3', 'abcd'])
  })

  test('passes over lost log objects that it does not need', async () => {
    const { put, at, clock, db, s3, names, restart } = await writer()
    clock.offMs = dayMs
    await put('a')
    clock.offMs = 0
    await restart()
    for (const key of 'bcdef') await put(key).then(() => db().flushArchive())
    for (const name of names('log').slice(-5)) s3.objects.delete(name)
    await db().flushArchive()
    const time = await put('g')
    await put('h')
    expect(await at(time)).toBe('abcdefg')
  })

  test('copes with more jumps and more dates than a header holds', async () => {
    const { put, at, clock, db, held, url, bucket } = await writer()
    const times: number[] = []
    for (const key of 'abcdefghijkl') {
      clock.offMs = 30_000
      await put('a')
      clock.offMs = 0
      times.push(await put(key))
      await db().flushArchive()
    }
    const startMs = Date.now()
    for (let i = 0; i < 5000; i++) {
      held.advance(1)
      await db().put('z', 'z')
    }
    expect([await at(times[1] as number), await at(times[10] as number)]).toEqual(['ab', 'abcdefghijk'])
    const { sequence } = await restore(url, scratchInMemory(), { ...bucket, time: startMs + 3000 })
    expect(24 + 3000 - sequence).toSatisfy((lacking: number) => lacking >= 0 && lacking <= 16)
  })

  test.each([
    [dayMs, 'a sequence from 1 to 4'],
    [0, 'abc']
  ])('looks for signs of a jump of %d ms in an archive of version 0.3.0', async (offMs, found) => {
    const { put, at, clock, db, s3, names } = await writer()
    await put('a')
    clock.offMs = offMs
    await put('b')
    clock.offMs = 0
    const time = await put('c')
    await put('d')
    await db().close()
    let previous = 0
    for (const [i, name] of names('log').entries()) {
      const object = s3.objects.get(name) as MockObject
      const { link, body } = decodeLogObject(name, i + 1, object.bytes)
      const { clock: _, checksum: __, ...header } = link
      Reflect.deleteProperty(header.records ?? {}, 'dates')
      const old = encodeLogObject({ ...header, previous, createdMs: Math.max(link.createdMs, link.last.timeMs) })
      s3.objects.set(name, { ...object, bytes: Buffer.concat([old.bytes, body]) })
      previous = old.link.checksum
    }
    expect(await at(time)).toBe(found)
  })
})

test.each([dayMs, -dayMs])('the lag is the true age after a jump of %d ms', async (offMs) => {
  const { db, clock, held, s3 } = await writer()
  s3.fault = denied
  await db().put('a', 'a')
  clock.offMs = offMs
  held.advance(90_000)
  expect(db().stats().archive?.lagMs).toBe(90_000)
})

test('bases and pruning go on after the clock was a year ahead', async () => {
  const { put, restart, url, bucket } = await writer({ baseIntervalMs: minuteMs, keepMs: 3 * minuteMs }, 365 * dayMs)
  for (const key of 'abcde') {
    await put(key)
    await restart({ offMs: 0, downMs: 2 * minuteMs })
  }
  await restart()
  expect((await backups(url, bucket)).length).toBe(3)
})

describe.each([
  [0, 20 * minuteMs],
  [-dayMs, 0]
])('a jump of the clock from %d to %d ms off prunes nothing', (fromMs, toMs) => {
  const options = { baseIntervalMs: 1, keepMs: 10 * minuteMs }

  test.each(['bucket', 'directory'])('in a %s', async (kind) => {
    const path = scratchInMemory()
    const place = kind === 'bucket' ? {} : { url: pathToFileURL(path).href }
    const { put, restart, db, url, bucket } = await writer({ ...options, ...place }, fromMs)
    for (const key of 'ab') await put(key).then(() => restart())
    await db().close()
    // By the new clock, the files are older too.
    const written = new Date(Date.now() + fromMs - toMs)
    for (const name of readdirSync(path, { recursive: true })) utimesSync(join(path, String(name)), written, written)
    await restart({ offMs: toMs })
    await put('c').then(() => restart())
    expect((await archiveSpans(place.url ?? url, bucket))[0]?.first.sequence).toBe(0)
  })
})
