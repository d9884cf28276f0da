// What only a real process shows of a transient fault of the disk.
import { spawnSync } from 'node:child_process'
import { expect, test } from 'vitest'
import { scratch } from '../../support/directory.ts'
import { hasCommand, skipUnless } from '../../support/skip.ts'

const urlOf = (path: string): string => JSON.stringify(new URL(`../../../${path}`, import.meta.url).href)
const node = (source: string): string[] => [process.execPath, '--input-type=module', '-e', source]
const outputOf = ([program, ...rest]: string[]) => spawnSync(program as string, rest, { encoding: 'utf8' })

test('a put that waits for a failing flush keeps the process alive', () => {
  const { stdout, stderr } = outputOf(
    node(`
      import { randomBytes } from 'node:crypto'
      import native from ${urlOf('native/index.cjs')}
      import { openIn } from ${urlOf('dist/lib/database/open.js')}
      const fs = native.memoryFileSystem()
      const environment = () => ({ fs, executor: native.threadExecutor(1, 1), random: randomBytes })
      const db = await openIn('/data', { memtableBytes: 16 << 10, durability: 'os' }, environment)
      native.memoryFaults(fs, { atCall: 1, forever: true, operations: 2 })
      db.on('stall', () => db.on('background-error', () => native.memoryFaults(fs, null)))
      for (let i = 0; i < 30; i++) await db.put(String(i), 'v'.repeat(10_000))
      await db.close()
      console.log('done')`)
  )
  expect([stdout, stderr]).toEqual(['done\n', ''])
})

const canTrace = hasCommand('strace') && spawnSync('strace', ['-qq', '-o', '/dev/null', 'true']).status === 0

test.runIf(skipUnless('failing reads', canTrace, 'needs strace, and leave to trace'))(
  'a failed read of the lock does not count as another owner',
  () => {
    const directory = scratch()
    const { stdout, stderr } = outputOf([
      ...['strace', '-f', '-qq', '-P', `${directory}/LOCK`, '-e', 'trace=pread64', '-e', 'inject=pread64:error=EIO'],
      ...node(`
        import { open } from ${urlOf('dist/lib/index.js')}
        const db = await open(${JSON.stringify(directory)})
        for (const key of 'abc') await db.put(key, 'v').then(() => db.flush())
        console.log(db.health)
        await db.close()`)
    ])
    expect([stdout, stderr]).toEqual(['ok\n', expect.stringContaining('INJECTED')])
  }
)
