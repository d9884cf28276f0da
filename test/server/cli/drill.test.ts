// `varve verify --restore`.
import { readdirSync } from 'node:fs'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { archiveWorld } from '../../lib/support/archives.ts'
import { errorReply } from '../../support/buckets/mock-s3.ts'
import { scratch } from '../../support/directory.ts'
import { run } from './support/in-process.ts'

test('the drill only reads an archive, reports its age, damage and a refusal, and leaves no files', async () => {
  const [world, temporary] = [await archiveWorld(), scratch()]
  const db = await world.open()
  await world.write(db, 'a', 'b')
  await db.close()
  const { s3 } = world
  const drill = async (...flags: string[]) => {
    const args = ['verify', world.url, '--restore', '--json', '--temp-dir', temporary, ...flags]
    const { code, stdout } = await run(args, { env: s3.env })
    return { code, ...JSON.parse(stdout), left: readdirSync(temporary) }
  }
  const failed = (code: number, text: string) => ({ code, ok: false, error: expect.stringContaining(text), left: [] })
  s3.requests.length = 0
  expect(await drill()).toMatchObject({ code: 0, ok: true, sequence: 2, timeMs: world.time.nowMs, left: [] })
  expect(await drill('--max-age', '1h')).toMatchObject(failed(1, 'exceeds --max-age'))
  s3.objects.set(world.names('log').at(-1) as string, { bytes: Buffer.from('damaged') })
  expect(await drill()).toMatchObject(failed(1, 'checksum'))
  s3.fault = errorReply(403, 'AccessDenied')
  expect(await drill()).toMatchObject(failed(3, 'AccessDenied'))
  expect(s3.requests.filter(({ method }) => !['GET', 'HEAD'].includes(method))).toEqual([])
})

test.each([
  [-3, 0, /^backup 1 of .* age 3\.\d days/],
  [-5, 1, /is 5\.\d days old/],
  [1, 1, /in the future/]
])('a backup of day %s gives the exit code %s', async (days, code, text) => {
  const place = scratch()
  await using db = await open(scratch(), { clock: () => Date.now() + days * 86_400_000 })
  await db.hash('lake').set('depth', '7')
  await db.backup(place)
  const ended = await run(['verify', place, '--restore', '--max-age', '4d'])
  expect([ended.code, ended.stdout + ended.stderr]).toEqual([code, expect.stringMatching(text)])
})

test('the drill fails without copies, and refuses wrong flags', async () => {
  const calls = [['--restore'], ['--max-age', '1h'], ['--restore', '--max-age', '5']]
  const ended = await Promise.all(calls.map((flags) => run(['verify', scratch(), ...flags])))
  expect(ended.map(({ code }) => code)).toEqual([1, 2, 2])
})
