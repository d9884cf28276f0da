// Opens and closes a database repeatedly in one process. Nothing may be left: no file descriptor, no thread, no
// resource that keeps the event loop alive, and no memory.
import { existsSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { expect, test } from 'vitest'
import { campaign, isLong, report } from '../../support/campaign.ts'
import { scratch, scratchInMemory } from '../../support/directory.ts'
import { skipUnless } from '../../support/skip.ts'
import { runNode } from '../../support/varve.ts'

const cycles = campaign('open and close', { short: 200, long: 3_000, instrumented: 60 })
const program = fileURLToPath(new URL('../support/open-close.mjs', import.meta.url))
const MiB = 1 << 20

interface Held {
  readonly cycle: number
  readonly descriptors: number
  readonly threads: number
  readonly resources: readonly string[]
  readonly rss: number
  readonly external: number
  readonly heapUsed: number
}

test.runIf(skipUnless('open and close', existsSync('/proc/self/task'), 'needs /proc'))(
  `${cycles} databases opened and closed leave nothing behind`,
  async () => {
    const path = join(isLong ? scratch() : scratchInMemory(), 'data')
    const { code, stdout, stderr } = await runNode(['--expose-gc', program, path, String(cycles), String(cycles / 10)])
    expect([code, stderr]).toEqual([0, ''])
    const lines = stdout
      .trim()
      .split('\n')
      .map((line): Held => JSON.parse(line))
    expect(lines.length).toBe(10)
    // After a fifth of the cycles the process has allocated its buffers and compiled its code.
    const [warm, last] = [lines[1] as Held, lines[9] as Held]
    for (const { descriptors, threads, resources } of lines.slice(1)) {
      expect({ descriptors, threads, resources }).toEqual({
        descriptors: warm.descriptors,
        threads: warm.threads,
        resources: []
      })
    }
    const grown = {
      rss: last.rss - warm.rss,
      external: last.external - warm.external,
      heapUsed: last.heapUsed - warm.heapUsed
    }
    // Each cycle writes 0.5 MiB, so a leak in every third cycle would exceed these limits.
    expect(grown.rss).toBeLessThan(48 * MiB)
    expect(grown.external).toBeLessThan(MiB)
    expect(grown.heapUsed).toBeLessThan(3 * MiB)
    const { descriptors, threads } = last
    report('open and close', { cycles, descriptors, threads, rss: last.rss, grown })
  }
)
