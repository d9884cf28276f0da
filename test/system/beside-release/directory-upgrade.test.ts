// One directory passes between the last release and this version.
import { join } from 'node:path'
import { expect, test } from 'vitest'
import { open, restore, verify } from '../../../lib/index.ts'
import { lastRelease } from '../../../scripts/support/releases.mjs'
import { scratch } from '../../support/directory.ts'
import { program, varve } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'
import { commandLineOf } from '../released/support/members.ts'
import { ServedSamples, serveAlone } from '../released/support/served-samples.ts'

test("the last release and this version take over each other's directory and backup", async () => {
  const { program: released } = await built(lastRelease.version)
  const [directory, backups, restored] = [scratch(), scratch(), join(scratch(), 'restored')]
  const samples = await ServedSamples.start(lastRelease, directory)
  const readAndWrite = async (by: string, path: string, signal: 'SIGKILL' | 'SIGTERM'): Promise<void> => {
    const server = await serveAlone(by, path)
    expect(await samples.read(server)).toEqual(samples.expected)
    await samples.write(server)
    await server.end(signal)
  }
  // Each version replays the log of the other.
  await readAndWrite(released, directory, 'SIGKILL')
  await readAndWrite(program, directory, 'SIGKILL')
  await readAndWrite(released, directory, 'SIGTERM')

  // The release reads the tables and the backup of this version.
  expect(await varve(['compact', directory])).toMatchObject({ code: 0 })
  expect(await varve(['backup', directory, backups])).toMatchObject({ code: 0 })
  expect(await commandLineOf(released)('restore', backups, restored)).toMatch(/^0 /)
  await readAndWrite(released, restored, 'SIGTERM')
  await readAndWrite(program, restored, 'SIGTERM')
  expect(await verify(restored)).toMatchObject({ ok: true })
})

test('the last release and this version back up the running server of each other', async () => {
  const { program: released } = await built(lastRelease.version)
  const [directory, backups] = [scratch(), scratch()]
  for (const serving of [released, program]) {
    await using db = await open(directory)
    await db.put('server', serving)
    await db.close()
    const server = await serveAlone(serving, directory)
    expect(await commandLineOf(serving === program ? released : program)('backup', directory, backups)).toMatch(/^0 /)
    await server.end('SIGTERM')
    const path = scratch()
    await restore(backups, path)
    await using restored = await open(path)
    expect(await restored.get('server')).toBe(serving)
  }
})
