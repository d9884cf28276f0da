// Tests waits in a real process with real worker threads.
import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { expect, test } from 'vitest'
import { temporaryDirectory } from '../../support/directory.ts'

const program = fileURLToPath(new URL('../support/waiting-worker.mjs', import.meta.url))

test('a wait keeps its process or thread alive, and a terminated thread gets no element', async () => {
  using directory = temporaryDirectory()
  const { stdout } = await promisify(execFile)(process.execPath, [program, directory.path])
  expect(JSON.parse(stdout)).toEqual([null, 'job', null])
})
