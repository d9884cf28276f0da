// The stored directories of formats 1 to 5 keep their format until the first write, and 0.8.0 opens them afterwards.
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { join } from 'node:path'
import { expect, onTestFinished, test } from 'vitest'
import { open, verify } from '../../../lib/index.ts'
import { cataloguedFormats, formatAt } from '../../lib/support/formats.ts'
import { scratch } from '../../support/directory.ts'
import { root } from '../../support/varve.ts'
import { built } from '../released/support/builds.ts'

const { library } = await built('0.8.0')
const argsOf = (path: string, code: string): string[] => {
  const script = `import { open } from '${library}'; const path = process.argv[1]; ${code}`
  return ['--input-type=module', '-e', script, path]
}
const inLastRelease = (path: string, code: string): string =>
  String(execFileSync(process.execPath, argsOf(path, code))).trim()

test.each([
  [1, 'killed'],
  [2, 'closed'],
  [3, 'killed'],
  [4, 'closed'],
  [5, 'killed']
])('format %i', async (format, folder) => {
  const [unpacked, backups] = [scratch(), scratch()]
  const archive = join(root, 'test', 'fixtures', `format-${format}.tar.gz`)
  execFileSync('tar', ['-xzf', archive, '-C', unpacked, '--no-same-owner'])
  const path = join(unpacked, folder)
  let count = 0
  for (const options of [{ readOnly: true }, { shared: true }, {}]) {
    await using db = await open(path, options)
    count = await db.count()
    if (!('readOnly' in options)) await db.backup(backups)
  }
  expect((await verify(path)).ok).toBe(true)
  expect([formatAt(path), ...cataloguedFormats(backups)]).toEqual([format, format, format])
  {
    await using db = await open(path)
    await db.hash('first write').set('field', 'value', { ttl: 1e9 })
    expect(formatAt(path)).toBe(5)
  }
  const read = `const db = await open(path)
    console.log(await db.count(), await db.hash('first write').get('field'))
    await db.close()`
  expect(inLastRelease(path, read)).toBe(`${count} value`)
})

test('the orphans that 0.8.0 leaves in a directory of this version are collected', async () => {
  const path = scratch()
  await (await open(path)).close()
  const write = `const db = await open(path)
    await db.set('s').addMany(Array.from({ length: 2000 }, (_, i) => 'member ' + i))
    await db.put('s', 'text', { sync: true })
    process.exit()`
  inLastRelease(path, write)
  await using db = await open(path)
  const subkeys = () => db.systemBytes.count({ gte: Buffer.of(1), lt: Buffer.of(4) })
  expect(await subkeys()).toBeGreaterThan(0)
  await db.compact()
  expect(await subkeys()).toBe(0)
})

const refusal = /^Process \d+ shares .* with another version of varve\. Stop all of its processes/

test('a process of 0.8.0 is refused by an owner of this version', async () => {
  await using db = await open(scratch(), { shared: true })
  const code = 'await open(path, { shared: true }).catch((error) => console.log(error.message))'
  const child = spawn(process.execPath, argsOf(db.path, code))
  onTestFinished(() => void child.kill())
  expect((await child.stdout.toArray()).join('')).toMatch(refusal)
  await db.put('a', '1')
})

test('an owner of 0.8.0 is refused', async () => {
  const path = scratch()
  const code = `await open(path, { shared: true }); console.log('open'); process.stdin.resume()`
  const child = spawn(process.execPath, argsOf(path, code))
  onTestFinished(() => void child.kill())
  await once(child.stdout, 'data')
  await expect(open(path, { shared: true })).rejects.toMatchObject({
    code: 'VARVE_UNSUPPORTED',
    message: expect.stringMatching(refusal)
  })
})
