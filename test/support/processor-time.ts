// vitest runs this module first before each test file. It gives the file's processor time to reporter.ts.
import { readFileSync } from 'node:fs'
import { afterAll, TestRunner } from 'vitest'
import { isLinux } from './skip.ts'

declare module 'vitest' {
  interface TaskMeta {
    processorSeconds?: number
  }
}

const ticksPerSecond = 100

/** That of this process, and on Linux also that of its child processes that have ended. */
function processorSeconds(): number {
  const { user, system } = process.cpuUsage()
  // The fields `cutime` and `cstime`. The name of the process, in parentheses, may contain spaces.
  const ofChildren = isLinux
    ? readFileSync('/proc/self/stat', 'latin1').split(') ').at(-1)?.split(' ').slice(13, 15)
    : []
  return (user + system) / 1e6 + (ofChildren ?? []).reduce((sum, ticks) => sum + Number(ticks), 0) / ticksPerSecond
}

const { file } = TestRunner.getCurrentSuite()
const before = processorSeconds()
afterAll(() => {
  file.meta.processorSeconds = processorSeconds() - before
})
