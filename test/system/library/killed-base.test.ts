// A writer that is killed in the middle of its first base.
import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { expect, test } from 'vitest'
import { open } from '../../../lib/index.ts'
import { archiveWorld } from '../../lib/support/archives.ts'
import { atEnd } from '../../support/cleanup.ts'
import { scratch } from '../../support/directory.ts'

const script = `import { open } from '${new URL('../../../dist/lib/index.js', import.meta.url)}'
  const [path, archive, nowMs] = JSON.parse(process.argv[1])
  await (await open(path, { archive, clock: () => nowMs })).flushArchive()`

test('the next process uploads only the files that have not arrived', async () => {
  const world = await archiveWorld()
  const { s3 } = world
  const { archive, clock } = world.options()
  const first = await open(scratch(), { clock, largeValueBytes: 1024 })
  await first.put('a', 'v'.repeat(100_000))
  await first.compact()
  await first.close()
  let uploads = 0
  s3.fault = ({ method, key }) => (method === 'PUT' && key.includes('/tables/') && ++uploads === 2 ? 'hang' : undefined)
  const child = spawn(process.execPath, [
    '--input-type=module',
    '-e',
    script,
    JSON.stringify([first.path, archive, clock()])
  ])
  atEnd(() => void child.kill('SIGKILL'))
  await expect.poll(() => [uploads, world.names('tables').length]).toEqual([2, 1])
  child.kill('SIGKILL')
  await once(child, 'exit')
  await (await world.open(first.path)).flushArchive()
  expect([uploads, await world.keysAt(), world.errors]).toEqual([3, ['a'], []])
})
